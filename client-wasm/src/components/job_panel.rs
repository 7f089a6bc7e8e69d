//! The answer and the progress of the current job. Its tables and charts follow in sections of their own.

use http_api::{JobOutcome, JobStatus, ShardCounts};
use leptos::prelude::*;
use shared::group::GroupName;
use shared::time::UnixMillis;

use crate::browser;
use crate::components::elements::{Element, el, when};
use crate::components::field::{dynamic, flag, text};
use crate::components::job_actions::JobActions;
use crate::components::outcome::{final_answer, totals_view};
use crate::components::part::part;
use crate::components::results::best_result;
use crate::form;
use crate::format;
use crate::job_stats::JobStats;
use crate::route::Route;
use crate::state::{FollowedJob, State};
use crate::status_text;
use crate::store::Store;
use crate::totals::Totals;

#[component]
pub(crate) fn JobPanel() -> impl IntoView {
    let store = expect_context::<Store>();
    let id = store.select(|state| Some(state.job.as_ref()?.id.to_string()));
    let name = store.select(|state| {
        let name = state.job.as_ref().and_then(FollowedJob::name);
        Some(name.map_or("Job".into(), |it| format::undirected(it)))
    });
    let submitter = store.select(|state| {
        let job = state.job.as_ref()?.state.as_ref()?;
        status_text::submitter(state, job.key.as_deref(), job.condition)
    });
    let status = store.select(|state| Some(status_name(state.job.as_ref()).to_owned()));
    view! {
        <section id="job-panel" aria-labelledby="job-title" data-status=status>
            <div class="heading">
                <h2 id="job-title" tabindex="-1" dir="auto" prop:textContent=name></h2>
                <span class="hint" id="job-key" prop:textContent=submitter></span>
                <span class="hint mono" id="job-id" prop:textContent=id></span>
            </div>
            {move || if id.with(Option::is_some) {
                view! { <ActiveJob/> }.into_any()
            } else {
                view! {
                    <p class="hint">
                        "Looking for the job …"
                    </p>
                }.into_any()
            }}
        </section>
    }
}

fn status_name(job: Option<&FollowedJob>) -> &'static str {
    let Some(job) = job else { return "none" };
    match job.state.as_ref().map(|state| state.status) {
        None => "submitted",
        Some(JobStatus::Queued) => "queued",
        Some(JobStatus::Running) => "running",
        Some(JobStatus::Done) => "done",
        Some(JobStatus::Failed) => "failed",
    }
}

#[component]
fn ActiveJob() -> impl IntoView {
    let store = expect_context::<Store>();
    let status = store.select(|state| state.job.as_ref().map(status_text::status));
    let error = store.select(|state| status_text::job_error(state.job.as_ref()?.state.as_ref()?));
    let notes =
        store.select(|state| status_text::notes(&state.job.as_ref()?.state.as_ref()?.notes));
    let script = store.select(|state| {
        let id = state.job.as_ref()?.state.as_ref()?.session_id.as_ref()?;
        Some(browser::address(Route::Script(id.parse().ok()?)))
    });
    let script = el("p")
        .live("hidden", flag(move || script.with(Option::is_none)))
        .child(
            el("a#job-script")
                .live("href", script)
                .text("See all calls of its script"),
        );
    let tone = store.select(|state| {
        let job = state.job.as_ref()?;
        let has_thrown = job.condition().outcome == Some(JobOutcome::Error);
        let is_rejected = job.state.as_ref().is_some_and(|it| it.doubt.is_some());
        let has_failed = has_thrown || is_rejected || (job.is_over() && job.failures() > 0);
        has_failed.then(|| "error".to_owned())
    });
    let standing = el("div#job-standing")
        .child(
            el("p#job-status")
                .live("class", tone)
                .set("role", "status")
                .live_text(status),
        )
        .child(
            el("p#job-error.error")
                .set("role", "alert")
                .live_text(error),
        )
        .child(el("p#job-notes").live_text(notes))
        .child(script);
    // Until the answer is final, the style sheet puts it after the buttons, so that it cannot move them on a phone as it
    // grows. The buttons themselves stay, and so keep their focus and their labels when the job ends.
    let is_pending = store.select(|state| state.job.as_ref()?.awaited().map(|_| String::new()));
    el("div#job-body")
        .live("data-pending", is_pending)
        .child(standing)
        .child(answer(store))
        .child(controls())
        .view()
}

/// Renders the hit, the best row, the aggregate, the single value or the picture.
fn answer(store: Store) -> Element {
    let partial = store.select(partial);
    let partial_title =
        store.select(|state| Some(status_text::partial_title(state.job.as_ref()?).to_owned()));
    let so_far = move || {
        el("div#partial")
            .child(el("h3").live_text(partial_title))
            .child(totals_view(partial))
    };
    // A picture of tiles needs the results of the individual shards.
    let pictured = store.select(|state| {
        let job = state.job.as_ref().filter(|job| job.keeps_results())?;
        Some(job.id.to_string())
    });
    let selects = store.select(|state| state.job.as_ref()?.selects().then(String::new));
    let coverage = store.select(|state| status_text::coverage(state.job.as_ref()?));
    el("div#job-answer")
        .child(when(move || partial.with(Option::is_some), so_far))
        .child(dynamic(move || Some(part("picture", pictured.get()?))))
        .child(when(move || selects.with(Option::is_some), best_result))
        .child(final_answer())
        .child(el("p#job-coverage.error").live_text(coverage))
}

