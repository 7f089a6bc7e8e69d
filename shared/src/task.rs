//! Kinds of work in their stored, signed and runnable forms, and the rules in which they differ.
//!
//! No other code in the server or worker distinguishes `add` from `run_js`. A new kind needs:
//!
//! - a last variant in [`JobSpec`] (stored), [`Task`] (signed and sent) and [`RunKind`]; the compiler then
//!   lists the missing match arms, most of them in this file;
//! - a request parser (`http_api::validation`), a route, and a view for clients (`http_api::TaskView`);
//! - an implementation: [`RunKind::computed`] if it is instant, otherwise an executor in the worker.
//!
//! A worker that does not know a kind rejects the whole batch, and the job goes to other workers.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{ClientSessionId, Digest32, JobId};
use crate::language::Language;
use crate::limits::{MAX_ADD_OPERAND, MAX_SAFE_INTEGER};
use crate::plan::{Plan, RandomMode};
use crate::reduce::Reducer;
use crate::spec::access::Access;
use crate::spec::kinds::{Operands, RunJs};
use crate::spec::policy::Policy;
use crate::spec::program::{Program, Runtimes};
use crate::spec::redundancy::{KnownResult, Redundancy};
use crate::spec::resources::SCRIPT_MEMORY_MB;
use crate::spec::text::SharedText;
use crate::wire::{ResultStatus, ShardResult};

/// A job as it was accepted. The store converts it to a record type of its own, which needs any new field too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobSpec {
    /// Adds two integers.
    Add(Operands),
    /// Runs a script, once or in shards.
    RunJs(Box<RunJs>),
    /// Runs a program, optionally with files and over the items of a dataset.
    Program(Box<Program>),
}

/// The signed description of the work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Task {
    /// Add two integers of at most ±10^9 each.
    Add { a: i64, b: i64 },
    /// Run a script.
    RunJs(RunJsTask),
    /// Run a program with its data.
    Program(ProgramTask),
}

/// A script and every input that affects its result, except the shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunJsTask {
    /// SHA-256 of the code.
    pub code: Digest32,
    /// SHA-256 of the args' JSON text.
    pub args: Digest32,
    pub plan: Plan,
    /// Time limit of one shard in milliseconds; 0 for none.
    pub timeout_ms: u64,
    /// Seed of `Math.random`.
    pub seed: u64,
    /// Whether the seed is used.
    pub random: RandomMode,
}

/// A program, and the data of the shards in the same leaf.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramTask {
    /// The fields common to all scripts.
    pub script: RunJsTask,
    pub language: Language,
    /// SHA-256 of these shards' items, in order: one JSON value per line, without a trailing newline. `None`
    /// if the job has no dataset.
    pub items: Option<Digest32>,
    /// SHA-256 of the list of files ([`read_file_list`](crate::job::read_file_list)).
    pub files: Option<Digest32>,
    /// Jobs with the same digest may share an executor. It covers key, session, language, packages and GPU use.
    pub environment_digest: Option<Digest32>,
    /// The memory that one executor is expected to take, in MB.
    pub memory_mb: u32,
    /// Maximum total size of the files that one result may upload; 0 if the job keeps no results.
    pub max_output_bytes: u64,
    /// Whether the program gets WebGPU.
    pub needs_gpu: bool,
    /// Whether some of these shards have a checkpoint, which the worker fetches before it starts one.
    pub resumes: bool,
}

/// The parts of a task that do not come from its submission.
#[derive(Debug, Clone, Copy)]
pub struct TaskContext<'a> {
    /// The server's runtime bundles.
    pub runtimes: &'a Runtimes,
    /// The name of the API key that submitted the job.
    pub owner: &'a str,
    /// `RESULT_MAX_BYTES`.
    pub max_output_bytes: u64,
}

/// Returns the ID by which worker and scheduler refer to a group of warm executors: those that `environment_digest`
/// names, or else the job's own.
pub fn environment_id(job: JobId, environment_digest: Option<Digest32>) -> u128 {
    environment_digest.map_or(u128::from_le_bytes(*job.as_bytes()), file_list_id)
}

/// Returns the ID by which worker and scheduler refer to the file list with this hash.
pub fn file_list_id(hash: Digest32) -> u128 {
    u128::from_le_bytes(
        *hash
            .as_bytes()
            .first_chunk()
            .expect("a SHA-256 has 32 bytes"),
    )
}

/// A runnable task: the signed task with the contents that it references.
#[derive(Debug, Clone)]
pub enum RunKind {
    /// Add two integers; the runtime does this without an executor.
    Add { a: i64, b: i64 },
    /// A script for the sandbox.
    RunJs {
        task: RunJsTask,
        /// The code with the hash `task.code`.
        code: Arc<str>,
        /// JSON text with the hash `task.args`.
        args: Arc<str>,
        /// `None` for a `run-js` script, which has no items or files.
        data: Option<Box<ProgramData>>,
    },
}

