-- Who wrote last.
CREATE TABLE writer (id int PRIMARY KEY CHECK (id = 1), signature bytea NOT NULL);

-- Clocks of the server that go on whatever the wall clock does, as they were noted last.
CREATE TABLE own_times (
    id         int PRIMARY KEY CHECK (id = 1),
    running_ms bigint NOT NULL,
    signing_ms bigint NOT NULL
);

-- What was submitted; never changed.
CREATE TABLE jobs (
    id         bytea PRIMARY KEY,
    serial     bigint GENERATED ALWAYS AS IDENTITY UNIQUE,
    created_ms bigint NOT NULL,
    owner      text COLLATE "C" NOT NULL,  -- the name of a key, empty for CLIENT_API_KEY
    spec       bytea NOT NULL               -- a version byte, then postcard
);

-- The sum of a job's deltas.
CREATE TABLE job_states (
    job           bytea PRIMARY KEY REFERENCES jobs ON DELETE CASCADE,
    updated_ms    bigint NOT NULL,
    seq           bigint NOT NULL,
    high_water    bigint NOT NULL,          -- shards below it may be with workers
    open          int8multirange NOT NULL,  -- those of them that are not completed; none once the job has ended
    completed     bigint NOT NULL,
    failed_shards bigint NOT NULL,
    skipped       int8multirange NOT NULL DEFAULT '{}',  -- that failed and were left out
    arrived       bigint NOT NULL DEFAULT 0,  -- places of results that are taken
    reducer_state bytea,                    -- a version byte, then postcard
    paused        boolean NOT NULL DEFAULT false,
    outcome       smallint,                 -- NULL: none yet; 1 single, 2 reduced, 3 failed, 4 cancelled, 5 removed
    result        bytea,                    -- of outcome 1: a version byte, then postcard
    error         bytea,                    -- of outcome 3
    ended_ms      bigint,                   -- by the running time
    sweep         boolean NOT NULL DEFAULT false,  -- what belongs to it is to be deleted
    checks        bytea,                    -- JSON: what came of comparing answers
    workers       bigint                    -- how many have contributed; NULL where that is not known
) WITH (fillfactor = 70);
CREATE INDEX unfinished_jobs ON job_states (job) WHERE outcome IS NULL;
CREATE INDEX ended_jobs ON job_states (ended_ms) WHERE outcome IS NOT NULL;
CREATE INDEX swept_jobs ON job_states (job) WHERE sweep;

-- What the shards of a job returned, and in which order that came.
CREATE TABLE job_rows (
    job    bytea NOT NULL,
    shard  bigint NOT NULL,
    place  bigint NOT NULL,                 -- from 1
    result bytea NOT NULL,                  -- a version byte, then postcard
    PRIMARY KEY (job, shard)
);
CREATE INDEX arrivals ON job_rows (job, place);

CREATE TABLE workers (
    id            text COLLATE "C" PRIMARY KEY,
    secret_digest bytea NOT NULL,
    first_seen_ms bigint NOT NULL,
    last_seen_ms  bigint NOT NULL,
    banned_ms     bigint
);
CREATE INDEX worker_visits ON workers (last_seen_ms) WHERE banned_ms IS NULL;
CREATE INDEX worker_secrets ON workers (secret_digest);
CREATE INDEX banned_workers ON workers (id) WHERE banned_ms IS NOT NULL;

CREATE TABLE invites (
    serial      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    jti         text COLLATE "C" NOT NULL UNIQUE,
    issued_sec  bigint NOT NULL,
    expires_sec bigint NOT NULL,
    label       bytea,
    max_uses    bigint,                     -- NULL: any number of workers
    token       text NOT NULL,
    code        text COLLATE "C" UNIQUE,
    phrase      text COLLATE "C" UNIQUE
);
CREATE TABLE invite_uses (
    jti    text COLLATE "C" REFERENCES invites (jti) ON DELETE CASCADE,
    worker text COLLATE "C",
    PRIMARY KEY (jti, worker)
);

