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
CREATE SCHEMA cluster;
CREATE FUNCTION cluster.forget_dataset() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN DELETE FROM cluster.blobs WHERE id = OLD.id; RETURN NULL; END $$;
CREATE FUNCTION cluster.forget_file() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN DELETE FROM cluster.blobs WHERE id = OLD.hash; RETURN NULL; END $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE cluster.job_states (
    job bytea NOT NULL,
    updated_ms bigint NOT NULL,
    seq bigint NOT NULL,
    completed bigint NOT NULL,
    failed_shards bigint NOT NULL,
    skipped int8multirange DEFAULT '{}'::int8multirange NOT NULL,
    arrived bigint DEFAULT 0 NOT NULL,
    reducer_state bytea,
    paused boolean DEFAULT false NOT NULL,
    outcome smallint,
    result bytea,
    error bytea,
    ended_ms bigint,
    sweep boolean DEFAULT false NOT NULL,
    checks bytea,
    workers bigint,
    free int8multirange DEFAULT '{}'::int8multirange NOT NULL,
    changed xid8 DEFAULT pg_current_xact_id() NOT NULL,
    row_bytes bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='70');
CREATE FUNCTION cluster.job_bytes(s cluster.job_states, spec_bytes integer) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE WHEN s.job IS NULL OR s.outcome = 5 THEN 0 ELSE 512 + spec_bytes
        + CASE WHEN s.outcome IN (3, 4) THEN 0 ELSE s.row_bytes END
        + coalesce(length(s.result), 0) + coalesce(length(s.reducer_state), 0) END $$;
CREATE FUNCTION cluster.record_data_usage() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
    BEGIN
        INSERT INTO cluster.job_usage
            VALUES (coalesce(NEW.owner, OLD.owner), coalesce(length(NEW.data), 0) - coalesce(length(OLD.data), 0));
        RETURN NULL;
    END $$;
CREATE FUNCTION cluster.record_report_usage() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
    BEGIN
        INSERT INTO cluster.job_usage VALUES (coalesce(NEW.owner, OLD.owner),
            coalesce(1024 + length(NEW.data), 0) - coalesce(1024 + length(OLD.data), 0));
        RETURN NULL;
    END $$;
CREATE FUNCTION cluster.record_response_usage() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
    BEGIN
        INSERT INTO cluster.job_usage VALUES (coalesce(NEW.owner, OLD.owner),
            coalesce(256 + length(NEW.body), 0) - coalesce(256 + length(OLD.body), 0));
        RETURN NULL;
    END $$;
CREATE FUNCTION cluster.record_usage() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
    BEGIN
        INSERT INTO cluster.job_usage
            SELECT owner, cluster.job_bytes(NEW, length(spec)) - cluster.job_bytes(OLD, length(spec))
            FROM cluster.jobs WHERE id = NEW.job;
        RETURN NULL;
    END $$;
