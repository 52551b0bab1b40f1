CREATE TABLE public.last_seen (
    topic text NOT NULL,
    key text NOT NULL,
    online boolean NOT NULL,
    at timestamp with time zone NOT NULL,
    since timestamp with time zone
);
INSERT INTO public.last_seen VALUES ('room', 'bob', true, '2027-01-09 03:20:25.426+00', '2027-01-09 03:20:25.42+00');
INSERT INTO public.last_seen VALUES ('rollcall/last-seen', '00000000000000000000000000000001', false, '2027-01-09 03:20:27.042631+00', '2000-11-13 18:08:02+00');
INSERT INTO public.last_seen VALUES ('room', 'ada', false, '2027-01-09 03:20:25.539+00', '2027-01-09 03:20:25.538+00');
INSERT INTO public.last_seen VALUES ('room', 'zoë', false, '2027-01-09 03:20:25.539+00', '2027-01-09 03:20:25.538+00');
ALTER TABLE ONLY public.last_seen
    ADD CONSTRAINT last_seen_pkey PRIMARY KEY (topic, key);
CREATE INDEX last_seen_topic_idx ON public.last_seen USING btree (topic) WHERE online;