/// Renders the progress, the buttons and the small print.
fn controls() -> Element {
    let store = expect_context::<Store>();
    let hint = |id, part: fn(&State) -> Option<String>| {
        el("p.hint").set("id", id).live_text(store.select(part))
    };
    el("div#job-controls")
        .child(view! { <Progress/> <JobActions/> }.into_any())
        .child(hint("job-audience", audience))
        .child(hint("job-note", |state| state.job.as_ref()?.note.clone()))
        .child(hint("job-packages", |state| {
            status_text::packages(state.job.as_ref()?.packages())
        }))
        .child(hint("job-checks", |state| {
            let state = state.job.as_ref()?.state.as_ref()?;
            Some(status_text::checks(state.checks.as_deref()?, state.unit()))
        }))
        .child(hint("job-link", |state| {
            status_text::link(state.job.as_ref()?.link).map(str::to_owned)
        }))
}

/// Describes the job's restrictions and purpose, if it has any.
fn audience(state: &State) -> Option<String> {
    let task = state.job.as_ref()?.task()?;
    let [group, verify_on] =
        [&task.group, &task.verify_on].map(|it| it.as_ref().map_or("", GroupName::as_str));
    let is_restricted = task.private || !verify_on.is_empty();
    let restrictions = is_restricted.then(|| form::audience(group, verify_on, task.private));
    let purpose = task
        .purpose
        .as_ref()
        .map(|it| format!("Purpose: {}", it.as_str()));
    Some(Vec::from_iter(restrictions.into_iter().chain(purpose)).join("\n"))
}

/// Returns the partial aggregate, which is shown until the final result has arrived.
fn partial(state: &State) -> Option<Totals> {
    let job = state
        .job
        .as_ref()
        .filter(|job| job.outcome.is_none() && !job.selects())?;
    let partial = job.state.as_ref()?.partial.as_ref()?;
    let totals = Totals::of(partial, job.is_about_pi());
    (partial.completed_shards > 0 && !totals.is_empty()).then_some(totals)
}

fn figures(state: &State, now: UnixMillis) -> Option<JobStats> {
    // A job that could not be loaded has no statistics.
    let is_known = |job: &&FollowedJob| job.state.is_some() || job.lost.is_none();
    Some(JobStats::of(state.job.as_ref().filter(is_known)?, now))
}

#[component]
fn Progress() -> impl IntoView {
    let store = expect_context::<Store>();
    let figures = store.select_at(figures);
    let is_whole = flag(move || counts(figures).is_none());
    let is_time_unknown =
        flag(move || figures.with(|it| it.as_ref().is_none_or(JobStats::is_time_unknown)));
    let has_no_speed =
        flag(move || counts(figures).is_none() || is_time_unknown.with(Option::is_some));
    let figure = move |part: fn(&JobStats) -> String| {
        text(move || figures.with(|figures| figures.as_ref().map(part)))
    };
    let units = store.select(|state| Some(format::capitalized(state.job.as_ref()?.unit()) + "s"));
    let done = text(move || figures.with(|it| Some(it.as_ref()?.done?.to_string())));
    view! {
        <progress
            id="job-progress"
            aria-label="Progress"
            hidden=flag(move || done.with(Option::is_none))
            value=done
        ></progress>
        <dl class="figures">
            <div hidden=is_whole>
                <dt prop:textContent=units></dt>
                <dd id="job-shards" prop:textContent={figure(shards_done)}></dd>
            </div>
            <div hidden=has_no_speed>
                <dt prop:textContent="Speed"></dt>
                <dd id="job-rate" prop:textContent={figure(|figures| figures.rate.clone())}></dd>
            </div>
            <div hidden=is_time_unknown>
                <dt prop:textContent={figure(|figures| figures.time_label.to_owned())}></dt>
                <dd id="job-time" prop:textContent={figure(|figures| figures.time.clone())}></dd>
            </div>
        </dl>
    }
}

fn counts(figures: Memo<Option<JobStats>>) -> Option<ShardCounts> {
    figures.with(|figures| figures.as_ref()?.shards)
}

fn shards_done(figures: &JobStats) -> String {
    let Some(shards) = figures.shards else {
        return String::new();
    };
    let (completed, total) = (
        format::grouped(shards.completed.saturating_sub(shards.failed)),
        format::grouped(shards.total),
    );
    match shards.failed {
        0 => format!("{completed} of {total}"),
        failed => format!("{completed} of {total}, {} failed", format::grouped(failed)),
    }
}
