//! The fields that give a job its items: a file with its reading options, a directory, or a grid.

use std::rc::Rc;
use std::sync::Arc;

use leptos::prelude::*;
use leptos::task::spawn_local;
use web_sys::File;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::elements::{Element, button, el, fold, labelled};
use crate::components::field::{Fields, dynamic, flag, text};
use crate::components::part::part_with_id;
use crate::form::{Field, FieldError};
use crate::store::Store;
use crate::table::Table;

/// The id of the file input.
pub(crate) const FILE: &str = "file";
const GRID_HINT: &str = "For example, shape=flat,round and angle=0..15..0.5, where 0.5 is the step. Each combination is an item.";

pub(crate) fn input_fields(store: Store, fields: Fields) -> Element {
    let typed = fields.typed;
    let file = el("input")
        .set("type", "file")
        .set("aria-describedby", "file-state file-error")
        .on("click", |_| browser::forget_file(FILE))
        .on("change", move |_| take_file(store, fields));
    let create = button("button#make-grid", "Use this grid", move || {
        spawn_local(create_grid(store, fields))
    });
    let grid = el("div")
        // The items must never differ from the grid that is shown.
        .on("input", move |_| typed.clear_input())
        .child(fields.area(
            Field::Grid,
            "Or a grid of parameters: one NAME=VALUES per line",
            "2",
        ))
        .child(
            el("div.row-end.below")
                .child(el("span#grid-hint.hint").text(GRID_HINT))
                .child(create),
        );
    let state = text(move || {
        Some(
            typed
                .table
                .get()
                .map_or_else(|| typed.upload_status.get(), |table| table.summary.clone()),
        )
    });
    let doubts = text(move || Some(typed.table.get()?.doubts.clone()));
    let has_no_table = flag(move || typed.table.with(Option::is_none));
    el("div")
        .child(
            el("div#file-fields.row")
                // `pages/directory-input.js` sends this event when it starts an upload.
                .on("uploading", move |_| typed.clear_input())
                .child(labelled(
                    FILE,
                    "A file, chosen or dropped: CSV, Excel, JSON or lines",
                    file,
                ))
                .child(part_with_id(
                    "directory-field".into(),
                    "directory",
                    String::new(),
                )),
        )
        .child(grid)
        .child(
            el("p#file-state.hint")
                .set("role", "status")
                .live_text(state),
        )
        // A file's doubts, and the reason why it was rejected, come before the options that they advise.
        .child(el("p#doubts.notice").live_text(doubts))
        .child(dynamic(move || {
            has_no_table.get().map(|_| fields.general_error())
        }))
        .child(reading_options(store, fields))
}

/// Each label starts with the option's name, because the server's messages advise `name=value`.
fn reading_options(store: Store, fields: Fields) -> Element {
    let (file, error) = (fields.typed.file, fields.errors.text());
    let lines = [
        (
            Field::Encoding,
            "Encoding",
            "Such as windows-1252 or shift_jis.",
        ),
        (
            Field::Header,
            "Header",
            "Its line or lines, such as 1-2, or none.",
        ),
        (Field::Delimiter, "Delimiter", "One character, or tab."),
        (Field::Sheet, "Sheet", "Its name in the workbook."),
        (
            Field::Types,
            "Types of columns",
            "Such as zip:text,price:number.",
        ),
        (
            Field::Missing,
            "Missing values",
            "Their mark, such as *** or -999.",
        ),
        (
            Field::Comment,
            "Comment lines",
            "Their first character, such as #.",
        ),
        (
            Field::List,
            "List in a JSON object",
            "Its key, such as data.rows.",
        ),
    ];
    let choices: [(_, _, &[_]); 6] = [
        (
            Field::Format,
            "Format",
            &[
                ("", "by the file's name"),
                ("csv", "csv"),
                ("xlsx", "xlsx"),
                ("parquet", "parquet"),
                ("json", "json"),
                ("ndjson", "ndjson"),
                ("lines", "lines"),
            ],
        ),
        (
            Field::Ragged,
            "Ragged rows, which omit cells",
            &[("", "reject"), ("fill", "fill with empty cells")],
        ),
        (
            Field::Totals,
            "Rows of totals",
            &[("", "reject"), ("skip", "skip"), ("keep", "keep as items")],
        ),
        (
            Field::Merged,
            "Merged cells of a workbook",
            &[
                ("", "reject"),
                ("fill", "repeat the value"),
                ("empty", "leave the others empty"),
            ],
        ),
        (
            Field::Filtered,
            "Filtered or hidden rows of a workbook",
            &[("", "reject"), ("skip", "skip"), ("keep", "keep as items")],
        ),
        (
            Field::Quote,
            "Quote",
            &[
                ("", "detect"),
                ("double", "double: as in CSV"),
                ("none", "none: \" is ordinary text"),
            ],
        ),
    ];
    let lines = lines.map(|(field, label, hint)| fields.line(field, label, hint));
    let choices = choices.map(|(field, label, values)| fields.choice(field, label, values));
    let row = lines
        .into_iter()
        .chain(choices)
        .fold(el("div.row"), Element::child);
    let was_rejected = Memo::new(move |before: Option<&bool>| {
        let is_rejected = match fields.typed.table.get() {
            Some(table) => table.is_refused,
            None => error.with(Option::is_some),
        };
        is_rejected || before == Some(&true)
    });
    let name = fields.typed.field(Field::FileName);
    let read_again = move || {
        fields.typed.table.set(None);
        match file.get() {
            Some(file) => spawn_local(upload(store, fields, file)),
            // A page loses its access to a file when it is reloaded.
            None => fields.typed.upload_status.set(format!(
                "Choose {} again to read it with these options.",
                name.get()
            )),
        }
    };
    fold(
        "details#reading.fold",
        "Encoding, header, column types and other reading options",
    )
    .shown_if(move || name.with(|it| !it.is_empty() && !it.ends_with('/')))
    .live("open", flag(move || was_rejected.get()))
    .on("change", move |_| read_again())
    .child(row)
}

