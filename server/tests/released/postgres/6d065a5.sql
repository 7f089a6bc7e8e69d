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
    data bytea NOT NULL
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
    private bigint DEFAULT 0 NOT NULL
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
    CONSTRAINT upgrade_this_server CHECK ((retired OR (schema_version >= 8)))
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

CREATE TABLE cluster.schema_additions (
    number integer NOT NULL
);

CREATE TABLE cluster.schema_version (
    version integer NOT NULL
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
    private bigint NOT NULL,
    cancelled bigint DEFAULT 0 NOT NULL,
    created_ms bigint NOT NULL,
    updated_ms bigint NOT NULL,
    used_ms bigint NOT NULL,
    data bytea NOT NULL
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

INSERT INTO cluster.answers OVERRIDING SYSTEM VALUE VALUES ('ada#1e1d980e8f237e36', 1, 'POST /api/jobs/run-js', 'one', '\x87694d393628e2b0cb3f2919ff12b581dd0ecc1a672b31f4bb90d968601af246', 201, '\x7b226a6f624964223a2263356461663135302d383930652d343434312d626430652d316535613964616165633365222c22737461747573223a2272756e6e696e67222c22636f6e74726f6c5374617465223a2272756e6e696e67222c22657865637574696f6e4d6f64656c223a2273686172646564222c226e6f7465223a6e756c6c7d', 1798787631877);

INSERT INTO cluster.blobs VALUES ('\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 0, 0, '\x612066696c65');
INSERT INTO cluster.blobs VALUES ('\x65cafec372626a61e94953db1775d10c', 0, 0, '\x7b2261223a312c2262223a327d0a7b2261223a332c2262223a347d0a');
INSERT INTO cluster.blobs VALUES ('\x65cafec372626a61e94953db1775d10c', 1, 0, '\x0e000000000000001c00000000000000');

INSERT INTO cluster.changes VALUES ('orders', 0);
INSERT INTO cluster.changes VALUES ('keys', 1);
INSERT INTO cluster.changes VALUES ('invites', 2);

INSERT INTO cluster.client_keys VALUES ('ada', 'submit', '382hWM0Wh2pSpL8MA6BmRX6zQNaa1qopqlDMi0T7_Go.dGXOGvQ6BjYigTQO9i_-FM3fNYoa-Rdq3xoogZxUEQQ', 1798787631170, 'ada#1e1d980e8f237e36');

INSERT INTO cluster.common_settings VALUES ('JOB_SIGNING_PUBLIC_KEY_B64', '\x9e011476c96189b81a9f6d5a393d1a2af884177c327902ff725c5c6f72260690');
INSERT INTO cluster.common_settings VALUES ('WORKER_INVITE_SECRET', '\x717dc27f92f66a34808ad524d1a6bc4e6ea8831af2809a3fc9a7c47b76a68790');
INSERT INTO cluster.common_settings VALUES ('CLIENT_API_KEY', '\x457cf46b02956d7bb381c02ee383ca99b6c5080fec76666b3842b28342ef9404');
INSERT INTO cluster.common_settings VALUES ('BASE_PATH', '\xe3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855');

INSERT INTO cluster.datasets OVERRIDING SYSTEM VALUE VALUES (1, '\x65cafec372626a61e94953db1775d10c', 'ada#1e1d980e8f237e36', 1798787654752, 8192, 1798787654839, '\x7b226974656d73223a322c226279746573223a32362c22666f726d6174223a22637376222c22656e636f64696e67223a225554462d38222c2264656c696d69746572223a222c222c22636f6c756d6e73223a5b7b226e616d65223a2261222c2274797065223a226e756d626572227d2c7b226e616d65223a2262222c2274797065223a226e756d626572227d5d2c2273616d706c65223a5b7b2261223a312c2262223a327d2c7b2261223a332c2262223a347d5d2c226e6f746573223a5b5d7d', 0);

INSERT INTO cluster.devices VALUES ('\xe0ca5b31e6cb21d64b2b353a81fed183f5d8fa2c7b91efbb24d9b9eece7a35b7', NULL, 21, 133100);

INSERT INTO cluster.file_owners OVERRIDING SYSTEM VALUE VALUES (1, '\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 'ada#1e1d980e8f237e36', 1798787654564);

INSERT INTO cluster.files VALUES ('\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 6, 1798787654536);

INSERT INTO cluster.invite_uses VALUES ('f74d20c9-8e0d-49a6-beb3-d6502ac5c94f', 'worker-cbyjk9');

INSERT INTO cluster.invites OVERRIDING SYSTEM VALUE VALUES (1, 'f74d20c9-8e0d-49a6-beb3-d6502ac5c94f', 1798787631, 1798791231, NULL, NULL, 'v1.eyJ0eXAiOiJ3b3JrZXJfaW52aXRlIiwianRpIjoiZjc0ZDIwYzktOGUwZC00OWE2LWJlYjMtZDY1MDJhYzVjOTRmIiwiaWF0IjoxNzk4Nzg3NjMxLCJleHAiOjE3OTg3OTEyMzEsImxhYmVsIjpudWxsLCJraWQiOiJlMmQzZTRiNjBhNzEyNWQ5NDE4MDI5MjgyZGU4NmY4MzI3NjdiNDU4YTNhMGQwNjU2M2ZlODg0YTAwMTg4MDE3In0.hEh3WlQtR_16FbJ-F1qSPdkhdD6Uptc43UcvhuWtMyw', 'ckra4qk', 'thunder-lawn-relax-merge-minor-damage-female-fever', NULL, 0);
INSERT INTO cluster.invites OVERRIDING SYSTEM VALUE VALUES (2, 'bc6180a1-7108-4aa5-8f9e-904cb27fb4db', 1798787657, 1798791257, NULL, NULL, 'v1.eyJ0eXAiOiJ3b3JrZXJfaW52aXRlIiwianRpIjoiYmM2MTgwYTEtNzEwOC00YWE1LThmOWUtOTA0Y2IyN2ZiNGRiIiwiaWF0IjoxNzk4Nzg3NjU3LCJleHAiOjE3OTg3OTEyNTcsImxhYmVsIjpudWxsLCJraWQiOiJlMmQzZTRiNjBhNzEyNWQ5NDE4MDI5MjgyZGU4NmY4MzI3NjdiNDU4YTNhMGQwNjU2M2ZlODg0YTAwMTg4MDE3IiwiZ3JvdXAiOiJsYWIifQ.HVmFp5_pJ3iW9IHyWVgeOQ_IkB_rWbZdObgCQQlzPdU', 'w838az9', 'style-enemy-salt-dog-now-crowd-secret-pioneer', 'lab', 0);

INSERT INTO cluster.job_parts VALUES ('\x49a2b287d9de4add99e6e90cad4693f4', '\xd0f1aef27c5e701faa9d4c84c2b31cba', 7, 1798787655945, '{[4,58)}', 4, 0, '\x03a16453756d73a2656e616d656481a267696e7465676572066477696465f666657874726173a0', NULL, 4, '{[5,58)}', '786', '{}', NULL);

INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 0, 1, '\x0300a261741a0001dfb061766a7b2268697473223a307d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 1, 2, '\x0300a26174186461766a7b2268697473223a317d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 2, 3, '\x0300a2617419012c61766a7b2268697473223a327d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 3, 4, '\x0300a2617418c861766a7b2268697473223a337d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 4, 5, '\x0300a26174186461766a7b2268697473223a347d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 5, 6, '\x0300a26174186461766a7b2268697473223a357d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 6, 7, '\x0300a26174186461766a7b2268697473223a367d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 7, 8, '\x0300a26174186461766a7b2268697473223a377d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 8, 9, '\x0300a2617418c861766a7b2268697473223a387d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 9, 10, '\x0300a26174186461766a7b2268697473223a397d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 10, 11, '\x0300a26174186461766b7b2268697473223a31307d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 11, 12, '\x0300a26174186461766b7b2268697473223a31317d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 12, 13, '\x0300a261740061766b7b2268697473223a31327d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 13, 14, '\x0300a261740061766b7b2268697473223a31337d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 14, 15, '\x0300a26174186461766b7b2268697473223a31347d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 15, 16, '\x0300a26174186461766b7b2268697473223a31357d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 16, 17, '\x0300a261740061766b7b2268697473223a31367d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 17, 18, '\x0300a261740061766b7b2268697473223a31377d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 18, 19, '\x0300a26174186461766b7b2268697473223a31387d');
INSERT INTO cluster.job_rows VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 19, 20, '\x0300a26174186461766b7b2268697473223a31397d');
INSERT INTO cluster.job_rows VALUES ('\x556346634b1d47a5aa45f30a28dd7dcf', 0, 1, '\x0300a261741920d061766131');

INSERT INTO cluster.job_states VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 1798787653180, 13, 20, 0, '{}', 20, '\x03a169436f6c6c65637465641905d2', false, 2, NULL, NULL, 1798787653152, false, NULL, 1, '{}', '764', 3610);
INSERT INTO cluster.job_states VALUES ('\x556346634b1d47a5aa45f30a28dd7dcf', 1798787654096, 1, 1, 0, '{}', 1, '\x03a169436f6c6c65637465641841', false, 2, NULL, NULL, 1798787654069, false, NULL, 1, '{}', '769', 172);
INSERT INTO cluster.job_states VALUES ('\x49a2b287d9de4add99e6e90cad4693f4', 1798787655200, 0, 0, 0, '{}', 0, NULL, false, NULL, NULL, NULL, NULL, false, NULL, NULL, '{[58,1000)}', '783', 0);
INSERT INTO cluster.job_states VALUES ('\xebd6f92442f74b9c8fd2352db5a7e1a7', 1798787657623, 1, 0, 0, '{}', 0, NULL, false, 4, NULL, NULL, 1798787657596, false, NULL, NULL, '{}', '790', 0);

INSERT INTO cluster.job_timelines VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', '\x84fa268b2e46acfa00c6d68e0f4bf260', 1798787653674, '\x01c097e480ad34f0a78e0a000098e383010000f8c0070000000098e38301d8c48a0900ccd76b9cce070000000014000106736372697074010d776f726b65722d6362796a6b39000109c0cc8a09e0be3400b0ff2cb0bf0700000000010000a08bbf09a0930400bc92046400000000010100c09ec309c8a31600d49f16f40300000000020200c8fdda09f8931600b09216c80100000000020400c082f609a0960300d89403c80100000000020600e098f909f8cf020084cc02f40300000000040800e8b0fe09d8ad0300d8ad030000000000020c00c0de810a807d00b87bc80100000000020e00c0db820ab88b0400f08904c8010000000004100000ccd76b9cce07000000001414010001b0bf0702000000000901');

INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 749);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 183);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 541);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 360);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 1082);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 360);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 362);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 722);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 15);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 8);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 830);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 172);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 14);
INSERT INTO cluster.job_usage VALUES ('', 828);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 786);
INSERT INTO cluster.job_usage VALUES ('ada#1e1d980e8f237e36', 0);

INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\xc5daf150890e4441bd0e1e5a9daaec3e', 1, 1798787631865, 'ada#1e1d980e8f237e36', '\x03a166536372697074a964636f6465781f72657475726e207b686974733a205f5f425241494e5f5f2e6f66667365747d6461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e697473146f756e6974735f7065725f7368617264016772656475636572a167436f6c6c656374a1696d61785f62797465731a4000000064736565641b2a38cf66f4a474006672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef5', NULL, 0);
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x556346634b1d47a5aa45f30a28dd7dcf', 2, 1798787653697, 'ada#1e1d980e8f237e36', '\x03a16750726f6772616daa6372756ea964636f6465606461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e697473016f756e6974735f7065725f7368617264016772656475636572a167436f6c6c656374a1696d61785f62797465731bffffffffffffffff64736565641be665be80868b94c16672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f72665265636f72646b73706563756c6174696f6ef5686c616e67756167656a4a6176617363726970746464617461f66566696c6573a0646e616d6565666974282965636865636b644e6f6e656c636865636b5f64696769747300656b6e6f776e806773657373696f6e61616c696e6c696e655f6974656d736131', '\x486d9affb60dbb0063b03d8e23a6ccf6364ce203dc3a9f56f20e750eb41ecade', 0);
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x49a2b287d9de4add99e6e90cad4693f4', 3, 1798787655200, '', '\x03a166536372697074a964636f6465786e636f6e73742068697473203d205f5f425241494e5f5f2e6f66667365743b206966202868697473203e203329206177616974206e65772050726f6d697365282877616b6529203d3e2073657454696d656f75742877616b652c2031653629293b2072657475726e207b686974737d6461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e6974731903e86f756e6974735f7065725f7368617264016772656475636572a16353756da2656e616d657381646869747363616c6cf464736565641b3f77ad217138bad86672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef5', NULL, 0);
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\xebd6f92442f74b9c8fd2352db5a7e1a7', 4, 1798787657398, 'ada#1e1d980e8f237e36', '\x03a16750726f6772616da86372756eaa64636f6465781b6177616974206e65772050726f6d697365282829203d3e207b7d296461726773627b7d6a74696d656f75745f6d7300687368617264696e67f66772656475636572f664736565641b02f617b6de653fcb6672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f566706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef56770726976617465f5686c616e67756167656a4a6176617363726970746464617461f66566696c6573a0646e616d656963616e63656c6c656465636865636b644e6f6e656c636865636b5f64696769747300656b6e6f776e80', NULL, 1);

