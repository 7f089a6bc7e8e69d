-- In the order in which servers that are at work lock these tables.
ALTER TABLE nodes ADD settings bytea;  -- JSON: digests of the secrets that it uses, and of those that it accepts
ALTER TABLE nodes ADD commits bigint NOT NULL DEFAULT 0;  -- of its transactions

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
