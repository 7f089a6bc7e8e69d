-- The dataset and the program's files of a job, either in each row. Unlike those of `job_needs`, the rows stay until the
-- job is deleted. They do not keep an owner from deleting a blob.
CREATE TABLE job_inputs (
    job     BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
    dataset BLOB REFERENCES datasets (id) ON DELETE CASCADE,
    file    BLOB REFERENCES files (hash) ON DELETE CASCADE
) STRICT;
CREATE INDEX inputs_of_jobs ON job_inputs (job);
CREATE INDEX input_datasets ON job_inputs (dataset);
CREATE INDEX input_files ON job_inputs (file);

-- 1 if the dataset is past its own retention, and stays only for the finished jobs that ran over it.
ALTER TABLE datasets ADD expired INTEGER NOT NULL DEFAULT 0;
DROP INDEX dataset_uses;
CREATE INDEX dataset_uses ON datasets (expired, used_ms, id);

-- The rows that an expired dataset had in `dataset_files`. Here they keep no file from being deleted.
CREATE TABLE released_files (
    dataset BLOB NOT NULL REFERENCES datasets (id) ON DELETE CASCADE,
    file    BLOB NOT NULL,
    PRIMARY KEY (dataset, file)
) STRICT, WITHOUT ROWID;
