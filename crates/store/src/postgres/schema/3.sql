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

-- Quotas. `row_bytes` is the size of a job's result rows, each with an overhead of 160 bytes.
ALTER TABLE job_states ADD row_bytes bigint NOT NULL DEFAULT 0;
UPDATE job_states s SET row_bytes = r.bytes
    FROM (SELECT job, sum(160 + length(result)) AS bytes FROM job_rows GROUP BY job) r WHERE r.job = s.job;

-- A removed job takes nothing, and the rows of a failed or cancelled one are about to be deleted.
CREATE FUNCTION job_bytes(s job_states, spec_bytes int) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN s.job IS NULL OR s.outcome = 5 THEN 0 ELSE 512 + spec_bytes
        + CASE WHEN s.outcome IN (3, 4) THEN 0 ELSE s.row_bytes END
        + coalesce(length(s.result), 0) + coalesce(length(s.reducer_state), 0) END $$;

-- The rows of an owner add up to the bytes of that key's jobs.
CREATE TABLE job_usage (owner text COLLATE "C" NOT NULL, bytes bigint NOT NULL);
ALTER TABLE job_usage REPLICA IDENTITY FULL;
INSERT INTO job_usage
    SELECT owner, sum(job_bytes(s, length(spec))) FROM job_states s JOIN jobs ON id = job GROUP BY owner;

CREATE FUNCTION record_usage() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
        INSERT INTO cluster.job_usage
            SELECT owner, cluster.job_bytes(NEW, length(spec)) - cluster.job_bytes(OLD, length(spec))
            FROM cluster.jobs WHERE id = NEW.job;
        RETURN NULL;
    END $$;
CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OF row_bytes, outcome, result, reducer_state ON job_states
    FOR EACH ROW EXECUTE FUNCTION record_usage();
