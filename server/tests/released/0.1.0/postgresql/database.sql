--
-- PostgreSQL database dump
--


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
-- Name: acknowledgements_are_never_removed(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.acknowledgements_are_never_removed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'acknowledgements are never removed'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: acknowledgements_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.acknowledgements_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'acknowledgements never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: ascii_lower(bytea); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.ascii_lower(bytea) RETURNS text
    LANGUAGE sql STABLE
    AS $_$ SELECT lower(convert_from($1, 'UTF8') COLLATE "C") $_$;


--
-- Name: ascii_lower(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.ascii_lower(text) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $_$SELECT lower($1 COLLATE "C")$_$;


--
-- Name: blocks_are_never_removed(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.blocks_are_never_removed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'block hashes are never removed'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: blocks_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.blocks_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'block hashes never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: checkpoints_are_never_removed(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.checkpoints_are_never_removed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'checkpoints are never removed'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: checkpoints_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.checkpoints_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'checkpoints never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: entries_are_removed_by_rule_alone(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.entries_are_removed_by_rule_alone() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF OLD.seq > (SELECT COALESCE(MAX(upto), 0) FROM removals)
         OR NOT EXISTS (SELECT 1 FROM leaves WHERE block = (OLD.seq - 1) / 256) THEN RAISE EXCEPTION 'audit entries are never removed'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: entries_have_no_gaps(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.entries_have_no_gaps() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF NEW.seq <> (SELECT COALESCE(MAX(seq), 0) + 1 FROM entries) THEN RAISE EXCEPTION 'audit entries have no gaps'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: entries_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.entries_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'audit entries never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: instr(bytea, bytea); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.instr(bytea, bytea) RETURNS integer
    LANGUAGE sql IMMUTABLE
    AS $_$SELECT position($2 IN $1)$_$;


--
-- Name: instr(text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.instr(text, text) RETURNS integer
    LANGUAGE sql IMMUTABLE
    AS $_$SELECT strpos($1, $2)$_$;


--
-- Name: json_each(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.json_each(text) RETURNS TABLE(value text)
    LANGUAGE sql IMMUTABLE
    AS $_$SELECT json_array_elements_text($1::json)$_$;


--
-- Name: json_extract(bytea, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.json_extract(bytea, text) RETURNS text
    LANGUAGE sql STABLE
    AS $_$
        SELECT replace(convert_from($1, 'UTF8'), E'\\u0000', E'\\ufffd')::json #>> string_to_array(substr($2, 3), '.')
    $_$;


--
-- Name: keys_are_never_removed(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.keys_are_never_removed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'keys are never removed'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: keys_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.keys_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'keys never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: leaves_are_never_removed(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.leaves_are_never_removed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'hashes of removed entries are never removed'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: leaves_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.leaves_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'hashes of removed entries never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: people_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.people_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'keys of people never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: refuse_truncate(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.refuse_truncate() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN RAISE EXCEPTION '%', TG_ARGV[0]; END $$;


--
-- Name: removals_are_never_removed(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.removals_are_never_removed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'removals are never removed'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


--
-- Name: removals_never_change(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.removals_never_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
                 IF TRUE THEN RAISE EXCEPTION 'removals never change'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: accounts; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.accounts (
    id text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    grants text NOT NULL COLLATE pg_catalog."C",
    disabled bigint DEFAULT 0 NOT NULL,
    password text COLLATE pg_catalog."C",
    created_at bigint NOT NULL,
    last_sign_in bigint,
    password_set_at bigint
);


--
-- Name: acknowledgements; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.acknowledgements (
    entry bigint NOT NULL,
    since bigint NOT NULL,
    found bigint NOT NULL,
    evidence text NOT NULL COLLATE pg_catalog."C",
    incomplete bigint NOT NULL
);


--
-- Name: active_instance; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.active_instance (
    term bigint NOT NULL,
    renewals bigint NOT NULL,
    has_stopped bigint NOT NULL
);


--
-- Name: applied_migrations; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.applied_migrations (
    name text NOT NULL COLLATE pg_catalog."C",
    number bigint NOT NULL,
    checksum text NOT NULL COLLATE pg_catalog."C",
    program text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: blocks; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.blocks (
    number bigint NOT NULL,
    hash bytea NOT NULL
);


--
-- Name: break_glass; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.break_glass (
    hash text NOT NULL COLLATE pg_catalog."C",
    reason text NOT NULL COLLATE pg_catalog."C",
    made_by text NOT NULL COLLATE pg_catalog."C",
    expires_at bigint NOT NULL,
    used_at bigint
);


--
-- Name: changes; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.changes (
    id text NOT NULL COLLATE pg_catalog."C",
    cluster text NOT NULL COLLATE pg_catalog."C",
    final bigint NOT NULL,
    slot bigint NOT NULL,
    document text NOT NULL COLLATE pg_catalog."C",
    response text COLLATE pg_catalog."C",
    approval_request text COLLATE pg_catalog."C",
    state text COLLATE pg_catalog."C",
    intent_seq bigint
);


--
-- Name: checkpoints; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.checkpoints (
    size bigint NOT NULL,
    "time" bigint NOT NULL,
    keys text NOT NULL COLLATE pg_catalog."C",
    note text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: cluster_states; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.cluster_states (
    id bigint NOT NULL,
    cluster text NOT NULL COLLATE pg_catalog."C",
    at bigint NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    tolerates bigint
);


--
-- Name: clusters; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.clusters (
    cluster text NOT NULL COLLATE pg_catalog."C",
    membership text COLLATE pg_catalog."C",
    summary text COLLATE pg_catalog."C",
    addresses text COLLATE pg_catalog."C",
    installations text COLLATE pg_catalog."C"
);


--
-- Name: copies; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.copies (
    name text NOT NULL COLLATE pg_catalog."C",
    size bigint NOT NULL,
    "time" bigint NOT NULL
);


--
-- Name: entries; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.entries (
    seq bigint NOT NULL,
    bytes bytea NOT NULL,
    "time" bigint NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    action text NOT NULL COLLATE pg_catalog."C",
    actor text NOT NULL COLLATE pg_catalog."C",
    actor_name text NOT NULL COLLATE pg_catalog."C",
    cluster text COLLATE pg_catalog."C",
    change text COLLATE pg_catalog."C",
    intent_seq bigint,
    outcome text COLLATE pg_catalog."C"
);


--
-- Name: events; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.events (
    id bigint NOT NULL,
    cluster text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    document text NOT NULL COLLATE pg_catalog."C",
    at text COLLATE pg_catalog."C"
);


--
-- Name: external_users; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.external_users (
    person text NOT NULL COLLATE pg_catalog."C",
    member_of text NOT NULL COLLATE pg_catalog."C",
    seen_at bigint NOT NULL
);


--
-- Name: heartbeat; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.heartbeat (
    id bigint NOT NULL,
    at bigint NOT NULL,
    has_stopped bigint NOT NULL,
    CONSTRAINT heartbeat_id_check CHECK ((id = 1))
);


--
-- Name: holds; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.holds (
    number bigint NOT NULL,
    id text NOT NULL COLLATE pg_catalog."C",
    "from" bigint,
    "to" bigint,
    reason text NOT NULL COLLATE pg_catalog."C",
    since bigint NOT NULL
);


--
-- Name: idempotency; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.idempotency (
    actor text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    digest text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    change text COLLATE pg_catalog."C"
);


--
-- Name: keys; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.keys (
    number bigint NOT NULL,
    id text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: leaves; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.leaves (
    block bigint NOT NULL,
    hashes bytea NOT NULL
);


--
-- Name: links; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.links (
    hash text NOT NULL COLLATE pg_catalog."C",
    account text NOT NULL COLLATE pg_catalog."C",
    made_by text COLLATE pg_catalog."C",
    expires_at bigint NOT NULL,
    used_at bigint
);


--
-- Name: log_anchor; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.log_anchor (
    id bigint NOT NULL,
    checkpoint text COLLATE pg_catalog."C",
    generation bigint NOT NULL,
    CONSTRAINT log_anchor_id_check CHECK ((id = 1))
);


--
-- Name: maintenance; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.maintenance (
    id text NOT NULL COLLATE pg_catalog."C",
    cluster text NOT NULL COLLATE pg_catalog."C",
    open bigint NOT NULL,
    document text NOT NULL COLLATE pg_catalog."C",
    requester text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: notification_deliveries; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.notification_deliveries (
    name text NOT NULL COLLATE pg_catalog."C",
    destination text NOT NULL COLLATE pg_catalog."C",
    accepted_at text COLLATE pg_catalog."C"
);


--
-- Name: notification_receivers; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.notification_receivers (
    name text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: passkeys; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.passkeys (
    id text NOT NULL COLLATE pg_catalog."C",
    credential text NOT NULL COLLATE pg_catalog."C",
    person text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    key bytea NOT NULL,
    counter bigint NOT NULL,
    created_at bigint NOT NULL,
    last_used bigint
);


--
-- Name: people; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.people (
    number bigint NOT NULL,
    id text NOT NULL COLLATE pg_catalog."C",
    issuer text NOT NULL COLLATE pg_catalog."C",
    subject text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    key bytea NOT NULL
);


--
-- Name: plans; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.plans (
    id text NOT NULL COLLATE pg_catalog."C",
    cluster text NOT NULL COLLATE pg_catalog."C",
    open bigint NOT NULL,
    document text NOT NULL COLLATE pg_catalog."C",
    requester text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: policies; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.policies (
    name text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: probe; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.probe (
    filling bytea
);


--
-- Name: removals; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.removals (
    upto bigint NOT NULL,
    entry bigint NOT NULL
);


--
-- Name: restore_tests; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.restore_tests (
    id bigint NOT NULL,
    cluster text NOT NULL COLLATE pg_catalog."C",
    passed bigint NOT NULL,
    document text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: schedules; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.schedules (
    name text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: sessions; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.sessions (
    hash text NOT NULL COLLATE pg_catalog."C",
    account text COLLATE pg_catalog."C",
    data text NOT NULL COLLATE pg_catalog."C",
    created_at bigint NOT NULL,
    last_seen bigint NOT NULL,
    expires_at bigint NOT NULL,
    peer text COLLATE pg_catalog."C",
    user_agent text COLLATE pg_catalog."C"
);


--
-- Name: snapshots; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.snapshots (
    id text NOT NULL COLLATE pg_catalog."C",
    cluster text NOT NULL COLLATE pg_catalog."C",
    file text COLLATE pg_catalog."C",
    document text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: state_files; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.state_files (
    name text NOT NULL COLLATE pg_catalog."C",
    content bytea NOT NULL
);


--
-- Name: tokens; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.tokens (
    id text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    hash text NOT NULL COLLATE pg_catalog."C",
    grants text NOT NULL COLLATE pg_catalog."C",
    creator text NOT NULL COLLATE pg_catalog."C",
    created_at bigint NOT NULL,
    expires_at bigint NOT NULL,
    last_used bigint,
    revoked_at bigint,
    emergency text COLLATE pg_catalog."C"
);


--
-- Name: unreadable_work; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.unreadable_work (
    kind text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    cluster text NOT NULL COLLATE pg_catalog."C",
    recorded bigint NOT NULL
);


--
-- Data for Name: accounts; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: acknowledgements; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: active_instance; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.active_instance VALUES (5427239009087986433, 1, 1);


--
-- Data for Name: applied_migrations; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.applied_migrations VALUES ('store', 1, '92e834debae8e797c21ff21b2bc2ee5a31eb570f5befd58be1a6802440ed57ce', '0.1.0');
INSERT INTO public.applied_migrations VALUES ('audit log', 1, 'cbece2ca6c4d8820cac597a8c2f49145c5510150e09dae098fcb54495c89cd99', '0.1.0');


--
-- Data for Name: blocks; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: break_glass; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: changes; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.changes VALUES ('01a2e2ea-baa5-73ca-bb67-79a70aefaff0', 'guarded', 0, -114068774646351213, '{"version":1,"data":{"id":"01a2e2ea-baa5-73ca-bb67-79a70aefaff0","cluster":"guarded","action":{"action":"promote","member":"n4"},"title":"Promote n4 to voter","state":"awaiting_approval","waiting_for":"approval: 0 of 1, until 2027-01-04 23:56:03 UTC","outcome":null,"requested_by":{"issuer":"local","subject":"01a2e2ea-b9c2-7158-af42-8a81ae98931c","name":"requester","means":"token"},"reason":"release","ticket":null,"created_at":"2027-01-04T22:56:03.748Z","ended_at":null,"steps":[{"lead":"Wait","rest":"until 1 other person has approved it","state":"running","started_at":"2027-01-04T22:56:03.748Z","ended_at":null},{"lead":"Ask Simulated","rest":"to make n4 a voter","state":"pending","started_at":null,"ended_at":null},{"lead":"Wait","rest":"until it is a voter in the Raft configuration, at most 60 s","state":"pending","started_at":null,"ended_at":null},{"lead":"Check","rest":"that the majority and the leader are as expected","state":"pending","started_at":null,"ended_at":null}],"checks":[{"code":"even-voters","level":"warn","axis":"availability","text":"Use an odd number of voters. An even number is no safer."},{"code":"level","level":"allow","axis":"availability","text":"In sync (lag 0, limit 100)."},{"code":"majority-holds","level":"allow","axis":"availability","text":"The majority holds after the change: 4 of 4 voters replicating, 3 needed."},{"code":"leader-agreed","level":"allow","axis":"availability","text":"Leader confirmed by 3 of 3 voters, 0 s ago."},{"code":"no-other-change","level":"allow","axis":"availability","text":"No other change is running."}],"before":{"quorum":{"voters":3,"answering":3,"participating":3,"majority":2,"tolerates":1,"configs":[["n1","n2","n3"]]},"members":[{"id":"n1","name":"n1","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n2","name":"n2","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n3","name":"n3","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n4","name":"n4","role":"learner","state":"in_step","zone":null,"changed":true,"in_maintenance":false}],"leader":"n1"},"after":{"quorum":{"voters":4,"answering":4,"participating":4,"majority":3,"tolerates":1,"configs":[["n1","n2","n3","n4"]]},"members":[{"id":"n1","name":"n1","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n2","name":"n2","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n3","name":"n3","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n4","name":"n4","role":"voter","state":"in_step","zone":null,"changed":true,"in_maintenance":false}],"leader":"n1"},"seen":null,"prepared":{"step":{"action":{"action":"promote","member":"n4"},"revision":"af1daa0fa18a129f","leader":"n1","address":"10.0.0.4:7000"},"expectation":{"expect":"member_has_role","member":"n4","address":null,"role":"voter"},"timeout_ms":60000},"notes":[],"intent_seq":null,"outcome_seq":null,"snapshot":null,"approvals":{"needed":1,"requested_at":"2027-01-04T22:56:03.748Z","until":"2027-01-04T23:56:03.748Z","digest":"67fd9550f41ac6eb2cd19b10c92dcefbc7ef19495b83ecf9887f399ab08cfb22","seq":5,"given":[]}}}', NULL, '{"version":1,"data":{"requester":{"actor":{"issuer":"local","subject":"01a2e2ea-b9c2-7158-af42-8a81ae98931c","name":"requester","means":"token"},"grants":[{"role":"admin","clusters":["*"],"tags":[]}],"source":{"peer":"127.0.0.1","user_agent":"quorate-ctl/0.1.0","request_id":"af21a2ee1988088d","session":null},"emergency":null,"person":"local\n01a2e2ea-b9c2-7158-af42-8a81ae98931c"},"request":{"revision":null,"fingerprint":"q1.eyJhY3Rpb24iOnsiYWN0aW9uIjoicHJvbW90ZSIsIm1lbWJlciI6Im40In0sInJldmlzaW9uIjoiYWYxZGFhMGZhMThhMTI5ZiIsImxlYWRlciI6Im4xIiwidGVybSI6MSwidmVyZGljdCI6Im9rIiwicmVhc29ucyI6WyJldmVuLXZvdGVycyJdfQ","reason":"release","ticket":null,"idempotency_key":"096f46de6a4df16f61839dc0a7afa268","group":null,"storage":null},"basis":{"action":null,"revision":"af1daa0fa18a129f","leader":"n1","term":1,"verdict":"ok","reasons":["even-voters"]}}}', 'awaiting_approval', NULL);


--
-- Data for Name: checkpoints; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.checkpoints VALUES (1, 1799103363498, 'quorate-audit/released-data+779355f9', 'quorate-audit/released-data
1
LBxDsT+EIzLlkJocJuE50Z3UaUNTsTLJXXZ3Urb8u8U=

— quorate-audit/released-data d5NV+bPun0BqvTDsSprbQQecZ906H/H66doeNe0N/x7UqGUD+RLs5KjuDXdjYtfWGqC621Nx8M3Ht4vgAE8PXNMVpAM=
');
INSERT INTO public.checkpoints VALUES (7, 1799103363851, 'quorate-audit/released-data+779355f9', 'quorate-audit/released-data
7
1ioe+FqqsOGZbGmbAY7q8FyjTZWFpbQv6cUdpa5z514=

— quorate-audit/released-data d5NV+RisAvbspbWFUe9NJxO4126RN0MXLnoVz6XXRwp8GXGNVGCdxMEm+5z2ux0lt4x+OjLuOCD03HCmLx+f1GGqdgM=
');


--
-- Data for Name: cluster_states; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.cluster_states VALUES (1, 'guarded', 1799103363492, 'healthy', 1);
INSERT INTO public.cluster_states VALUES (2, 'patched', 1799103363502, 'healthy', 1);
INSERT INTO public.cluster_states VALUES (3, 'repaired', 1799103363512, 'healthy', 1);
INSERT INTO public.cluster_states VALUES (4, 'sim', 1799103363518, 'healthy', 1);
INSERT INTO public.cluster_states VALUES (5, 'patched', 1799103363656, 'maintenance', 0);
INSERT INTO public.cluster_states VALUES (6, 'repaired', 1799103363848, 'not_watched', NULL);
INSERT INTO public.cluster_states VALUES (7, 'patched', 1799103363848, 'not_watched', NULL);
INSERT INTO public.cluster_states VALUES (8, 'guarded', 1799103363848, 'not_watched', NULL);
INSERT INTO public.cluster_states VALUES (9, 'sim', 1799103363848, 'not_watched', NULL);


--
-- Data for Name: clusters; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.clusters VALUES ('repaired', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"ok","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:03.566Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:03.565Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);
INSERT INTO public.clusters VALUES ('sim', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"ok","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:03.783Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:03.783Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);
INSERT INTO public.clusters VALUES ('patched', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"at_risk","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:03.708Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:03.707Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);
INSERT INTO public.clusters VALUES ('guarded', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"ok","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:03.747Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:03.747Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);


--
-- Data for Name: copies; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: entries; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.entries VALUES (1, '\x7b22736571223a312c2274696d65223a22323032372d30312d30345432323a35363a30332e3439365a222c226b696e64223a22636f6e736f6c65222c22616374696f6e223a2273746172746564222c226163746f72223a7b22697373756572223a22636f6e736f6c65222c227375626a656374223a22636f6e736f6c65222c226e616d65223a2251756f72617465222c226d65616e73223a22636f6e736f6c65227d2c22736f75726365223a7b2270656572223a6e756c6c2c22757365725f6167656e74223a6e756c6c2c22726571756573745f6964223a6e756c6c2c2273657373696f6e223a6e756c6c7d2c22636c7573746572223a6e756c6c2c226d656d626572223a6e756c6c2c226368616e6765223a6e756c6c2c22696e74656e745f736571223a6e756c6c2c226f7574636f6d65223a6e756c6c2c22726561736f6e223a6e756c6c2c227469636b6574223a6e756c6c2c2274657874223a2251756f7261746520302e312e3020737461727465642e222c227365656e223a6e756c6c2c2273656e74223a7b2273746f72655f67656e65726174696f6e223a317d2c227265636569766564223a6e756c6c2c226f726967696e223a22636f6e736f6c65222c2272756e6e696e675f6d73223a33342c22736368656d61223a312c22777269746572223a22302e312e30222c227365766572697479223a22696e666f222c2263617465676f7279223a22636f6e736f6c65222c226964223a2230316132653265612d623961382d373537652d396639312d643734313939666339383433227d', 1799103363496, 'console', 'started', 'console', 'Quorate', NULL, NULL, NULL, NULL);
INSERT INTO public.entries VALUES (2, '\x7b22736571223a322c2274696d65223a22323032372d30312d30345432323a35363a30332e3532335a222c226b696e64223a22616363657373222c22616374696f6e223a22746f6b656e5f63726561746564222c226163746f72223a7b22697373756572223a226d616368696e65222c227375626a656374223a22636f6d6d616e642d6c696e65222c226e616d65223a22222c226d65616e73223a22636f6d6d616e645f6c696e65227d2c22736f75726365223a7b2270656572223a6e756c6c2c22757365725f6167656e74223a6e756c6c2c22726571756573745f6964223a6e756c6c2c2273657373696f6e223a6e756c6c7d2c22636c7573746572223a6e756c6c2c226d656d626572223a6e756c6c2c226368616e6765223a6e756c6c2c22696e74656e745f736571223a6e756c6c2c226f7574636f6d65223a22737563636565646564222c22726561736f6e223a6e756c6c2c227469636b6574223a6e756c6c2c2274657874223a22546f6b656e2072657175657374657220776173206372656174656420756e74696c20323032372d30312d30343a2061646d696e206f6e20616c6c20636c7573746572732e222c227365656e223a6e756c6c2c2273656e74223a6e756c6c2c227265636569766564223a6e756c6c2c226f726967696e223a22636f6d6d616e645f6c696e65222c226772616e7473223a5b7b22726f6c65223a2261646d696e222c22636c757374657273223a5b222a225d2c2274616773223a5b5d7d5d2c2272756e6e696e675f6d73223a36312c22736368656d61223a312c22777269746572223a22302e312e30222c227365766572697479223a22696e666f222c2263617465676f7279223a226163636f756e7473222c226964223a2230316132653265612d623963332d376234642d386261362d313539386437363862306162222c227365616c6564223a5b22654179415741304f5f6b6a6f4552616e324b2d544c577830655f5f4b6b6c57632e2f624d444d6959414e4e45386a3439554344514442665a5a6a6c2f566d364c364259443237787758587969332b596c627a5658386677552f2f373538786c74372b657a46225d7d', 1799103363523, 'access', 'token_created', 'command-line', 'eAyAWA0O_kjoERan2K-TLWx0e__KklWc', NULL, NULL, NULL, 'succeeded');
INSERT INTO public.entries VALUES (3, '\x7b22736571223a332c2274696d65223a22323032372d30312d30345432323a35363a30332e3534385a222c226b696e64223a22636f6e736f6c65222c22616374696f6e223a22706f6c6963795f706175736564222c226163746f72223a7b22697373756572223a226c6f63616c222c227375626a656374223a2230316132653265612d623963322d373135382d616634322d386138316165393839333163222c226e616d65223a22222c226d65616e73223a22746f6b656e227d2c22736f75726365223a7b2270656572223a6e756c6c2c22757365725f6167656e74223a6e756c6c2c22726571756573745f6964223a2236383164613163396636373433356134222c2273657373696f6e223a6e756c6c7d2c22636c7573746572223a227265706169726564222c226d656d626572223a6e756c6c2c226368616e6765223a6e756c6c2c22696e74656e745f736571223a6e756c6c2c226f7574636f6d65223a22737563636565646564222c22726561736f6e223a2272656c65617365222c227469636b6574223a6e756c6c2c2274657874223a225061757365642074686520706f6c696379206f662072657061697265642e222c227365656e223a6e756c6c2c2273656e74223a6e756c6c2c227265636569766564223a6e756c6c2c226f726967696e223a22746f6b656e222c226772616e7473223a5b7b22726f6c65223a2261646d696e222c22636c757374657273223a5b222a225d2c2274616773223a5b5d7d5d2c2272756e6e696e675f6d73223a38362c22736368656d61223a312c22777269746572223a22302e312e30222c227365766572697479223a22696e666f222c2263617465676f7279223a22636f6e736f6c65222c226964223a2230316132653265612d623964632d373232362d613933642d383063363638396131313261222c227365616c6564223a5b22386f4136365f4c57307a516a486b6253523576754138697a6a3359564b4e674d2e736d5033586358595834626e665974582b4c596b796a54506c7079526b6a453554336a6162377253684545726e2b52427a476b59544353497a584e4b72497956527a6735654c335a7432537978306a3156594f746144774d70706454614c6677534d7a32384e736941596e70764a5a47656d616d693762424e6848374b61776a4448357038773d3d225d7d', 1799103363548, 'console', 'policy_paused', '01a2e2ea-b9c2-7158-af42-8a81ae98931c', '8oA66_LW0zQjHkbSR5vuA8izj3YVKNgM', 'repaired', NULL, NULL, 'succeeded');
INSERT INTO public.entries VALUES (4, '\x7b22736571223a342c2274696d65223a22323032372d30312d30345432323a35363a30332e3731325a222c226b696e64223a22636f6e736f6c65222c22616374696f6e223a226d61696e74656e616e63655f73746172746564222c226163746f72223a7b22697373756572223a226c6f63616c222c227375626a656374223a2230316132653265612d623963322d373135382d616634322d386138316165393839333163222c226e616d65223a22222c226d65616e73223a22746f6b656e227d2c22736f75726365223a7b2270656572223a6e756c6c2c22757365725f6167656e74223a6e756c6c2c22726571756573745f6964223a2264623833663138646237313666346162222c2273657373696f6e223a6e756c6c7d2c22636c7573746572223a2270617463686564222c226d656d626572223a226e32222c226368616e6765223a6e756c6c2c22696e74656e745f736571223a6e756c6c2c226f7574636f6d65223a22737563636565646564222c22726561736f6e223a2272656c65617365222c227469636b6574223a6e756c6c2c2274657874223a224d61696e74656e616e6365206f66206e3220696e20706174636865643a20546865206d656d62657273206d61792073746f702e2049742069732064756520746f20656e6420617420323032372d30312d30352030303a35363a3033205554432e222c227365656e223a7b22636865636b73223a5b7b22636f6465223a227368617265642d686f7374222c226c6576656c223a227761726e227d2c7b22636f6465223a226e6f742d636865636b6564222c226c6576656c223a22616c6c6f77227d5d2c22636c757374657273223a7b2270617463686564223a7b226167655f6d73223a322c22636865636b73223a5b5d2c226c6561646572223a226e31222c226c65616465725f737461747573223a22616772656564222c226d656d62657273223a5b7b2261646472657373223a2231302e302e302e313a37303030222c226964223a226e31222c226c6167223a302c226e616d65223a226e31222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e323a37303030222c226964223a226e32222c226c6167223a302c226e616d65223a226e32222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e333a37303030222c226964223a226e33222c226c6167223a302c226e616d65223a226e33222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e343a37303030222c226964223a226e34222c226c6167223a302c226e616d65223a226e34222c22726f6c65223a226c6561726e6572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d5d2c226f627365727665645f6174223a22323032372d30312d30345432323a35363a30332e3730385a222c2271756f72756d223a7b22616e73776572696e67223a332c22636f6e66696773223a5b5b226e31222c226e32222c226e33225d5d2c226d616a6f72697479223a322c2270617274696369706174696e67223a332c22746f6c657261746573223a302c22766f74657273223a337d2c227265766973696f6e223a2261663164616130666131386131323966222c2273656e74656e6365223a22546f6c657261746573206e6f206661696c757265732e2033206f66203320766f7465727320617265207265706c69636174696e672e206e3220697320696e206d61696e74656e616e63652e222c227465726d223a312c2276657264696374223a2261745f7269736b227d7d2c226f76657272696464656e223a5b5d7d2c2273656e74223a7b22657870656374223a226e6f7468696e67222c226a6f62223a7b226964223a2230316132653265612d623966622d373161662d393432612d393933393239343566303637222c226d61696e74656e616e6365223a7b22656e64223a6e756c6c2c22706c616e223a6e756c6c2c227265626f6f746564223a5b5d2c22726573746172746564223a5b5d7d2c226e656564735f617070726f76616c223a66616c73652c227469746c65223a224d61696e74656e616e6365206f66206e3220696e2070617463686564227d2c226d61696e74656e616e6365223a2230316132653265612d623966622d373161662d393432612d393933393239343566303637222c226d656d62657273223a5b7b22636c7573746572223a2270617463686564222c22686f7374223a2231302e302e302e32222c226964223a226e32222c22696e7374616e6365223a226e322d31222c2269735f6e65696768626f72223a66616c73652c2269735f72656d6f766564223a66616c73652c226c6173745f696e7374616e6365223a226e322d31222c226d616368696e65223a302c226e616d65223a226e32222c2270726573656e6365223a2272756e6e696e67222c227265626f6f74223a6e756c6c2c227265626f6f745f70726f6772657373223a7b226861735f73746f70706564223a66616c73652c226f7574616765223a6e756c6c2c227761735f72756e6e696e67223a66616c73652c227761735f7365616c6564223a66616c73657d2c2272657374617274223a6e756c6c7d5d2c22706c616e223a6e756c6c2c22756e74696c223a22323032372d30312d30355430303a35363a30332e3731305a227d2c227265636569766564223a6e756c6c2c226f726967696e223a22746f6b656e222c226772616e7473223a5b7b22726f6c65223a2261646d696e222c22636c757374657273223a5b222a225d2c2274616773223a5b5d7d5d2c2272756e6e696e675f6d73223a3235302c22736368656d61223a312c22777269746572223a22302e312e30222c227365766572697479223a22696e666f222c2263617465676f7279223a22636f6e736f6c65222c226964223a2230316132653265612d626138302d376664642d613135352d363366613964383063333437222c227365616c6564223a5b22386f4136365f4c57307a516a486b6253523576754138697a6a3359564b4e674d2e574b32637577616357672b714d626f52526268736343467a4d326f72415973513153664c4a666d6b4f5a7150736a47377a4f49584737674e73325137686150667331557a727246514b7a432f72324861445534565a64714a676d516e6e64483548656a493151773579527431546b4f38313676674f3456724139394670666a335252467545773d3d225d7d', 1799103363712, 'console', 'maintenance_started', '01a2e2ea-b9c2-7158-af42-8a81ae98931c', '8oA66_LW0zQjHkbSR5vuA8izj3YVKNgM', 'patched', NULL, NULL, 'succeeded');
INSERT INTO public.entries VALUES (5, '\x7b22736571223a352c2274696d65223a22323032372d30312d30345432323a35363a30332e3735315a222c226b696e64223a22636f6e736f6c65222c22616374696f6e223a22617070726f76616c5f726571756573746564222c226163746f72223a7b22697373756572223a226c6f63616c222c227375626a656374223a2230316132653265612d623963322d373135382d616634322d386138316165393839333163222c226e616d65223a22222c226d65616e73223a22746f6b656e227d2c22736f75726365223a7b2270656572223a6e756c6c2c22757365725f6167656e74223a6e756c6c2c22726571756573745f6964223a2261663231613265653139383830383864222c2273657373696f6e223a6e756c6c7d2c22636c7573746572223a2267756172646564222c226d656d626572223a226e34222c226368616e6765223a2230316132653265612d626161352d373363612d626236372d373961373061656661666630222c22696e74656e745f736571223a6e756c6c2c226f7574636f6d65223a6e756c6c2c22726561736f6e223a2272656c65617365222c227469636b6574223a6e756c6c2c2274657874223a2250726f6d6f7465206e3420746f20766f7465723a20617070726f76616c207265717565737465642e222c227365656e223a7b226167655f6d73223a312c22636865636b73223a5b7b2261786973223a22617661696c6162696c697479222c22636f6465223a226576656e2d766f74657273222c226c6576656c223a227761726e222c2274657874223a2255736520616e206f6464206e756d626572206f6620766f746572732e20416e206576656e206e756d626572206973206e6f2073616665722e227d2c7b2261786973223a22617661696c6162696c697479222c22636f6465223a226c6576656c222c226c6576656c223a22616c6c6f77222c2274657874223a22496e2073796e6320286c616720302c206c696d697420313030292e227d2c7b2261786973223a22617661696c6162696c697479222c22636f6465223a226d616a6f726974792d686f6c6473222c226c6576656c223a22616c6c6f77222c2274657874223a22546865206d616a6f7269747920686f6c647320616674657220746865206368616e67653a2034206f66203420766f74657273207265706c69636174696e672c2033206e65656465642e227d2c7b2261786973223a22617661696c6162696c697479222c22636f6465223a226c65616465722d616772656564222c226c6576656c223a22616c6c6f77222c2274657874223a224c656164657220636f6e6669726d65642062792033206f66203320766f746572732c203020732061676f2e227d2c7b2261786973223a22617661696c6162696c697479222c22636f6465223a226e6f2d6f746865722d6368616e6765222c226c6576656c223a22616c6c6f77222c2274657874223a224e6f206f74686572206368616e67652069732072756e6e696e672e227d5d2c226c6561646572223a226e31222c226c65616465725f737461747573223a22616772656564222c226d656d62657273223a5b7b2261646472657373223a2231302e302e302e313a37303030222c226964223a226e31222c226c6167223a302c226e616d65223a226e31222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e323a37303030222c226964223a226e32222c226c6167223a302c226e616d65223a226e32222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e333a37303030222c226964223a226e33222c226c6167223a302c226e616d65223a226e33222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e343a37303030222c226964223a226e34222c226c6167223a302c226e616d65223a226e34222c22726f6c65223a226c6561726e6572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d5d2c226f627365727665645f6174223a22323032372d30312d30345432323a35363a30332e3734375a222c2271756f72756d223a7b22616e73776572696e67223a332c22636f6e66696773223a5b5b226e31222c226e32222c226e33225d5d2c226d616a6f72697479223a322c2270617274696369706174696e67223a332c22746f6c657261746573223a312c22766f74657273223a337d2c227265766973696f6e223a2261663164616130666131386131323966222c2273656e74656e6365223a22546f6c6572617465732031206661696c7572652e2033206f66203320766f7465727320617265207265706c69636174696e672e222c227465726d223a312c2276657264696374223a226f6b227d2c2273656e74223a7b22646967657374223a2236376664393535306634316163366562326364313962313063393264636566626337656631393439356238336563663938383766333939616230386366623232222c22676976656e223a302c226e6565646564223a312c2273746570223a7b22616374696f6e223a7b22616374696f6e223a2270726f6d6f7465222c226d656d626572223a226e34227d2c2261646472657373223a2231302e302e302e343a37303030222c226c6561646572223a226e31222c227265766973696f6e223a2261663164616130666131386131323966227d2c22756e74696c223a22323032372d30312d30345432333a35363a30332e3734385a227d2c227265636569766564223a6e756c6c2c226f726967696e223a22746f6b656e222c226772616e7473223a5b7b22726f6c65223a2261646d696e222c22636c757374657273223a5b222a225d2c2274616773223a5b5d7d5d2c2272756e6e696e675f6d73223a3238392c22736368656d61223a312c22777269746572223a22302e312e30222c227365766572697479223a22696e666f222c2263617465676f7279223a22636f6e736f6c65222c226964223a2230316132653265612d626161372d373037632d386364322d653361396539303738343133222c227365616c6564223a5b22386f4136365f4c57307a516a486b6253523576754138697a6a3359564b4e674d2e5964775467315248646952594838562f4a643248705336666a6f5961435138333448434f34674e707353674f55314847446e514e30377362344668727a316d5673497365325870464d494a75774764357461435a6c6d6a6a71664a2b316d65342f58566753505349394e7a6a583365327a385337627070556363504b4f664c643061584b32673d3d225d7d', 1799103363751, 'console', 'approval_requested', '01a2e2ea-b9c2-7158-af42-8a81ae98931c', '8oA66_LW0zQjHkbSR5vuA8izj3YVKNgM', 'guarded', '01a2e2ea-baa5-73ca-bb67-79a70aefaff0', NULL, NULL);
INSERT INTO public.entries VALUES (6, '\x7b22736571223a362c2274696d65223a22323032372d30312d30345432323a35363a30332e3738385a222c226b696e64223a22636f6e736f6c65222c22616374696f6e223a22706c616e5f726571756573746564222c226163746f72223a7b22697373756572223a226c6f63616c222c227375626a656374223a2230316132653265612d623963322d373135382d616634322d386138316165393839333163222c226e616d65223a22222c226d65616e73223a22746f6b656e227d2c22736f75726365223a7b2270656572223a6e756c6c2c22757365725f6167656e74223a6e756c6c2c22726571756573745f6964223a2238363539373535376164306666633537222c2273657373696f6e223a6e756c6c7d2c22636c7573746572223a2273696d222c226d656d626572223a6e756c6c2c226368616e6765223a6e756c6c2c22696e74656e745f736571223a6e756c6c2c226f7574636f6d65223a22737563636565646564222c22726561736f6e223a2272656c65617365222c227469636b6574223a6e756c6c2c2274657874223a225265706c616365206e3320696e2073696d3a207265717565737465642c207769746820362073746570732e222c227365656e223a7b226167655f6d73223a312c22636865636b73223a5b5d2c226c6561646572223a226e31222c226c65616465725f737461747573223a22616772656564222c226d656d62657273223a5b7b2261646472657373223a2231302e302e302e313a37303030222c226964223a226e31222c226c6167223a302c226e616d65223a226e31222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e323a37303030222c226964223a226e32222c226c6167223a302c226e616d65223a226e32222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e333a37303030222c226964223a226e33222c226c6167223a302c226e616d65223a226e33222c22726f6c65223a22766f746572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d2c7b2261646472657373223a2231302e302e302e343a37303030222c226964223a226e34222c226c6167223a302c226e616d65223a226e34222c22726f6c65223a226c6561726e6572222c227374617465223a22696e5f73746570222c2277616e7465645f726f6c65223a6e756c6c7d5d2c226f627365727665645f6174223a22323032372d30312d30345432323a35363a30332e3738335a222c2271756f72756d223a7b22616e73776572696e67223a332c22636f6e66696773223a5b5b226e31222c226e32222c226e33225d5d2c226d616a6f72697479223a322c2270617274696369706174696e67223a332c22746f6c657261746573223a312c22766f74657273223a337d2c227265766973696f6e223a2261663164616130666131386131323966222c2273656e74656e6365223a22546f6c6572617465732031206661696c7572652e2033206f66203320766f7465727320617265207265706c69636174696e672e222c227465726d223a312c2276657264696374223a226f6b227d2c2273656e74223a7b22646967657374223a2237313037356361633730353363613665636233616631363561373632623133306339623539663963353837313237326263323434393361313864376564343231222c22676f616c223a7b22676f616c223a227265706c616365222c226d656d626572223a226e33222c2277697468223a5b226e353d31302e302e302e353a37303030225d7d2c226a6f62223a7b226964223a2230316132653265612d626163632d373138642d616531312d656662353432636565346265222c226e656564735f617070726f76616c223a66616c73652c227469746c65223a225265706c616365206e3320696e2073696d227d2c22706c616e223a2230316132653265612d626163632d373138642d616531312d656662353432636565346265222c227374657073223a5b22537461727420616e20656d707479206e6f6465206f6e2031302e302e302e35222c22416464206e352061732061206c6561726e6572222c225761697420756e74696c206e3520697320696e2073796e63222c2250726f6d6f7465206e3520746f20766f746572222c2252656d6f7665206e33222c2253746f70206e33206f6e2031302e302e302e33225d7d2c227265636569766564223a6e756c6c2c226f726967696e223a22746f6b656e222c226772616e7473223a5b7b22726f6c65223a2261646d696e222c22636c757374657273223a5b222a225d2c2274616773223a5b5d7d5d2c2272756e6e696e675f6d73223a3332362c22736368656d61223a312c22777269746572223a22302e312e30222c227365766572697479223a22696e666f222c2263617465676f7279223a22636f6e736f6c65222c226964223a2230316132653265612d626163632d373538342d386665342d656130326230306136653364222c227365616c6564223a5b22386f4136365f4c57307a516a486b6253523576754138697a6a3359564b4e674d2e4c75616b4a43665943467a6c39766d7a6d426d662b4f374a567254616f73323861504270515258784a43426d7839665162713239364d6d4c33666d3754577a737259597963594876796e4c5447637a365933595478474f327452334b465067674b4e564a6a446f7a2f2b346e50367039316d37516634586f686b46797a504b526843576634513d3d225d7d', 1799103363788, 'console', 'plan_requested', '01a2e2ea-b9c2-7158-af42-8a81ae98931c', '8oA66_LW0zQjHkbSR5vuA8izj3YVKNgM', 'sim', NULL, NULL, 'succeeded');
INSERT INTO public.entries VALUES (7, '\x7b22736571223a372c2274696d65223a22323032372d30312d30345432323a35363a30332e3835305a222c226b696e64223a22636f6e736f6c65222c22616374696f6e223a2273746f70706564222c226163746f72223a7b22697373756572223a22636f6e736f6c65222c227375626a656374223a22636f6e736f6c65222c226e616d65223a2251756f72617465222c226d65616e73223a22636f6e736f6c65227d2c22736f75726365223a7b2270656572223a6e756c6c2c22757365725f6167656e74223a6e756c6c2c22726571756573745f6964223a6e756c6c2c2273657373696f6e223a6e756c6c7d2c22636c7573746572223a6e756c6c2c226d656d626572223a6e756c6c2c226368616e6765223a6e756c6c2c22696e74656e745f736571223a6e756c6c2c226f7574636f6d65223a6e756c6c2c22726561736f6e223a6e756c6c2c227469636b6574223a6e756c6c2c2274657874223a2251756f7261746520302e312e302073746f707065642e222c227365656e223a6e756c6c2c2273656e74223a7b2273746f72655f67656e65726174696f6e223a327d2c227265636569766564223a6e756c6c2c226f726967696e223a22636f6e736f6c65222c2272756e6e696e675f6d73223a3338382c22736368656d61223a312c22777269746572223a22302e312e30222c227365766572697479223a22696e666f222c2263617465676f7279223a22636f6e736f6c65222c226964223a2230316132653265612d626230612d373837392d393333612d326665653962353065316265227d', 1799103363850, 'console', 'stopped', 'console', 'Quorate', NULL, NULL, NULL, NULL);


--
-- Data for Name: events; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.events VALUES (1, '', 'quorate', '{"version":1,"data":{"id":1,"at":"2027-01-04T22:56:03.482Z","cluster":"","event":"started","version":"0.1.0","gap_ms":null}}', '2027-01-04T22:56:03.482Z');
INSERT INTO public.events VALUES (2, 'guarded', 'leader', '{"version":1,"data":{"id":2,"at":"2027-01-04T22:56:03.492Z","cluster":"guarded","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.492Z');
INSERT INTO public.events VALUES (3, 'patched', 'leader', '{"version":1,"data":{"id":3,"at":"2027-01-04T22:56:03.502Z","cluster":"patched","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.502Z');
INSERT INTO public.events VALUES (4, 'repaired', 'leader', '{"version":1,"data":{"id":4,"at":"2027-01-04T22:56:03.512Z","cluster":"repaired","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.512Z');
INSERT INTO public.events VALUES (5, 'sim', 'leader', '{"version":1,"data":{"id":5,"at":"2027-01-04T22:56:03.518Z","cluster":"sim","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.518Z');
INSERT INTO public.events VALUES (6, 'repaired', 'plan', '{"version":1,"data":{"id":6,"at":"2027-01-04T22:56:03.550Z","cluster":"repaired","event":"policy","text":"The policy is paused until somebody resumes it (requester: release)."}}', '2027-01-04T22:56:03.550Z');
INSERT INTO public.events VALUES (7, 'patched', 'maintenance', '{"version":1,"data":{"id":7,"at":"2027-01-04T22:56:03.714Z","cluster":"patched","event":"maintenance_started","members":["n2"],"expected_ms":7200000,"actor":"requester","reason":"release","ticket":null}}', '2027-01-04T22:56:03.714Z');
INSERT INTO public.events VALUES (8, 'guarded', 'change', '{"version":1,"data":{"id":8,"at":"2027-01-04T22:56:03.752Z","cluster":"guarded","event":"change","change":"01a2e2ea-baa5-73ca-bb67-79a70aefaff0","state":"awaiting_approval","text":"Promote n4 to voter","outcome":null,"actor":"requester","reason":"release","ticket":null,"is_snapshot":false,"is_step":false,"member_ids":["n4"]}}', '2027-01-04T22:56:03.752Z');
INSERT INTO public.events VALUES (9, 'sim', 'plan', '{"version":1,"data":{"id":9,"at":"2027-01-04T22:56:03.791Z","cluster":"sim","plan":"01a2e2ea-bacc-718d-ae11-efb542cee4be","event":"plan","text":"Replace n3 in sim","state":"running","was_paused":false,"outcome":null,"actor":"requester","reason":"release","ticket":null,"lasted_ms":4,"member_ids":["n3","n5"]}}', '2027-01-04T22:56:03.791Z');
INSERT INTO public.events VALUES (10, '', 'quorate', '{"version":1,"data":{"id":10,"at":"2027-01-04T22:56:03.855Z","cluster":"","event":"stopped","is_orderly":true}}', '2027-01-04T22:56:03.855Z');


--
-- Data for Name: external_users; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: heartbeat; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.heartbeat VALUES (1, 1799103363855, 1);


--
-- Data for Name: holds; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: idempotency; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.idempotency VALUES ('local:01a2e2ea-b9c2-7158-af42-8a81ae98931c', '096f46de6a4df16f61839dc0a7afa268', '10512aaf6fa8d98e4600e31baa32ec2799e3816978390d2571ee0c89b6c608d6', '01a2e2ea-baa5-73ca-bb67-79a70aefaff0', '01a2e2ea-baa5-73ca-bb67-79a70aefaff0');
INSERT INTO public.idempotency VALUES ('local:01a2e2ea-b9c2-7158-af42-8a81ae98931c', '3cd8c1dc27929c4ae027398628e848ba', '03eb3f13902ff268dd9e92465f4892014bc323bdb1f325bb4eae8522574ed423', '01a2e2ea-bacc-718d-ae11-efb542cee4be', NULL);


--
-- Data for Name: keys; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.keys VALUES (1, 'quorate-audit/released-data+779355f9', 'quorate-audit/released-data+779355f9+ATtqJ7zOtqQtYqOo0CpvDXNlMhV3HeJDpjrASKGLWdop');


--
-- Data for Name: leaves; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: links; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: log_anchor; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.log_anchor VALUES (1, 'quorate-audit/released-data
7
1ioe+FqqsOGZbGmbAY7q8FyjTZWFpbQv6cUdpa5z514=

— quorate-audit/released-data d5NV+RisAvbspbWFUe9NJxO4126RN0MXLnoVz6XXRwp8GXGNVGCdxMEm+5z2ux0lt4x+OjLuOCD03HCmLx+f1GGqdgM=
', 2);


--
-- Data for Name: maintenance; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.maintenance VALUES ('01a2e2ea-b9fb-71af-942a-99392945f067', 'patched', 1, '{"version":1,"data":{"id":"01a2e2ea-b9fb-71af-942a-99392945f067","state":"active","title":"n2 in patched","target":{"kind":"members","cluster":"patched","members":["n2"]},"duration_ms":7200000,"reason":"release","ticket":null,"holder":null,"wait_ms":null,"force":false,"expect":"nothing","boot_id":null,"members":[{"cluster":"patched","id":"n2","name":"n2","host":"10.0.0.2","machine":0,"is_neighbor":false,"instance":"n2-1","last_instance":"n2-1","presence":"running","restart":null,"reboot":null,"reboot_progress":{"was_running":false,"was_sealed":false,"outage":null,"has_stopped":false},"is_removed":false}],"requested_by":{"issuer":"local","subject":"01a2e2ea-b9c2-7158-af42-8a81ae98931c","name":"requester","means":"token"},"plan":null,"created_at":"2027-01-04T22:56:03.578Z","granted_at":"2027-01-04T22:56:03.710Z","until":"2027-01-05T00:56:03.710Z","released_at":null,"end_boot_id":null,"ended_at":null,"is_back":false,"waiting_for":null,"outcome":null,"warnings":["Other members also run on 10.0.0.2, and this answer does not cover them. To stop the machine, start a maintenance of the host."]}}', '{"version":1,"data":{"actor":{"issuer":"local","subject":"01a2e2ea-b9c2-7158-af42-8a81ae98931c","name":"requester","means":"token"},"grants":[{"role":"admin","clusters":["*"],"tags":[]}],"source":{"peer":"127.0.0.1","user_agent":"quorate-ctl/0.1.0","request_id":"db83f18db716f4ab","session":null},"emergency":null,"person":"local\n01a2e2ea-b9c2-7158-af42-8a81ae98931c"}}');


--
-- Data for Name: notification_deliveries; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: notification_receivers; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: passkeys; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: people; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.people VALUES (1, 'eAyAWA0O_kjoERan2K-TLWx0e__KklWc', 'machine', 'command-line', 'command line', '\x48857429eb98bbccaba90e07c671d4a237b564acac7d898321d2853fc3628c2b');
INSERT INTO public.people VALUES (2, '8oA66_LW0zQjHkbSR5vuA8izj3YVKNgM', 'local', '01a2e2ea-b9c2-7158-af42-8a81ae98931c', 'requester', '\xe34eefa21c82ecccbf4abd6aeaaafe51b67a917423a580ed9cfb6af14b1761ca');


--
-- Data for Name: plans; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.plans VALUES ('01a2e2ea-bacc-718d-ae11-efb542cee4be', 'sim', 1, '{"checksum":"3ec07a373f1f5965d14ef0412f45e6988467d03a8c893fad4453a91be303f6d8","data":{"after":{"leader":"n1","members":[{"changed":false,"id":"n1","in_maintenance":false,"name":"n1","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n2","in_maintenance":false,"name":"n2","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n4","in_maintenance":false,"name":"n4","role":"learner","state":"in_step","zone":null},{"changed":true,"id":"n5","in_maintenance":false,"name":"n5","role":"voter","state":"in_step","zone":null}],"quorum":{"answering":3,"configs":[["n1","n2","n5"]],"majority":2,"participating":3,"tolerates":1,"voters":3}},"approvals":null,"before":{"leader":"n1","members":[{"changed":false,"id":"n1","in_maintenance":false,"name":"n1","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n2","in_maintenance":false,"name":"n2","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n3","in_maintenance":false,"name":"n3","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n4","in_maintenance":false,"name":"n4","role":"learner","state":"in_step","zone":null}],"quorum":{"answering":3,"configs":[["n1","n2","n3"]],"majority":2,"participating":3,"tolerates":1,"voters":3}},"checks":[],"cluster":"sim","command":"quorate ctl replace sim n3 --with n5=10.0.0.5:7000 --reason ''…''","created_at":"2027-01-04T22:56:03.787Z","digest":"71075cac7053ca6ecb3af165a762b130c9b59f9c5871272bc24493a18d7ed421","digest_basis":"4fcc3fdfc8b254a58ccd57a3d9d1d4c18949542340e0a28b6e44618930ad0da2","ended_at":null,"goal":"replace","group":null,"id":"01a2e2ea-bacc-718d-ae11-efb542cee4be","is_withdrawn":false,"lowest_tolerance":1,"member":"n3","membership":{"":{"n1":"voter","n2":"voter","n3":"voter","n4":"learner"}},"needs_approval":null,"next_steps":[],"notes":["The plan stops before any step that would lose the majority. Nothing is rolled back: a plan that stops shows how to go on or back.","After its removal, make sure that nothing starts n3 again with its old data."],"outcome":null,"reason":"release","recovery":null,"requested_by":{"issuer":"local","means":"token","name":"requester","subject":"01a2e2ea-b9c2-7158-af42-8a81ae98931c"},"resumed_by":null,"state":"waiting","steps":[{"attempt":0,"change":null,"claimed":false,"command":"REPLACE_WITH_START_COMMAND","detail":"Its data directory must be empty: move old data aside first. Continues by itself when 10.0.0.5:7000 accepts connections. First replace each REPLACE_WITH_… in it. Quorate fills in what [clusters.hosts] describes, but no reported name that could be harmful there.","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"manual","machine_task":{"action":{"is_name_chosen":true,"peers":[],"type":"join"},"attempt":0,"identity":null,"is_check":false,"job":"01a2e2ea-bacc-718d-ae11-efb542cee4be","member":{"api_address":null,"has_open_raft_port":false,"host":"10.0.0.5","is_new":true,"name":"n5","raft_address":"10.0.0.5:7000"}},"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":"2027-01-04T22:56:03.792Z","state":"current","task":{"address":"10.0.0.5:7000","task":"start_node"},"text":"Start an empty node on 10.0.0.5","timeout_ms":3600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"change","machine_task":null,"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"address":"10.0.0.5:7000","task":"add_learner"},"text":"Add n5 as a learner","timeout_ms":600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"At most 1 h.","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"wait","machine_task":null,"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"as_voter":false,"task":"await_sync"},"text":"Wait until n5 is in sync","timeout_ms":3600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"change","machine_task":null,"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"task":"promote"},"text":"Promote n5 to voter","timeout_ms":600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.3","kind":"change","machine_task":null,"maintenance":null,"member":"n3","member_id":"n3","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"task":"remove"},"text":"Remove n3","timeout_ms":600000},{"attempt":0,"change":null,"claimed":false,"command":"REPLACE_WITH_STOP_COMMAND","detail":"Continues by itself when it no longer runs. Some programs exit without this command. First replace each REPLACE_WITH_… in it. Quorate fills in what [clusters.hosts] describes, but no reported name that could be harmful there.","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.3","kind":"manual","machine_task":{"action":{"type":"keep_off"},"attempt":0,"identity":null,"is_check":false,"job":"","member":{"api_address":"http://10.0.0.3:7000","has_open_raft_port":false,"host":"10.0.0.3","is_new":false,"name":"n3","raft_address":"10.0.0.3:7000"}},"maintenance":null,"member":"n3","member_id":"n3","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"task":"stop_node"},"text":"Stop n3 on 10.0.0.3","timeout_ms":3600000}],"ticket":null,"title":"Replace n3 in sim","waiting_for":"Start an empty node on 10.0.0.5.","with":["n5=10.0.0.5:7000"]},"version":1}', '{"version":1,"data":{"actor":{"issuer":"local","subject":"01a2e2ea-b9c2-7158-af42-8a81ae98931c","name":"requester","means":"token"},"grants":[{"role":"admin","clusters":["*"],"tags":[]}],"source":{"peer":"127.0.0.1","user_agent":"quorate-ctl/0.1.0","request_id":"86597557ad0ffc57","session":null},"emergency":null,"person":"local\n01a2e2ea-b9c2-7158-af42-8a81ae98931c"}}');


--
-- Data for Name: policies; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.policies VALUES ('repaired', '{"version":1,"data":{"pause":{"by":"requester","reason":"release","is_for_all":false},"resumed":[]}}');


--
-- Data for Name: probe; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: removals; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: restore_tests; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: schedules; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: sessions; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: snapshots; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: state_files; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.state_files VALUES ('checked-time.json', '\x7b2276657273696f6e223a312c2264617461223a22323032372d30312d30345432323a35363a30332e3835345a227d');


--
-- Data for Name: tokens; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.tokens VALUES ('01a2e2ea-b9c2-7158-af42-8a81ae98931c', 'requester', '5ce916c92e81309f757735ad6a2c1afe8d586175a212022f6d511ca200247aec', '{"version":1,"data":[{"role":"admin","clusters":["*"],"tags":[]}]}', 'command-line', 1799103363521, 1799106963521, 1799103363543, NULL, NULL);


--
-- Data for Name: unreadable_work; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Name: accounts accounts_name_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.accounts
    ADD CONSTRAINT accounts_name_key UNIQUE (name);


--
-- Name: accounts accounts_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.accounts
    ADD CONSTRAINT accounts_pkey PRIMARY KEY (id);


--
-- Name: acknowledgements acknowledgements_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.acknowledgements
    ADD CONSTRAINT acknowledgements_pkey PRIMARY KEY (entry);


--
-- Name: active_instance active_instance_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.active_instance
    ADD CONSTRAINT active_instance_pkey PRIMARY KEY (term);


--
-- Name: applied_migrations applied_migrations_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.applied_migrations
    ADD CONSTRAINT applied_migrations_pkey PRIMARY KEY (name, number);


--
-- Name: blocks blocks_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.blocks
    ADD CONSTRAINT blocks_pkey PRIMARY KEY (number);


--
-- Name: break_glass break_glass_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.break_glass
    ADD CONSTRAINT break_glass_pkey PRIMARY KEY (hash);


--
-- Name: changes changes_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.changes
    ADD CONSTRAINT changes_pkey PRIMARY KEY (id);


--
-- Name: checkpoints checkpoints_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.checkpoints
    ADD CONSTRAINT checkpoints_pkey PRIMARY KEY (size);


--
-- Name: cluster_states cluster_states_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.cluster_states
    ADD CONSTRAINT cluster_states_pkey PRIMARY KEY (id);


--
-- Name: clusters clusters_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.clusters
    ADD CONSTRAINT clusters_pkey PRIMARY KEY (cluster);


--
-- Name: copies copies_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.copies
    ADD CONSTRAINT copies_pkey PRIMARY KEY (name);


--
-- Name: entries entries_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.entries
    ADD CONSTRAINT entries_pkey PRIMARY KEY (seq);


--
-- Name: events events_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.events
    ADD CONSTRAINT events_pkey PRIMARY KEY (id);


--
-- Name: external_users external_users_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.external_users
    ADD CONSTRAINT external_users_pkey PRIMARY KEY (person);


--
-- Name: heartbeat heartbeat_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.heartbeat
    ADD CONSTRAINT heartbeat_pkey PRIMARY KEY (id);


--
-- Name: holds holds_id_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.holds
    ADD CONSTRAINT holds_id_key UNIQUE (id);


--
-- Name: holds holds_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.holds
    ADD CONSTRAINT holds_pkey PRIMARY KEY (number);


--
-- Name: idempotency idempotency_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.idempotency
    ADD CONSTRAINT idempotency_pkey PRIMARY KEY (actor, key);


--
-- Name: keys keys_id_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.keys
    ADD CONSTRAINT keys_id_key UNIQUE (id);


--
-- Name: keys keys_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.keys
    ADD CONSTRAINT keys_pkey PRIMARY KEY (number);


--
-- Name: leaves leaves_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.leaves
    ADD CONSTRAINT leaves_pkey PRIMARY KEY (block);


--
-- Name: links links_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.links
    ADD CONSTRAINT links_pkey PRIMARY KEY (hash);


--
-- Name: log_anchor log_anchor_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.log_anchor
    ADD CONSTRAINT log_anchor_pkey PRIMARY KEY (id);


--
-- Name: maintenance maintenance_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.maintenance
    ADD CONSTRAINT maintenance_pkey PRIMARY KEY (id);


--
-- Name: notification_deliveries notification_deliveries_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.notification_deliveries
    ADD CONSTRAINT notification_deliveries_pkey PRIMARY KEY (name);


--
-- Name: notification_receivers notification_receivers_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.notification_receivers
    ADD CONSTRAINT notification_receivers_pkey PRIMARY KEY (name);


--
-- Name: passkeys passkeys_credential_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.passkeys
    ADD CONSTRAINT passkeys_credential_key UNIQUE (credential);


--
-- Name: passkeys passkeys_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.passkeys
    ADD CONSTRAINT passkeys_pkey PRIMARY KEY (id);


--
-- Name: people people_id_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.people
    ADD CONSTRAINT people_id_key UNIQUE (id);


--
-- Name: people people_issuer_subject_name_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.people
    ADD CONSTRAINT people_issuer_subject_name_key UNIQUE (issuer, subject, name);


--
-- Name: people people_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.people
    ADD CONSTRAINT people_pkey PRIMARY KEY (number);


--
-- Name: plans plans_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.plans
    ADD CONSTRAINT plans_pkey PRIMARY KEY (id);


--
-- Name: policies policies_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.policies
    ADD CONSTRAINT policies_pkey PRIMARY KEY (name);


--
-- Name: removals removals_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.removals
    ADD CONSTRAINT removals_pkey PRIMARY KEY (upto);


--
-- Name: restore_tests restore_tests_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.restore_tests
    ADD CONSTRAINT restore_tests_pkey PRIMARY KEY (id);


--
-- Name: schedules schedules_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.schedules
    ADD CONSTRAINT schedules_pkey PRIMARY KEY (name);


--
-- Name: sessions sessions_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.sessions
    ADD CONSTRAINT sessions_pkey PRIMARY KEY (hash);


--
-- Name: snapshots snapshots_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.snapshots
    ADD CONSTRAINT snapshots_pkey PRIMARY KEY (id);


--
-- Name: state_files state_files_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.state_files
    ADD CONSTRAINT state_files_pkey PRIMARY KEY (name);


--
-- Name: tokens tokens_hash_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_hash_key UNIQUE (hash);


--
-- Name: tokens tokens_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (id);


--
-- Name: unreadable_work unreadable_work_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.unreadable_work
    ADD CONSTRAINT unreadable_work_pkey PRIMARY KEY (id, cluster);


--
-- Name: changes_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX changes_by_cluster ON public.changes USING btree (cluster, id);


--
-- Name: changes_by_intent; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX changes_by_intent ON public.changes USING btree (cluster, intent_seq);


--
-- Name: checkpoints_by_keys; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX checkpoints_by_keys ON public.checkpoints USING btree (keys, size);


--
-- Name: cluster_states_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX cluster_states_by_cluster ON public.cluster_states USING btree (cluster, at);


--
-- Name: entries_by_change; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX entries_by_change ON public.entries USING btree (change) WHERE (change IS NOT NULL);


--
-- Name: entries_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX entries_by_cluster ON public.entries USING btree (cluster, seq, kind) WHERE (cluster IS NOT NULL);


--
-- Name: entries_by_day; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX entries_by_day ON public.entries USING btree ((("time" / 86400000)), seq);


--
-- Name: entries_by_intent; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX entries_by_intent ON public.entries USING btree (intent_seq) WHERE (intent_seq IS NOT NULL);


--
-- Name: entries_by_kind; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX entries_by_kind ON public.entries USING btree (kind, seq);


--
-- Name: entries_by_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX entries_by_time ON public.entries USING btree ("time");


--
-- Name: events_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX events_by_cluster ON public.events USING btree (cluster, id, at, kind);


--
-- Name: idempotency_by_change; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX idempotency_by_change ON public.idempotency USING btree (change);


--
-- Name: idempotency_by_id; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX idempotency_by_id ON public.idempotency USING btree (id);


--
-- Name: links_by_account; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX links_by_account ON public.links USING btree (account);


--
-- Name: maintenance_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX maintenance_by_cluster ON public.maintenance USING btree (cluster, id);


--
-- Name: one_live_token_per_name; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX one_live_token_per_name ON public.tokens USING btree (name) WHERE (revoked_at IS NULL);


--
-- Name: one_open_change_per_slot; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX one_open_change_per_slot ON public.changes USING btree (cluster, slot) WHERE (final = 0);


--
-- Name: open_maintenance; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX open_maintenance ON public.maintenance USING btree (id) WHERE (open = 1);


--
-- Name: open_plans; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX open_plans ON public.plans USING btree (id) WHERE (open = 1);


--
-- Name: passkeys_by_person; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX passkeys_by_person ON public.passkeys USING btree (person);


--
-- Name: people_by_name; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX people_by_name ON public.people USING btree (name);


--
-- Name: people_by_subject; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX people_by_subject ON public.people USING btree (subject);


--
-- Name: plans_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX plans_by_cluster ON public.plans USING btree (cluster, id);


--
-- Name: restore_tests_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX restore_tests_by_cluster ON public.restore_tests USING btree (cluster, id);


--
-- Name: revoked_tokens; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX revoked_tokens ON public.tokens USING btree (revoked_at, creator) WHERE (revoked_at IS NOT NULL);


--
-- Name: sessions_by_account; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX sessions_by_account ON public.sessions USING btree (account);


--
-- Name: snapshots_by_cluster; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX snapshots_by_cluster ON public.snapshots USING btree (cluster, id);


--
-- Name: snapshots_with_file; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX snapshots_with_file ON public.snapshots USING btree (id) WHERE (file IS NOT NULL);


--
-- Name: tokens_by_name; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX tokens_by_name ON public.tokens USING btree (name);


--
-- Name: unknown_changes; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX unknown_changes ON public.changes USING btree (id) WHERE (state = 'unknown'::text);


--
-- Name: acknowledgements acknowledgements_are_never_removed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER acknowledgements_are_never_removed BEFORE DELETE ON public.acknowledgements FOR EACH ROW EXECUTE FUNCTION public.acknowledgements_are_never_removed();


--
-- Name: acknowledgements acknowledgements_are_never_removed_at_once; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER acknowledgements_are_never_removed_at_once BEFORE TRUNCATE ON public.acknowledgements FOR EACH STATEMENT EXECUTE FUNCTION public.refuse_truncate('acknowledgements are never removed');


--
-- Name: acknowledgements acknowledgements_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER acknowledgements_never_change BEFORE UPDATE ON public.acknowledgements FOR EACH ROW EXECUTE FUNCTION public.acknowledgements_never_change();


--
-- Name: blocks blocks_are_never_removed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER blocks_are_never_removed BEFORE DELETE ON public.blocks FOR EACH ROW EXECUTE FUNCTION public.blocks_are_never_removed();


--
-- Name: blocks blocks_are_never_removed_at_once; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER blocks_are_never_removed_at_once BEFORE TRUNCATE ON public.blocks FOR EACH STATEMENT EXECUTE FUNCTION public.refuse_truncate('block hashes are never removed');


--
-- Name: blocks blocks_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER blocks_never_change BEFORE UPDATE ON public.blocks FOR EACH ROW EXECUTE FUNCTION public.blocks_never_change();


--
-- Name: checkpoints checkpoints_are_never_removed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER checkpoints_are_never_removed BEFORE DELETE ON public.checkpoints FOR EACH ROW EXECUTE FUNCTION public.checkpoints_are_never_removed();


--
-- Name: checkpoints checkpoints_are_never_removed_at_once; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER checkpoints_are_never_removed_at_once BEFORE TRUNCATE ON public.checkpoints FOR EACH STATEMENT EXECUTE FUNCTION public.refuse_truncate('checkpoints are never removed');


--
-- Name: checkpoints checkpoints_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER checkpoints_never_change BEFORE UPDATE ON public.checkpoints FOR EACH ROW EXECUTE FUNCTION public.checkpoints_never_change();


--
-- Name: entries entries_are_removed_by_rule_alone; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER entries_are_removed_by_rule_alone BEFORE DELETE ON public.entries FOR EACH ROW EXECUTE FUNCTION public.entries_are_removed_by_rule_alone();


--
-- Name: entries entries_are_removed_by_rule_alone_at_once; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER entries_are_removed_by_rule_alone_at_once BEFORE TRUNCATE ON public.entries FOR EACH STATEMENT EXECUTE FUNCTION public.refuse_truncate('audit entries are never removed');


--
-- Name: entries entries_have_no_gaps; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER entries_have_no_gaps BEFORE INSERT ON public.entries FOR EACH ROW EXECUTE FUNCTION public.entries_have_no_gaps();


--
-- Name: entries entries_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER entries_never_change BEFORE UPDATE ON public.entries FOR EACH ROW EXECUTE FUNCTION public.entries_never_change();


--
-- Name: keys keys_are_never_removed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER keys_are_never_removed BEFORE DELETE ON public.keys FOR EACH ROW EXECUTE FUNCTION public.keys_are_never_removed();


--
-- Name: keys keys_are_never_removed_at_once; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER keys_are_never_removed_at_once BEFORE TRUNCATE ON public.keys FOR EACH STATEMENT EXECUTE FUNCTION public.refuse_truncate('keys are never removed');


--
-- Name: keys keys_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER keys_never_change BEFORE UPDATE ON public.keys FOR EACH ROW EXECUTE FUNCTION public.keys_never_change();


--
-- Name: leaves leaves_are_never_removed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER leaves_are_never_removed BEFORE DELETE ON public.leaves FOR EACH ROW EXECUTE FUNCTION public.leaves_are_never_removed();


--
-- Name: leaves leaves_are_never_removed_at_once; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER leaves_are_never_removed_at_once BEFORE TRUNCATE ON public.leaves FOR EACH STATEMENT EXECUTE FUNCTION public.refuse_truncate('hashes of removed entries are never removed');


--
-- Name: leaves leaves_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER leaves_never_change BEFORE UPDATE ON public.leaves FOR EACH ROW EXECUTE FUNCTION public.leaves_never_change();


--
-- Name: people people_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER people_never_change BEFORE UPDATE ON public.people FOR EACH ROW EXECUTE FUNCTION public.people_never_change();


--
-- Name: removals removals_are_never_removed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER removals_are_never_removed BEFORE DELETE ON public.removals FOR EACH ROW EXECUTE FUNCTION public.removals_are_never_removed();


--
-- Name: removals removals_are_never_removed_at_once; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER removals_are_never_removed_at_once BEFORE TRUNCATE ON public.removals FOR EACH STATEMENT EXECUTE FUNCTION public.refuse_truncate('removals are never removed');


--
-- Name: removals removals_never_change; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER removals_never_change BEFORE UPDATE ON public.removals FOR EACH ROW EXECUTE FUNCTION public.removals_never_change();


--
-- Name: idempotency idempotency_change_fkey; Type: FK CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.idempotency
    ADD CONSTRAINT idempotency_change_fkey FOREIGN KEY (change) REFERENCES public.changes(id) ON DELETE CASCADE;


--
-- Name: links links_account_fkey; Type: FK CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.links
    ADD CONSTRAINT links_account_fkey FOREIGN KEY (account) REFERENCES public.accounts(id) ON DELETE CASCADE;


--
-- PostgreSQL database dump complete
--

