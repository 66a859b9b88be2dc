--
-- PostgreSQL database dump
--

\restrict DsjcXspRnhlV4jpwBnzghNG89bLBDkpgb2Q0cAUw90xWLXsoVDacppVLokM3zta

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
-- Name: reset(); Type: FUNCTION; Schema: public; Owner: postgres
--

CREATE FUNCTION public.reset() RETURNS void
    LANGUAGE sql
    AS $_$ SELECT '$$'; DELETE FROM config_info; $_$;


ALTER FUNCTION public.reset() OWNER TO postgres;

SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: audit; Type: TABLE; Schema: public; Owner: postgres
--

CREATE TABLE public.audit (
    note text
);


ALTER TABLE public.audit OWNER TO postgres;

--
-- Name: config_info; Type: TABLE; Schema: public; Owner: postgres
--

CREATE TABLE public.config_info (
    id bigint NOT NULL,
    data_id character varying(255) NOT NULL,
    group_id character varying(255),
    content text NOT NULL,
    md5 character varying(32),
    gmt_create timestamp(6) without time zone DEFAULT '2010-05-05 00:00:00'::timestamp without time zone NOT NULL,
    gmt_modified timestamp(6) without time zone DEFAULT '2010-05-05 00:00:00'::timestamp without time zone NOT NULL,
    src_user text,
    src_ip character varying(20),
    app_name character varying(128),
    tenant_id character varying(128) DEFAULT ''::character varying,
    c_desc character varying(256),
    c_use character varying(64),
    effect character varying(64),
    type character varying(64),
    c_schema text,
    encrypted_data_key text DEFAULT ''::text NOT NULL
);


ALTER TABLE public.config_info OWNER TO postgres;

--
-- Name: TABLE config_info; Type: COMMENT; Schema: public; Owner: postgres
--

COMMENT ON TABLE public.config_info IS 'config_info; it''s in C:\';


--
-- Name: config_info_id_seq; Type: SEQUENCE; Schema: public; Owner: postgres
--

CREATE SEQUENCE public.config_info_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE public.config_info_id_seq OWNER TO postgres;

--
-- Name: config_info_id_seq; Type: SEQUENCE OWNED BY; Schema: public; Owner: postgres
--

ALTER SEQUENCE public.config_info_id_seq OWNED BY public.config_info.id;


--
-- Name: config_tags_relation; Type: TABLE; Schema: public; Owner: postgres
--

CREATE TABLE public.config_tags_relation (
    id bigint,
    tag_name character varying(128),
    tag_type character varying(64),
    data_id character varying(255),
    group_id character varying(128),
    tenant_id character varying(128),
    nid bigint NOT NULL
);


ALTER TABLE public.config_tags_relation OWNER TO postgres;

--
-- Name: config_tags_relation_nid_seq; Type: SEQUENCE; Schema: public; Owner: postgres
--

CREATE SEQUENCE public.config_tags_relation_nid_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


ALTER TABLE public.config_tags_relation_nid_seq OWNER TO postgres;

--
-- Name: config_tags_relation_nid_seq; Type: SEQUENCE OWNED BY; Schema: public; Owner: postgres
--

ALTER SEQUENCE public.config_tags_relation_nid_seq OWNED BY public.config_tags_relation.nid;


--
-- Name: tenant_info; Type: TABLE; Schema: public; Owner: postgres
--

CREATE TABLE public.tenant_info (
    id bigint NOT NULL,
    kp character varying(128),
    tenant_id character varying(128),
    tenant_name character varying(128),
    tenant_desc character varying(256),
    create_source character varying(32),
    gmt_create bigint,
    gmt_modified bigint
);


ALTER TABLE public.tenant_info OWNER TO postgres;

--
-- Name: tenant_info_id_seq; Type: SEQUENCE; Schema: public; Owner: postgres
--

ALTER TABLE public.tenant_info ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.tenant_info_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: config_info id; Type: DEFAULT; Schema: public; Owner: postgres
--

ALTER TABLE ONLY public.config_info ALTER COLUMN id SET DEFAULT nextval('public.config_info_id_seq'::regclass);


--
-- Name: config_tags_relation nid; Type: DEFAULT; Schema: public; Owner: postgres
--

ALTER TABLE ONLY public.config_tags_relation ALTER COLUMN nid SET DEFAULT nextval('public.config_tags_relation_nid_seq'::regclass);


--
-- Data for Name: audit; Type: TABLE DATA; Schema: public; Owner: postgres
--

COPY public.audit (note) FROM stdin;
it's /* open; "
\.


--
-- Data for Name: config_info; Type: TABLE DATA; Schema: public; Owner: postgres
--

COPY public.config_info (id, data_id, group_id, content, md5, gmt_create, gmt_modified, src_user, src_ip, app_name, tenant_id, c_desc, c_use, effect, type, c_schema, encrypted_data_key) FROM stdin;
1	a.yml	G	# it's "你好";\n\tdir: C:\\new\\\n\\.\n\\N $$ -- \\	\N	2010-05-05 00:00:00	2010-05-05 00:00:00	\N	\N	\N	dev	\N	\N	\N	yaml	\N	
2	b	G	b	\N	2010-05-05 00:00:00	2010-05-05 00:00:00	\N	\N	\N		\N	\N	\N	\N	\N	
\.


--
-- Data for Name: config_tags_relation; Type: TABLE DATA; Schema: public; Owner: postgres
--

COPY public.config_tags_relation (id, tag_name, tag_type, data_id, group_id, tenant_id, nid) FROM stdin;
1	core	\N	a.yml	G	dev	1
\.


--
-- Data for Name: tenant_info; Type: TABLE DATA; Schema: public; Owner: postgres
--

COPY public.tenant_info (id, kp, tenant_id, tenant_name, tenant_desc, create_source, gmt_create, gmt_modified) FROM stdin;
1	1	dev	Development	\N	\N	\N	\N
\.


--
-- Name: config_info_id_seq; Type: SEQUENCE SET; Schema: public; Owner: postgres
--

SELECT pg_catalog.setval('public.config_info_id_seq', 2, true);


--
-- Name: config_tags_relation_nid_seq; Type: SEQUENCE SET; Schema: public; Owner: postgres
--

SELECT pg_catalog.setval('public.config_tags_relation_nid_seq', 1, true);


--
-- Name: tenant_info_id_seq; Type: SEQUENCE SET; Schema: public; Owner: postgres
--

SELECT pg_catalog.setval('public.tenant_info_id_seq', 1, true);


--
-- Name: config_info config_info_pkey; Type: CONSTRAINT; Schema: public; Owner: postgres
--

ALTER TABLE ONLY public.config_info
    ADD CONSTRAINT config_info_pkey PRIMARY KEY (id);


--
-- Name: uk_configinfo_datagrouptenant; Type: INDEX; Schema: public; Owner: postgres
--

CREATE UNIQUE INDEX uk_configinfo_datagrouptenant ON public.config_info USING btree (data_id, group_id, tenant_id);


--
-- Name: TABLE config_info; Type: ACL; Schema: public; Owner: postgres
--

REVOKE ALL ON TABLE public.config_info FROM postgres;
GRANT SELECT ON TABLE public.config_info TO PUBLIC;


--
-- PostgreSQL database dump complete
--

\unrestrict DsjcXspRnhlV4jpwBnzghNG89bLBDkpgb2Q0cAUw90xWLXsoVDacppVLokM3zta

