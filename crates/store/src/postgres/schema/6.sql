-- Specs may now name device groups, which earlier releases would ignore, and seed by item, which they cannot read. Their
-- nodes are retired as in 3.sql.
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
ALTER TABLE nodes DROP CONSTRAINT upgrade_this_server,
    ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 6);

ALTER TABLE invites ADD device_group text COLLATE "C";
CREATE INDEX invites_of_groups ON invites (device_group, serial);

-- 1 if only its owner and admins may see the job, or use the dataset.
ALTER TABLE jobs ADD private bigint NOT NULL DEFAULT 0;
ALTER TABLE datasets ADD private bigint NOT NULL DEFAULT 0;
