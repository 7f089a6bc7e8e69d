//! The gallery of example jobs. The page builder generates its content from `examples/`.

use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Deserialize;
use serde_json::value::RawValue;
use shared::language::Language;

use crate::api::CallError;
use crate::components::elements::{Element, alert, el};
use crate::components::field::{Fields, dynamic, text};
use crate::components::input_form;
use crate::components::polled::{ON_DEMAND, Polled};
use crate::form::{Draft, Field, is_starter};
use crate::lazy::{call_lazy, confirmed, spawn_lazy};
use crate::store::Store;

#[derive(Clone, Deserialize)]
struct Example {
    title: String,
    says: String,
    /// The symbol of an example without a picture.
    sign: Option<String>,
    picture: Option<String>,
    /// The kind of input or the language.
    tag: String,
    /// One `NAME=VALUES` per line.
    grid: Option<String>,
    /// The way to run an example that is too large for the page.
    command: Option<String>,
    /// A body of `POST /api/jobs/run`.
    request: Box<RawValue>,
}

#[derive(Clone, Copy)]
pub(crate) struct Gallery {
    store: Store,
    script: Fields,
    items: Fields,
    examples: Polled<Vec<Example>>,
    /// The title of the example that was chosen last.
    chosen: RwSignal<String>,
}

impl Gallery {
    /// Starts loading the examples for these two forms.
    pub(crate) fn new(script: Fields, items: Fields) -> Self {
        Self {
            store: expect_context(),
            script,
            items,
            examples: Polled::with(|_, _| examples(), || ON_DEMAND),
            chosen: RwSignal::default(),
        }
    }

    pub(crate) fn view(self) -> AnyView {
        let cards = dynamic(move || {
            Some(
                Vec::from_iter(self.examples.get()?.iter().map(|it| self.card(it.clone())))
                    .into_any(),
            )
        });
        el("div#part-new.part")
            .child(el("h3#examples-title").text("Examples"))
            .child(alert(self.examples.error()))
            .child(
                el("ul#gallery")
                    .set("aria-labelledby", "examples-title")
                    .child(cards),
            )
            .view()
    }

    /// Loads a first example in the script form's language, unless the program is the user's own or in that language.
    pub(crate) async fn offer_starter(self) {
        let examples = examples().await.unwrap_or_default();
        let scripts = examples
            .iter()
            .filter(|it| it.command.is_none())
            .filter_map(|example| {
                let loaded =
                    Draft::of_request(example.request.get()).filter(|it| it.source.is_none())?;
                Some((example, loaded.draft))
            });
        let (scripts, default, typed) = (
            Vec::from_iter(scripts),
            Draft::default(),
            self.script.typed.peek(),
        );
        let is_foreign =
            |it: &Draft| it[Field::Code] == typed[Field::Code] && it.language() != typed.language();
        let is_replaceable = typed[Field::Code].trim().is_empty()
            || is_foreign(&default)
            || scripts.iter().any(|it| is_foreign(&it.1));
        if is_replaceable
            && typed.language() != Language::Wasm
            && let Some((starter, _)) = scripts.iter().find(|(example, draft)| {
                example.picture.is_none() && draft.language() == typed.language()
            })
        {
            self.load(starter);
        }
    }

    fn card(self, example: Example) -> AnyView {
        let front: Element = match &example.picture {
            Some(url) => el("img.sign")
                .set("loading", "lazy")
                .set("alt", "")
                .set("src", url),
            None => el("span.sign")
                .set("aria-hidden", "true")
                .text(example.sign.clone().unwrap_or_default()),
        };
        let title = example.title.clone();
        let card = el("button.example")
            .set("type", "button")
            .live(
                "aria-pressed",
                text(move || (self.chosen.get() == title).then(|| "true".into())),
            )
            .child(front)
            .child(
                el("span.words")
                    .child(el("strong").text(&example.title))
                    .child(el("span.hint").text(&example.says)),
            )
            .child(el("small.tag").text(&example.tag))
            .on("click", move |_| spawn_local(self.choose(example.clone())));
        el("li").child(card).view()
    }

    async fn choose(self, example: Example) {
        if let Some(command) = &example.command {
            let detail = format!(
                "{} It needs files that are too large for this page. Run it in a checkout of the repository:",
                example.says
            );
            return spawn_lazy(
                "showCommand",
                vec![(&example.title).into(), detail.into(), command.into()],
            );
        }
        let warning = "The example would replace the program that you have typed.";
        if self.would_lose_program(&example)
            && !confirmed("Replace your program?", warning, "Replace").await
        {
            return;
        }
        self.load(&example);
        self.chosen.set(example.title.clone());
        if let Some(grid) = &example.grid {
            self.items.typed.field(Field::Grid).set(grid.clone());
            self.items
                .typed
                .field(Field::ItemName)
                .set(example.title.clone());
            spawn_local(input_form::create_grid(self.store, self.items));
        } else {
            spawn_lazy("chooseExampleFiles", vec![(&example.title).into()]);
        }
    }

    /// Whether the form that `example` fills has a program that the gallery could not bring back.
    fn would_lose_program(self, example: &Example) -> bool {
        let loaded = |it: &Example| Draft::of_request(it.request.get());
        let (form, field) = match loaded(example).and_then(|it| it.source) {
            Some(_) => (self.items, Field::ItemCode),
            None => (self.script, Field::Code),
        };
        let code = form.typed.field(field).get_untracked();
        let examples = self.examples.get().unwrap_or_default();
        !is_starter(&code)
            && !examples
                .iter()
                .filter_map(loaded)
                .any(|it| it.draft[field] == code)
    }

    fn load(self, example: &Example) {
        self.script.errors.clear();
        self.items.errors.clear();
        self.script.typed.load_example(example.request.get());
    }
}

async fn examples() -> Result<Vec<Example>, CallError> {
    let list = call_lazy("listExamples", &[])
        .await
        .and_then(|it| it.as_string());
    serde_json::from_str(&list.ok_or(CallError::Unreachable)?)
        .map_err(|_| CallError::InvalidResponse)
}
