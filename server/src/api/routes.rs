//! Every route of the API, in the order in which its description lists them.

use serde_json::{Value, json};
use shared::api::{
    AddCreated, AuthCheck, ClusterMetrics, Connection, Controlled, DatasetItems, DatasetList,
    DatasetView, FileList, FileStored, Health, InviteCreated, InviteList, InviteRevoked,
    InviteWish, JobCreated, JobList, JobShards, JobState, KeyCreated, KeyList, KeyWish, NodeList,
    PackageList, PublicConfig, RESULT_FORMATS, RunJsRequest, RunRequest, Stopped, WorkerList,
    WorkerOrdered,
};
use shared::job::Operands;

use super::route::{Operation, Route, at};
use super::{
    connection, datasets, docs, files, health, invites, jobs, keys, metrics, nodes, packages,
    workers,
};

const UNKNOWN_JOB: &str = "no such job";
const NOT_YOURS: &str = "another key has submitted it";
const FULL: &str = "there is no room for it";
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

/// All of them.
pub(crate) fn routes() -> Vec<Route> {
    let mut routes = jobs_and_results();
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
                .takes::<RunRequest>(json!({"code": "return 6 * args.n", "args": {"n": 7}}))
                .repeatable()
                .gives::<JobCreated>(201)
                .refuses(400, "a field is wrong, or there is none of this name")
                .refuses(
                    409,
                    "files are not stored that it names: 'missing' lists them",
                )
                .refuses(507, FULL),
        ),
        at("/api/jobs/run-js").post(
            jobs::submit_run_js,
            Operation::submit("Runs a script")
                .takes::<RunJsRequest>(json!({"code": "return 42"}))
                .repeatable()
                .gives::<JobCreated>(201)
                .refuses(400, "a field is wrong")
                .refuses(507, FULL),
        ),
        at("/api/jobs")
            .get(
                jobs::list,
                Operation::read("Lists jobs, the newest first")
                    .query(
                        "status",
                        one_of("queued, running, done, failed, paused, cancelled, unfinished"),
                        "only such jobs",
                    )
                    .query("q", text(), "only those whose name has this text")
                    .query("limit", count(), "how many, 500 at most")
                    .query("after", text(), "the 'next' of the last answer")
                    .gives::<JobList>(200)
                    .refuses(400, "a parameter is wrong"),
            )
            .post(
                jobs::submit_add,
                Operation::submit("Adds two integers")
                    .takes::<Operands>(json!({"a": 2, "b": 40}))
                    .repeatable()
                    .gives::<AddCreated>(201)
                    .refuses(400, "an operand is no integer, or too large")
                    .refuses(507, FULL),
            ),
        at("/api/jobs/{job}")
            .get(
                jobs::show,
                Operation::read("Tells how a job stands, and its result")
                    .query("result", one_of("none"), "leaves the result out")
                    .gives::<JobState>(200)
                    .refuses(404, UNKNOWN_JOB),
            )
            .delete(
                jobs::remove,
                Operation::submit("Removes a job that has ended, with its results")
                    .gives_nothing(204)
                    .refuses(403, NOT_YOURS)
                    .refuses(404, UNKNOWN_JOB)
                    .refuses(409, "it has not ended"),
            ),
        at("/api/jobs/{job}/results").get(
            jobs::results,
            Operation::read("Gives what came out of each item, a line each")
                .query("format", one_of(RESULT_FORMATS), "how they are written")
                .query("from", count(), "the first index")
                .query("limit", count(), "how many")
                .query("follow", flag(), "stays open until the job has ended")
                .query("order", one_of("index, done"), "'done': as they come")
                .query(
                    "after",
                    count(),
                    "with order=done: the last 'seq' that you have",
                )
                .query("bom", flag(), "helps old versions of Excel")
                .query("formulas", one_of("raw"), "leaves texts as they are")
                .gives_bytes(200, "application/x-ndjson")
                .refuses(
                    400,
                    "a parameter is wrong, or the job keeps no such results",
                )
                .refuses(404, UNKNOWN_JOB)
                .refuses(409, "a table of a job that has not ended")
                .refuses(410, "a table whose data set is deleted"),
        ),
        at("/api/jobs/{job}/request").get(
            jobs::request,
            Operation::read("Gives what was submitted, to be submitted again to /api/jobs/run")
                .gives::<RunRequest>(200)
                .refuses(400, "the job is an addition")
                .refuses(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/retry").post(
            jobs::retry,
            Operation::submit("Tries again what failed of a job that has ended")
                .gives::<JobCreated>(200)
                .refuses(403, NOT_YOURS)
                .refuses(404, UNKNOWN_JOB)
                .refuses(409, "it has not ended, or nothing failed")
                .refuses(410, "its data is deleted"),
        ),
        at("/api/jobs/{job}/stream").get(
            jobs::stream,
            Operation::read("Follows a job as Server-Sent Events")
                .gives_bytes(200, EVENTS)
                .refuses(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/shards").get(
            jobs::shards,
            Operation::read(
                "Tells where the shards of a job are, who computed them, and what failed",
            )
            .gives::<JobShards>(200)
            .refuses(400, "the job has no shards")
            .refuses(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/events").get(
            jobs::events,
            Operation::read("Tells what happened to each shard")
                .query("after", count(), "the last 'seq' that you have")
                .query("limit", count(), "how many, 256 at most")
                .gives::<jobs::Events>(200)
                .refuses(400, "the job has no shards")
                .refuses(404, UNKNOWN_JOB),
        ),
        at("/api/jobs/{job}/pause").post(jobs::pause, control("Hands out no more shards of a job")),
        at("/api/jobs/{job}/resume").post(
            jobs::resume,
            control("Hands out shards of a paused job again"),
        ),
        at("/api/jobs/{job}/cancel").post(jobs::cancel, control("Ends a job without a result")),
        at("/api/jobs/stop-all").post(
            jobs::stop_all,
            Operation::submit("Cancels every job that has not ended").gives::<Stopped>(200),
        ),
    ]
}

fn control(says: &'static str) -> Operation {
    Operation::submit(says)
        .gives::<Controlled>(200)
        .refuses(400, "job_not_found, not_sharded or terminal: it has ended")
        .refuses(403, NOT_YOURS)
}

fn data() -> Vec<Route> {
    let unknown = "you have no such file";
    let unknown_dataset = "you have no such data set";
    vec![
        at("/api/files")
            .get(
                files::list,
                Operation::read("Lists your files, the newest first")
                    .query("limit", count(), "how many, 1,000 at most")
                    .query("after", text(), "the 'next' of the last answer")
                    .gives::<FileList>(200),
            )
            .post(
                files::create,
                Operation::submit("Stores a file for jobs")
                    .takes_bytes()
                    .repeatable()
                    .gives::<FileStored>(201)
                    .gives::<FileStored>(200)
                    .refuses(413, "it is larger than UPLOAD_MAX_BYTES")
                    .refuses(507, FULL),
            ),
        at("/api/files/{hash}")
            .get(
                files::show,
                Operation::read("Gives a file, or a range of it")
                    .gives_bytes(200, "application/octet-stream")
                    .refuses(400, "this is no SHA-256")
                    .refuses(404, unknown),
            )
            .put(
                files::put,
                Operation::submit("Stores a file under its SHA-256")
                    .takes_bytes()
                    .repeatable()
                    .gives::<FileStored>(201)
                    .gives::<FileStored>(200)
                    .refuses(400, "the bytes have another SHA-256")
                    .refuses(413, "it is larger than UPLOAD_MAX_BYTES")
                    .refuses(507, FULL),
            )
            .delete(
                files::remove,
                Operation::submit("Deletes a file")
                    .gives_nothing(204)
                    .refuses(400, "this is no SHA-256")
                    .refuses(404, unknown)
                    .refuses(409, "something needs it"),
            ),
        at("/api/packages").get(
            packages::list,
            Operation::read("Lists the packages that the server has for Python programs")
                .gives::<PackageList>(200),
        ),
        at("/api/datasets")
            .get(
                datasets::list,
                Operation::read("Lists your data sets, the newest first")
                    .query("limit", count(), "how many, 1,000 at most")
                    .query("after", text(), "the 'next' of the last answer")
                    .gives::<DatasetList>(200),
            )
            .post(
                datasets::create,
                Operation::submit("Makes items of a file: a table, JSON or lines")
                    .query(
                        "format",
                        one_of("auto, ndjson, json, csv, xlsx, lines, parquet"),
                        "what the file is",
                    )
                    .query("types", text(), "types of columns: zip:text,price:number")
                    .query("header", text(), "'none', or the number of its line")
                    .query("delimiter", text(), "'tab', or a character")
                    .query("sheet", text(), "the sheet of a workbook")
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
                    .refuses(400, "it cannot be read: 'error' names the place")
                    .refuses(
                        409,
                        "files are not stored that it names: 'missing' lists them",
                    )
                    .refuses(413, "the file or an item is too large")
                    .refuses(507, FULL),
            ),
        at("/api/datasets/{dataset}")
            .get(
                datasets::show,
                Operation::read("Tells how a file was understood")
                    .gives::<DatasetView>(200)
                    .refuses(404, unknown_dataset),
            )
            .delete(
                datasets::remove,
                Operation::submit("Deletes a data set")
                    .gives_nothing(204)
                    .refuses(404, unknown_dataset)
                    .refuses(409, "an unfinished job needs it"),
            ),
        at("/api/datasets/{dataset}/items").get(
            datasets::items,
            Operation::read("Gives items of a data set")
                .query("from", count(), "the first index")
                .query("limit", count(), "how many, 10,000 at most")
                .gives::<DatasetItems>(200)
                .refuses(404, unknown_dataset),
        ),
    ]
}

fn devices() -> Vec<Route> {
    let unknown = "no such worker";
    let ordered = |says| {
        Operation::admin(says)
            .gives::<WorkerOrdered>(200)
            .refuses(404, unknown)
    };
    vec![
        at("/api/invites/worker").post(
            invites::create,
            Operation::admin("Makes an invite for workers")
                .takes::<InviteWish>(json!({"ttlSec": 3600, "maxUses": 30}))
                .gives::<InviteCreated>(201)
                .gives_nothing(204)
                .refuses(400, "a field is wrong"),
        ),
        at("/api/invites").get(
            invites::list,
            Operation::admin("Lists invites, the newest first").gives::<InviteList>(200),
        ),
        at("/api/invites/{jti}").delete(
            invites::revoke,
            Operation::admin("Withdraws an invite, and disconnects who came by it")
                .gives::<InviteRevoked>(200)
                .refuses(404, "no such invite"),
        ),
        at("/api/workers").get(
            workers::list,
            Operation::read("Lists the workers that are connected").gives::<WorkerList>(200),
        ),
        at("/api/workers/{worker}/drain").post(
            workers::drain,
            ordered("Disconnects a worker after what it runs"),
        ),
        at("/api/workers/{worker}/disconnect").post(
            workers::disconnect,
            ordered("Ends a worker's session, which may join again by an invite"),
        ),
        at("/api/workers/{worker}/ban").post(
            workers::ban,
            ordered("Disconnects a worker, and lets its browser in no more"),
        ),
        at("/api/workers/{worker}/unban")
            .post(workers::unban, ordered("Lets a banned worker join again")),
        at("/api/metrics/cluster").get(
            metrics::cluster,
            Operation::read("Tells of all workers and jobs at a glance")
                .query("limit", count(), "how many workers and jobs are listed")
                .gives::<ClusterMetrics>(200),
        ),
    ]
}

fn server() -> Vec<Route> {
    let ready = || {
        Operation::open("Whether the server takes work")
            .gives::<Health>(200)
            .refuses(503, "its database cannot be written")
    };
    vec![
        at("/api/nodes").get(
            nodes::list,
            Operation::read(
                "Lists the servers that share the database; none where it is one server's own",
            )
            .gives::<NodeList>(200),
        ),
        at("/api/keys")
            .get(
                keys::list,
                Operation::admin("Lists the keys that people were given").gives::<KeyList>(200),
            )
            .post(
                keys::create,
                Operation::admin("Makes a key, which only this answer shows")
                    .takes::<KeyWish>(json!({"name": "room-3", "role": "submit"}))
                    .gives::<KeyCreated>(201)
                    .refuses(400, "a field is wrong")
                    .refuses(409, "there is one of this name, or there are 1,000"),
            ),
        at("/api/keys/{name}").delete(
            keys::remove,
            Operation::admin("Makes a key good for nothing")
                .gives_nothing(204)
                .refuses(404, "no such key"),
        ),
        at("/api/auth/check").get(
            health::auth_check,
            Operation::read("Whether the server accepts your key").gives::<AuthCheck>(200),
        ),
        at("/api/public-config").get(
            health::public_config,
            Operation::open("The key that signs work, and the limits of scripts")
                .gives::<PublicConfig>(200),
        ),
        at("/api/connection").get(
            connection::show,
            Operation::read("How this request reached the server").gives::<Connection>(200),
        ),
        at("/api/connection/stream").get(
            connection::stream,
            Operation::read("Two events, a second apart: whether a proxy holds answers back")
                .gives_bytes(200, EVENTS),
        ),
        at("/api/openapi.json").get(
            docs::document,
            Operation::open("This description, as OpenAPI 3.1").gives::<Value>(200),
        ),
        at("/api/docs").get(
            docs::page,
            Operation::open("This description, to be read").gives_bytes(200, "text/html"),
        ),
        at("/health").get(
            health::health,
            Operation::open("Whether the process answers").gives::<Health>(200),
        ),
        at("/healthz").get(
            health::health,
            Operation::open("Whether the process answers").gives::<Health>(200),
        ),
        at("/readyz").get(health::ready, ready()),
    ]
}
