//! The HTTP API: request and response bodies, the [`validation`] of submissions, and the wording that the server, the
//! dashboard and the command share. The worker does not depend on this crate.
//!
//! Clients rely on these names, shapes and strings. Routes and status codes are in the server. JSON returned by a script
//! is passed through verbatim, parsed only enough to check that it is one value.

pub mod byte_size;
mod calls;
mod checked;
mod command;
mod condition;
mod datasets;
mod device;
#[cfg(test)]
mod documented_reducers;
#[cfg(not(target_family = "wasm"))]
pub mod encoding;
mod envelope;
mod files;
mod groups;
mod hints;
mod invite;
mod job;
mod job_status;
mod key_names;
mod keys;
mod live;
mod logs;
mod members;
mod metrics;
mod nodes;
mod number;
mod option_style;
mod problem;
#[cfg(not(target_family = "wasm"))]
pub mod program_reads;
mod reduced;
mod refusals;
mod results;
mod results_summary;
mod revision;
mod run;
#[cfg(feature = "schema")]
mod schema;
mod selected;
pub mod self_signed;
mod service;
mod sessions;
mod shard_errors;
mod shard_failure;
mod shards;
#[cfg(not(target_family = "wasm"))]
pub mod shared_generator;
pub mod spelling;
pub mod sse;
mod storage;
mod submit;
mod text;
pub mod throughput;
mod time;
pub mod time_zone;
mod timeline;
mod upload_limits;
pub mod validation;
mod verdict;
mod workers;

pub use calls::{CALLS_CONTENT_TYPE, CallsProgress, CallsRequest};
pub use checked::{Checked, WrongResults};
pub use command::{CommandFields, Stdin};
pub use condition::{JobCondition, JobOutcome, WaitReason};
pub use datasets::{
    Column, ColumnType, DataFormat, DatasetItems, DatasetList, DatasetSummary, DatasetView, Doubt,
    DoubtKind, FilePieces, PIECES_CONTENT_TYPE,
};
pub use device::{DeviceContribution, DeviceHandicap, DeviceNaming, DeviceSummary, UnusedCores};
pub use envelope::{Output, RunEnvelope, RunStats, ScriptError, is_preview, json_type};
pub use files::{
    FileList, FileRow, FileStored, MissingFiles, UPLOAD_ID, UPLOAD_LENGTH, UPLOAD_OFFSET,
    UploadOffset,
};
pub use groups::{GroupList, GroupRow, unknown_group};
pub use hints::{foreign_character, hints};
pub use invite::{
    InviteCreated, InviteList, InviteRequest, InviteRevoked, InviteRow, InviteState, NetworkLinks,
};
pub use job::{
    AddCreated, Controlled, JobCreated, JobList, JobState, RunJsTask, ShardConfig, ShardCounts,
    Stopped, TaskView, unit_name,
};
pub use job_status::{ControlState, JobStatus};
pub use key_names::{InvalidKeyName, parse_key_name};
pub use keys::{KeyCreated, KeyList, KeyRequest, KeyRole, KeyRow, KeySlots, KeyStorage};
pub use live::{CHANGE_EVENT, Members, SNAPSHOT_EVENT};
pub use logs::{LogLine, NOTE_PREFIX, is_same_note_kind};
pub use members::{AwayDevice, DeviceSelection, DevicesPaused};
pub use metrics::{
    ActiveShard, Activity, Capabilities, ClusterMetrics, JobCounters, JobMetrics, RuntimeMetrics,
    ShardContext, ShardProgress, TaskBrief, WorkCounts, WorkerMetrics, WorkerPresence,
    WorkerTotals, WorkersMetrics,
};
pub use nodes::{NodeList, NodeRow};
pub use number::{JsNumber, long_integer};
pub use option_style::OptionStyle;
pub use problem::{Problem, ProblemKind};
pub use reduced::{
    AggregateObject, AggregateValue, AggregateView, DerivedRatios, ReducedResult, ReducerView,
};
pub use refusals::{Refusal, RefusalReason};
pub use results::{ItemError, ItemsResult, RESULT_FORMATS, ResultLine, ResultsEnd};
pub use results_summary::ResultsSummary;
pub use revision::{API_REVISION, API_REVISION_HEADER, check_revisions, check_server_revision};
pub use run::{KnownRow, PackageList, PackageView, RedundancyName, Requires, Reuse, RunRequest};
pub use selected::Selected;
pub use service::{AuthCheck, Connection, CustomJobLimits, Health, ProxiesTrusted, PublicConfig};
pub use sessions::{
    CallCounts, CallException, FunctionCalls, MAX_EXCEPTION_JOBS, MAX_SESSION_ENTRIES,
    ScriptReport, SessionList, SessionReport, SessionReported, SessionStatus, SessionView,
};
pub use shard_errors::ShardError;
pub use shard_failure::{ShardFailure, Unreduced};
pub use shards::{
    JobShards, ShardHistory, ShardMap, ShardPoint, ShardRun, ShardStatistics, ShardWorker,
};
pub use storage::{DISK_RESERVE_BYTES, StorageLimit, StorageMetrics, disk_shortage};
pub use submit::{Args, ExecutionModel, RunJsRequest};
pub use time::{IsoTime, NotIsoTime};
pub use timeline::{
    Loss, LossCause, Span, SpanKind, Timeline, TimelineDevice, Verdict, device_label,
};
pub use upload_limits::UploadLimits;
pub use verdict::{
    JobMisses, JobVerdict, PathBase, PathQuestion, Questions, VerdictState, is_machine_variable,
    matches_name,
};
pub use workers::{
    BannedWorker, WorkerActivity, WorkerCondition, WorkerControlled, WorkerList, WorkerRow,
    WorkerState,
};
