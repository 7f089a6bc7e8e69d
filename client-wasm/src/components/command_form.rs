//! The fields for a compiled program and, if it runs for each item, for its command line.

use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::api;
use crate::browser;
use crate::components::elements::{el, labelled};
use crate::components::field::{Fields, flag};
use crate::form::Field;
use crate::store::Store;

/// Renders the file input `id`, which uploads a program and names it in `field`.
pub(crate) fn program_file(
    store: Store,
    fields: Fields,
    field: Field,
    id: &'static str,
) -> AnyView {
    let program = fields.typed.field(field);
    let upload = move |_| {
        let Some((file, key)) = browser::chosen_file(id).zip(store.key()) else {
            return;
        };
        let route = fields.typed.route.get_untracked();
        program.set(String::new());
        fields.errors.clear();
        spawn_local(async move {
            let uploaded = api::upload_program(&key, &file).await;
            let is_replaced = browser::chosen_file(id).is_some_and(|latest| latest != file);
            if is_replaced || fields.typed.route.get_untracked() != route {
                return;
            }
            match uploaded {
                Ok(hash) => program.set(format!("{} {hash}", file.name())),
                Err(error) => fields.errors.set_general(store.failed(error)),
            }
        });
    };
    labelled(
        id,
        "A .wasm file for WASI preview 1",
        el("input")
            .set("type", "file")
            .set("accept", ".wasm")
            .on("change", upload),
    )
    .view()
}

pub(crate) fn command_fields(store: Store, fields: Fields) -> AnyView {
    let reads_json = flag(move || fields.typed.field(Field::Stdin).with(|it| it == "json"));
    view! {
        <div class="row">
            {program_file(store, fields, Field::ItemProgram, "item-program-file")}
            {fields.line(Field::ItemProgram, "Compiled program: a stored file", "")}
            {fields.choice(Field::Stdin, "Standard input", &[
                ("", "is empty"),
                ("item", "is the item's file or text"),
                ("json", "is the item as JSON (no arguments)"),
            ])}
        </div>
        <div hidden=reads_json>
            {fields.line(
                Field::Argv,
                "Arguments",
                "{in} is the item's file, and {out} the file that becomes its result. Also {name}, {stem}, {index}, {} \
                 and {COLUMN}. Without {out}, the result is standard output.",
            )}
            <div class="row">{fields.line(Field::Collect, "Files to collect instead, such as *.png", "")}</div>
        </div>
        <div class="row">
            {fields.line(Field::Env, "Environment: NAME=VALUE …", "")}
            {fields.line(Field::OkExit, "Successful exit codes (empty = 0)", "")}
        </div>
    }
    .into_any()
}