INSERT INTO cluster.nodes VALUES ('\xd0f1aef27c5e701faa9d4c84c2b31cba', '\xe2bad33412b28f62045f6094665fc1e2', 'vm', 1798787629163, '2027-01-01 07:13:49.176144+00', '2027-01-01 07:14:17.61983+00', false, false, '\x7b2275726c223a22687474703a2f2f3132372e302e302e313a3138393735222c2276657273696f6e223a22302e312e30222c22776f726b657273223a312c22736c6f7473223a312c2267726f757073223a7b7d2c22616e7377657273223a747275657d', 8, '\x5b7b226e616d65223a224a4f425f5349474e494e475f5055424c49435f4b45595f423634222c2275736564223a5b3135382c312c32302c3131382c3230312c39372c3133372c3138342c32362c3135392c3130392c39302c35372c36312c32362c34322c3234382c3133322c32332c3132342c35302c3132312c322c3235352c3131342c39322c39322c3131312c3131342c33382c362c3134345d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d2c7b226e616d65223a22574f524b45525f494e564954455f534543524554222c2275736564223a5b3131332c3132352c3139342c3132372c3134362c3234362c3130362c35322c3132382c3133382c3231332c33362c3230392c3136362c3138382c37382c3131302c3136382c3133312c32362c3234322c3132382c3135342c36332c3230312c3136372c3139362c3132332c3131382c3136362c3133352c3134345d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d2c7b226e616d65223a22434c49454e545f4150495f4b4559222c2275736564223a5b36392c3132342c3234342c3130372c322c3134392c3130392c3132332c3137392c3132392c3139322c34362c3232372c3133312c3230322c3135332c3138322c3139372c382c31352c3233362c3131382c3130322c3130372c35362c36362c3137382c3133312c36362c3233392c3134382c345d2c226163636570746564223a5b5d2c2269734d757475616c223a66616c73657d2c7b226e616d65223a22424153455f50415448222c2275736564223a5b3232372c3137362c3139362c36362c3135322c3235322c32382c32302c3135342c3235312c3234342c3230302c3135332c3131312c3138352c33362c33392c3137342c36352c3232382c3130302c3135352c3134372c37362c3136342c3134392c3135332c32372c3132302c38322c3138342c38355d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d5d', 64);