CREATE TABLE cluster.answers (
    owner text NOT NULL COLLATE pg_catalog."C",
    number bigint NOT NULL,
    route text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    request bytea NOT NULL,
    status integer NOT NULL,
    body bytea NOT NULL,
    kept_ms bigint NOT NULL
);
ALTER TABLE cluster.answers ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME cluster.answers_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE cluster.blobs (
    id bytea NOT NULL,
    part smallint NOT NULL,
    piece integer NOT NULL,
    data bytea NOT NULL
);
ALTER TABLE ONLY cluster.blobs ALTER COLUMN data SET STORAGE EXTERNAL;
CREATE TABLE cluster.changes (
    subject text NOT NULL,
    number bigint NOT NULL
);
CREATE TABLE cluster.checkpoints (
    job bytea NOT NULL,
    shard bigint NOT NULL,
    device bytea NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    data bytea NOT NULL
);
CREATE TABLE cluster.client_keys (
    name text NOT NULL COLLATE pg_catalog."C",
    role text NOT NULL,
    digests text NOT NULL,
    created_ms bigint NOT NULL,
    owner text DEFAULT ''::text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE cluster.common_settings (
    name text NOT NULL,
    digest bytea NOT NULL
);
CREATE TABLE cluster.dataset_files (
    dataset bytea NOT NULL,
    file bytea NOT NULL
);
CREATE TABLE cluster.datasets (
    serial bigint NOT NULL,
    id bytea NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    created_ms bigint NOT NULL,
    bytes bigint NOT NULL,
    used_ms bigint NOT NULL,
    understood bytea NOT NULL,
    private bigint DEFAULT 0 NOT NULL
);
ALTER TABLE cluster.datasets ALTER COLUMN serial ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME cluster.datasets_serial_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE cluster.device_proofs (
    device bytea NOT NULL,
    class bigint NOT NULL,
    language text NOT NULL,
    answers bigint NOT NULL,
    work_us bigint NOT NULL
);
CREATE TABLE cluster.device_strikes (
    device bytea NOT NULL,
    strikes bigint NOT NULL,
    confirmed bigint NOT NULL,
    worker text NOT NULL
);
CREATE TABLE cluster.devices (
    secret_digest bytea NOT NULL,
    name bytea,
    shards bigint DEFAULT 0 NOT NULL,
    compute_us bigint DEFAULT 0 NOT NULL
);
CREATE TABLE cluster.file_owners (
    serial bigint NOT NULL,
    hash bytea NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    created_ms bigint NOT NULL
);
ALTER TABLE cluster.file_owners ALTER COLUMN serial ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME cluster.file_owners_serial_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE cluster.files (
    hash bytea NOT NULL,
    bytes bigint NOT NULL,
    used_ms bigint NOT NULL
);
CREATE TABLE cluster.invite_uses (
    jti text NOT NULL COLLATE pg_catalog."C",
    worker text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE cluster.invites (
    serial bigint NOT NULL,
    jti text NOT NULL COLLATE pg_catalog."C",
    issued_sec bigint NOT NULL,
    expires_sec bigint NOT NULL,
    label bytea,
    max_uses bigint,
    token text NOT NULL,
    code text COLLATE pg_catalog."C",
    phrase text COLLATE pg_catalog."C",
    device_group text COLLATE pg_catalog."C",
    long_lived bigint DEFAULT 0 NOT NULL
);
ALTER TABLE cluster.invites ALTER COLUMN serial ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME cluster.invites_serial_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE cluster.job_ballots (
    job bytea NOT NULL,
    shard bigint NOT NULL,
    ballot bytea NOT NULL,
    node bytea NOT NULL,
    given timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE cluster.job_logs (
    job bytea NOT NULL,
    after_seq bigint NOT NULL,
    last_seq bigint NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    data bytea NOT NULL
);
CREATE TABLE cluster.job_needs (
    job bytea NOT NULL,
    dataset bytea,
    file bytea
);
CREATE TABLE cluster.job_parts (
    job bytea NOT NULL,
    node bytea NOT NULL,
    seq bigint NOT NULL,
    updated_ms bigint NOT NULL,
    open int8multirange DEFAULT '{}'::int8multirange NOT NULL,
    completed bigint DEFAULT 0 NOT NULL,
    failed_shards bigint DEFAULT 0 NOT NULL,
    reducer_state bytea,
    checks bytea,
    claim bigint DEFAULT 0 NOT NULL,
    claimed int8multirange DEFAULT '{}'::int8multirange NOT NULL,
    changed xid8 DEFAULT pg_current_xact_id() NOT NULL,
    wanted int8multirange DEFAULT '{}'::int8multirange NOT NULL,
    wanted_until timestamp with time zone
)
WITH (fillfactor='50');
CREATE TABLE cluster.job_receipts (
    job bytea NOT NULL,
    seq bigint NOT NULL,
    used_ms bigint
);
CREATE TABLE cluster.job_rows (
    job bytea NOT NULL,
    shard bigint NOT NULL,
    place bigint NOT NULL,
    result bytea NOT NULL
);
CREATE TABLE cluster.job_timelines (
    job bytea NOT NULL,
    part bytea NOT NULL,
    used_ms bigint NOT NULL,
    data bytea NOT NULL,
    owner text DEFAULT ''::text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE cluster.job_usage (
    owner text NOT NULL COLLATE pg_catalog."C",
    bytes bigint NOT NULL
);
ALTER TABLE ONLY cluster.job_usage REPLICA IDENTITY FULL;
CREATE TABLE cluster.jobs (
    id bytea NOT NULL,
    serial bigint NOT NULL,
    created_ms bigint NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    spec bytea NOT NULL,
    program bytea,
    private bigint DEFAULT 0 NOT NULL,
    name bytea DEFAULT '\x'::bytea NOT NULL,
    session bytea
);
ALTER TABLE cluster.jobs ALTER COLUMN serial ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME cluster.jobs_serial_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE UNLOGGED TABLE cluster.node_letters (
    sender bytea NOT NULL,
    receiver bytea,
    body bytea NOT NULL,
    sent timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    changed xid8 DEFAULT pg_current_xact_id() NOT NULL
);
CREATE TABLE cluster.nodes (
    node bytea NOT NULL,
    folder bytea NOT NULL,
    name text NOT NULL,
    started_ms bigint NOT NULL,
    since timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    seen timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    draining boolean DEFAULT false NOT NULL,
    retired boolean DEFAULT false NOT NULL,
    figures bytea,
    schema_version integer DEFAULT 2 NOT NULL,
    settings bytea,
    commits bigint DEFAULT 0 NOT NULL,
    CONSTRAINT upgrade_this_server CHECK ((retired OR (schema_version >= 9)))
)
WITH (fillfactor='50');
CREATE TABLE cluster.own_times (
    id integer NOT NULL,
    running_ms bigint NOT NULL,
    signing_ms bigint NOT NULL,
    CONSTRAINT own_times_id_check CHECK ((id = 1))
);
CREATE TABLE cluster.programs (
    hash bytea NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    data bytea NOT NULL
);
CREATE TABLE cluster.result_files (
    job bytea NOT NULL,
    file bytea NOT NULL,
    shard bigint DEFAULT '-1'::integer NOT NULL
);
CREATE TABLE cluster.revoked_invites (
    jti text NOT NULL COLLATE pg_catalog."C",
    until_ms bigint NOT NULL
);
CREATE TABLE cluster.revoked_tokens (
    worker text NOT NULL COLLATE pg_catalog."C",
    until_ms bigint NOT NULL
);
CREATE TABLE cluster.schema_additions (
    number integer NOT NULL
);
CREATE TABLE cluster.schema_version (
    version integer NOT NULL
);
CREATE TABLE cluster.scripts (
    id bytea NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    private bigint NOT NULL,
    created_ms bigint NOT NULL,
    used_ms bigint NOT NULL
);
CREATE TABLE cluster.session_orders (
    session bytea NOT NULL,
    state smallint NOT NULL,
    until_ms bigint NOT NULL
);
CREATE TABLE cluster.session_reports (
    session bytea NOT NULL,
    client text NOT NULL COLLATE pg_catalog."C",
    owner text NOT NULL COLLATE pg_catalog."C",
    cancelled bigint DEFAULT 0 NOT NULL,
    created_ms bigint NOT NULL,
    updated_ms bigint NOT NULL,
    used_ms bigint NOT NULL,
    data bytea NOT NULL,
    summary bytea DEFAULT '\x'::bytea NOT NULL
);
CREATE TABLE cluster.session_timelines (
    session bytea NOT NULL,
    part bytea NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    private bigint NOT NULL,
    used_ms bigint NOT NULL,
    data bytea NOT NULL
);
CREATE TABLE cluster.workers (
    id text NOT NULL COLLATE pg_catalog."C",
    secret_digest bytea NOT NULL,
    first_seen_ms bigint NOT NULL,
    last_seen_ms bigint NOT NULL,
    banned_ms bigint
);
INSERT INTO cluster.answers OVERRIDING SYSTEM VALUE VALUES ('ada#bf1debf092848c92', 1, 'POST /api/jobs/run-js', 'one', '\x6a2e8f8ed352f5050a1695dd98c6df208bdc719310cd93e4780e818a78170a3d', 201, '\x7b226a6f624964223a2236323866323766352d663866362d343030312d613037322d383930393034333064663232222c22737461747573223a2272756e6e696e67222c22636f6e74726f6c5374617465223a2272756e6e696e67222c22657865637574696f6e4d6f64656c223a2273686172646564222c226e6f7465223a6e756c6c7d', 1798858595453);
INSERT INTO cluster.blobs VALUES ('\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 0, 0, '\x612066696c65');
INSERT INTO cluster.blobs VALUES ('\x9bcd6bc4e61d4430c3530ced749ee924', 0, 0, '\x7b2261223a312c2262223a327d0a7b2261223a332c2262223a347d0a');
INSERT INTO cluster.blobs VALUES ('\x9bcd6bc4e61d4430c3530ced749ee924', 1, 0, '\x0e000000000000001c00000000000000');
INSERT INTO cluster.changes VALUES ('orders', 0);
INSERT INTO cluster.changes VALUES ('keys', 1);
INSERT INTO cluster.changes VALUES ('invites', 2);
INSERT INTO cluster.client_keys VALUES ('ada', 'submit', 'JSHn38uj0X-08vXP04TFcIT3w2ix4yk_cI_PMdE7PmU.ZJF47--fELzC-ngadLPpIHBD-1imyAkVB49ukr-JpIo', 1798858595211, 'ada#bf1debf092848c92');
INSERT INTO cluster.common_settings VALUES ('JOB_SIGNING_PUBLIC_KEY_B64', '\x1ca1aeeadf92bf2527929c9d8d27905a792ca6c83542f0406482469441796293');
INSERT INTO cluster.common_settings VALUES ('WORKER_INVITE_SECRET', '\x2c612f5807dd6709a849d1dfec3b360db62efd9c9e4212a7e451fd96bc600ca1');
INSERT INTO cluster.common_settings VALUES ('CLIENT_API_KEY', '\x3eb1bd439947eb762998e566ccc2e099c791118b2f40579cc4f7da2b5061b7f9');
INSERT INTO cluster.common_settings VALUES ('BASE_PATH', '\xe3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855');
INSERT INTO cluster.datasets OVERRIDING SYSTEM VALUE VALUES (1, '\x9bcd6bc4e61d4430c3530ced749ee924', 'ada#bf1debf092848c92', 1798858595832, 8192, 1798858595862, '\x7b226974656d73223a322c226279746573223a32362c22666f726d6174223a22637376222c22656e636f64696e67223a225554462d38222c2264656c696d69746572223a222c222c22636f6c756d6e73223a5b7b226e616d65223a2261222c2274797065223a226e756d626572227d2c7b226e616d65223a2262222c2274797065223a226e756d626572227d5d2c2273616d706c65223a5b7b2261223a312c2262223a327d2c7b2261223a332c2262223a347d5d2c226e6f746573223a5b5d7d', 0);
INSERT INTO cluster.devices VALUES ('\xcc8cd41cef907c4d216069122c4b89936211361f9050a717a1e37ad1862e952f', NULL, 25, 37500);
INSERT INTO cluster.file_owners OVERRIDING SYSTEM VALUE VALUES (1, '\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 'ada#bf1debf092848c92', 1798858595803);
INSERT INTO cluster.files VALUES ('\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 6, 1798858595802);
INSERT INTO cluster.invite_uses VALUES ('d67f7f86-a1e9-4b3e-aa7c-1ec6744a5a9d', 'worker-native');
INSERT INTO cluster.invites OVERRIDING SYSTEM VALUE VALUES (1, 'd67f7f86-a1e9-4b3e-aa7c-1ec6744a5a9d', 1798858595, 1798862195, NULL, NULL, 'v1.eyJ0eXAiOiJ3b3JrZXJfaW52aXRlIiwianRpIjoiZDY3ZjdmODYtYTFlOS00YjNlLWFhN2MtMWVjNjc0NGE1YTlkIiwiaWF0IjoxNzk4ODU4NTk1LCJleHAiOjE3OTg4NjIxOTUsImxhYmVsIjpudWxsLCJraWQiOiI4ODc1ZmY2YmE1ZWIzZmYzZGM2YTU4NGVlYjcxYjVkZmM1OWNiNTU1MWEzZjRiMTE3MzU4OTUxY2E5ZTQzOTYwIn0.yCeQIvliMcwhEXTql-rhUYJm3sXFSRHJlYG8ZZWW5TA', 'peap33q', 'plunge-able-noise-march-soldier-mystery-tired-drama', NULL, 0);
INSERT INTO cluster.invites OVERRIDING SYSTEM VALUE VALUES (2, '6eaca86f-e0ed-49c0-a90b-6cf343e565ec', 1798858595, 1798862195, NULL, NULL, 'v1.eyJ0eXAiOiJ3b3JrZXJfaW52aXRlIiwianRpIjoiNmVhY2E4NmYtZTBlZC00OWMwLWE5MGItNmNmMzQzZTU2NWVjIiwiaWF0IjoxNzk4ODU4NTk1LCJleHAiOjE3OTg4NjIxOTUsImxhYmVsIjpudWxsLCJraWQiOiI4ODc1ZmY2YmE1ZWIzZmYzZGM2YTU4NGVlYjcxYjVkZmM1OWNiNTU1MWEzZjRiMTE3MzU4OTUxY2E5ZTQzOTYwIiwiZ3JvdXAiOiJsYWIifQ.Cpiq_6G5mySUZMCkuvZi4me6xvOi95sf-DucOii3ofM', 'w7derqh', 'assist-noise-hour-arena-cruel-seat-suspect-layer', 'lab', 0);
INSERT INTO cluster.job_parts VALUES ('\x5be5ac86097c4ceeb9aeb94a133defba', '\x439a79118412e3b1ef4a70d6a9968ccc', 3, 1798858595954, '{[4,1000)}', 4, 0, '\x03a16453756d73a2656e616d656482a267696e7465676572066477696465f6a267696e7465676572046477696465f666657874726173a0', NULL, 3, '{[12,1000)}', '752', '{}', NULL);
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 0, 1, '\x0300a261741905dc6176767b2268697473223a302c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 1, 2, '\x0300a261741905dc6176767b2268697473223a312c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 2, 3, '\x0300a261741905dc6176767b2268697473223a322c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 3, 4, '\x0300a261741905dc6176767b2268697473223a332c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 4, 5, '\x0300a261741905dc6176767b2268697473223a342c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 5, 6, '\x0300a261741905dc6176767b2268697473223a352c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 6, 7, '\x0300a261741905dc6176767b2268697473223a362c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 7, 8, '\x0300a261741905dc6176767b2268697473223a372c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 8, 9, '\x0300a261741905dc6176767b2268697473223a382c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 9, 10, '\x0300a261741905dc6176767b2268697473223a392c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 10, 11, '\x0300a261741905dc6176777b2268697473223a31302c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 11, 12, '\x0300a261741905dc6176777b2268697473223a31312c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 12, 13, '\x0300a261741905dc6176777b2268697473223a31322c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 13, 14, '\x0300a261741905dc6176777b2268697473223a31332c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 14, 15, '\x0300a261741905dc6176777b2268697473223a31342c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 15, 16, '\x0300a261741905dc6176777b2268697473223a31352c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 16, 17, '\x0300a261741905dc6176777b2268697473223a31362c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 17, 18, '\x0300a261741905dc6176777b2268697473223a31372c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 18, 19, '\x0300a261741905dc6176777b2268697473223a31382c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x628f27f5f8f64001a07289090430df22', 19, 20, '\x0300a261741905dc6176777b2268697473223a31392c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xcf7e384c288a4485b4e5473beeb53a6f', 0, 1, '\x0300a261741905dc6176767b2268697473223a302c2273616d706c6573223a317d');
INSERT INTO cluster.job_states VALUES ('\x628f27f5f8f64001a07289090430df22', 1798858595618, 5, 20, 0, '{}', 20, '\x03a169436f6c6c65637465641906c2', false, 2, NULL, NULL, 1798858595618, false, NULL, 1, '{}', '739', 3870);
INSERT INTO cluster.job_states VALUES ('\xcf7e384c288a4485b4e5473beeb53a6f', 1798858595723, 1, 1, 0, '{}', 1, '\x03a169436f6c6c65637465641856', false, 2, NULL, NULL, 1798858595722, false, NULL, 1, '{}', '742', 193);
INSERT INTO cluster.job_states VALUES ('\x5be5ac86097c4ceeb9aeb94a133defba', 1798858595903, 0, 0, 0, '{}', 0, NULL, false, NULL, NULL, NULL, NULL, false, NULL, NULL, '{}', '752', 0);
INSERT INTO cluster.job_states VALUES ('\xec3630bafca24f0a845eee5c57beaafd', 1798858596103, 1, 0, 0, '{}', 0, NULL, false, 6, NULL, NULL, 1798858596102, false, NULL, NULL, '{}', '755', 0);
INSERT INTO cluster.job_timelines VALUES ('\x628f27f5f8f64001a07289090430df22', '\x0c0c46793aa9f1c1321f884d21dc872a', 1798858596283, '\x018ab9cfa2ad34c0a00a00008082290000a0810a00000000c0a00a0000909513b0ea010000000014000106736372697074010d776f726b65722d6e617469766500040300e0da010084cf01dc0b00000000010000c0b50390cb0100d8b301b8170000000002040098e60580fa0100c8e201b81700000000020c000300e0da010084cf01dc0b00000000010100c0b50390cb0100d8b301b8170000000002050098e60580fa0100c8e201b81700000000020d000300e0da010084cf01dc0b00000000010200c0b50390cb0100d8b301b8170000000002060098e60580fa0100c8e201b81700000000020e000300e0da010084cf01dc0b00000000010300c0b50390cb0100d8b301b8170000000002070098e60580fa0100c8e201b81700000000020f0000909513b0ea0100000000141401dc0b01dc0b020f0000000c04', 'ada#bf1debf092848c92');
INSERT INTO cluster.job_timelines VALUES ('\xec3630bafca24f0a845eee5c57beaafd', '\x509b9b89e304c6887bf6d5b9b622da21', 1798858596283, '\x01f2bdcfa2ad3490cb01000000000000000000000090cb01000000000000000000010963616e63656c6c65640000000000', 'ada#bf1debf092848c92');
INSERT INTO cluster.job_timelines VALUES ('\x5be5ac86097c4ceeb9aeb94a133defba', '\xf7e457118b684dca446dfd2aabd1f09d', 1798858601308, '\x01c6bccfa2ad34f0bbc902010080c63c00000000000000c0910fb0aaba020090c802b0bc9c0a0000000008000106736372697074010d776f726b65722d6e6174697665000402e807e05d008452dc0b00000000010000c0b802b083c7020000b083c7020000000001040002e807e05d008452dc0b00000000010100c0b802b083c7020000b083c7020000000001050002e807e05d008452dc0b00000000010200c0b802b083c7020000b083c7020000000001060002e807e05d008452dc0b00000000010300c0b802b083c7020000b083c702000000000107000090c802b0bc9c0a00000000080801dc0b01b083c70202070000000804', '');
INSERT INTO cluster.job_timelines VALUES ('\xcf7e384c288a4485b4e5473beeb53a6f', '\x5c3f6122cb66cdd894ec48b58a35bc12', 1798858601308, '\x01ecbacfa2ad34d086030001c09a0c00f09309d8b00200000000d0860300009c4adc0b00000000010001056669742829010d776f726b65722d6e617469766500010100f855009c4adc0b00000000010000009c4adc0b00000000010101dc0b01dc0b02000000000101', 'ada#bf1debf092848c92');
INSERT INTO cluster.job_usage VALUES ('', 733);
INSERT INTO cluster.job_usage VALUES ('', 246);
INSERT INTO cluster.job_usage VALUES ('ada#bf1debf092848c92', 8738);
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x628f27f5f8f64001a07289090430df22', 1, 1798858595442, 'ada#bf1debf092848c92', '\x03a166536372697074a964636f64656872657475726e20316461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e697473146f756e6974735f7065725f7368617264016772656475636572a167436f6c6c656374a1696d61785f62797465731a4000000064736565641be170ed49ba5552db6672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef5', NULL, 0, '\x', NULL);
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\xcf7e384c288a4485b4e5473beeb53a6f', 2, 1798858595678, 'ada#bf1debf092848c92', '\x03a16750726f6772616daa6372756ea964636f6465606461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e697473016f756e6974735f7065725f7368617264016772656475636572a167436f6c6c656374a1696d61785f62797465731bffffffffffffffff64736565641b99c1d9bd31157afa6672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f72665265636f72646b73706563756c6174696f6ef5686c616e67756167656a4a6176617363726970746464617461f66566696c6573a0646e616d6565666974282965636865636b644e6f6e656c636865636b5f64696769747300656b6e6f776e806773657373696f6e61616c696e6c696e655f6974656d736131', '\x486d9affb60dbb0063b03d8e23a6ccf6364ce203dc3a9f56f20e750eb41ecade', 0, '\x6669742829', '\x473beeb53a6fec512547c38a51e2aaa5');
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x5be5ac86097c4ceeb9aeb94a133defba', 3, 1798858595903, '', '\x03a166536372697074a964636f64656872657475726e20316461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e6974731903e86f756e6974735f7065725f7368617264016772656475636572a16353756da2656e616d65738264686974736773616d706c657363616c6cf464736565641b5fa3c4d376a1117b6672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef5', NULL, 0, '\x', NULL);
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\xec3630bafca24f0a845eee5c57beaafd', 4, 1798858596078, 'ada#bf1debf092848c92', '\x03a16750726f6772616da86372756eab64636f64656872657475726e20326461726773627b7d6a74696d656f75745f6d7300687368617264696e67f66772656475636572f664736565641b567054789b9974676672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f566706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef56567726f7570636c61626770726976617465f5686c616e67756167656a4a6176617363726970746464617461f66566696c6573a0646e616d656963616e63656c6c656465636865636b644e6f6e656c636865636b5f64696769747300656b6e6f776e80', NULL, 1, '\x63616e63656c6c6564', NULL);
INSERT INTO cluster.nodes VALUES ('\x439a79118412e3b1ef4a70d6a9968ccc', '\x8455387c11d1508ff50d9413246cb3cc', 'vm', 1798858594804, '2027-01-02 02:56:34.806765+00', '2027-01-02 02:56:56.074622+00', false, false, '\x7b2275726c223a22687474703a2f2f3132372e302e302e313a3334373431222c2276657273696f6e223a22302e312e30222c22776f726b657273223a312c22736c6f7473223a342c2267726f757073223a7b7d2c22616e7377657273223a747275657d', 9, '\x5b7b226e616d65223a224a4f425f5349474e494e475f5055424c49435f4b45595f423634222c2275736564223a5b32382c3136312c3137342c3233342c3232332c3134362c3139312c33372c33392c3134362c3135362c3135372c3134312c33392c3134342c39302c3132312c34342c3136362c3230302c35332c36362c3234302c36342c3130302c3133302c37302c3134382c36352c3132312c39382c3134375d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d2c7b226e616d65223a22574f524b45525f494e564954455f534543524554222c2275736564223a5b34342c39372c34372c38382c372c3232312c3130332c392c3136382c37332c3230392c3232332c3233362c35392c35342c31332c3138322c34362c3235332c3135362c3135382c36362c31382c3136372c3232382c38312c3235332c3135302c3138382c39362c31322c3136315d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d2c7b226e616d65223a22434c49454e545f4150495f4b4559222c2275736564223a5b36322c3137372c3138392c36372c3135332c37312c3233352c3131382c34312c3135322c3232392c3130322c3230342c3139342c3232342c3135332c3139392c3134352c31372c3133392c34372c36342c38372c3135362c3139362c3234372c3231382c34332c38302c39372c3138332c3234395d2c226163636570746564223a5b5d2c2269734d757475616c223a66616c73657d2c7b226e616d65223a22424153455f50415448222c2275736564223a5b3232372c3137362c3139362c36362c3135322c3235322c32382c32302c3135342c3235312c3234342c3230302c3135332c3131312c3138352c33362c33392c3137342c36352c3232382c3130302c3135352c3134372c37362c3136342c3134392c3135332c32372c3132302c38322c3138342c38355d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d5d', 54);
INSERT INTO cluster.own_times VALUES (1, 1798858616081, 1798858616081);
INSERT INTO cluster.programs VALUES ('\x486d9affb60dbb0063b03d8e23a6ccf6364ce203dc3a9f56f20e750eb41ecade', 'ada#bf1debf092848c92', '\x72657475726e2031');
INSERT INTO cluster.schema_additions VALUES (1);
INSERT INTO cluster.schema_version VALUES (9);
INSERT INTO cluster.scripts VALUES ('\x473beeb53a6fec512547c38a51e2aaa5', 'ada#bf1debf092848c92', 0, 1798858595884, 1798858595884);
INSERT INTO cluster.session_reports VALUES ('\x473beeb53a6fec512547c38a51e2aaa5', '1', 'ada#bf1debf092848c92', 0, 1798858595884, 1798858595884, 1798858595884, '\x7b2273657373696f6e223a2261222c22636c69656e74223a2231222c226e616d65223a226669742e7079222c2270726976617465223a66616c73652c22636c6f736564223a747275652c22696e746572727570746564223a66616c73652c2266756e6374696f6e73223a5b7b226e616d65223a226669742829222c2263616c6c73223a7b227375626d6974746564223a322c2272756e6e696e67223a302c22646f6e65223a312c22726169736564223a312c2263616e63656c6c6564223a307d7d5d2c22657863657074696f6e73223a5b7b2266756e6374696f6e223a226669742829222c2274797065223a224b65794572726f72222c226d657373616765223a2261222c2266696c65223a6e756c6c2c226c696e65223a6e756c6c2c22736f75726365223a6e756c6c2c22636f756e74223a312c226a6f6273223a5b5d7d5d7d', '\x7b2273657373696f6e223a2261222c22636c69656e74223a2231222c226e616d65223a226669742e7079222c2270726976617465223a66616c73652c22636c6f736564223a747275652c22696e746572727570746564223a66616c73652c2266756e6374696f6e73223a5b7b226e616d65223a22222c2263616c6c73223a7b227375626d6974746564223a322c2272756e6e696e67223a302c22646f6e65223a312c22726169736564223a312c2263616e63656c6c6564223a307d7d2c7b226e616d65223a22222c2263616c6c73223a7b227375626d6974746564223a302c2272756e6e696e67223a302c22646f6e65223a302c22726169736564223a302c2263616e63656c6c6564223a307d7d5d2c22657863657074696f6e73223a5b5d7d');
INSERT INTO cluster.session_timelines VALUES ('\x473beeb53a6fec512547c38a51e2aaa5', '\x1527ff392cc7e1035447613c9bddca72', 'ada#bf1debf092848c92', 0, 1798858597288, '\x01ecbacfa2ad34d086030001c09a0c00f09309d8b00200000000d0860300009c4adc0b00000000010001056669742829010d776f726b65722d6e617469766500010100f855009c4adc0b00000000010000009c4adc0b00000000010101dc0b01dc0b02000000000101');
INSERT INTO cluster.workers VALUES ('worker-native', '\xcc8cd41cef907c4d216069122c4b89936211361f9050a717a1e37ad1862e952f', 1798858595407, 1798858595407, NULL);
SELECT pg_catalog.setval('cluster.answers_number_seq', 1, true);
SELECT pg_catalog.setval('cluster.datasets_serial_seq', 1, true);
SELECT pg_catalog.setval('cluster.file_owners_serial_seq', 1, true);
SELECT pg_catalog.setval('cluster.invites_serial_seq', 2, true);
SELECT pg_catalog.setval('cluster.jobs_serial_seq', 4, true);
ALTER TABLE ONLY cluster.answers
    ADD CONSTRAINT answers_pkey PRIMARY KEY (owner, route, key);
ALTER TABLE ONLY cluster.blobs
    ADD CONSTRAINT blobs_pkey PRIMARY KEY (id, part, piece);
ALTER TABLE ONLY cluster.changes
    ADD CONSTRAINT changes_pkey PRIMARY KEY (subject);
ALTER TABLE ONLY cluster.checkpoints
    ADD CONSTRAINT checkpoints_pkey PRIMARY KEY (job, shard, device);
ALTER TABLE ONLY cluster.client_keys
    ADD CONSTRAINT client_keys_pkey PRIMARY KEY (name);
ALTER TABLE ONLY cluster.common_settings
    ADD CONSTRAINT common_settings_pkey PRIMARY KEY (name);
ALTER TABLE ONLY cluster.dataset_files
    ADD CONSTRAINT dataset_files_pkey PRIMARY KEY (dataset, file);
ALTER TABLE ONLY cluster.datasets
    ADD CONSTRAINT datasets_id_key UNIQUE (id);
ALTER TABLE ONLY cluster.datasets
    ADD CONSTRAINT datasets_pkey PRIMARY KEY (serial);
ALTER TABLE ONLY cluster.device_proofs
    ADD CONSTRAINT device_proofs_pkey PRIMARY KEY (device, class, language);
ALTER TABLE ONLY cluster.device_strikes
    ADD CONSTRAINT device_strikes_pkey PRIMARY KEY (device);
ALTER TABLE ONLY cluster.devices
    ADD CONSTRAINT devices_pkey PRIMARY KEY (secret_digest);
ALTER TABLE ONLY cluster.file_owners
    ADD CONSTRAINT file_owners_hash_owner_key UNIQUE (hash, owner);
ALTER TABLE ONLY cluster.file_owners
    ADD CONSTRAINT file_owners_pkey PRIMARY KEY (serial);
ALTER TABLE ONLY cluster.files
    ADD CONSTRAINT files_pkey PRIMARY KEY (hash);
ALTER TABLE ONLY cluster.invite_uses
    ADD CONSTRAINT invite_uses_pkey PRIMARY KEY (jti, worker);
ALTER TABLE ONLY cluster.invites
    ADD CONSTRAINT invites_code_key UNIQUE (code);
ALTER TABLE ONLY cluster.invites
    ADD CONSTRAINT invites_jti_key UNIQUE (jti);
ALTER TABLE ONLY cluster.invites
    ADD CONSTRAINT invites_phrase_key UNIQUE (phrase);
ALTER TABLE ONLY cluster.invites
    ADD CONSTRAINT invites_pkey PRIMARY KEY (serial);
ALTER TABLE ONLY cluster.job_ballots
    ADD CONSTRAINT job_ballots_pkey PRIMARY KEY (job, shard);
ALTER TABLE ONLY cluster.job_logs
    ADD CONSTRAINT job_logs_pkey PRIMARY KEY (job, after_seq);
ALTER TABLE ONLY cluster.job_parts
    ADD CONSTRAINT job_parts_pkey PRIMARY KEY (job, node);
ALTER TABLE ONLY cluster.job_receipts
    ADD CONSTRAINT job_receipts_pkey PRIMARY KEY (job);
ALTER TABLE ONLY cluster.job_rows
    ADD CONSTRAINT job_rows_pkey PRIMARY KEY (job, shard);
ALTER TABLE ONLY cluster.job_states
    ADD CONSTRAINT job_states_pkey PRIMARY KEY (job);
ALTER TABLE ONLY cluster.job_timelines
    ADD CONSTRAINT job_timelines_pkey PRIMARY KEY (job, part);
ALTER TABLE ONLY cluster.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY cluster.jobs
    ADD CONSTRAINT jobs_serial_key UNIQUE (serial);
ALTER TABLE ONLY cluster.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (node);
ALTER TABLE ONLY cluster.own_times
    ADD CONSTRAINT own_times_pkey PRIMARY KEY (id);
ALTER TABLE ONLY cluster.programs
    ADD CONSTRAINT programs_pkey PRIMARY KEY (hash, owner);
ALTER TABLE ONLY cluster.result_files
    ADD CONSTRAINT result_files_pkey PRIMARY KEY (job, shard, file);
ALTER TABLE ONLY cluster.revoked_invites
    ADD CONSTRAINT revoked_invites_pkey PRIMARY KEY (jti);
ALTER TABLE ONLY cluster.revoked_tokens
    ADD CONSTRAINT revoked_tokens_pkey PRIMARY KEY (worker);
ALTER TABLE ONLY cluster.schema_additions
    ADD CONSTRAINT schema_additions_pkey PRIMARY KEY (number);
ALTER TABLE ONLY cluster.scripts
    ADD CONSTRAINT scripts_pkey PRIMARY KEY (id);
ALTER TABLE ONLY cluster.session_orders
    ADD CONSTRAINT session_orders_pkey PRIMARY KEY (session);
ALTER TABLE ONLY cluster.session_reports
    ADD CONSTRAINT session_reports_pkey PRIMARY KEY (session, client);
ALTER TABLE ONLY cluster.session_timelines
    ADD CONSTRAINT session_timelines_pkey PRIMARY KEY (session, part);
ALTER TABLE ONLY cluster.workers
    ADD CONSTRAINT workers_pkey PRIMARY KEY (id);
CREATE INDEX answer_ages ON cluster.answers USING btree (kept_ms);
CREATE INDEX answer_numbers ON cluster.answers USING btree (owner, number);
CREATE INDEX arrivals ON cluster.job_rows USING btree (job, place);
CREATE INDEX banned_workers ON cluster.workers USING btree (id) WHERE (banned_ms IS NOT NULL);
CREATE INDEX dataset_uses ON cluster.datasets USING btree (used_ms);
CREATE INDEX ended_jobs ON cluster.job_states USING btree (ended_ms) WHERE (outcome IS NOT NULL);
CREATE INDEX file_uses ON cluster.files USING btree (used_ms);
CREATE INDEX files_of_datasets ON cluster.dataset_files USING btree (file);
CREATE INDEX invites_of_groups ON cluster.invites USING btree (device_group, serial);
CREATE INDEX jobs_of_programs ON cluster.jobs USING btree (program, owner) WHERE (program IS NOT NULL);
CREATE INDEX letters_by_age ON cluster.node_letters USING btree (sent);
CREATE INDEX letters_by_change ON cluster.node_letters USING btree (changed);
CREATE INDEX needed_datasets ON cluster.job_needs USING btree (dataset);
CREATE INDEX needed_files ON cluster.job_needs USING btree (file);
CREATE INDEX needs_of_jobs ON cluster.job_needs USING btree (job);
CREATE INDEX open_receipts ON cluster.job_receipts USING btree (used_ms) WHERE (used_ms IS NOT NULL);
CREATE INDEX owned_datasets ON cluster.datasets USING btree (owner, serial);
CREATE INDEX owned_files ON cluster.file_owners USING btree (owner, serial);
CREATE INDEX parts_of_nodes ON cluster.job_parts USING btree (node);
CREATE INDEX results_of_files ON cluster.result_files USING btree (file);
CREATE INDEX scripts_by_age ON cluster.scripts USING btree (created_ms, id);
CREATE INDEX swept_jobs ON cluster.job_states USING btree (job) WHERE sweep;
CREATE INDEX unfinished_jobs ON cluster.job_states USING btree (job) WHERE (outcome IS NULL);
CREATE INDEX worker_secrets ON cluster.workers USING btree (secret_digest);
CREATE INDEX worker_visits ON cluster.workers USING btree (last_seen_ms) WHERE (banned_ms IS NULL);
CREATE TRIGGER forget_dataset AFTER DELETE ON cluster.datasets FOR EACH ROW EXECUTE FUNCTION cluster.forget_dataset();
CREATE TRIGGER forget_file AFTER DELETE ON cluster.files FOR EACH ROW EXECUTE FUNCTION cluster.forget_file();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE OR UPDATE OF body ON cluster.answers FOR EACH ROW EXECUTE FUNCTION cluster.record_response_usage();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE OR UPDATE ON cluster.checkpoints FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE ON cluster.job_logs FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();
CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OF row_bytes, outcome, result, reducer_state ON cluster.job_states FOR EACH ROW EXECUTE FUNCTION cluster.record_usage();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE OR UPDATE OF data ON cluster.job_timelines FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE ON cluster.programs FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE OR UPDATE OF data ON cluster.session_reports FOR EACH ROW EXECUTE FUNCTION cluster.record_report_usage();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE OR UPDATE OF data ON cluster.session_timelines FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();
ALTER TABLE ONLY cluster.checkpoints
    ADD CONSTRAINT checkpoints_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.dataset_files
    ADD CONSTRAINT dataset_files_dataset_fkey FOREIGN KEY (dataset) REFERENCES cluster.datasets(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.dataset_files
    ADD CONSTRAINT dataset_files_file_fkey FOREIGN KEY (file) REFERENCES cluster.files(hash);
ALTER TABLE ONLY cluster.file_owners
    ADD CONSTRAINT file_owners_hash_fkey FOREIGN KEY (hash) REFERENCES cluster.files(hash) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.invite_uses
    ADD CONSTRAINT invite_uses_jti_fkey FOREIGN KEY (jti) REFERENCES cluster.invites(jti) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.job_ballots
    ADD CONSTRAINT job_ballots_job_fkey FOREIGN KEY (job) REFERENCES cluster.job_states(job) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.job_logs
    ADD CONSTRAINT job_logs_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.job_needs
    ADD CONSTRAINT job_needs_dataset_fkey FOREIGN KEY (dataset) REFERENCES cluster.datasets(id);
ALTER TABLE ONLY cluster.job_needs
    ADD CONSTRAINT job_needs_file_fkey FOREIGN KEY (file) REFERENCES cluster.files(hash);
ALTER TABLE ONLY cluster.job_needs
    ADD CONSTRAINT job_needs_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.job_parts
    ADD CONSTRAINT job_parts_job_fkey FOREIGN KEY (job) REFERENCES cluster.job_states(job) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.job_receipts
    ADD CONSTRAINT job_receipts_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.job_states
    ADD CONSTRAINT job_states_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.job_timelines
    ADD CONSTRAINT job_timelines_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.jobs
    ADD CONSTRAINT jobs_program_owner_fkey FOREIGN KEY (program, owner) REFERENCES cluster.programs(hash, owner);
ALTER TABLE ONLY cluster.result_files
    ADD CONSTRAINT result_files_file_fkey FOREIGN KEY (file) REFERENCES cluster.files(hash);
ALTER TABLE ONLY cluster.result_files
    ADD CONSTRAINT result_files_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;
ALTER TABLE ONLY cluster.session_reports
    ADD CONSTRAINT session_reports_session_fkey FOREIGN KEY (session) REFERENCES cluster.scripts(id) ON DELETE CASCADE;
