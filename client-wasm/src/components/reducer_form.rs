//! The fields of a job's reducer.

use leptos::prelude::*;

use crate::api::Submission;
use crate::components::field::{Fields, dynamic};
use crate::form::Field;

const REDUCERS: &[(&str, &str)] = &[
    ("sum", "added up"),
    ("mean", "averaged"),
    ("count", "counted"),
    ("collect", "collected"),
    ("top", "ranked, greatest first"),
    ("bottom", "ranked, least first"),
    ("first", "searched for a hit"),
    ("min", "the least number"),
    ("max", "the greatest number"),
    ("histogram", "a histogram"),
];

/// The fields of the parameters have the same ids in both forms, so only the `form` that is shown renders them.
pub(crate) fn reducer_fields(fields: Fields, reducer: Field, form: Submission) -> AnyView {
    let inputs = dynamic(move || {
        let inputs = parameters(&fields.typed.field(reducer).get()).iter();
        // Each input is built again, because one that is updated in place would stay bound to its earlier field.
        let inputs =
            inputs.map(|&(field, label)| dynamic(move || Some(fields.line(field, label, ""))));
        (fields.typed.kind.get() == form).then(|| Vec::from_iter(inputs).into_any())
    });
    vec![fields.choice(reducer, "Results are", REDUCERS), inputs].into_any()
}

fn parameters(reducer: &str) -> &'static [(Field, &'static str)] {
    match reducer {
        "sum" => &[(Field::SumFields, "Fields to add (* = all)")],
        "mean" => &[(Field::SumFields, "Fields to average (* = all)")],
        "min" | "max" => &[(Field::ExtremeField, "Field to compare")],
        "top" | "bottom" => &[
            (Field::ExtremeField, "Field to compare"),
            (Field::Count, "Results to keep"),
        ],
        "histogram" => &[
            (Field::ExtremeField, "Field to count"),
            (Field::From, "From"),
            (Field::To, "To"),
            (Field::Bins, "Bins"),
        ],
        _ => &[],
    }
}
