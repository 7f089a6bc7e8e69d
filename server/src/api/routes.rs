//! The table of API routes, in the order of the API reference.

use http_api::{
    AddCreated, AuthCheck, CALLS_CONTENT_TYPE, CallsRequest, ClusterMetrics, Connection,
    Controlled, DatasetItems, DatasetList, DatasetView, DeviceNaming, DeviceSelection,
    DevicesPaused, FileList, FileStored, GroupList, Health, InviteCreated, InviteList,
    InviteRequest, InviteRevoked, JobCreated, JobList, JobMisses, JobShards, JobState, JobVerdict,
    KeyCreated, KeyList, KeyRequest, NodeList, PackageList, PublicConfig, RESULT_FORMATS,
    RunJsRequest, RunRequest, SessionList, SessionReport, SessionReported, SessionView, Stopped,
    Timeline, UploadOffset, WorkerControlled, WorkerList,
};
use serde_json::{Value, json};
use shared::job::Operands;

use super::route::{Operation, Route, at};
use super::{
    connection, datasets, docs, files, groups, health, invites, jobs, keys, metrics, nodes,
    packages, pauses, sessions, timelines, workers,
};

const UNKNOWN_JOB: &str = "no such job, or this key may not see it";
const FULL: &str = "the storage quota is reached";
const INPUT_GONE: &str = "an input of the job has expired or was deleted: 'error' names it";
const EVENTS: &str = "text/event-stream";

fn count() -> Value {
    json!({"type": "integer", "minimum": 0})
}

fn text() -> Value {
    json!({"type": "string"})
}

fn flag() -> Value {
    json!({"enum": ["0", "1"]})
}

fn one_of(names: &str) -> Value {
    json!({"enum": names.split(", ").collect::<Vec<_>>()})
}

pub(crate) fn routes() -> Vec<Route> {
    let mut routes = jobs_and_results();
    routes.extend(scripts_and_timelines());
    routes.extend(data());
    routes.extend(devices());
    routes.extend(server());
    routes
}