/// Uploads the file that is in the file input. The reading options stay only for a new version of the same file.
pub(crate) fn take_file(store: Store, fields: Fields) {
    let Some(file) = browser::chosen_file(FILE) else {
        return;
    };
    let typed = fields.typed;
    if typed.field(Field::FileName).get_untracked() != file.name() {
        typed.field(Field::FileName).set(file.name());
        Field::READING
            .into_iter()
            .for_each(|it| typed.field(it).set(String::new()));
    }
    spawn_local(upload(store, fields, file));
}

/// The result is dropped if the user has chosen another input meanwhile.
async fn upload(store: Store, fields: Fields, file: File) {
    let (typed, Some(key)) = (fields.typed, store.key()) else {
        return;
    };
    let (name, options) = (file.name(), typed.peek().reading_options());
    let sending = format!("Sending {name} …");
    let is_current = begin(fields, &sending);
    typed.file.set(Some(file.clone()));
    let progress = move |percent| {
        if is_current() {
            typed.upload_status.set(format!("{sending} {percent} %"));
        }
    };
    let response = api::upload_file(&key, &file, &options, Rc::new(progress)).await;
    if is_current() {
        finish(
            store,
            fields,
            response.map(|view| {
                let mut table = Table::of(view, &name);
                table.options.extend(options);
                table
            }),
        );
    }
}

pub(crate) async fn create_grid(store: Store, fields: Fields) {
    let (draft, Some(key)) = (fields.typed.peek(), store.key()) else {
        return;
    };
    browser::forget_file(FILE);
    fields.typed.field(Field::FileName).set(String::new());
    let is_current = begin(fields, "Creating the grid …");
    match api::create_grid(&key, &draft.grid()).await {
        _ if !is_current() => {}
        Err(CallError::Rejected { text, .. }) => {
            fields.typed.clear_input();
            fields.errors.set_field(FieldError {
                field: Field::Grid,
                text,
            });
        }
        response => finish(
            store,
            fields,
            response.map(|view| Table::of_grid(view, draft.grid())),
        ),
    }
}

/// Drops the earlier input. Returns a function that tells whether the new one is still wanted.
fn begin(fields: Fields, status: &str) -> impl Fn() -> bool + Copy + use<> {
    fields.typed.clear_input();
    fields.errors.clear();
    fields.typed.upload_status.set(status.into());
    let choice = fields.typed.choice();
    move || fields.typed.choice() == choice
}

fn finish(store: Store, fields: Fields, table: Result<Table, CallError>) {
    fields.typed.upload_status.set(String::new());
    match table {
        Ok(table) => fields.typed.table.set(Some(Arc::new(table))),
        Err(error) => fields.errors.set_general(store.failed(error)),
    }
}