/// A program's inputs other than its args.
#[derive(Debug, Clone)]
pub struct ProgramData {
    pub language: Language,
    /// The items of all shards of the assignment, one per line.
    pub items: Option<Arc<str>>,
    /// The list of files.
    pub files: Option<Arc<str>>,
    /// As in [`ProgramTask`].
    pub environment_digest: Option<Digest32>,
    /// As in [`ProgramTask`].
    pub memory_mb: u32,
    /// As in [`ProgramTask`].
    pub max_output_bytes: u64,
    /// As in [`ProgramTask`].
    pub needs_gpu: bool,
}

impl JobSpec {
    pub fn plan(&self) -> Plan {
        self.script().map_or(Plan::Single, |run| run.plan)
    }

    pub fn policy(&self) -> Policy {
        self.script().map_or_else(Policy::default, |run| run.policy)
    }

    pub fn access(&self) -> &Access {
        static OPEN: Access = Access {
            group: None,
            verify_on: None,
            is_private: false,
        };
        self.script().map_or(&OPEN, |run| &run.access)
    }

    pub fn redundancy(&self) -> Redundancy {
        self.program()
            .map_or_else(Redundancy::default, |program| program.redundancy)
    }

    /// Returns the known-answer results supplied by the owner.
    pub fn known(&self) -> &[KnownResult] {
        self.program().map_or(&[], |program| &program.known)
    }

    /// Returns `None` for `add` and single runs.
    pub fn reducer(&self) -> Option<&Reducer> {
        self.script()?.reducer.as_ref()
    }

    /// Returns the time limit of one run; 0 for none.
    pub fn timeout_ms(&self) -> u64 {
        self.script().map_or(0, |run| run.timeout_ms)
    }

    /// Returns the script, for jobs that run one.
    pub fn script(&self) -> Option<&RunJs> {
        match self {
            Self::Add(_) => None,
            Self::RunJs(run) => Some(run),
            Self::Program(program) => Some(&program.run),
        }
    }

    /// Returns the program, unless the job is `add` or `run-js`.
    pub fn program(&self) -> Option<&Program> {
        match self {
            Self::Add(_) | Self::RunJs(_) => None,
            Self::Program(program) => Some(program),
        }
    }

    /// Returns the total size of the code, args and inline items.
    pub fn text_bytes(&self) -> usize {
        let items = self.program().and_then(|it| it.inline_items.as_ref());
        self.script()
            .map_or(0, |run| run.code.len() + run.args.len())
            + items.map_or(0, |it| it.0.len())
    }

    /// Returns whether the job's shards are the items of a dataset.
    pub fn has_dataset(&self) -> bool {
        self.program().is_some_and(|program| program.data.is_some())
    }

    /// Returns whether the job came from `POST /api/calls`.
    pub fn is_calls(&self) -> bool {
        self.program()
            .is_some_and(|program| program.inline_items.is_some())
    }

    /// Returns the session of a job of calls, whose client may report it as a script.
    pub fn calls_session(&self, owner: &str) -> Option<ClientSessionId> {
        let name = self
            .program()?
            .session
            .as_ref()
            .filter(|_| self.is_calls())?;
        Some(ClientSessionId::of(owner, name))
    }

    /// Returns whether workers may upload parts of its results as files. A reducer would see only their hashes.
    pub fn has_result_files(&self) -> bool {
        self.program()
            .is_some_and(|it| it.run.reducer.is_none() || it.run.keeps_rows())
    }

    /// Returns the script, so that it can be adjusted to the cluster before the job is stored.
    pub fn script_mut(&mut self) -> Option<&mut RunJs> {
        match self {
            Self::Add(_) => None,
            Self::RunJs(run) => Some(run),
            Self::Program(program) => Some(&mut program.run),
        }
    }

    /// Returns the job as it is signed, without the items, which differ per leaf. `keep` makes each content available
    /// to workers and returns its hash.
    pub fn task(
        &mut self,
        context: TaskContext<'_>,
        mut keep: impl FnMut(&mut SharedText) -> Digest32,
    ) -> Task {
        let has_result_files = self.has_result_files();
        match self {
            Self::Add(operands) => Task::Add {
                a: operands.a,
                b: operands.b,
            },
            Self::RunJs(run) => Task::RunJs(script_task(run, keep)),
            Self::Program(program) => {
                let runtime = context.runtimes.of(program.language);
                Task::Program(ProgramTask {
                    files: program.file_list(runtime).map(|mut list| keep(&mut list)),
                    environment_digest: program.environment_digest(context.owner, runtime),
                    memory_mb: program.planned_memory_mb(),
                    max_output_bytes: if has_result_files {
                        context.max_output_bytes
                    } else {
                        0
                    },
                    needs_gpu: program.features.has_gpu(),
                    resumes: false,
                    script: script_task(&mut program.run, keep),
                    language: program.language,
                    items: None,
                })
            }
        }
    }
}

fn script_task(run: &mut RunJs, mut keep: impl FnMut(&mut SharedText) -> Digest32) -> RunJsTask {
    RunJsTask {
        code: keep(&mut run.code),
        args: keep(&mut run.args),
        plan: run.plan,
        timeout_ms: run.timeout_ms,
        seed: run.seed,
        random: run.random,
    }
}

