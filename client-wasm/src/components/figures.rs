//! Named values in large type.

use crate::components::elements::{Element, el};
use crate::headline::{Figure, MAX_LARGE_CHARS};

pub(crate) fn figures(figures: &[Figure]) -> Element {
    let pair = |figure: &Figure| {
        let value =
            sized("dd", &figure.value).set("title", figure.exact.clone().unwrap_or_default());
        el("div").child(el("dt").text(&figure.name)).child(value)
    };
    el("dl.headline").children(figures.iter().map(pair).collect())
}

/// Renders a value as large as its length allows.
pub(crate) fn sized(selector: &str, value: &str) -> Element {
    let length = value.chars().count();
    let class = if length > MAX_LARGE_CHARS {
        "mono"
    } else {
        "large"
    };
    el(&format!("{selector}.{class}"))
        .style(format!("--length:{}", length.max(1)))
        .text(value)
}
