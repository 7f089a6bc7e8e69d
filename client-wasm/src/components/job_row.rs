//! The parts of a row that both job lists show.

use leptos::prelude::*;

use crate::browser;
use crate::components::elements::{Element, el, keyed, link};
use crate::components::field::{Text, text};
use crate::components::polled::Polled;
use crate::jobs::{Page, Row};
use crate::store::Store;

/// A row that is updated in place, so that the focus and selected text stay with their job.
#[derive(Clone, Copy)]
pub(crate) struct LiveRow(Memo<Row>);

pub(crate) fn rows(
    page: Polled<Page>,
    render: impl Fn(LiveRow) -> Element + Send + Sync + 'static,
) -> AnyView {
    let paths = move || Some(page.get()?.rows.iter().map(|it| it.path.clone()).collect());
    keyed(paths, move |path| {
        let find = move || page.get()?.rows.iter().find(|it| it.path == path).cloned();
        Some(render(LiveRow(Memo::new(move |_| find().unwrap_or_default()))).view())
    })
}

/// Whether to name the key of each row: a server whose only key is the operator's needs no such column.
pub(crate) fn shows_keys(store: Store, page: Polled<Page>) -> bool {
    let has_named = |page: &Page| page.rows.iter().any(|it| it.owner.is_some());
    page.get().is_some_and(|it| has_named(&it)) || store.peek(|state| state.has_named_key())
}

impl LiveRow {
    pub(crate) fn peek(self) -> Row {
        self.0.get_untracked()
    }

    pub(crate) fn text(self, part: fn(&Row) -> String) -> Text {
        text(move || Some(self.0.with(part)))
    }

    pub(crate) fn name(self) -> Element {
        link("a", browser::address(self.peek().route))
            .set("dir", "auto")
            .live_text(self.text(|it| it.name.clone()))
    }

    /// Returns the name of the key that submitted the job.
    pub(crate) fn key(self) -> Text {
        self.text(|it| it.owner.as_deref().unwrap_or("the operator").into())
    }

    pub(crate) fn state(self) -> Element {
        let state = self.text(|it| it.state.into());
        el("span.state").live("data-is", state).live_text(state)
    }

    pub(crate) fn progress(self) -> Element {
        let value = text(move || Some(self.0.with(|it| it.progress)?.to_string()));
        el("progress")
            .set("aria-label", "Progress")
            .live("value", value)
            .shown_if(move || value.with(Option::is_some))
    }
}
