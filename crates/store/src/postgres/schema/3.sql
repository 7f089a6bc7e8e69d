-- From this version on, specs, results and reducer states are written in record format 3 (CBOR), which earlier
-- releases cannot read. Their nodes are retired, so one that was only suspended or cut off never writes again.
ALTER TABLE nodes ADD schema_version int NOT NULL DEFAULT 2;
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
-- Stops an earlier release that had already checked the version when this migration ran.
ALTER TABLE nodes ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 3);
