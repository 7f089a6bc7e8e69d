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

CREATE TABLE cluster.job_rows (
    job bytea NOT NULL,
    shard bigint NOT NULL,
    place bigint NOT NULL,
    result bytea NOT NULL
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
    CONSTRAINT upgrade_this_server CHECK ((retired OR (schema_version >= 3)))
)
WITH (fillfactor='50');

CREATE TABLE cluster.own_times (
    id integer NOT NULL,
    running_ms bigint NOT NULL,
    signing_ms bigint NOT NULL,
    CONSTRAINT own_times_id_check CHECK ((id = 1))
);

CREATE TABLE cluster.result_files (
    job bytea NOT NULL,
    file bytea NOT NULL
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

CREATE TABLE cluster.workers (
    id text NOT NULL COLLATE pg_catalog."C",
    secret_digest bytea NOT NULL,
    first_seen_ms bigint NOT NULL,
    last_seen_ms bigint NOT NULL,
    banned_ms bigint
);

INSERT INTO cluster.answers OVERRIDING SYSTEM VALUE VALUES ('ada', 1, 'POST /api/jobs/run-js', 'one', '\x6a2e8f8ed352f5050a1695dd98c6df208bdc719310cd93e4780e818a78170a3d', 201, '\x7b226a6f624964223a2262353136623136632d373233362d343661322d393266622d623033363564366435663837222c22737461747573223a2272756e6e696e67222c22636f6e74726f6c5374617465223a2272756e6e696e67222c22657865637574696f6e4d6f64656c223a2273686172646564222c226e6f7465223a6e756c6c7d', 1798788909421);

INSERT INTO cluster.blobs VALUES ('\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 0, 0, '\x612066696c65');
INSERT INTO cluster.blobs VALUES ('\xcb312ff16d94192f58e2e390cc3f2e1a', 0, 0, '\x7b2261223a312c2262223a327d0a7b2261223a332c2262223a347d0a');
INSERT INTO cluster.blobs VALUES ('\xcb312ff16d94192f58e2e390cc3f2e1a', 1, 0, '\x0e000000000000001c00000000000000');

INSERT INTO cluster.changes VALUES ('orders', 0);
INSERT INTO cluster.changes VALUES ('keys', 1);
INSERT INTO cluster.changes VALUES ('invites', 1);

INSERT INTO cluster.client_keys VALUES ('ada', 'submit', 'Wsc0PbSu38Ra32xQ6gGjhGa7e5z09nBj3BJgQxOhmEA.DdJg6NikFZv1IQUl6uQIvSTw0xbhamqkh0AX2SnIVsA', 1798788909253);

INSERT INTO cluster.common_settings VALUES ('JOB_SIGNING_PUBLIC_KEY_B64', '\xb80b747d1947a512a398356b56974519bc58d6477a71ac024e8688e235e82b4e');
INSERT INTO cluster.common_settings VALUES ('WORKER_INVITE_SECRET', '\x87dac913ec7bb5dd6a7ceb6acef827a18ce01b24fdc3102c88b03f05ed18eb0a');
INSERT INTO cluster.common_settings VALUES ('CLIENT_API_KEY', '\x3eb1bd439947eb762998e566ccc2e099c791118b2f40579cc4f7da2b5061b7f9');
INSERT INTO cluster.common_settings VALUES ('BASE_PATH', '\xe3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855');

INSERT INTO cluster.datasets OVERRIDING SYSTEM VALUE VALUES (1, '\xcb312ff16d94192f58e2e390cc3f2e1a', 'ada', 1798788909672, 8192, 1798788909689, '\x7b226974656d73223a322c226279746573223a32362c22666f726d6174223a22637376222c22656e636f64696e67223a225554462d38222c2264656c696d69746572223a222c222c22636f6c756d6e73223a5b7b226e616d65223a2261222c2274797065223a226e756d626572227d2c7b226e616d65223a2262222c2274797065223a226e756d626572227d5d2c2273616d706c65223a5b7b2261223a312c2262223a327d2c7b2261223a332c2262223a347d5d2c226e6f746573223a5b5d7d');

INSERT INTO cluster.file_owners OVERRIDING SYSTEM VALUE VALUES (1, '\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 'ada', 1798788909658);

INSERT INTO cluster.files VALUES ('\x7365d029861e32c521f8089b00a6fb32daf0615025b69b599d1ce53501b845c2', 6, 1798788909657);

INSERT INTO cluster.invite_uses VALUES ('d4a823e3-364f-4659-a92e-bf8f7e068a29', 'worker-native');

INSERT INTO cluster.invites OVERRIDING SYSTEM VALUE VALUES (1, 'd4a823e3-364f-4659-a92e-bf8f7e068a29', 1798788909, 1798792509, NULL, NULL, 'v1.eyJ0eXAiOiJ3b3JrZXJfaW52aXRlIiwianRpIjoiZDRhODIzZTMtMzY0Zi00NjU5LWE5MmUtYmY4ZjdlMDY4YTI5IiwiaWF0IjoxNzk4Nzg4OTA5LCJleHAiOjE3OTg3OTI1MDksImxhYmVsIjpudWxsLCJraWQiOiJlNThjZGJlMTUzMmNhMzQ3YmJkZjcyZjYxNWVmZWY3OTMwMTBhZDAyNGVhODg3MjBlMWYzMGFiNmNiMTE0ZGM2In0.EC62BzUuNuxrUHjdtDgcZ45JW8SpLrZoA4uEwNKyhQk', 'cjbg3qt', 'mobile-embody-globe-coffee-apology-act-arrest-step');

INSERT INTO cluster.job_parts VALUES ('\x417e017cacd54394a648ac7c1052cd37', '\x517a481e3aa6a6f75899e67babe291af', 3, 1798788909721, '{[4,1000)}', 4, 0, '\x03a16453756d73a2656e616d656481a267696e7465676572066477696465f666657874726173a0', NULL, 3, '{[12,1000)}', '750', '{}', NULL);

INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 0, 1, '\x0300a261741905dc6176767b2268697473223a302c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 1, 2, '\x0300a261741905dc6176767b2268697473223a312c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 2, 3, '\x0300a261741905dc6176767b2268697473223a322c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 3, 4, '\x0300a261741905dc6176767b2268697473223a332c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 4, 5, '\x0300a261741905dc6176767b2268697473223a342c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 5, 6, '\x0300a261741905dc6176767b2268697473223a352c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 6, 7, '\x0300a261741905dc6176767b2268697473223a362c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 7, 8, '\x0300a261741905dc6176767b2268697473223a372c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 8, 9, '\x0300a261741905dc6176767b2268697473223a382c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 9, 10, '\x0300a261741905dc6176767b2268697473223a392c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 10, 11, '\x0300a261741905dc6176777b2268697473223a31302c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 11, 12, '\x0300a261741905dc6176777b2268697473223a31312c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 12, 13, '\x0300a261741905dc6176777b2268697473223a31322c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 13, 14, '\x0300a261741905dc6176777b2268697473223a31332c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 14, 15, '\x0300a261741905dc6176777b2268697473223a31342c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 15, 16, '\x0300a261741905dc6176777b2268697473223a31352c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 16, 17, '\x0300a261741905dc6176777b2268697473223a31362c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 17, 18, '\x0300a261741905dc6176777b2268697473223a31372c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 18, 19, '\x0300a261741905dc6176777b2268697473223a31382c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 19, 20, '\x0300a261741905dc6176777b2268697473223a31392c2273616d706c6573223a317d');
INSERT INTO cluster.job_rows VALUES ('\x31a9031b665142688e0a24e92dbecf87', 0, 1, '\x0300a261741905dc6176767b2268697473223a302c2273616d706c6573223a317d');

INSERT INTO cluster.job_states VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 1798788909548, 5, 20, 0, '{}', 20, '\x03a169436f6c6c65637465641906c2', false, 2, NULL, NULL, 1798788909546, false, NULL, 1, '{}', '738', 3870);
INSERT INTO cluster.job_states VALUES ('\x31a9031b665142688e0a24e92dbecf87', 1798788909621, 1, 1, 0, '{}', 1, '\x03a169436f6c6c65637465641856', false, 2, NULL, NULL, 1798788909619, false, NULL, 1, '{}', '741', 193);
INSERT INTO cluster.job_states VALUES ('\x417e017cacd54394a648ac7c1052cd37', 1798788909694, 0, 0, 0, '{}', 0, NULL, false, NULL, NULL, NULL, NULL, false, NULL, NULL, '{}', '750', 0);
INSERT INTO cluster.job_states VALUES ('\xb02f18dfa28d466bb91c6709eed20887', 1798788909761, 1, 0, 0, '{}', 0, NULL, false, 4, NULL, NULL, 1798788909760, false, NULL, NULL, '{}', '752', 0);

INSERT INTO cluster.job_usage VALUES ('ada', 725);
INSERT INTO cluster.job_usage VALUES ('ada', 772);
INSERT INTO cluster.job_usage VALUES ('ada', 1546);
INSERT INTO cluster.job_usage VALUES ('ada', 1552);
INSERT INTO cluster.job_usage VALUES ('ada', 15);
INSERT INTO cluster.job_usage VALUES ('ada', 838);
INSERT INTO cluster.job_usage VALUES ('ada', 193);
INSERT INTO cluster.job_usage VALUES ('ada', 14);
INSERT INTO cluster.job_usage VALUES ('', 725);
INSERT INTO cluster.job_usage VALUES ('ada', 757);
INSERT INTO cluster.job_usage VALUES ('ada', 0);

INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\xb516b16c723646a292fbb0365d6d5f87', 1, 1798788909422, 'ada', '\x03a166536372697074a964636f64656872657475726e20316461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e697473146f756e6974735f7065725f7368617264016772656475636572a167436f6c6c656374a1696d61785f62797465731a4000000064736565641b57da7ef79446b35b6672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef5');
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x31a9031b665142688e0a24e92dbecf87', 2, 1798788909579, 'ada', '\x03a16750726f6772616daa6372756ea964636f64656872657475726e20316461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e697473016f756e6974735f7065725f7368617264016772656475636572a167436f6c6c656374a1696d61785f62797465731bffffffffffffffff64736565641b3283225f76e57d0a6672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f72665265636f72646b73706563756c6174696f6ef5686c616e67756167656a4a6176617363726970746464617461f66566696c6573a0646e616d6565666974282965636865636b644e6f6e656c636865636b5f64696769747300656b6e6f776e806773657373696f6e61616c696e6c696e655f6974656d736131');
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\x417e017cacd54394a648ac7c1052cd37', 3, 1798788909694, '', '\x03a166536372697074a964636f64656872657475726e20316461726773627b7d6a74696d656f75745f6d7300687368617264696e67a26b746f74616c5f756e6974731903e86f756e6974735f7065725f7368617264016772656475636572a16353756da2656e616d657381646869747363616c6cf464736565641b556b6171789901b56672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f466706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef5');
INSERT INTO cluster.jobs OVERRIDING SYSTEM VALUE VALUES ('\xb02f18dfa28d466bb91c6709eed20887', 4, 1798788909743, 'ada', '\x03a16750726f6772616da86372756ea964636f64656872657475726e20316461726773627b7d6a74696d656f75745f6d7300687368617264696e67f66772656475636572f664736565641b908c147fbf4719396672616e646f6d665365656465646f616c6c6f775f646f776e6772616465f566706f6c696379a3687072696f72697479016e6f6e5f73686172645f6572726f7264466f6c646b73706563756c6174696f6ef5686c616e67756167656a4a6176617363726970746464617461f66566696c6573a0646e616d656963616e63656c6c656465636865636b644e6f6e656c636865636b5f64696769747300656b6e6f776e80');

INSERT INTO cluster.nodes VALUES ('\x517a481e3aa6a6f75899e67babe291af', '\xb8f6a3aa10e029a4fb5944ac8cdcdbe7', 'vm', 1798788909179, '2027-01-01 07:35:09.180491+00', '2027-01-01 07:35:09.761472+00', false, false, '\x7b2275726c223a22687474703a2f2f3132372e302e302e313a3434303337222c2276657273696f6e223a22302e312e30222c22776f726b657273223a302c22736c6f7473223a302c22616e7377657273223a747275657d', 4, '\x5b7b226e616d65223a224a4f425f5349474e494e475f5055424c49435f4b45595f423634222c2275736564223a5b3138342c31312c3131362c3132352c32352c37312c3136352c31382c3136332c3135322c35332c3130372c38362c3135312c36392c32352c3138382c38382c3231342c37312c3132322c3131332c3137322c322c37382c3133342c3133362c3232362c35332c3233322c34332c37385d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d2c7b226e616d65223a22574f524b45525f494e564954455f534543524554222c2275736564223a5b3133352c3231382c3230312c31392c3233362c3132332c3138312c3232312c3130362c3132342c3233352c3130362c3230362c3234382c33392c3136312c3134302c3232342c32372c33362c3235332c3139352c31362c34342c3133362c3137362c36332c352c3233372c32342c3233352c31305d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d2c7b226e616d65223a22434c49454e545f4150495f4b4559222c2275736564223a5b36322c3137372c3138392c36372c3135332c37312c3233352c3131382c34312c3135322c3232392c3130322c3230342c3139342c3232342c3135332c3139392c3134352c31372c3133392c34372c36342c38372c3135362c3139362c3234372c3231382c34332c38302c39372c3138332c3234395d2c226163636570746564223a5b5d2c2269734d757475616c223a66616c73657d2c7b226e616d65223a22424153455f50415448222c2275736564223a5b3232372c3137362c3139362c36362c3135322c3235322c32382c32302c3135342c3235312c3234342c3230302c3135332c3131312c3138352c33362c33392c3137342c36352c3232382c3130302c3135352c3134372c37362c3136342c3134392c3135332c32372c3132302c38322c3138342c38355d2c226163636570746564223a5b5d2c2269734d757475616c223a747275657d5d', 26);

INSERT INTO cluster.own_times VALUES (1, 1798788909186, 1798788909187);

INSERT INTO cluster.schema_additions VALUES (1);

INSERT INTO cluster.schema_version VALUES (4);

INSERT INTO cluster.workers VALUES ('worker-native', '\xcc8cd41cef907c4d216069122c4b89936211361f9050a717a1e37ad1862e952f', 1798788909390, 1798788909390, NULL);

SELECT pg_catalog.setval('cluster.answers_number_seq', 1, true);

SELECT pg_catalog.setval('cluster.datasets_serial_seq', 1, true);

SELECT pg_catalog.setval('cluster.file_owners_serial_seq', 1, true);

SELECT pg_catalog.setval('cluster.invites_serial_seq', 1, true);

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

ALTER TABLE ONLY cluster.result_files
    ADD CONSTRAINT result_files_pkey PRIMARY KEY (job, file);

ALTER TABLE ONLY cluster.revoked_invites
    ADD CONSTRAINT revoked_invites_pkey PRIMARY KEY (jti);

ALTER TABLE ONLY cluster.schema_additions
    ADD CONSTRAINT schema_additions_pkey PRIMARY KEY (number);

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

CREATE INDEX letters_by_age ON cluster.node_letters USING btree (sent);

CREATE INDEX letters_by_change ON cluster.node_letters USING btree (changed);

CREATE INDEX needed_datasets ON cluster.job_needs USING btree (dataset);

CREATE INDEX needed_files ON cluster.job_needs USING btree (file);

CREATE INDEX needs_of_jobs ON cluster.job_needs USING btree (job);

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

ALTER TABLE ONLY cluster.job_states
    ADD CONSTRAINT job_states_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;

ALTER TABLE ONLY cluster.result_files
    ADD CONSTRAINT result_files_file_fkey FOREIGN KEY (file) REFERENCES cluster.files(hash);

ALTER TABLE ONLY cluster.result_files
    ADD CONSTRAINT result_files_job_fkey FOREIGN KEY (job) REFERENCES cluster.jobs(id) ON DELETE CASCADE;

