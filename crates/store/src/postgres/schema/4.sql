-- Files that workers uploaded as parts of results. From this version on, a spec may also contain its items.
CREATE TABLE result_files (
    job  bytea NOT NULL REFERENCES jobs ON DELETE CASCADE,
    file bytea NOT NULL REFERENCES files,
    PRIMARY KEY (job, file)
);
CREATE INDEX results_of_files ON result_files (file);

CREATE TABLE checkpoints (
    job    bytea NOT NULL REFERENCES jobs ON DELETE CASCADE,
    shard  bigint NOT NULL,
    device bytea NOT NULL,                  -- empty unless the job is cross-checked
    owner  text COLLATE "C" NOT NULL,
    data   bytea NOT NULL,
    PRIMARY KEY (job, shard, device)
);

CREATE TABLE job_logs (
    job       bytea NOT NULL REFERENCES jobs ON DELETE CASCADE,
    after_seq bigint NOT NULL,              -- `last_seq` of the row before
    last_seq  bigint NOT NULL,
    owner     text COLLATE "C" NOT NULL,
    data      bytea NOT NULL,               -- JSON: [[shard, line], ...], ending with line `last_seq`
    PRIMARY KEY (job, after_seq)
);

-- Both count towards their key's quota. The rows name the key, because the job is gone when a delete cascades.
CREATE FUNCTION record_data_usage() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
        INSERT INTO cluster.job_usage
            VALUES (coalesce(NEW.owner, OLD.owner), coalesce(length(NEW.data), 0) - coalesce(length(OLD.data), 0));
        RETURN NULL;
    END $$;
CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OR DELETE ON checkpoints
    FOR EACH ROW EXECUTE FUNCTION record_data_usage();
CREATE TRIGGER record_usage AFTER INSERT OR DELETE ON job_logs
    FOR EACH ROW EXECUTE FUNCTION record_data_usage();
