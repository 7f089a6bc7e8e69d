//! Handling of sandbox events, for the self-test and the executor pool.

use shared::envelope::Run;
use shared::ids::AttemptId;
use shared::session::{Input, Session};
use shared::time::Reading;
use shared::wire::ShardResult;

use super::Runtime;
use crate::messages::{FromRuntime, SelfTestOutcome};
use crate::runtime::event::SandboxEvent;
use crate::runtime::features;
use crate::runtime::heartbeat::Heartbeat;
use crate::runtime::pool::{Command, ExecutorId};
use crate::runtime::report;
use crate::runtime::self_test::{ExecutorKind, Step};
use crate::runtime::work::{Message, Purpose, Work};

/// The self-test's executor. The pool's ids start at 1.
const PROBE: ExecutorId = ExecutorId(0);
/// The result size limit until the server has sent its own.
const FIRST_RESULT_BYTES: u32 = 1 << 20;

impl Runtime {
    pub(super) fn on_sandbox_event(&mut self, now: Reading, event: SandboxEvent) {
        match event {
            SandboxEvent::Opened { leaks } => self.frame_opened(now, &leaks),
            SandboxEvent::Pong => {
                if let Some(heartbeat) = &mut self.heartbeat {
                    let took_ms = heartbeat.record_pong(now.mono);
                    self.contention.observe(took_ms, self.allowed_slots());
                }
                self.input(now, Input::SandboxAlive);
            }
            SandboxEvent::Closed => {
                if let Some(heartbeat) = &mut self.heartbeat {
                    heartbeat.ended(now.mono);
                }
            }
            SandboxEvent::Died { id: PROBE, reason } => {
                let step = self.self_test.died(&reason);
                self.run_self_test_step(now, step);
            }
            SandboxEvent::Died { id, reason } => self.pool.died(now.mono, id, &reason),
            SandboxEvent::Buffer { id, buffer } => {
                if !self.sandbox.keep_buffer(id, buffer) {
                    self.pool.died(now.mono, id, "it sent too many buffers");
                }
            }
            SandboxEvent::Message { id: PROBE, text } => {
                let report = text.and_then(|text| report::parse(&text, usize::MAX).ok());
                let step = self.self_test.reported(report);
                self.run_self_test_step(now, step);
            }
            SandboxEvent::Message { id, text } => self.on_executor_message(now, id, text),
        }
    }

    pub(super) fn frame_opened(&mut self, now: Reading, leaks: &[String]) {
        self.heartbeat = Some(Heartbeat::new(now.mono));
        self.input(now, Input::SandboxAlive);
        if self.self_test.is_over() {
            self.pool.frame_opened(now.mono);
        } else {
            let step = self.self_test.frame_opened(now.mono, leaks);
            self.run_self_test_step(now, step);
        }
    }

    pub(super) fn on_executor_message(
        &mut self,
        now: Reading,
        id: ExecutorId,
        text: Option<String>,
    ) {
        let most = self.max_result_bytes() as usize;
        match text.map(|text| report::parse(&text, most.max(4096))) {
            Some(Ok(mut report)) => match self
                .note_live(now.mono, id, &mut report)
                .and_then(|()| self.claim_buffers(id, &mut report))
            {
                Some(()) => self.pool.reported(now.mono, id, report),
                None => self
                    .pool
                    .died(now.mono, id, "its report does not match its buffers"),
            },
            Some(Err(malformed)) => self.pool.died(now.mono, id, &malformed.to_string()),
            None => self.pool.died(now.mono, id, "it sent no text"),
        }
    }

    pub(super) fn run_self_test_step(&mut self, now: Reading, step: Step) {
        match step {
            Step::Wait => {}
            Step::Reframe => self.replace_frame(),
            Step::Spawn => self.sandbox.spawn(PROBE, ExecutorKind::Probe),
            Step::Post { payload, rows } => {
                let payload = Some(payload);
                self.sandbox.post(
                    PROBE,
                    &Message {
                        payload,
                        rows,
                        ..Message::default()
                    },
                    None,
                );
            }
            Step::Done(outcome) => {
                self.sandbox.kill(PROBE);
                if matches!(outcome, SelfTestOutcome::Passed { .. }) {
                    self.pool.frame_opened(now.mono);
                }
                self.notify(&FromRuntime::SelfTested(outcome.clone()));
                self.tested = Some(outcome);
            }
        }
    }

