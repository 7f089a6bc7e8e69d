-- Earlier releases would run the jobs that this version stores without their code. Their nodes are retired as in 3.sql.
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
ALTER TABLE nodes DROP CONSTRAINT upgrade_this_server,
    ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 5);

-- The code of call jobs, once per key. The spec of a job with a `program` has empty code.
CREATE TABLE programs (
    hash  bytea NOT NULL,
    owner text COLLATE "C" NOT NULL,
    data  bytea NOT NULL,
    PRIMARY KEY (hash, owner)
);
CREATE TRIGGER record_usage AFTER INSERT OR DELETE ON programs
    FOR EACH ROW EXECUTE FUNCTION record_data_usage();
ALTER TABLE jobs ADD program bytea, ADD FOREIGN KEY (program, owner) REFERENCES programs;
CREATE INDEX jobs_of_programs ON jobs (program, owner) WHERE program IS NOT NULL;

-- Call jobs whose client acknowledges results.
CREATE TABLE job_receipts (
    job     bytea PRIMARY KEY REFERENCES jobs ON DELETE CASCADE,
    seq     bigint NOT NULL,                -- results up to this position are deleted; -1: all have expired
    used_ms bigint                          -- by the running time; NULL once nothing is left to free
);
CREATE INDEX open_receipts ON job_receipts (used_ms) WHERE used_ms IS NOT NULL;

ALTER TABLE result_files ADD shard bigint NOT NULL DEFAULT -1,  -- -1 if unknown
    DROP CONSTRAINT result_files_pkey, ADD PRIMARY KEY (job, shard, file);

-- The value of `owner` in the rows that a key creates. Unlike its name, it is never reused.
ALTER TABLE client_keys ADD owner text COLLATE "C" NOT NULL DEFAULT '';
UPDATE client_keys SET owner = name;
