CREATE TABLE public.last_seen (
    topic text NOT NULL,
    key text NOT NULL,
    online boolean NOT NULL,
    at timestamp with time zone NOT NULL
);
INSERT INTO public.last_seen VALUES ('room', 'bob', true, '2027-01-09 03:19:39.962+00');
INSERT INTO public.last_seen VALUES ('room', 'zoë', false, '2027-01-09 03:19:40.026+00');
INSERT INTO public.last_seen VALUES ('room', 'ada', false, '2027-01-09 03:19:40.026+00');
ALTER TABLE ONLY public.last_seen
    ADD CONSTRAINT last_seen_pkey PRIMARY KEY (topic, key);
