//! The form fields for a job's group, visibility, verifiers and purpose.

use http_api::GroupList;
use leptos::prelude::*;

use crate::api::Submission;
use crate::components::elements::el;
use crate::components::field::{Fields, dynamic, flag, text};
use crate::components::polled::{Polled, SLOWLY};
use crate::form::Field;

/// These fields have the same ids in both forms, so only the `form` that is shown renders them.
pub(crate) fn audience_fields(fields: Fields, form: Submission) -> AnyView {
    let is_shown = flag(move || fields.typed.kind.get() == form);
    dynamic(move || is_shown.get().map(|_| row(fields)))
}

/// Renders the sentences that say who will see the data.
pub(crate) fn audience_notice(fields: Fields) -> AnyView {
    el("p.hint.audience")
        .live_text(text(move || Some(fields.typed.draft().audience())))
        .view()
}

fn row(fields: Fields) -> AnyView {
    let groups = Polled::<GroupList>::new("api/groups".into(), || SLOWLY);
    let has_group = flag(move || !fields.typed.field(Field::Group).with(String::is_empty));
    let visibility = fields.choice(
        Field::Private,
        "Visible to",
        &[("", "you, admins, read keys"), ("true", "you and admins")],
    );
    el("div.row")
        .child(group_choice(
            fields,
            groups,
            Field::Group,
            ["Runs on", "every device"],
        ))
        .child(el("div").live("hidden", has_group).child(visibility))
        .child(group_choice(
            fields,
            groups,
            Field::VerifyOn,
            ["Results are verified by", "no group"],
        ))
        .child(fields.line(Field::Purpose, "Purpose, shown to volunteers", ""))
        .view()
}

fn group_choice(
    fields: Fields,
    groups: Polled<GroupList>,
    field: Field,
    [label, none]: [&'static str; 2],
) -> AnyView {
    let options = move || {
        let chosen = fields.typed.field(field).get();
        let mut options = vec![(String::new(), none.to_owned())];
        for group in groups.get().iter().flat_map(|it| &it.groups) {
            let words = format!("group {} ({} connected)", group.name, group.workers);
            options.push((group.name.to_string(), words));
        }
        // A group that is not listed stays chosen, so that its job never goes to every device.
        if !options.iter().any(|(name, _)| *name == chosen) {
            options.push((chosen.clone(), format!("group {chosen}")));
        }
        options
    };
    fields.changing_choice(field, label, Box::new(options))
}
