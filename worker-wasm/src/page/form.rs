//! The settings form.

use js_sys::Reflect;
use wasm_bindgen::JsValue;
use web_sys::Element;

use super::device::{number, property};
use super::dom::Dom;
use super::format;
use crate::settings::{COUNT, KB_PER_MB, Settings};

/// The ids of the inputs, in the order of [`Settings::numbers`].
const FIELDS: [&str; COUNT] = [
    "threads",
    "duty",
    "plugged",
    "least-battery",
    "visible",
    "from",
    "to",
    "data-cap",
    "awake",
    "memory",
];
const THREADS: usize = 0;
const DATA_CAP: usize = 7;
const MEMORY: usize = 9;
/// The id of each slider, and of the element that shows its value.
const SLIDER_OUTPUTS: [(&str, &str); 2] = [("threads", "threads-now"), ("duty", "duty-now")];
const VALUE: &str = "value";
const VALUE_AS_NUMBER: &str = "valueAsNumber";
pub(super) const MINUTE_MS: f64 = 60_000.0;

/// Fills the form for a device that allows at most `slots`.
pub(super) fn show(dom: &Dom, settings: &Settings, slots: u16) {
    let numbers = settings.numbers();
    for (index, (id, number)) in FIELDS.into_iter().zip(numbers).enumerate() {
        let Some(field) = dom.element(id) else {
            continue;
        };
        if index == THREADS {
            put(&field, "max", slots);
        }
        match kind(&field) {
            Kind::Check => put(&field, "checked", number > 0),
            Kind::Time => put(&field, VALUE_AS_NUMBER, f64::from(number) * MINUTE_MS),
            Kind::Number if index == MEMORY && number == 0 => put(&field, VALUE, ""),
            Kind::Number if index == DATA_CAP => {
                put(
                    &field,
                    VALUE,
                    settings
                        .data_cap_kb
                        .map_or_else(String::new, format::megabytes),
                );
            }
            Kind::Number if index == THREADS && number == 0 => put(&field, VALUE, slots),
            Kind::Number => put(&field, VALUE, number),
        }
    }
    show_slider_values(dom);
}

/// Reads the form. `before` are the previous settings.
pub(super) fn read(dom: &Dom, before: &Settings, slots: u16) -> Settings {
    let read = |id| dom.element(id).map_or(0, |field| number_in(&field));
    let mut numbers = FIELDS.map(read);
    numbers[THREADS] = before.threads_meant(numbers[THREADS], slots);
    let data_cap = dom.element(FIELDS[DATA_CAP]);
    Settings {
        data_cap_kb: data_cap.and_then(|it| data_cap_in(&it, before.data_cap_kb)),
        ..Settings::of(numbers)
    }
}

/// Reads the data limit, in kB. Only an empty field lifts it: text that is no number leaves it as it was `before`.
fn data_cap_in(field: &Element, before: Option<u32>) -> Option<u32> {
    let validity = property(field, "validity");
    if validity.and_then(|it| property(&it, "badInput")) == Some(JsValue::TRUE) {
        return before;
    }
    let typed = number(field, VALUE_AS_NUMBER);
    typed.map(|mb| (mb * f64::from(KB_PER_MB)).round() as u32)
}

/// Shows the sliders' current values as text.
pub(super) fn show_slider_values(dom: &Dom) {
    for (id, output_id) in SLIDER_OUTPUTS {
        let value = dom
            .element(id)
            .and_then(|it| property(&it, VALUE)?.as_string());
        dom.set_text(output_id, &value.unwrap_or_default());
    }
}

enum Kind {
    Check,
    Time,
    Number,
}

fn kind(field: &Element) -> Kind {
    let kind = property(field, "type").and_then(|it| it.as_string());
    match kind.as_deref() {
        Some("checkbox") => Kind::Check,
        Some("time") => Kind::Time,
        Some(_) | None => Kind::Number,
    }
}

/// Reads an input as a number. An empty or invalid one gives 0.
fn number_in(field: &Element) -> u32 {
    let number = || number(field, VALUE_AS_NUMBER).unwrap_or(0.0);
    match kind(field) {
        Kind::Check => (property(field, "checked") == Some(JsValue::TRUE)).into(),
        Kind::Time => (number() / MINUTE_MS) as u32,
        Kind::Number => number() as u32,
    }
}

pub(super) fn put(field: &Element, name: &str, value: impl Into<JsValue>) {
    // If this fails, the input keeps its value.
    let _ = Reflect::set(field, &name.into(), &value.into());
}
