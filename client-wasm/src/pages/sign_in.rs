//! The sign-in page, which takes the API key or its word list.

use leptos::ev::SubmitEvent;
use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::browser;
use crate::components::busy::busy_button;
use crate::components::field::{error_message, text, truth};
use crate::form::typed_key;
use crate::inputs::Inputs;
use crate::navigation;
use crate::state::{Access, Key};
use crate::storage;
use crate::store::Store;

const WHICH_KEY: &str = "Enter your API key, or the words that encode it. Whoever runs this cluster gives you one. \
    If that is you, open the link that “cluster up” printed, or enter the server's CLIENT_API_KEY.";

/// The server's bare address leads to this page, also for visitors who have no key.
#[component]
fn ForVolunteers() -> impl IntoView {
    let (title, about, action, class) = match storage::has_volunteered() {
        true => (
            "Welcome back",
            "This device has lent computing time here before.",
            "Continue as a volunteer",
            "button primary",
        ),
        false => (
            "Here to help?",
            "This server runs computing jobs in the browsers of volunteers. They need an invite, but no key.",
            "Learn more and join",
            "button",
        ),
    };
    view! {
        <section class="narrow" aria-labelledby="volunteer-title">
            <h2 id="volunteer-title" prop:textContent=title></h2>
            <p class="hint" prop:textContent=about></p>
            <div class="actions">
                <a id="volunteer" class=class href="worker" prop:textContent=action></a>
            </div>
        </section>
    }
}

#[component]
pub(crate) fn SignIn() -> impl IntoView {
    let store = expect_context::<Store>();
    let key = RwSignal::new(String::new());
    let is_busy = RwSignal::new(false);
    let is_shown = RwSignal::new(false);
    let is_remembered = RwSignal::new(false);
    let typed_before = expect_context::<Inputs>();
    let kind = text(move || Some(if is_shown.get() { "text" } else { "password" }.to_owned()));
    let error = store.select(|state| match &state.access {
        Access::Out(why) => why.clone(),
        Access::Returning | Access::In(_) => None,
    });
    let submit = move |event: SubmitEvent| {
        event.prevent_default();
        let typed = key.with_untracked(|key| typed_key(key).to_owned());
        if typed.is_empty() || is_busy.get_untracked() {
            browser::focus("key");
            return;
        }
        is_busy.set(true);
        spawn_local(async move {
            navigation::sign_in(
                store,
                typed_before,
                Key(typed),
                is_remembered.get_untracked(),
            )
            .await;
            if is_busy.try_set(false).is_none() && store.key().is_none() {
                browser::focus("key");
            }
        });
    };
    Effect::new(move |_| browser::focus("key"));
    view! {
        <main>
            <ForVolunteers/>
            <section class="narrow" aria-labelledby="sign-in-title">
                <h2 id="sign-in-title" prop:textContent="Sign in"></h2>
                <p class="hint" prop:textContent=WHICH_KEY></p>
                <form on:submit=submit>
                    // Password managers need a user name to store the key under.
                    <input
                        class="visually-hidden"
                        type="text"
                        name="username"
                        autocomplete="username"
                        prop:defaultValue="cluster client"
                        readonly
                        tabindex="-1"
                        aria-hidden="true"
                    />
                    <label for="key" prop:textContent="API key or its words"></label>
                    <input
                        id="key"
                        type=kind
                        autocomplete="current-password"
                        spellcheck="false"
                        required
                        aria-invalid=truth(move || error.with(Option::is_some))
                        aria-describedby="key-error"
                        bind:value=key
                    />
                    <label class="check">
                        <input id="show-key" type="checkbox" on:change=move |_| is_shown.update(|it| *it = !*it)/>
                        "Show it"
                    </label>
                    <label class="check">
                        <input id="remember" type="checkbox" on:change=move |_| is_remembered.update(|it| *it = !*it)/>
                        "Remember it on this device"
                    </label>
                    <div class="actions">
                        {busy_button("sign-in", "Sign in", is_busy)}
                    </div>
                    {error_message("key-error", error)}
                </form>
            </section>
        </main>
    }
}
