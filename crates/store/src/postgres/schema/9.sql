-- Earlier releases would accept revoked session tokens, and store rows that lists cannot find. Their nodes are retired
-- as in 3.sql.
UPDATE nodes SET retired = true;
UPDATE job_states s SET changed = pg_current_xact_id(), free = free +
    (SELECT coalesce(range_agg(r), '{}') FROM job_parts p, unnest(p.open) r WHERE p.job = s.job)
    WHERE outcome IS NULL;
UPDATE job_parts SET open = '{}', changed = pg_current_xact_id();
ALTER TABLE nodes DROP CONSTRAINT upgrade_this_server,
    ADD CONSTRAINT upgrade_this_server CHECK (retired OR schema_version >= 9);

-- Copies from the spec, so that a list can be filtered without decoding specs.
ALTER TABLE jobs ADD name bytea NOT NULL DEFAULT '', ADD session bytea;

CREATE TABLE scripts (
    id         bytea PRIMARY KEY,
    owner      text COLLATE "C" NOT NULL,
    private    bigint NOT NULL,
    created_ms bigint NOT NULL,
    used_ms    bigint NOT NULL              -- the last report, in running time
);
CREATE INDEX scripts_by_age ON scripts (created_ms, id);
INSERT INTO scripts
    SELECT session, min(owner), max(private), min(created_ms), max(used_ms) FROM session_reports GROUP BY session;
ALTER TABLE session_reports DROP private, ADD FOREIGN KEY (session) REFERENCES scripts ON DELETE CASCADE,
    ADD summary bytea NOT NULL DEFAULT '';  -- JSON: `data` reduced to what a list shows

-- A worker's session tokens are valid only if their generation is at least `until_ms`.
CREATE TABLE revoked_tokens (worker text COLLATE "C" PRIMARY KEY, until_ms bigint NOT NULL);

-- Timelines, reports and idempotency records count towards their key's quota, the last two with an overhead per row.
ALTER TABLE job_timelines ADD owner text COLLATE "C" NOT NULL DEFAULT '';
UPDATE job_timelines SET owner = jobs.owner FROM jobs WHERE jobs.id = job AND jobs.owner <> '';
INSERT INTO job_usage SELECT owner, sum(bytes) FROM (
    SELECT owner, length(data) AS bytes FROM job_timelines
    UNION ALL SELECT owner, length(data) FROM session_timelines
    UNION ALL SELECT owner, 1024 + length(data) FROM session_reports
    UNION ALL SELECT owner, 256 + length(body) FROM answers) sizes GROUP BY owner;

CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OF data OR DELETE ON job_timelines
    FOR EACH ROW EXECUTE FUNCTION record_data_usage();
CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OF data OR DELETE ON session_timelines
    FOR EACH ROW EXECUTE FUNCTION record_data_usage();

CREATE FUNCTION record_report_usage() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
        INSERT INTO cluster.job_usage VALUES (coalesce(NEW.owner, OLD.owner),
            coalesce(1024 + length(NEW.data), 0) - coalesce(1024 + length(OLD.data), 0));
        RETURN NULL;
    END $$;
CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OF data OR DELETE ON session_reports
    FOR EACH ROW EXECUTE FUNCTION record_report_usage();

CREATE FUNCTION record_response_usage() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
        INSERT INTO cluster.job_usage VALUES (coalesce(NEW.owner, OLD.owner),
            coalesce(256 + length(NEW.body), 0) - coalesce(256 + length(OLD.body), 0));
        RETURN NULL;
    END $$;
CREATE TRIGGER record_usage AFTER INSERT OR UPDATE OF body OR DELETE ON answers
    FOR EACH ROW EXECUTE FUNCTION record_response_usage();
