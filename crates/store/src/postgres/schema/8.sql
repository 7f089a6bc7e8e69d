-- Earlier releases would leave their devices out of timelines. Their nodes are retired as in 3.sql.
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
ALTER TABLE nodes DROP CONSTRAINT upgrade_this_server,
    ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 8);

CREATE TABLE job_timelines (
    job     bytea NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
    part    bytea NOT NULL,
    used_ms bigint NOT NULL,
    data    bytea NOT NULL,
    PRIMARY KEY (job, part)
);

CREATE TABLE session_timelines (
    session bytea NOT NULL,
    part    bytea NOT NULL,
    owner   text COLLATE "C" NOT NULL,
    private bigint NOT NULL,
    used_ms bigint NOT NULL,
    data    bytea NOT NULL,
    PRIMARY KEY (session, part)
);

CREATE TABLE session_reports (
    session    bytea NOT NULL,
    client     text COLLATE "C" NOT NULL,
    owner      text COLLATE "C" NOT NULL,
    private    bigint NOT NULL,
    cancelled  bigint NOT NULL DEFAULT 0,
    created_ms bigint NOT NULL,
    updated_ms bigint NOT NULL,
    used_ms    bigint NOT NULL,        -- `updated_ms` in running time
    data       bytea NOT NULL,           -- JSON: the body of POST /api/sessions
    PRIMARY KEY (session, client)
);