-- What operators have ordered, until no token is left that it could concern.
CREATE TABLE revoked_invites (jti text COLLATE "C" PRIMARY KEY, until_ms bigint NOT NULL);
CREATE TABLE session_orders (
    session  bytea PRIMARY KEY,
    state    smallint NOT NULL,             -- 1 draining, 2 ended
    until_ms bigint NOT NULL
);

-- What others have confirmed of the answers of a device, called by the first 16 bytes of the digest of its secret;
-- and what speaks against it.
CREATE TABLE device_proofs (
    device   bytea,
    class    bigint,                        -- how it calculates: 64 bits, read as a signed number
    language text,
    answers  bigint NOT NULL,               -- in a row
    work_us  bigint NOT NULL,
    PRIMARY KEY (device, class, language)
);
CREATE TABLE device_strikes (
    device    bytea PRIMARY KEY,
    strikes   bigint NOT NULL,
    confirmed bigint NOT NULL,
    worker    text NOT NULL                 -- its name then
);

-- Keys beside CLIENT_API_KEY.
CREATE TABLE client_keys (
    name       text COLLATE "C" PRIMARY KEY,
    role       text NOT NULL,               -- read, submit or admin
    digests    text NOT NULL,
    created_ms bigint NOT NULL
);

-- What requests with an Idempotency-Key were answered.
CREATE TABLE answers (
    owner   text COLLATE "C" NOT NULL,
    number  bigint GENERATED ALWAYS AS IDENTITY,
    route   text COLLATE "C" NOT NULL,
    key     text COLLATE "C" NOT NULL,
    request bytea NOT NULL,                 -- SHA-256 of what was asked
    status  int NOT NULL,
    body    bytea NOT NULL,
    kept_ms bigint NOT NULL,                -- by the running time
    PRIMARY KEY (owner, route, key)
);
CREATE INDEX answer_numbers ON answers (owner, number);
CREATE INDEX answer_ages ON answers (kept_ms);

-- Files that people have sent. Their bytes lie in the data folder, and are there before the row.
CREATE TABLE files (
    hash    bytea PRIMARY KEY,
    bytes   bigint NOT NULL,
    used_ms bigint NOT NULL                 -- when it was used last, by the running time
);
CREATE INDEX file_uses ON files (used_ms);
CREATE TABLE file_owners (
    serial     bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    hash       bytea NOT NULL REFERENCES files ON DELETE CASCADE,
    owner      text COLLATE "C" NOT NULL,
    created_ms bigint NOT NULL,
    UNIQUE (hash, owner)
);
CREATE INDEX owned_files ON file_owners (owner, serial);
CREATE TABLE datasets (
    serial     bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    id         bytea NOT NULL UNIQUE,
    owner      text COLLATE "C" NOT NULL,
    created_ms bigint NOT NULL,
    bytes      bigint NOT NULL,             -- on the disk
    used_ms    bigint NOT NULL,
    understood bytea NOT NULL               -- JSON
);
CREATE INDEX owned_datasets ON datasets (owner, serial);
CREATE INDEX dataset_uses ON datasets (used_ms);
-- Files that the items of a data set name.
CREATE TABLE dataset_files (
    dataset bytea REFERENCES datasets (id) ON DELETE CASCADE,
    file    bytea REFERENCES files,
    PRIMARY KEY (dataset, file)
);
CREATE INDEX files_of_datasets ON dataset_files (file);
-- What unfinished jobs need: either of the two. The rows go when the job ends.
CREATE TABLE job_needs (
    job     bytea NOT NULL REFERENCES jobs ON DELETE CASCADE,
    dataset bytea REFERENCES datasets (id),
    file    bytea REFERENCES files
);
CREATE INDEX needs_of_jobs ON job_needs (job);
CREATE INDEX needed_datasets ON job_needs (dataset);
CREATE INDEX needed_files ON job_needs (file);
