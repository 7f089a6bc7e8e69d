ALTER TABLE devices ADD paused_by TEXT;  -- the name of the admin's key, '' for CLIENT_API_KEY; NULL unless paused
ALTER TABLE devices ADD visited_ms INTEGER;  -- this column and those below describe the last visit
ALTER TABLE devices ADD worker TEXT;
ALTER TABLE devices ADD invite TEXT;
ALTER TABLE devices ADD device_group TEXT;
ALTER TABLE devices ADD generation INTEGER NOT NULL DEFAULT 0;  -- of its session token
ALTER TABLE devices ADD browser TEXT;
ALTER TABLE devices ADD own_name TEXT;  -- the volunteer's choice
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
    invite       TEXT NOT NULL,
    worker       TEXT NOT NULL,  -- '' unless the device was a member
    browser      TEXT NOT NULL,  -- '' if unknown
    reason       TEXT NOT NULL,
    device_group TEXT,
    detail       TEXT NOT NULL,
    reports      INTEGER NOT NULL,
    refused_ms   INTEGER NOT NULL,
    PRIMARY KEY (invite, worker, browser, reason)
) STRICT, WITHOUT ROWID;