INSERT INTO cluster.own_times VALUES (1, 1798787657691, 1798787657718);

INSERT INTO cluster.programs VALUES ('\x486d9affb60dbb0063b03d8e23a6ccf6364ce203dc3a9f56f20e750eb41ecade', 'ada#1e1d980e8f237e36', '\x72657475726e2031');

INSERT INTO cluster.schema_additions VALUES (1);

INSERT INTO cluster.schema_version VALUES (8);

INSERT INTO cluster.session_reports VALUES ('\xf30a28dd7dcf9133ca94fa35d5ea2780', '1', 'ada#1e1d980e8f237e36', 0, 0, 1798787654911, 1798787654911, 1798787654883, '\x7b2273657373696f6e223a2261222c22636c69656e74223a2231222c226e616d65223a226669742e7079222c2270726976617465223a66616c73652c22636c6f736564223a747275652c22696e746572727570746564223a66616c73652c2266756e6374696f6e73223a5b7b226e616d65223a226669742829222c2263616c6c73223a7b227375626d6974746564223a322c2272756e6e696e67223a302c22646f6e65223a312c22726169736564223a312c2263616e63656c6c6564223a307d7d5d2c22657863657074696f6e73223a5b7b2266756e6374696f6e223a226669742829222c2274797065223a224b65794572726f72222c226d657373616765223a2261222c2266696c65223a6e756c6c2c226c696e65223a6e756c6c2c22736f75726365223a6e756c6c2c22636f756e74223a312c226a6f6273223a5b5d7d5d7d');

