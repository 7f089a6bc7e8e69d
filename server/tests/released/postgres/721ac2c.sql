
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

CREATE TABLE cluster.client_keys (
    name text NOT NULL COLLATE pg_catalog."C",
    role text NOT NULL,
    digests text NOT NULL,
    created_ms bigint NOT NULL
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
    understood bytea NOT NULL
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
    phrase text COLLATE pg_catalog."C"
);

ALTER TABLE cluster.invites ALTER COLUMN serial ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME cluster.invites_serial_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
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
    changed xid8 DEFAULT pg_current_xact_id() NOT NULL
)
WITH (fillfactor='50');

CREATE TABLE cluster.job_rows (
    job bytea NOT NULL,
    shard bigint NOT NULL,
    place bigint NOT NULL,
    result bytea NOT NULL
);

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
    changed xid8 DEFAULT pg_current_xact_id() NOT NULL
)
WITH (fillfactor='70');

CREATE TABLE cluster.jobs (
    id bytea NOT NULL,
    serial bigint NOT NULL,
    created_ms bigint NOT NULL,
    owner text NOT NULL COLLATE pg_catalog."C",
    spec bytea NOT NULL
);

ALTER TABLE cluster.jobs ALTER COLUMN serial ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME cluster.jobs_serial_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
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
    figures bytea
)
WITH (fillfactor='50');

CREATE TABLE cluster.own_times (
    id integer NOT NULL,
    running_ms bigint NOT NULL,
    signing_ms bigint NOT NULL,
    CONSTRAINT own_times_id_check CHECK ((id = 1))
);

CREATE TABLE cluster.revoked_invites (
    jti text NOT NULL COLLATE pg_catalog."C",
    until_ms bigint NOT NULL
);

CREATE TABLE cluster.schema_version (
    version integer NOT NULL
);

CREATE TABLE cluster.session_orders (
    session bytea NOT NULL,
    state smallint NOT NULL,
    until_ms bigint NOT NULL
);

CREATE TABLE cluster.workers (
    id text NOT NULL COLLATE pg_catalog."C",
    secret_digest bytea NOT NULL,
    first_seen_ms bigint NOT NULL,
    last_seen_ms bigint NOT NULL,
    banned_ms bigint
);

INSERT INTO cluster.changes VALUES ('orders', 0);
INSERT INTO cluster.changes VALUES ('keys', 0);
INSERT INTO cluster.changes VALUES ('invites', 1);

INSERT INTO cluster.common_settings VALUES ('JOB_SIGNING_PUBLIC_KEY_B64', '\x54f224fb58e7399e06e4cbcbad814878ea702579064edeecea759ffdf21d62e5');
INSERT INTO cluster.common_settings VALUES ('WORKER_INVITE_SECRET', '\x3b7e10e43d0229b1d788b8fc119ddefe3642f0dfd485fff5e2ddb811a1368e10');
INSERT INTO cluster.common_settings VALUES ('CLIENT_API_KEY', '\x5ec7fc51ccde5677da6e5943990ce79ea28273ff3e7e4fbc6aa9cb1eb8dc4950');
INSERT INTO cluster.common_settings VALUES ('BASE_PATH', '\xe3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855');

INSERT INTO cluster.invite_uses VALUES ('f2e36ddd-30a5-4053-bdad-7cd75426fd57', 'worker-gb7942');

INSERT INTO cluster.invites OVERRIDING SYSTEM VALUE VALUES (1, 'f2e36ddd-30a5-4053-bdad-7cd75426fd57', 1798224372, 1798227972, NULL, NULL, 'v1.eyJ0eXAiOiJ3b3JrZXJfaW52aXRlIiwianRpIjoiZjJlMzZkZGQtMzBhNS00MDUzLWJkYWQtN2NkNzU0MjZmZDU3IiwiaWF0IjoxNzk4MjI0MzcyLCJleHAiOjE3OTgyMjc5NzIsImxhYmVsIjpudWxsLCJraWQiOiJjZmYwYTg1M2UzZWE5ZTk3N2Q3NjMxZmQzNmJiODM4NzdlMGFjZmE2NWVmOWMxYjQyOWYxZDIyZGIxMzg0MjY5In0.j-xUT77hk-_zWGv_Vru1GTF7RnCv6tnksHvXBFBkrzg', 'pjsatem', 'vapor-order-diary-auction-issue-quit-impact-begin');

