//! The view of a job's result.

use std::sync::Arc;

use http_api::JobOutcome;
use leptos::prelude::*;

use crate::components::elements::{Element, el, scrolling};
use crate::components::envelope::{Position, collected_view, run_view};
use crate::components::field::{dynamic, text};
use crate::components::figures::{figures, sized};
use crate::format::grouped;
use crate::histogram::Histogram;
use crate::state::{FollowedJob, Outcome, State};
use crate::store::Store;
use crate::totals::Totals;

/// Compares outcomes by pointer, which suffices because they are immutable.
#[derive(Clone)]
struct Same(Arc<Outcome>);

impl PartialEq for Same {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

fn outcome(state: &State) -> Option<Same> {
    let job = state.job.as_ref().filter(|it| !it.selects())?;
    job.outcome.clone().map(Same)
}

fn has_only_failures(state: &State) -> bool {
    let outcome = state.job.as_ref().and_then(|it| it.condition().outcome);
    outcome == Some(JobOutcome::Error)
}

/// Renders a result that is a single value or an aggregate.
pub(crate) fn final_answer() -> AnyView {
    let store = expect_context::<Store>();
    let outcome = store.select(outcome);
    dynamic(move || {
        let (title, content) = match &*outcome.get()?.0 {
            Outcome::Run(run) => return Some(run_view(run, Position::Job)),
            Outcome::Collected(_) | Outcome::Items => return None,
            // The aggregate of no results, such as a sum of 0, is no answer.
            Outcome::Reduced(_) if store.peek(has_only_failures) => return None,
            Outcome::Sum(sum) => ("Sum", sized("p", sum).view()),
            Outcome::Reduced(result) => {
                let is_about_pi =
                    store.peek(|state| state.job.as_ref().is_some_and(FollowedJob::is_about_pi));
                let totals = Totals::of(result, is_about_pi);
                let is_partial =
                    store.peek(|state| state.job.as_ref().is_some_and(FollowedJob::is_partial));
                (
                    if is_partial {
                        "Partial result"
                    } else {
                        "Result"
                    },
                    totals_view(Memo::new(move |_| Some(totals.clone()))),
                )
            }
        };
        let result = el("div#result").child(content);
        Some(el("div").child(el("h3").text(title)).child(result).view())
    })
}

/// Renders the list of results of a job that collects those of its shards.
pub(crate) fn collected_results() -> AnyView {
    let outcome = expect_context::<Store>().select(outcome);
    dynamic(move || match &*outcome.get()?.0 {
        Outcome::Collected(collected) => Some(collected_view(collected)),
        Outcome::Run(_) | Outcome::Sum(_) | Outcome::Reduced(_) | Outcome::Items => None,
    })
}

/// Renders a partial or final aggregate.
pub(crate) fn totals_view(totals: Memo<Option<Totals>>) -> AnyView {
    let pi = text(move || totals.get()?.pi);
    let estimate = dynamic(move || {
        let label = el("p.label").text("Estimate of pi: 4 × hits ÷ samples");
        Some(
            el("div.pi")
                .child(label)
                .child(sized("p", &pi.get()?))
                .view(),
        )
    });
    let rows = dynamic(move || Some(figures(&totals.get()?.rows).view()));
    let histogram = dynamic(move || Some(histogram_view(&totals.get()?.histogram?).view()));
    el("div")
        .child(estimate)
        .child(rows)
        .child(histogram)
        .view()
}

fn histogram_view(histogram: &Histogram) -> Element {
    let greatest = histogram.ranges.iter().map(|it| it.1).fold(1, u64::max);
    let heading = |name: &str| el("th").set("scope", "col").text(name);
    let head = el("tr").children(vec![heading(&histogram.field), heading("Count"), el("td")]);
    let rows = histogram.ranges.iter().map(|(range, count)| {
        let bar = el("div.bar").style(format!("--per-mille:{}", (count * 1000).div_ceil(greatest)));
        el("tr").children(vec![
            el("td").text(range),
            el("td").text(grouped(*count)),
            el("td").child(bar),
        ])
    });
    let table = el("table")
        .child(el("thead").child(head))
        .child(el("tbody").children(rows.collect()));
    scrolling("div.scroll.histogram", "Histogram").child(table)
}
