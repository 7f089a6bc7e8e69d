//! The scripts that the page lists: their purpose and progress, their source, and their refusal.

use js_sys::{Array, Object, Reflect};
use shared::ids::JobId;
use shared::job::read_file_list;
use shared::language::Language;
use shared::session::Input;
use shared::time::{Millis, Reading};
use shared::wire::{Briefing, BriefingRequest};

use super::Runtime;
use crate::messages::{FromRuntime, JobView};

/// The directory of the files in which the Python client sends definitions that are too large for the args.
const DEFINITIONS: &str = "cluster-client/";

impl Runtime {
    /// A request about a running job precedes its results, so the server still has that job.
    pub(super) fn request_briefing(&mut self, now: Reading) {
        let scripts = self.pool.current(now.mono);
        let jobs = scripts.filter_map(|it| self.pool.running_in_script(it.first).next());
        let request = BriefingRequest {
            name: self.name.clone(),
            cores: self.cores,
            jobs: jobs.collect(),
        };
        let is_dormant = self.is_dormant(now);
        if let Some(request) = self.briefings.next_request(now.mono, request, is_dormant) {
            self.input(now, Input::Brief(Box::new(request)));
        }
    }

    pub(super) fn briefed(&mut self, now: Reading, Briefing { mut device, jobs }: Briefing) {
        self.briefings.keep(jobs);
        let session = self.session.as_ref();
        let visit = session.map_or_default(|it| it.status(now).counted);
        let totals = &mut device.totals;
        totals.shards = totals.shards.saturating_sub(visit.shards);
        totals.compute_us = totals.compute_us.saturating_sub(visit.compute_us);
        self.notify(&FromRuntime::Record(device));
    }

    pub(super) fn jobs(&self, now: Millis) -> Vec<JobView> {
        let views = self.pool.current(now).map(|script| {
            let note = self.briefings.note_on(script.first);
            JobView {
                job: script.first,
                purpose: note.and_then(|it| it.purpose.clone()),
                has_steps: script.has_steps,
                progress: note.and_then(|it| it.percent),
            }
        });
        views.collect()
    }

    /// Returns the job that has ended most recently, once the page no longer lists its script as running.
    pub(super) fn ended_job(&self, now: Millis) -> Option<JobView> {
        let ended = self.briefings.ended()?;
        let (job, mut current) = (ended.note.job, self.pool.current(now));
        let is_listed = current.any(|it| it.first.script() == job.script());
        (!is_listed).then(|| JobView {
            job,
            purpose: ended.note.purpose.clone(),
            has_steps: ended.has_steps,
            progress: None,
        })
    }

    /// Sends the verified code and args of a script's latest job to the page, and for `pages/python-source.js` the args and
    /// files that may hold pickled functions.
    pub(super) fn show_job(&self, job: JobId) {
        let payload = self.pool.payload_of(job);
        let (message, parts) = (Object::new(), Array::new());
        if let Some(payload) = payload.filter(|it| it.language == Language::Python) {
            parts.push(&(*payload.args).into());
            let files = read_file_list(payload.files.as_deref().unwrap_or_default());
            for (_, file) in files.filter(|(name, _)| name.starts_with(DEFINITIONS)) {
                if let Some(content) = self.sandbox.file(file.hash) {
                    parts.push(content);
                }
            }
        }
        // If this fails, the page still shows the program and its args.
        let _ = Reflect::set(&message, &"pythonInput".into(), &parts)
            .and_then(|_| self.platform.scope().post_message(&message));
        let texts = payload.map(|payload| (payload.code.to_string(), payload.args.to_string()));
        self.notify(&FromRuntime::Source { job, texts });
    }

    pub(super) fn refuse_script(&mut self, now: Reading, job: JobId) {
        self.refused_scripts.push(job.script());
        for running in Vec::from_iter(self.pool.running_in_script(job)) {
            self.input(now, Input::RefuseJob(running));
        }
        self.refuse_job(now, job, job.to_string());
        self.pool.forget_job(job);
        self.briefings.forget(job);
    }

    /// Refuses a job of a refused script before it starts or downloads more. Returns whether there was one.
    pub(super) fn refuse_queued(&mut self, now: Reading) -> bool {
        let Some(session) = self
            .session
            .as_mut()
            .filter(|_| !self.refused_scripts.is_empty())
        else {
            return false;
        };
        let next = session.next_job().map(|(it, ..)| it.job);
        let downloading = session.downloading().into_iter().map(|it| it.job);
        let mut queued = next.into_iter().chain(downloading);
        let refused = queued.find(|it| self.refused_scripts.contains(&it.script()));
        let before = session.queued();
        if let Some(job) = refused {
            self.input(now, Input::RefuseJob(job));
        }
        self.session.as_ref().is_some_and(|it| it.queued() < before)
    }
}
