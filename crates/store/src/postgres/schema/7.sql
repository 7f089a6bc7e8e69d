-- Earlier releases would let any invite replace a long-lived one. Their nodes are retired as in 3.sql.
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
ALTER TABLE nodes DROP CONSTRAINT upgrade_this_server,
    ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 7);

ALTER TABLE invites ADD long_lived bigint NOT NULL DEFAULT 0;

CREATE TABLE devices (
    secret_digest bytea PRIMARY KEY,
    name          bytea,                    -- an admin's choice; the volunteer's stays in the browser
    shards        bigint NOT NULL DEFAULT 0,
    compute_us    bigint NOT NULL DEFAULT 0
);