INSERT INTO cluster.job_parts VALUES ('\x608a9ee30d4e4bc1852eb8c3508b3bda', '\xb86a0b6e1e5a70c9de090a00dceb6263', 7, 1798224388236, '{[30,1000)}', 30, 0, '\x010101e6060000', NULL, 7, '{[605,1000)}', '761');

INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 0, 1, '\x0100f40301013000');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 1, 2, '\x01000001013100');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 2, 3, '\x01000001013200');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 3, 4, '\x01000001013300');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 4, 5, '\x01006401013400');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 5, 6, '\x01000001013500');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 6, 7, '\x01006401013600');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 7, 8, '\x01000001013700');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 8, 9, '\x01006401013800');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 9, 10, '\x01000001013900');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 10, 11, '\x0100000102313000');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 11, 12, '\x0100000102313100');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 12, 13, '\x0100000102313200');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 13, 14, '\x0100000102313300');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 14, 15, '\x0100000102313400');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 15, 16, '\x0100000102313500');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 16, 17, '\x0100640102313600');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 17, 18, '\x0100000102313700');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 18, 19, '\x0100000102313800');
INSERT INTO cluster.job_rows VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 19, 20, '\x0100000102313900');

INSERT INTO cluster.job_states VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 1798224375435, 7, 20, 0, '{}', 20, '\x01039e0a', false, 2, NULL, NULL, 1798224375434, false, NULL, 1, '{}', '741');
INSERT INTO cluster.job_states VALUES ('\x608a9ee30d4e4bc1852eb8c3508b3bda', 1798224388191, 0, 0, 0, '{}', 0, NULL, false, NULL, NULL, NULL, NULL, false, NULL, NULL, '{}', '761');

INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x4d92b59f3e07424db4a0e6534ca5119c', 1, 1798224373168, '', '\x02020c72657475726e20696e646578027b7d0001140101038080808004d9fadbb4d7d3dbaa4b00000100010000000770726f6772616d000000');
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x608a9ee30d4e4bc1852eb8c3508b3bda', 2, 1798224388191, '', '\x02025669662028696e646578203e3d20333029206177616974206e65772050726f6d6973652828646f6e6529203d3e2073657454696d656f757428646f6e652c2031653629293b2072657475726e207b6e3a20696e6465787d027b7d0001e80701010001016e00d6e897cd86f68be83a00000100010000000770726f6772616d000000');

INSERT INTO cluster.nodes VALUES ('\xb86a0b6e1e5a70c9de090a00dceb6263', '\x764ca97fa470ee06f1a8f01d1c6a7a7b', 'server', 1798224370263, '2026-12-25 18:46:10.264354+00', '2026-12-25 18:46:32.659542+00', false, false, '\x7b2275726c223a22687474703a2f2f3132372e302e302e313a3138393031222c2276657273696f6e223a22302e312e30222c22776f726b657273223a312c22736c6f7473223a317d');

INSERT INTO cluster.own_times VALUES (1, 1798224392658, 1798224392659);

INSERT INTO cluster.schema_version VALUES (2);

INSERT INTO cluster.workers VALUES ('worker-gb7942', '\xb7ebf42c616ab1b10a56f088aa58c286a185f16fd7e9f4bb9156c376bfc4c0cc', 1798224375253, 1798224375253, NULL);

SELECT pg_catalog.setval('cluster.answers_number_seq', 1, false);

SELECT pg_catalog.setval('cluster.datasets_serial_seq', 1, false);

SELECT pg_catalog.setval('cluster.file_owners_serial_seq', 1, false);

SELECT pg_catalog.setval('cluster.invites_serial_seq', 1, true);

SELECT pg_catalog.setval('cluster.jobs_serial_seq', 2, true);

ALTER TABLE ONLY cluster.answers
    ADD CONSTRAINT answers_pkey PRIMARY KEY (owner, route, key);