fn jobs_and_results() -> Vec<Route> {
    vec![
        at("/api/jobs/run").post(
            jobs::submit_program,
            Operation::submit("Runs a program over your data")
                .query(
                    "acknowledge",
                    json!({"type": "integer", "enum": [0, 1]}),
                    "1 if the client will name the job in 'received' of the calls route, which frees its results",
                )
                .takes::<RunRequest>(json!({"code": "return 6 * args.n", "args": {"n": 7}}))
                .repeatable()
                .gives::<JobCreated>(201)
                .error(
                    400,
                    "a field is invalid, or names something that does not exist",
                )
                .error(
                    409,
                    "referenced files are not uploaded: 'missing' lists them",
                )
                .error(507, FULL),
        ),
        at("/api/calls").post(
            jobs::calls,
            Operation::submit("Runs a program over inline items, and streams the results")
                .query(
                    "acknowledge",
                    json!({"type": "integer", "enum": [0, 1]}),
                    "1 if the client will name the job in 'received', which frees its results",
                )
                .takes::<CallsRequest>(json!({"job": {"code": "return 2 * item", "items": [21]}}))
                .repeatable()
                .gives_bytes(200, CALLS_CONTENT_TYPE)
                .error(400, "a field is invalid")
                .error(
                    409,
                    "referenced files are not uploaded: 'missing' lists them",
                )
                .error(507, FULL),
        ),
        at("/api/jobs/run-js").post(
            jobs::submit_run_js,
            Operation::submit("Runs a script")
                .takes::<RunJsRequest>(json!({"code": "return 42"}))
                .repeatable()
                .gives::<JobCreated>(201)
                .error(400, "a field is invalid")
                .error(507, FULL),
        ),
        at("/api/jobs")
            .get(
                jobs::list,
                Operation::read("Lists jobs, newest first")
                    .query(
                        "status",
                        one_of(
                            "queued, running, done, failed, paused, cancelled, unfinished, errors",
                        ),
                        "filter by status",
                    )
                    .query(
                        "q",
                        text(),
                        "filter by a part of the name or the key's name",
                    )
                    .query("mine", one_of("0, 1"), "1 lists only this key's jobs")
                    .query(
                        "session",
                        text(),
                        "the id of a script for its jobs, or 'none' for those of no listed script",
                    )
                    .query("limit", count(), "page size, at most 500")
                    .query("after", text(), "the 'next' value of the previous response")
                    .gives::<JobList>(200)
                    .error(400, "a parameter is invalid"),
            )
            .post(
                jobs::submit_add,
                Operation::submit("Adds two integers")
                    .takes::<Operands>(json!({"a": 2, "b": 40}))
                    .repeatable()
                    .gives::<AddCreated>(201)
                    .error(400, "an operand is not an integer, or is too large")
                    .error(507, FULL),
            ),
        at("/api/jobs/{job}")
            .get(
                jobs::show,
                Operation::read("Returns a job's status and result")
                    .query("result", one_of("none"), "omits the result")
                    .gives::<JobState>(200)
                    .error(404, UNKNOWN_JOB),
            )
            .delete(
                jobs::remove,
                Operation::submit("Deletes a finished job and its results")
                    .gives_nothing(204)
                    .error(404, UNKNOWN_JOB)
                    .error(409, "the job has not ended"),
            ),
        at("/api/jobs/{job}/results").get(
            jobs::results,
            Operation::read("Returns the result of each item, one per line")
                .query("format", one_of(RESULT_FORMATS), "output format")
                .query("from", count(), "the first index")
                .query("limit", count(), "maximum number of results")
                .query(
                    "follow",
                    flag(),
                    "keeps the response open until the job ends",
                )
                .query(
                    "order",
                    one_of("index, done"),
                    "'done': in order of completion",
                )
                .query("after", count(), "with order=done: the last 'seq' received")
                .query("values", flag(), "0 sends null in place of each value")
                .query("misses", flag(), "1 adds what the program has lacked")
                .query("items", flag(), "adds its item to each line")
                .query(
                    "summary",
                    flag(),
                    "sends counts, notes and the first error in place of the lines",
                )
                .query(
                    "bom",
                    flag(),
                    "adds a byte order mark, for old versions of Excel",
                )
                .query(
                    "formulas",
                    one_of("raw"),
                    "does not escape formula-like CSV cells",
                )
                .query(
                    "name",
                    text(),
                    "with format=zip: the name of each item's file, such as {stem}.png",
                )
                .gives_bytes(200, "application/x-ndjson")
                .error(
                    400,
                    "a parameter is invalid, or the job does not store per-item results",
                )
                .error(404, UNKNOWN_JOB)
                .error(409, "a table or archive was requested before the job ended")
                .error(
                    410,
                    "the results were acknowledged by their client, or have expired",
                ),
        ),
        at("/api/jobs/{job}/request").get(
            jobs::request,
            Operation::read("Returns the job's request, for resubmission to /api/jobs/run")
                .query(
                    "check",
                    flag(),
                    "1 checks that the job's inputs still exist",
                )
                .gives::<RunRequest>(200)
                .error(400, "the job is an add job")
                .error(404, UNKNOWN_JOB)
                .error(410, INPUT_GONE),
        ),
        at("/api/jobs/{job}/retry").post(
            jobs::retry,
            Operation::submit("Retries the failed items or shards of a job, or the rest of a cancelled map")
                .gives::<JobCreated>(200)
                .error(404, UNKNOWN_JOB)
                .error(409, "the job has not ended, nothing failed, or its results are rejected")
                .error(410, INPUT_GONE),
        ),
        at("/api/jobs/{job}/misses").get(
            jobs::misses,
            Operation::read("Returns the files and variables that a job's shards have lacked")
                .gives::<JobMisses>(200)
                .error(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/verdict").post(
            jobs::judge,
            Operation::submit("Accepts or rejects the results of a job that has lacked something")
                .takes::<JobVerdict>(json!({"recordId": "0".repeat(64)}))
                .gives::<JobState>(200)
                .error(404, UNKNOWN_JOB)
                .error(409, "the job has not ended, or its record has changed"),
        ),
        at("/api/jobs/{job}/stream").get(
            jobs::stream,
            Operation::read("Streams a job's state as Server-Sent Events")
                .gives_bytes(200, EVENTS)
                .error(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/shards").get(
            jobs::shards,
            Operation::read("Returns a job's shard progress, workers and errors")
                .gives::<JobShards>(200)
                .error(400, "the job has no shards")
                .error(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/logs").get(
            jobs::logs,
            Operation::read(
                "Returns the lines that a job's shards have printed, also while they run",
            )
            .query("after", count(), "the last 'seq' received")
            .query(
                "follow",
                flag(),
                "keeps the response open until the job ends",
            )
            .gives_bytes(200, "application/x-ndjson")
            .error(400, "a parameter is invalid")
            .error(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/events").get(
            jobs::events,
            Operation::read("Lists a job's shard events")
                .query("after", count(), "the last 'seq' received")
                .query("limit", count(), "page size, at most 256")
                .gives::<jobs::Events>(200)
                .error(400, "the job has no shards")
                .error(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/pause").post(
            jobs::pause,
            control("Pauses a job: no more shards are assigned"),
        ),
        at("/api/jobs/{job}/resume").post(jobs::resume, control("Resumes a paused job")),
        at("/api/jobs/{job}/cancel").post(
            jobs::cancel,
            control("Cancels a job, and keeps its finished results"),
        ),
        at("/api/jobs/stop-all").post(
            jobs::stop_all,
            Operation::submit("Cancels all unfinished jobs").gives::<Stopped>(200),
        ),
    ]
}

fn scripts_and_timelines() -> Vec<Route> {
    let unknown = "no such session, or this key may not see it";
    let change = |description| Operation::submit(description).error(404, unknown);
    let timeline = |description| {
        Operation::read(description)
            .query("spans", flag(), "0 omits the spans")
            .gives::<Timeline>(200)
            .error(400, "a parameter is invalid")
    };
    let trace = |description| Operation::read(description).gives::<Value>(200);
    let functions = json!([{"name": "fit()", "calls": {"submitted": 2, "done": 2}}]);
    vec![
        at("/api/sessions")
            .get(
                sessions::list,
                Operation::read("Lists scripts with their calls, newest first")
                    .query("status", one_of("running, done, failed, cancelled"), "filter by status")
                    .query("q", text(), "filter by a part of the name or the key's name")
                    .query("limit", count(), "page size, at most 500")
                    .query("after", text(), "the 'next' value of the previous response")
                    .gives::<SessionList>(200)
                    .error(400, "a parameter is invalid"),
            )
            .post(
                sessions::report,
                Operation::submit("Reports the calls of a script")
                    .takes::<SessionReport>(json!({"session": "a", "client": "1", "name": "fit.py", "functions": functions}))
                    .gives::<SessionReported>(200)
                    .error(400, "a field is invalid")
                    .error(507, FULL),
            ),
        at("/api/sessions/{session}")
            .get(sessions::show, Operation::read("Returns a script's functions and exceptions").gives::<SessionView>(200).error(404, unknown))
            .delete(sessions::remove, change("Deletes a script's counts and timeline").gives_nothing(204).error(409, "the script has open calls or an unfinished job")),
        at("/api/sessions/{session}/cancel").post(sessions::cancel, change("Cancels a script").gives::<Stopped>(200)),
        at("/api/sessions/{session}/timeline").get(timelines::of_session, timeline("Returns a script's timeline and verdict").error(404, unknown)),
        at("/api/sessions/{session}/trace").get(timelines::session_trace, trace("Returns a script's timeline as trace events").error(404, unknown)),
        at("/api/jobs/{job}/timeline").get(timelines::of_job, timeline("Returns a job's timeline and verdict").error(404, UNKNOWN_JOB)),
        at("/api/jobs/{job}/trace").get(timelines::job_trace, trace("Returns a job's timeline as trace events").error(404, UNKNOWN_JOB)),
    ]
}

fn control(description: &'static str) -> Operation {
    Operation::submit(description)
        .gives::<Controlled>(200)
        .error(
            400,
            "job_not_found (also for another key's job), not_sharded, or terminal (the job has ended)",
        )
}

fn data() -> Vec<Route> {
    let through_job = "a visible job that runs over the dataset; needed for another key's dataset";
    let unknown = "no such file for this key";
    let unknown_dataset = "no such dataset for this key";
    vec![
        at("/api/files")
            .get(
                files::list,
                Operation::read("Lists your files, newest first")
                    .query("limit", count(), "page size, at most 1,000")
                    .query("after", text(), "the 'next' value of the previous response")
                    .gives::<FileList>(200),
            )
            .post(
                files::create,
                Operation::submit("Uploads a file for jobs")
                    .takes_bytes()
                    .repeatable()
                    .gives::<FileStored>(201)
                    .gives::<FileStored>(200)
                    .gives::<UploadOffset>(202)
                    .error(413, "the file exceeds UPLOAD_MAX_BYTES")
                    .error(507, FULL),
            ),
        at("/api/files/{hash}")
            .get(
                files::show,
                Operation::read("Downloads a file, or a byte range of it")
                    .gives_bytes(200, "application/octet-stream")
                    .error(400, "the hash is not a valid SHA-256")
                    .error(404, unknown),
            )
            .put(
                files::put,
                Operation::submit("Uploads a file under its SHA-256")
                    .takes_bytes()
                    .repeatable()
                    .gives::<FileStored>(201)
                    .gives::<FileStored>(200)
                    .gives::<UploadOffset>(202)
                    .error(400, "the body does not match the SHA-256")
                    .error(413, "the file exceeds UPLOAD_MAX_BYTES")
                    .error(507, FULL),
            )
            .delete(
                files::remove,
                Operation::submit("Deletes a file")
                    .gives_nothing(204)
                    .error(400, "the hash is not a valid SHA-256")
                    .error(404, unknown)
                    .error(409, "a dataset or an unfinished job uses the file"),
            ),
        at("/api/packages").get(
            packages::list,
            Operation::read("Lists the Python packages available on the server")
                .gives::<PackageList>(200),
        ),
        at("/api/datasets")
            .get(
                datasets::list,
                Operation::read("Lists your datasets, newest first")
                    .query("limit", count(), "page size, at most 1,000")
                    .query("after", text(), "the 'next' value of the previous response")
                    .gives::<DatasetList>(200),
            )
            .post(
                datasets::create,
                Operation::submit("Creates a dataset from a table, JSON, lines of text or a grid")
                    .query(
                        "format",
                        one_of("auto, ndjson, json, csv, xlsx, lines, parquet, grid"),
                        "input format",
                    )
                    .query(
                        "name",
                        text(),
                        "the file's name, whose extension implies a format",
                    )
                    .query(
                        "types",
                        text(),
                        "column types, such as zip:text,price:number",
                    )
                    .query(
                        "header",
                        text(),
                        "'none', or the header's line or lines, such as 1-2",
                    )
                    .query(
                        "advice",
                        one_of("query, flags, windows-flags"),
                        "how messages spell the options that they advise",
                    )
                    .query("delimiter", text(), "'tab', or a character")
                    .query("sheet", text(), "the sheet of a workbook")
                    .query(
                        "ragged",
                        one_of("reject, fill"),
                        "whether rows may omit their last empty cells",
                    )
                    .query(
                        "totals",
                        text(),
                        "rows of totals: 'reject', 'skip', 'keep', or the lines to leave out",
                    )
                    .query(
                        "merged",
                        one_of("fill, empty"),
                        "the cells that a merged cell covers",
                    )
                    .query(
                        "filtered",
                        one_of("skip, keep"),
                        "the rows that a workbook hides",
                    )
                    .query(
                        "missing",
                        text(),
                        "a mark for missing values in a table (repeatable)",
                    )
                    .query("list", text(), "the key of the list in a JSON object")
                    .query(
                        "encoding",
                        text(),
                        "the text encoding, such as windows-1252",
                    )
                    .query(
                        "quote",
                        one_of("auto, double, none"),
                        "how cells are quoted",
                    )
                    .query(
                        "comment",
                        text(),
                        "skips lines that start with this character",
                    )
                    .takes_bytes()
                    .repeatable()
                    .gives::<DatasetView>(201)
                    .error(400, "the file cannot be parsed: 'error' gives the position")
                    .error(
                        409,
                        "referenced files are not uploaded: 'missing' lists them",
                    )
                    .error(413, "the file or an item is too large")
                    .error(507, FULL),
            ),
        at("/api/datasets/{dataset}")
            .get(
                datasets::show,
                Operation::read("Returns a dataset's metadata and how it was parsed")
                    .query("job", text(), through_job)
                    .gives::<DatasetView>(200)
                    .error(404, unknown_dataset),
            )
            .delete(
                datasets::remove,
                Operation::submit("Deletes a dataset")
                    .gives_nothing(204)
                    .error(404, unknown_dataset)
                    .error(409, "an unfinished job uses the dataset"),
            ),
        at("/api/datasets/{dataset}/items").get(
            datasets::items,
            Operation::read("Returns items of a dataset")
                .query("job", text(), through_job)
                .query("from", count(), "the first index")
                .query("limit", count(), "page size, at most 10,000")
                .gives::<DatasetItems>(200)
                .error(404, unknown_dataset),
        ),
    ]
}

fn devices() -> Vec<Route> {
    let unknown = "no such worker";
    let pause_action = |description| {
        Operation::admin(description)
            .takes::<DeviceSelection>(json!({"workers": ["worker-ab12cd"]}))
            .gives::<DevicesPaused>(200)
            .error(400, "the selection is invalid, or names an unknown group")
            .error(404, unknown)
    };
    let worker_action = |description| {
        Operation::admin(description)
            .gives::<WorkerControlled>(200)
            .error(404, unknown)
    };
    vec![
        at("/api/invites/worker").post(
            invites::create,
            Operation::admin("Creates a worker invite")
                .takes::<InviteRequest>(json!({"ttlSec": 3600, "maxUses": 30}))
                .gives::<InviteCreated>(201)
                .gives::<InviteCreated>(200)
                .gives_nothing(204)
                .error(400, "a field is invalid"),
        ),
        at("/api/invites").get(
            invites::list,
            Operation::admin("Lists invites, newest first").gives::<InviteList>(200),
        ),
        at("/api/invites/{jti}").delete(
            invites::revoke,
            Operation::admin("Revokes an invite and disconnects the workers that used it")
                .gives::<InviteRevoked>(200)
                .error(404, "no such invite"),
        ),
        at("/api/groups").get(
            groups::list,
            Operation::read("Lists the device groups").gives::<GroupList>(200),
        ),
        at("/api/workers").get(
            workers::list,
            Operation::read("Lists connected workers")
                .query(
                    "all",
                    flag(),
                    "adds the devices that are away or dismissed, and recent refusals",
                )
                .gives::<WorkerList>(200),
        ),
        at("/api/workers/pause").post(
            pauses::pause,
            pause_action("Pauses devices: they stay members, but get no new shards"),
        ),
        at("/api/workers/resume").post(
            pauses::resume,
            pause_action("Resumes paused devices, within their volunteers' limits"),
        ),
        at("/api/workers/{worker}/drain").post(
            workers::drain,
            worker_action("Drains a worker: disconnects it once its running shards finish"),
        ),
        at("/api/workers/{worker}/disconnect").post(
            workers::disconnect,
            worker_action("Ends a worker's session; it can rejoin with an invite"),
        ),
        at("/api/workers/{worker}/ban").post(
            workers::ban,
            worker_action("Disconnects a worker and bans its device"),
        ),
        at("/api/workers/{worker}/unban").post(
            workers::unban,
            worker_action("Lets a banned worker join again"),
        ),
        at("/api/workers/{worker}/name").post(
            workers::name,
            Operation::admin("Names a worker's device, overriding the volunteer's choice")
                .takes::<DeviceNaming>(json!({"deviceName": "Lab PC 7"}))
                .gives::<DeviceNaming>(200)
                .error(400, "the name is missing or too long")
                .error(404, unknown),
        ),
        at("/api/metrics/cluster").get(
            metrics::cluster,
            Operation::read("Returns metrics of all workers and jobs")
                .query(
                    "limit",
                    count(),
                    "maximum number of workers and jobs listed",
                )
                .gives::<ClusterMetrics>(200),
        ),
    ]
}

fn server() -> Vec<Route> {
    let ready = || {
        Operation::open("Readiness check: whether the server accepts jobs")
            .gives::<Health>(200)
            .error(503, "the database is not writable")
    };
    vec![
        at("/api/nodes").get(
            nodes::list,
            Operation::read(
                "Lists the nodes that share the database; empty for a standalone server",
            )
            .gives::<NodeList>(200),
        ),
        at("/api/keys")
            .get(
                keys::list,
                Operation::admin("Lists the named API keys").gives::<KeyList>(200),
            )
            .post(
                keys::create,
                Operation::admin("Creates an API key, which is shown only in this response")
                    .takes::<KeyRequest>(json!({"name": "room-3", "role": "submit"}))
                    .gives::<KeyCreated>(201)
                    .error(400, "a field is invalid")
                    .error(
                        409,
                        "the name is taken, or the limit of 1,000 keys is reached",
                    ),
            ),
        at("/api/keys/{name}").delete(
            keys::remove,
            Operation::admin("Revokes an API key")
                .gives_nothing(204)
                .error(404, "no such key"),
        ),
        at("/api/auth/check").get(
            health::auth_check,
            Operation::read("Checks that the server accepts your key").gives::<AuthCheck>(200),
        ),
        at("/api/public-config").get(
            health::public_config,
            Operation::open("Returns the public signing key and the script limits")
                .gives::<PublicConfig>(200),
        ),
        at("/api/connection").get(
            connection::show,
            Operation::read("Shows how this request reached the server").gives::<Connection>(200),
        ),
        at("/api/connection/stream").get(
            connection::stream,
            Operation::read("Sends two events a second apart, to detect proxy buffering")
                .gives_bytes(200, EVENTS),
        ),
        at("/api/openapi.json").get(
            docs::document,
            Operation::open("This description, as OpenAPI 3.1").gives::<Value>(200),
        ),
        at("/api/docs").get(
            docs::page,
            Operation::open("This description, as an HTML page").gives_bytes(200, "text/html"),
        ),
        at("/health").get(
            health::health,
            Operation::open("Liveness check: whether the process responds").gives::<Health>(200),
        ),
        at("/healthz").get(
            health::health,
            Operation::open("Liveness check: whether the process responds").gives::<Health>(200),
        ),
        at("/readyz").get(health::ready, ready()),
    ]
}