impl Task {
    pub const fn total_shards(&self) -> u64 {
        match self {
            Self::Add { .. } => 1,
            Self::RunJs(task) => task.plan.total_shards(),
            Self::Program(task) => task.script.plan.total_shards(),
        }
    }

    /// Returns whether the operands or the timeout are within the limits for a request.
    pub(crate) fn is_in_range(&self) -> bool {
        match self {
            Self::Add { a, b } => {
                a.unsigned_abs().max(b.unsigned_abs()) <= MAX_ADD_OPERAND.unsigned_abs()
            }
            Self::RunJs(task) => task.timeout_ms <= MAX_SAFE_INTEGER,
            Self::Program(task) => task.script.timeout_ms <= MAX_SAFE_INTEGER,
        }
    }

    /// Returns the hashes of the contents that the task needs. A hash may repeat.
    pub fn content_hashes(&self) -> impl Iterator<Item = Digest32> + use<> {
        let content_hashes = match self {
            Self::Add { .. } => [None; 4],
            Self::RunJs(task) => [Some(task.code), Some(task.args), None, None],
            Self::Program(task) => {
                let script = task.script;
                [Some(script.code), Some(script.args), task.items, task.files]
            }
        };
        content_hashes.into_iter().flatten()
    }

    pub const fn language(&self) -> Language {
        match self {
            Self::Add { .. } | Self::RunJs(_) => Language::Javascript,
            Self::Program(task) => task.language,
        }
    }

    /// Returns the digest under which the task shares executors with other jobs.
    pub const fn environment_digest(&self) -> Option<Digest32> {
        match self {
            Self::Add { .. } | Self::RunJs(_) => None,
            Self::Program(task) => task.environment_digest,
        }
    }

    /// Returns the hash of the file list.
    pub const fn file_list(&self) -> Option<Digest32> {
        match self {
            Self::Add { .. } | Self::RunJs(_) => None,
            Self::Program(task) => task.files,
        }
    }

    /// Returns the memory that one executor is expected to take, in MB.
    pub const fn memory_mb(&self) -> u32 {
        match self {
            Self::Add { .. } | Self::RunJs(_) => SCRIPT_MEMORY_MB,
            Self::Program(task) => task.memory_mb,
        }
    }

    pub const fn needs_gpu(&self) -> bool {
        matches!(self, Self::Program(task) if task.needs_gpu)
    }

    /// Returns whether some of the shards in its leaf have a checkpoint.
    pub const fn resumes(&self) -> bool {
        matches!(self, Self::Program(task) if task.resumes)
    }

    /// Returns false if the runtime computes the result itself.
    pub const fn needs_executor(&self) -> bool {
        match self {
            Self::Add { .. } => false,
            Self::RunJs(_) | Self::Program(_) => true,
        }
    }

    /// Resolves the task's contents through `text`. The error is the hash of a missing content.
    pub(crate) fn run_kind(
        self,
        text: impl Fn(Digest32) -> Option<Arc<str>>,
    ) -> Result<RunKind, Digest32> {
        let known = |hash| text(hash).ok_or(hash);
        Ok(match self {
            Self::Add { a, b } => RunKind::Add { a, b },
            Self::RunJs(task) => RunKind::RunJs {
                task,
                code: known(task.code)?,
                args: known(task.args)?,
                data: None,
            },
            Self::Program(task) => RunKind::RunJs {
                task: task.script,
                code: known(task.script.code)?,
                args: known(task.script.args)?,
                data: Some(Box::new(ProgramData {
                    language: task.language,
                    items: task.items.map(known).transpose()?,
                    files: task.files.map(known).transpose()?,
                    environment_digest: task.environment_digest,
                    memory_mb: task.memory_mb,
                    max_output_bytes: task.max_output_bytes,
                    needs_gpu: task.needs_gpu,
                })),
            },
        })
    }
}

impl RunKind {
    /// Returns the signed task, code and args; `None` if there is no script.
    pub const fn script(&self) -> Option<(&RunJsTask, &Arc<str>, &Arc<str>)> {
        match self {
            Self::Add { .. } => None,
            Self::RunJs {
                task, code, args, ..
            } => Some((task, code, args)),
        }
    }

    /// Returns a program's inputs other than its args; `None` for every other kind.
    pub fn data(&self) -> Option<&ProgramData> {
        match self {
            Self::Add { .. } => None,
            Self::RunJs { data, .. } => data.as_deref(),
        }
    }

    /// Returns the result of a task that needs no executor.
    pub fn computed(&self) -> Option<ShardResult> {
        match self {
            Self::Add { a, b } => Some(ShardResult {
                status: ResultStatus::Returned,
                duration_us: 0,
                // The operands are far too small for an overflow.
                value: Some((a + b).to_string()),
                details: None,
            }),
            Self::RunJs { .. } => None,
        }
    }
}