ALTER TABLE ONLY cluster.blobs
    ADD CONSTRAINT blobs_pkey PRIMARY KEY (id, part, piece);

ALTER TABLE ONLY cluster.changes
    ADD CONSTRAINT changes_pkey PRIMARY KEY (subject);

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

ALTER TABLE ONLY cluster.job_parts
    ADD CONSTRAINT job_parts_pkey PRIMARY KEY (job, node);

ALTER TABLE ONLY cluster.job_rows
    ADD CONSTRAINT job_rows_pkey PRIMARY KEY (job, shard);

ALTER TABLE ONLY cluster.job_states
    ADD CONSTRAINT job_states_pkey PRIMARY KEY (job);

ALTER TABLE ONLY cluster.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (id);

ALTER TABLE ONLY cluster.jobs
    ADD CONSTRAINT jobs_serial_key UNIQUE (serial);

ALTER TABLE ONLY cluster.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (node);

ALTER TABLE ONLY cluster.own_times
    ADD CONSTRAINT own_times_pkey PRIMARY KEY (id);

ALTER TABLE ONLY cluster.revoked_invites
    ADD CONSTRAINT revoked_invites_pkey PRIMARY KEY (jti);

ALTER TABLE ONLY cluster.session_orders
    ADD CONSTRAINT session_orders_pkey PRIMARY KEY (session);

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

CREATE INDEX needed_datasets ON cluster.job_needs USING btree (dataset);

CREATE INDEX needed_files ON cluster.job_needs USING btree (file);

CREATE INDEX needs_of_jobs ON cluster.job_needs USING btree (job);

CREATE INDEX owned_datasets ON cluster.datasets USING btree (owner, serial);

CREATE INDEX owned_files ON cluster.file_owners USING btree (owner, serial);

CREATE INDEX parts_of_nodes ON cluster.job_parts USING btree (node);

CREATE INDEX swept_jobs ON cluster.job_states USING btree (job) WHERE sweep;

CREATE INDEX unfinished_jobs ON cluster.job_states USING btree (job) WHERE (outcome IS NULL);

CREATE INDEX worker_secrets ON cluster.workers USING btree (secret_digest);

CREATE INDEX worker_visits ON cluster.workers USING btree (last_seen_ms) WHERE (banned_ms IS NULL);

CREATE TRIGGER forget_dataset AFTER DELETE ON cluster.datasets FOR EACH ROW EXECUTE FUNCTION cluster.forget_dataset();

CREATE TRIGGER forget_file AFTER DELETE ON cluster.files FOR EACH ROW EXECUTE FUNCTION cluster.forget_file();

ALTER TABLE ONLY cluster.dataset_files
    ADD CONSTRAINT dataset_files_dataset_fkey FOREIGN KEY (dataset) REFERENCES cluster.datasets(id) ON DELETE CASCADE;

ALTER TABLE ONLY cluster.dataset_files
    ADD CONSTRAINT dataset_files_file_fkey FOREIGN KEY (file) REFERENCES cluster.files(hash);

ALTER TABLE ONLY cluster.file_owners
    ADD CONSTRAINT file_owners_hash_fkey FOREIGN KEY (hash) REFERENCES cluster.files(hash) ON DELETE CASCADE;

ALTER TABLE ONLY cluster.invite_uses
    ADD CONSTRAINT invite_uses_jti_fkey FOREIGN KEY (jti) REFERENCES cluster.invites(jti) ON DELETE CASCADE;

ALTER TABLE ONLY cluster.job_needs
    ADD CONSTRAINT job_needs_dataset_fkey FOREIGN KEY (dataset) REFERENCES cluster.datasets(id);

ALTER TABLE ONLY cluster.job_needs
    ADD CONSTRAINT job_needs_file_fkey FOREIGN KEY (file) REFERENCES cluster.files(hash);

ALTER TABLE ONLY cluster.job_needs
    ADD CONSTRAINT job_needs_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;

ALTER TABLE ONLY cluster.job_parts
    ADD CONSTRAINT job_parts_job_fkey FOREIGN KEY (job) REFERENCES cluster.job_states(job) ON DELETE CASCADE;

ALTER TABLE ONLY cluster.job_states
    ADD CONSTRAINT job_states_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;