INSERT INTO cluster.session_timelines VALUES ('\xf30a28dd7dcf9133ca94fa35d5ea2780', '\x81837a09713c644da7901543f5529219', 'ada#1e1d980e8f237e36', 0, 1798787654992, '\x01b1c1e580ad34b0961d0001b0961d000088800d00000000b0961d00f8ab0ee0a801d04100000000010001056669742829010d776f726b65722d6362796a6b3900010100a89610f8ab0ee0a801d04100000000010000f8ab0ee0a801d04100000000010101d04101d04102000000000101');

INSERT INTO cluster.workers VALUES ('worker-cbyjk9', '\xe0ca5b31e6cb21d64b2b353a81fed183f5d8fa2c7b91efbb24d9b9eece7a35b7', 1798787650531, 1798787650531, NULL);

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

ALTER TABLE ONLY cluster.schema_additions
    ADD CONSTRAINT schema_additions_pkey PRIMARY KEY (number);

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

CREATE INDEX swept_jobs ON cluster.job_states USING btree (job) WHERE sweep;

CREATE INDEX unfinished_jobs ON cluster.job_states USING btree (job) WHERE (outcome IS NULL);

CREATE INDEX worker_secrets ON cluster.workers USING btree (secret_digest);

CREATE INDEX worker_visits ON cluster.workers USING btree (last_seen_ms) WHERE (banned_ms IS NULL);

CREATE TRIGGER forget_dataset AFTER DELETE ON cluster.datasets FOR EACH ROW EXECUTE FUNCTION cluster.forget_dataset();

CREATE TRIGGER forget_file AFTER DELETE ON cluster.files FOR EACH ROW EXECUTE FUNCTION cluster.forget_file();

CREATE TRIGGER record_usage AFTER INSERT OR DELETE OR UPDATE ON cluster.checkpoints FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();

CREATE TRIGGER record_usage AFTER INSERT OR DELETE ON cluster.job_logs FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();

CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OF row_bytes, outcome, result, reducer_state ON cluster.job_states FOR EACH ROW EXECUTE FUNCTION cluster.record_usage();

CREATE TRIGGER record_usage AFTER INSERT OR DELETE ON cluster.programs FOR EACH ROW EXECUTE FUNCTION cluster.record_data_usage();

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

