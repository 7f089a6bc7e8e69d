-- Earlier releases would give work to paused devices. Their nodes are retired as in 3.sql.
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
ALTER TABLE nodes DROP CONSTRAINT upgrade_this_server,
    ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 10);

ALTER TABLE devices ADD paused_by text COLLATE "C";  -- the name of the admin's key, '' for CLIENT_API_KEY; NULL unless paused
ALTER TABLE devices ADD visited_ms bigint;  -- this column and those below describe the last visit
ALTER TABLE devices ADD worker text COLLATE "C";
ALTER TABLE devices ADD invite text COLLATE "C";
ALTER TABLE devices ADD device_group text COLLATE "C";
ALTER TABLE devices ADD generation bigint NOT NULL DEFAULT 0;  -- of its session token
ALTER TABLE devices ADD browser text COLLATE "C";
ALTER TABLE devices ADD own_name bytea;  -- the volunteer's choice
CREATE INDEX device_visits ON devices (visited_ms);

-- Earlier releases stored visits only by worker id, and in running time, which is wall time without the server's outages.
INSERT INTO devices (secret_digest, worker, visited_ms)
    SELECT secret_digest, id, last_seen_ms FROM
    (SELECT *, row_number() OVER (PARTITION BY secret_digest ORDER BY last_seen_ms DESC, id) AS nth FROM workers) latest
    WHERE nth = 1
    ON CONFLICT (secret_digest) DO UPDATE SET worker = excluded.worker, visited_ms = excluded.visited_ms;
UPDATE devices SET invite = used.jti, device_group = used.device_group FROM
    (SELECT worker, jti, device_group, row_number() OVER (PARTITION BY worker ORDER BY serial DESC) AS nth
    FROM invite_uses JOIN invites USING (jti)) used
    WHERE used.worker = devices.worker AND nth = 1;

CREATE TABLE refusals (
    invite       text COLLATE "C" NOT NULL,
    worker       text COLLATE "C" NOT NULL,  -- '' unless the device was a member
    browser      text COLLATE "C" NOT NULL,  -- '' if unknown
    reason       text COLLATE "C" NOT NULL,
    device_group text COLLATE "C",
    detail       bytea NOT NULL,
    reports      bigint NOT NULL,
    refused_ms   bigint NOT NULL,
    PRIMARY KEY (invite, worker, browser, reason)
);
