--
-- PostgreSQL database dump
--

\restrict pr0u54SEwQZ3bqtsACjYwjpdohHlOuffqTsDbxpHGVzxenOfjERlGE6BnUMxD19

-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Data for Name: audit; Type: TABLE DATA; Schema: public; Owner: postgres
--

SET SESSION AUTHORIZATION DEFAULT;

ALTER TABLE "public"."audit" DISABLE TRIGGER ALL;

INSERT INTO "public"."audit" VALUES
	('it''s /* open; "') ON CONFLICT DO NOTHING;


ALTER TABLE "public"."audit" ENABLE TRIGGER ALL;

--
-- Data for Name: config_info; Type: TABLE DATA; Schema: public; Owner: postgres
--

ALTER TABLE "public"."config_info" DISABLE TRIGGER ALL;

INSERT INTO "public"."config_info" VALUES
	(1, 'a.yml', 'G', '# it''s "你好";
	dir: C:\new\
\.
\N $$ -- \', NULL, '2010-05-05 00:00:00', '2010-05-05 00:00:00', NULL, NULL, NULL, 'dev', NULL, NULL, NULL, 'yaml', NULL, ''),
	(2, 'b', 'G', 'b', NULL, '2010-05-05 00:00:00', '2010-05-05 00:00:00', NULL, NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, '') ON CONFLICT DO NOTHING;


ALTER TABLE "public"."config_info" ENABLE TRIGGER ALL;

--
-- Data for Name: config_tags_relation; Type: TABLE DATA; Schema: public; Owner: postgres
--

ALTER TABLE "public"."config_tags_relation" DISABLE TRIGGER ALL;

INSERT INTO "public"."config_tags_relation" VALUES
	(1, 'core', NULL, 'a.yml', 'G', 'dev', 1) ON CONFLICT DO NOTHING;


ALTER TABLE "public"."config_tags_relation" ENABLE TRIGGER ALL;

--
-- Data for Name: tenant_info; Type: TABLE DATA; Schema: public; Owner: postgres
--

ALTER TABLE "public"."tenant_info" DISABLE TRIGGER ALL;

INSERT INTO "public"."tenant_info" OVERRIDING SYSTEM VALUE VALUES
	(1, '1', 'dev', 'Development', NULL, NULL, NULL, NULL) ON CONFLICT DO NOTHING;


ALTER TABLE "public"."tenant_info" ENABLE TRIGGER ALL;

--
-- Name: config_info_id_seq; Type: SEQUENCE SET; Schema: public; Owner: postgres
--

SELECT pg_catalog.setval('"public"."config_info_id_seq"', 2, true);


--
-- Name: config_tags_relation_nid_seq; Type: SEQUENCE SET; Schema: public; Owner: postgres
--

SELECT pg_catalog.setval('"public"."config_tags_relation_nid_seq"', 1, true);


--
-- Name: tenant_info_id_seq; Type: SEQUENCE SET; Schema: public; Owner: postgres
--

SELECT pg_catalog.setval('"public"."tenant_info_id_seq"', 1, true);


--
-- PostgreSQL database dump complete
--

\unrestrict pr0u54SEwQZ3bqtsACjYwjpdohHlOuffqTsDbxpHGVzxenOfjERlGE6BnUMxD19

