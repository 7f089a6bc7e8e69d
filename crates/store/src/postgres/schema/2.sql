-- Servers that share the database: a row for each start. Only who has one that is not retired writes.
CREATE TABLE nodes (
    node       bytea PRIMARY KEY,               -- random
    folder     bytea NOT NULL,                  -- of its data folder, which one server uses at a time
    name       text NOT NULL,                   -- of its machine
    started_ms bigint NOT NULL,
    since      timestamptz NOT NULL DEFAULT clock_timestamp(),  -- begin of its unbroken presence
    seen       timestamptz NOT NULL DEFAULT clock_timestamp(),
    draining   boolean NOT NULL DEFAULT false,  -- its operator wants it to leave what it has to others
    retired    boolean NOT NULL DEFAULT false,
    figures    bytea                            -- JSON: what it says of itself
) WITH (fillfactor = 50);

-- What all of them are told alike, by its SHA-256.
CREATE TABLE common_settings (name text PRIMARY KEY, digest bytea NOT NULL);

-- How often something was changed that servers keep in memory.
CREATE TABLE changes (subject text PRIMARY KEY, number bigint NOT NULL);
INSERT INTO changes VALUES ('orders', 0), ('keys', 0), ('invites', 0);

DROP TABLE writer;

-- What a server has, and has done, of a job that has not ended. Its row is the sum of this and of what no server has.
CREATE TABLE job_parts (
    job           bytea NOT NULL REFERENCES job_states ON DELETE CASCADE,
    node          bytea NOT NULL,
    seq           bigint NOT NULL,                 -- of its last delta; the first follows that of the job's row
    updated_ms    bigint NOT NULL,
    open          int8multirange NOT NULL DEFAULT '{}',  -- shards that it has and has not completed
    completed     bigint NOT NULL DEFAULT 0,
    failed_shards bigint NOT NULL DEFAULT 0,
    reducer_state bytea,                           -- a version byte, then postcard
    checks        bytea,                           -- JSON: what came of comparing answers
    claim         bigint NOT NULL DEFAULT 0,       -- the last delta that asked for shards, or left some
    claimed       int8multirange NOT NULL DEFAULT '{}',  -- what it got
    changed       xid8 NOT NULL DEFAULT pg_current_xact_id(),
    PRIMARY KEY (job, node)
) WITH (fillfactor = 50);
CREATE INDEX parts_of_nodes ON job_parts (node);

ALTER TABLE job_states ADD free int8multirange NOT NULL DEFAULT '{}';  -- shards that no server has
ALTER TABLE job_states ADD changed xid8 NOT NULL DEFAULT pg_current_xact_id();

-- What people have sent, as servers copy it from each other: pieces of 1 MiB, there before the row that names it.
CREATE TABLE blobs (
    id    bytea NOT NULL,                          -- of a file or a data set
    part  smallint NOT NULL,                       -- which file, where it is made of several
    piece int NOT NULL,
    data  bytea NOT NULL,
    PRIMARY KEY (id, part, piece)
);
ALTER TABLE blobs ALTER data SET STORAGE EXTERNAL;
CREATE FUNCTION forget_file() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN DELETE FROM cluster.blobs WHERE id = OLD.hash; RETURN NULL; END $$;
CREATE FUNCTION forget_dataset() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN DELETE FROM cluster.blobs WHERE id = OLD.id; RETURN NULL; END $$;
CREATE TRIGGER forget_file AFTER DELETE ON files FOR EACH ROW EXECUTE FUNCTION forget_file();
CREATE TRIGGER forget_dataset AFTER DELETE ON datasets FOR EACH ROW EXECUTE FUNCTION forget_dataset();
