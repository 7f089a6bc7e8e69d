//! The root component: header, navigation and the current view.

use leptos::prelude::*;
use leptos::task::spawn_local;
use wasm_bindgen::JsCast;
use web_sys::CustomEvent;

use crate::browser;
use crate::components::field::{flag, text};
use crate::drafts;
use crate::inputs::Inputs;
use crate::navigation;
use crate::pages::sign_in::SignIn;
use crate::pages::views;
use crate::route::Route;
use crate::state::{Access, Event};
use crate::status_text;
use crate::storage;
use crate::store::Store;

#[component]
pub(crate) fn App() -> impl IntoView {
    let store = Store::new();
    provide_context(store);
    let typed = Inputs::default();
    provide_context(typed);
    drafts::save_changes(typed);
    store.apply(Event::Navigated(Route::of(&browser::fragment())));
    if !navigation::sign_in_from_address(store, typed)
        && let Some(key) = storage::load_key()
    {
        spawn_local(navigation::resume_with(store, typed, key));
    }

    window_event_listener_untyped("hashchange", move |_| {
        navigation::on_navigation(store, typed)
    });
    // Scripts dispatch this event when the server rejects the key.
    window_event_listener_untyped("refused", move |event| {
        let why = event.unchecked_into::<CustomEvent>().detail().as_string();
        store.discard_key(why.unwrap_or_default());
    });
    let is_in = store.select(|state| state.key().map(|_| String::new()));
    let is_returning = store.select(|state| (state.access == Access::Returning).then(String::new));
    let background_error = store.select(|state| state.background_error.clone());
    let sign_out = move |_| {
        store.sign_out();
        typed.close();
    };
    let title = store.select(|state| Some(status_text::title(state)));
    Effect::new(move |_| browser::set_title(&title.get().unwrap_or_default()));
    let route = store.select(|state| state.route);
    let is_out = flag(move || is_in.with(Option::is_none));
    let holder = store.select(|state| state.key().map(|_| status_text::holder(state)));
    let links: Vec<AnyView> = Route::MAIN
        .into_iter()
        .map(|to| {
            let current = text(move || (route.get().main() == to).then(|| "page".to_owned()));
            let is_denied = flag(move || holder.with(|_| !store.peek(|state| state.may(to.needs()))));
            view! {
                <a hidden=is_denied id=format!("to-{to}") href=browser::address(to) aria-current=current>{to.name()}</a>
            }
            .into_any()
        })
        .collect();
    view! {
        <header id="top">
            <h1 prop:textContent="Cluster"></h1>
            <nav id="views" aria-label="Views" hidden=is_out>{links}</nav>
            <span class="hint" id="role" prop:textContent=holder></span>
            <button id="sign-out" hidden=is_out on:click=sign_out>"Sign out"</button>
        </header>
        {move || match (is_in.with(Option::is_some), is_returning.with(Option::is_some)) {
            (true, _) => views::shown(route.get()),
            (false, true) => view! { <main><p class="hint center" prop:textContent="Signing in …"></p></main> }.into_any(),
            (false, false) => view! { <SignIn/> }.into_any(),
        }}
        <div id="trouble" role="status"><p prop:textContent=background_error></p></div>
    }
}
