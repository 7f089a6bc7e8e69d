//! The view of a job's result.

use std::sync::Arc;

use leptos::prelude::*;

use crate::components::envelope::{Position, collected_view, run_view};
use crate::components::field::{flag, text};
use crate::state::{FollowedJob, Outcome};
use crate::store::Store;
use crate::totals::{Total, Totals};

/// Compares outcomes by pointer, which suffices because they are immutable.
#[derive(Clone)]
struct Same(Arc<Outcome>);

impl PartialEq for Same {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

#[component]
pub(crate) fn OutcomeView() -> impl IntoView {
    let store = expect_context::<Store>();
    let outcome = store.select(|state| {
        state
            .job
            .as_ref()
            .filter(|it| !it.selects())?
            .outcome
            .clone()
            .map(Same)
    });
    move || {
        let Same(outcome) = outcome.get()?;
        let is_about_pi =
            store.peek(|state| state.job.as_ref().is_some_and(FollowedJob::is_about_pi));
        Some(shown(&outcome, is_about_pi))
    }
}

fn shown(outcome: &Outcome, is_about_pi: bool) -> AnyView {
    match outcome {
        Outcome::Sum(sum) => {
            let sum = sum.clone();
            view! {
                <h3 prop:textContent="Sum"></h3>
                <p class="figure" id="result" prop:textContent=sum></p>
            }
            .into_any()
        }
        Outcome::Run(run) => run_view(run, Position::Job),
        Outcome::Reduced(result) => {
            let totals = Totals::of(result, is_about_pi);
            let totals = Memo::new(move |_| Some(totals.clone()));
            view! {
                <h3 prop:textContent="Result"></h3>
                <div id="result">{totals_view(totals)}</div>
            }
            .into_any()
        }
        Outcome::Collected(collected) => collected_view(collected),
        // `results::all_results` shows these as they arrive.
        Outcome::Items => ().into_any(),
    }
}

/// Renders a partial or final aggregate.
pub(crate) fn totals_view(totals: Memo<Option<Totals>>) -> AnyView {
    let pi = text(move || totals.with(|totals| totals.as_ref()?.pi.clone()));
    let rows = move || {
        let rows = totals.with(|totals| totals.as_ref().map(|totals| totals.rows.clone()));
        let rows = rows.unwrap_or_default().into_iter();
        rows.map(total_row).collect::<Vec<_>>()
    };
    view! {
        <div hidden=flag(move || pi.with(Option::is_none))>
            <p class="label" prop:textContent="Estimate of pi: 4 × hits ÷ samples"></p>
            <p class="figure pi" prop:textContent=pi></p>
        </div>
        <dl class="values">{rows}</dl>
    }
    .into_any()
}

fn total_row(total: Total) -> AnyView {
    view! { <dt prop:textContent={total.name}></dt> <dd class="mono" title=total.exact.unwrap_or_default() prop:textContent={total.value}></dd> }.into_any()
}
