//! What came of the items of a file.

use leptos::prelude::*;
use shared::api::ResultLine;

use crate::format;
use crate::json;
use crate::state::ItemResults;

/// Characters of a result that are shown.
const PREVIEW_CHARS: usize = 200;

/// How many there are, and the first of them.
pub(crate) fn items_view(items: &ItemResults) -> AnyView {
    let all = format::counted(items.total, "result");
    let summary = match items.failed {
        0 => format!("{all}, in the order of the file."),
        failed => format!(
            "{all}, in the order of the file; {} failed.",
            format::grouped(failed)
        ),
    };
    let rows: Vec<AnyView> = items.first.iter().map(row).collect();
    view! {
        <h3 prop:textContent="Results"></h3>
        <p class="hint" prop:textContent=summary></p>
        <div id="result" class="rows" tabindex="0" role="region" aria-label="First results">{rows}</div>
    }
    .into_any()
}

fn row(line: &ResultLine) -> AnyView {
    let (text, class) = match (&line.error, &line.value) {
        (Some(error), _) => {
            let place = error
                .line
                .map_or_else(String::new, |it| format!(" (line {it})"));
            (
                format!("{}: {}{place}", error.kind, error.message),
                "mono error",
            )
        }
        (None, Some(value)) => (value.get().to_owned(), "mono"),
        (None, None) => ("null".to_owned(), "mono"),
    };
    let index = line.index.map(|index| index.to_string());
    view! {
        <p>
            <span class="hint" prop:textContent=index></span>
            <span class=class prop:textContent={json::preview(&text, PREVIEW_CHARS)}></span>
        </p>
    }
    .into_any()
}