    pub(super) fn execute(&mut self, now: Reading, command: Command) {
        match command {
            Command::Spawn(id) => self.sandbox.spawn(id, self.self_test.executor_kind()),
            Command::Kill(id) => {
                self.gpu.terminated(now.mono, id);
                self.sandbox.kill(id);
            }
            Command::Post(executor, message) => {
                let checkpoint = self.take_restored(executor, &message.rows);
                self.sandbox.post(executor, &message, checkpoint);
            }
            Command::RebuildFrame => self.replace_frame(),
            Command::Ping(id) => self.sandbox.ping_executor(id),
            Command::Finished(results) => {
                self.forget_live(&|attempt| results.iter().any(|(it, _)| *it == attempt));
                let complete = self.upload(results);
                self.input(now, Input::Finished(complete));
            }
            Command::Interrupted(attempts) => {
                self.forget_live(&|it| attempts.contains(&it));
                self.input(now, Input::Interrupted(attempts));
            }
            Command::Skipped(attempts) => {
                self.forget_live(&|it| attempts.contains(&it));
                self.input(now, Input::Skipped(attempts));
            }
            Command::DropLanguage(language) => {
                self.features = self.features.without_language(language);
                features::remember_unsupported(language);
                self.update_worker_status(now);
            }
            Command::RefuseJob(job) => {
                self.refuse_job(now, job, format!("it broke the sandbox: job {job}"));
            }
        }
    }

    pub(super) fn replace_frame(&mut self) {
        self.sandbox.detach();
        self.heartbeat = None;
        self.notify(&FromRuntime::NeedFrame);
    }

    /// Starts attempts of the next job in the queue, if the pool has capacity. Returns whether it took any, or the
    /// pool has begun to make space for them.
    pub(super) fn start_next(&mut self, now: Reading) -> bool {
        if let Some(work) = self.take_resumed() {
            self.give(now, work);
            return true;
        }
        let Some(session) = &mut self.session else {
            return false;
        };
        if self.uploads.is_full() || self.resuming.is_some() {
            return false;
        }
        let queued = session.queued();
        let Some((job, task, shard, tries)) = session
            .next_job()
            .map(|(it, shard, tries)| (it.job, it.task, shard, tries))
        else {
            return false;
        };
        let capacity = if task.needs_executor() {
            let purpose = Purpose::new(job, task.environment_digest(), task.language(), tries);
            let most = self.pool.prepare_for(now.mono, purpose, (shard.0, tries));
            most.and_then(|most| Some(self.pool.capacity_for(purpose, queued)?.min(most)))
                .filter(|_| self.pool.has_memory_for(purpose, task.memory_mb()))
                .filter(|_| !(task.needs_gpu() && self.pool.uses_gpu()))
                .map(|capacity| if task.resumes() { 1 } else { capacity })
        } else {
            Some(1)
        };
        let Some(run) = capacity.and_then(|capacity| session.take_run(now, capacity)) else {
            return self.pool.has_commands();
        };
        if let Some(hash) = task.file_list() {
            self.note_file_list(hash);
        }
        match Work::of(&run, self.max_result_bytes()) {
            Some(work) if task.resumes() => self.resume(work),
            Some(work) => self.give(now, work),
            None => {
                self.input(now, Input::Finished(computed(&run)));
            }
        }
        true
    }

    /// Starts work, unless it needs a GPU or a language that is not offered: the server may not know that yet, and is
    /// not trusted to.
    fn give(&mut self, now: Reading, work: Work) {
        if (work.payload.needs_gpu && !self.gpu.is_offered())
            || !self.features.runs(work.payload.language)
        {
            let attempts = work.shards.iter().map(|shard| shard.attempt);
            self.execute(now, Command::Interrupted(attempts.collect()));
        } else {
            self.pool.give(now.mono, work);
            self.request_briefing(now);
        }
    }

    pub(super) fn max_result_bytes(&self) -> u32 {
        let limits = self.session.as_ref().and_then(Session::limits);
        limits.map_or(FIRST_RESULT_BYTES, |limits| limits.max_result_bytes)
    }
}

/// Returns the results of a run that needs no executor (an addition).
fn computed(run: &Run) -> Vec<(AttemptId, ShardResult)> {
    let Some(result) = run.kind().computed() else {
        return Vec::new();
    };
    let shards = run.shards().iter();
    shards.map(|it| (it.attempt, result.clone())).collect()
}
