//! The section of a form that shows its equivalent commands.

use http_api::Connection;
use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::commands;
use crate::components::copy::copy_button;
use crate::components::elements::{Element, block, el, fold};
use crate::components::field::{Text, text};
use crate::components::polled::{ON_DEMAND, Polled};
use crate::invite::is_loopback;
use crate::local_run::with_packages;
use crate::store::Store;

/// Renders the section and its two commands, with these ids. `request` is `None` while the form is invalid, and `input`
/// is as for [`commands::cluster`].
pub(crate) fn equivalent_commands(
    [id, cluster_id, curl_id]: [&'static str; 3],
    request: Text,
    input: Vec<(&'static str, String)>,
) -> Element {
    let store = expect_context::<Store>();
    let (was_opened, completed) = (RwSignal::new(false), RwSignal::new(None::<String>));
    Effect::new(move |_| {
        match was_opened
            .get()
            .then(|| request.get())
            .flatten()
            .zip(store.key())
        {
            None => completed.set(None),
            Some((typed, key)) => spawn_local(async move {
                let body = with_packages(typed.clone(), &key).await;
                if request.try_get_untracked() == Some(Some(typed)) {
                    completed.set(Some(body));
                }
            }),
        }
    });
    let connection = Polled::<Connection>::new("api/connection".into(), || ON_DEMAND);
    // On the server's own machine, plain HTTP needs no fingerprint.
    let pinned = text(move || {
        let is_local = host().is_some_and(|it| it.starts_with("http:") && is_loopback(&it));
        connection.get()?.pinned_url.clone().filter(|_| !is_local)
    });
    let command = |id, title, content| {
        el("div")
            .shown_if(move || completed.with(Option::is_some))
            .child(
                el("div.row-end")
                    .child(el("h3").text(title))
                    .child(copy_button(id, title)),
            )
            .child(block("pre", title).set("id", id).live_text(content))
    };
    fold(
        &format!("details#{id}.fold.commands"),
        "The same from a terminal",
    )
    .on("toggle", move |_| was_opened.set(true))
    .child(el("p.hint").text("Both read your API key from the variable CLIENT_API_KEY."))
    .child(
        el("p.hint")
            .text("Something in the form is still missing.")
            .shown_if(move || completed.with(Option::is_none)),
    )
    .child(command(
        cluster_id,
        "With the cluster command",
        text(move || Some(commands::cluster(&completed.get()?, &input, &pinned.get().or_else(host)?))),
    ))
    .child(command(
        curl_id,
        "With curl",
        text(move || Some(commands::curl(&completed.get()?, &host()?))),
    ))
    .child(
        el("p.hint")
            .text("For this server's self-signed certificate, curl needs HTTPS and --cacert with a copy of that certificate.")
            .shown_if(move || completed.with(Option::is_some) && pinned.with(Option::is_some)),
    )
}

fn host() -> Option<String> {
    Some(document().base_uri().ok()??.trim_end_matches('/').into())
}
