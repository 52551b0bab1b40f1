CREATE TABLE public.last_seen (
    topic text NOT NULL,
    key text NOT NULL,
    online boolean NOT NULL,
    at timestamp with time zone NOT NULL,
    since timestamp with time zone
);
INSERT INTO public.last_seen VALUES ('room', 'bob', true, '2027-01-09 03:19:50.21+00', '2027-01-09 03:19:50.171+00');
INSERT INTO public.last_seen VALUES ('room', 'ada', false, '2027-01-09 03:19:50.323+00', '2027-01-09 03:19:50.318+00');
INSERT INTO public.last_seen VALUES ('room', 'zoë', false, '2027-01-09 03:19:50.323+00', '2027-01-09 03:19:50.319+00');
INSERT INTO public.last_seen VALUES ('rollcall/last-seen', '00000000000000000000000000000000', false, '2027-01-09 03:19:51.474+00', '2027-01-09 03:19:51.474+00');
ALTER TABLE ONLY public.last_seen
    ADD CONSTRAINT last_seen_pkey PRIMARY KEY (topic, key);
CREATE INDEX last_seen_topic_idx ON public.last_seen USING btree (topic) WHERE online;
