//! The fields for a compiled program that runs for each item.

use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::api;
use crate::browser;
use crate::components::field::{Fields, flag};
use crate::form::Field;
use crate::store::Store;

const FILE: &str = "item-program-file";

pub(crate) fn command_fields(store: Store, fields: Fields) -> AnyView {
    let program = fields.typed.field(Field::ItemProgram);
    let upload = move |_| {
        let Some((file, key)) = browser::chosen_file(FILE).zip(store.key()) else {
            return;
        };
        program.set(String::new());
        fields.errors.clear();
        spawn_local(async move {
            let uploaded = api::upload_chunk(&key, &file).await;
            if browser::chosen_file(FILE).is_some_and(|latest| latest != file) {
                return;
            }
            match uploaded {
                Ok(hash) => program.set(format!("{} {hash}", file.name())),
                Err(error) => fields.errors.set_general(store.failed(error)),
            }
        });
    };
    let reads_json = flag(move || fields.typed.field(Field::Stdin).with(|it| it == "json"));
    view! {
        <div class="row">
            <div>
                <label for=FILE prop:textContent="A .wasm file for WASI preview 1"></label>
                <input id=FILE type="file" accept=".wasm" on:change=upload/>
            </div>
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
