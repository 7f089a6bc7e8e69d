-- In the order in which servers that are at work lock these tables.
ALTER TABLE nodes ADD settings bytea;  -- JSON: digests of the secrets that it uses, and of those that it accepts
ALTER TABLE nodes ADD commits bigint NOT NULL DEFAULT 0;  -- of its transactions

-- Answers to shards that a server has given back, as it has no device that could confirm them.
CREATE TABLE job_ballots (
    job    bytea NOT NULL REFERENCES job_states ON DELETE CASCADE,
    shard  bigint NOT NULL,
    ballot bytea NOT NULL,
    node   bytea NOT NULL,
    given  timestamptz NOT NULL DEFAULT clock_timestamp(),
    PRIMARY KEY (job, shard)
);

-- Shards of other servers that this one's workers hold. Whoever has them gives them back, and nobody else takes them.
ALTER TABLE job_parts ADD wanted int8multirange NOT NULL DEFAULT '{}';
ALTER TABLE job_parts ADD wanted_until timestamptz;

-- What servers ask and tell each other. Nobody wants it after a few seconds.
CREATE UNLOGGED TABLE node_letters (
    sender   bytea NOT NULL,
    receiver bytea,                                -- NULL: all others
    body     bytea NOT NULL,
    sent     timestamptz NOT NULL DEFAULT clock_timestamp(),
    changed  xid8 NOT NULL DEFAULT pg_current_xact_id()
);
CREATE INDEX letters_by_change ON node_letters (changed);
CREATE INDEX letters_by_age ON node_letters (sent);
