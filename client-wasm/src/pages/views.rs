//! The view for each route.

use leptos::prelude::*;

use crate::components::elements::{el, titled};
use crate::components::field::flag;
use crate::components::new_job::NewJob;
use crate::components::part::part;
use crate::inputs::Inputs;
use crate::pages::{devices, groups, job, keys, script};
use crate::route::Route;
use crate::state::State;
use crate::store::Store;

pub(crate) fn shown(route: Route) -> AnyView {
    let store = expect_context::<Store>();
    if !store.peek(|state| state.may(route.needs())) {
        let (needed, own) = (route.needs(), store.peek(State::role));
        let why = format!(
            "This view needs a key with the role {needed}, and yours has the role {own}. Ask an admin for one."
        );
        return el("main").child(unavailable(route, why)).view();
    }
    match route {
        Route::Home => alone("home"),
        Route::New => view! { <main><NewJob/></main> }.into_any(),
        Route::CloneJob(_) => {
            // The job replaces all fields, so they appear only once it has arrived.
            let Inputs {
                is_cloned,
                clone_error,
                ..
            } = expect_context();
            let is_cloned = flag(move || is_cloned.get());
            let content = move || match is_cloned.get() {
                Some(_) => match clone_error.get_untracked() {
                    Some(why) => unavailable(route, why),
                    None => view! { <NewJob/> }.into_any(),
                },
                None => view! { <p class="hint center" prop:textContent="Loading the job …"></p> }
                    .into_any(),
            };
            view! { <main>{content}</main> }.into_any()
        }
        Route::Jobs => alone("jobs"),
        Route::Job(id) => job::page(id),
        Route::Script(id) => script::page(id),
        Route::Devices => el("main").child(devices::sections()).view(),
        Route::Groups => groups::page(),
        Route::Keys => keys::page(),
        Route::Invites => alone("invites"),
        Route::Room => alone("room"),
    }
}

/// Renders a page that consists of one JavaScript view.
fn alone(name: &'static str) -> AnyView {
    view! { <main>{part(name, String::new())}</main> }.into_any()
}

fn unavailable(route: Route, why: String) -> AnyView {
    titled(route.name())
        .child(el("p#unavailable").text(why))
        .view()
}
