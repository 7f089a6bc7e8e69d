-- Earlier releases would delete the datasets of kept jobs. Their nodes are retired as in 3.sql.
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
ALTER TABLE nodes DROP CONSTRAINT upgrade_this_server,
    ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 11);

-- The dataset and the program's files of a job, either in each row. Unlike those of `job_needs`, the rows stay until the
-- job is deleted. They do not keep an owner from deleting a blob.
CREATE TABLE job_inputs (
    job     bytea NOT NULL REFERENCES jobs ON DELETE CASCADE,
    dataset bytea REFERENCES datasets (id) ON DELETE CASCADE,
    file    bytea REFERENCES files ON DELETE CASCADE
);
CREATE INDEX inputs_of_jobs ON job_inputs (job);
CREATE INDEX input_datasets ON job_inputs (dataset);
CREATE INDEX input_files ON job_inputs (file);

-- 1 if the dataset is past its own retention, and stays only for the finished jobs that ran over it.
ALTER TABLE datasets ADD expired bigint NOT NULL DEFAULT 0;
DROP INDEX dataset_uses;
CREATE INDEX dataset_uses ON datasets (expired, used_ms, id);

-- The rows that an expired dataset had in `dataset_files`. Here they keep no file from being deleted.
CREATE TABLE released_files (
    dataset bytea REFERENCES datasets (id) ON DELETE CASCADE,
    file    bytea,
    PRIMARY KEY (dataset, file)
);
