-- Files that workers uploaded as parts of results. From this version on, a spec may also contain its items.
CREATE TABLE result_files (
    job  bytea NOT NULL REFERENCES jobs ON DELETE CASCADE,
    file bytea NOT NULL REFERENCES files,
    PRIMARY KEY (job, file)
);
CREATE INDEX results_of_files ON result_files (file);
