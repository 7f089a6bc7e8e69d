//! Browser APIs: time, random numbers, focus, files and the URL.

use std::time::Duration;

use js_sys::Promise;
use shared::group::GroupName;
use shared::time::UnixMillis;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{Blob, DragEvent, File, HtmlAnchorElement, HtmlElement, HtmlInputElement, Url};

use crate::route::Route;

/// Time that the browser gets to start a download before the object URL is revoked.
const SAVING: Duration = Duration::from_secs(60);
pub(crate) const UNSAVED: &str = "The browser could not save the file.";

pub(crate) fn now() -> UnixMillis {
    UnixMillis(js_sys::Date::now() as u64)
}

/// Returns a random number in 0..1. It is not cryptographically secure.
pub(crate) fn random() -> f64 {
    js_sys::Math::random()
}

/// Waits for `duration`, or longer in a background tab, whose timers are throttled.
pub(crate) async fn sleep(duration: Duration) {
    let ms = i32::try_from(duration.as_millis()).unwrap_or(i32::MAX);
    let timer = Promise::new(&mut |resolve, _| {
        // Without a window nothing is left to wake up for.
        let _ = web_sys::window().map(|window| {
            window.set_timeout_with_callback_and_timeout_and_arguments_0(&resolve, ms)
        });
    });
    // It never rejects.
    let _ = JsFuture::from(timer).await;
}

/// Focuses the element `id`, after opening the `<details>` around it.
pub(crate) fn focus(id: &str) {
    if let Some(element) = html_element(id) {
        if let Ok(Some(fold)) = element.closest("details") {
            // This fails only for an invalid attribute name.
            let _ = fold.set_attribute("open", "");
        }
        // If the element is not focusable, the focus stays where it was.
        let _ = element.focus();
    }
}

/// Like [`focus`], for an element that a change of state is about to render.
pub(crate) async fn focus_when_rendered(id: &str) {
    sleep(Duration::ZERO).await;
    focus(id);
}

/// Returns the file selected in the file input `id`.
pub(crate) fn chosen_file(id: &str) -> Option<File> {
    file_field(id)?.files()?.get(0)
}

/// Puts the files of a drop event into the file input `id`.
pub(crate) fn take_dropped(event: &DragEvent, id: &str) {
    let files = event.data_transfer().and_then(|dropped| dropped.files());
    if let Some(field) = file_field(id).filter(|_| files.is_some()) {
        field.set_files(files.as_ref());
    }
}

/// Clears the file input `id`. Otherwise choosing the same file again fires no `change` event, even if it was edited.
pub(crate) fn forget_file(id: &str) {
    if let Some(field) = file_field(id) {
        field.set_value("");
    }
}

/// Returns the value of the input or `<select>` `id`.
pub(crate) fn value_of(id: &str) -> String {
    let value = html_element(id).and_then(|it| js_sys::Reflect::get(&it, &"value".into()).ok());
    value.and_then(|it| it.as_string()).unwrap_or_default()
}

/// Creates an input that is not yet part of the page.
pub(crate) fn new_input(attributes: &[(&str, &str)]) -> Option<HtmlInputElement> {
    let input = document()?.create_element("input").ok()?;
    for (name, value) in attributes {
        input.set_attribute(name, value).ok()?;
    }
    input.dyn_into().ok()
}

fn file_field(id: &str) -> Option<HtmlInputElement> {
    html_element(id)?.dyn_into().ok()
}

/// Whether the event's target is an `<input>` element.
pub(crate) fn is_in_line(event: &web_sys::Event) -> bool {
    let target = event.target();
    target.is_some_and(|target| target.has_type::<HtmlInputElement>())
}

pub(crate) fn set_title(title: &str) {
    if let Some(document) = document() {
        document.set_title(title);
    }
}

/// Calls a method without arguments on the element `id`, if the browser has it.
pub(crate) fn invoke(id: &str, method: &str) {
    invoke_with(id, method, &JsValue::UNDEFINED);
}

/// Scrolls just far enough to show the element `id`, once it has been rendered.
pub(crate) fn reveal(id: &'static str) {
    let options = js_sys::JSON::parse(r#"{"block":"nearest"}"#).unwrap_or_default();
    leptos::prelude::request_animation_frame(move || {
        _ = invoke_with(id, "scrollIntoView", &options)
    });
}

fn invoke_with(id: &str, method: &str, argument: &JsValue) -> Option<JsValue> {
    let element = html_element(id)?;
    let method: js_sys::Function = js_sys::Reflect::get(&element, &method.into())
        .ok()?
        .dyn_into()
        .ok()?;
    method.call1(&element, argument).ok()
}

pub(crate) fn encoded(component: &str) -> String {
    js_sys::encode_uri_component(component).into()
}

/// Builds a query, with its `?`, from the parameters that are not empty.
pub(crate) fn query(parameters: &[(&str, &str)]) -> String {
    let mut query = String::new();
    for (name, value) in parameters.iter().filter(|it| !it.1.is_empty()) {
        query.push(if query.is_empty() { '?' } else { '&' });
        query += &format!("{name}={}", encoded(value).replace("%20", "+"));
    }
    query
}

/// Returns a parameter of the query in `address`; empty if it is missing.
pub(crate) fn parameter(address: &str, name: &str) -> String {
    let mut pairs = address.split_once('?').unwrap_or_default().1.split('&');
    let value = pairs
        .find_map(|it| it.strip_prefix(name)?.strip_prefix('='))
        .unwrap_or_default()
        .replace('+', " ");
    js_sys::decode_uri_component(&value).map_or(value, String::from)
}

pub(crate) fn is_hidden() -> bool {
    document().is_some_and(|document| document.hidden())
}

/// Downloads `blob` as a file called `name`.
pub(crate) fn save(blob: &Blob, name: &str) -> Result<(), JsValue> {
    let document = document().ok_or(JsValue::NULL)?;
    let url = Url::create_object_url_with_blob(blob)?;
    let link: HtmlAnchorElement = document.create_element("a")?.dyn_into()?;
    link.set_href(&url);
    link.set_download(name);
    link.click();
    wasm_bindgen_futures::spawn_local(async move {
        sleep(SAVING).await;
        // If this fails, the URL is released when the page closes.
        let _ = Url::revoke_object_url(&url);
    });
    Ok(())
}

/// Returns the URL fragment, including the `#`.
pub(crate) fn fragment() -> String {
    let location = web_sys::window().map(|window| window.location());
    let fragment = location.and_then(|location| location.hash().ok());
    fragment.unwrap_or_default()
}

/// Navigates to a view, which fires `hashchange` as a link would.
pub(crate) fn go(route: Route) {
    if let Some(window) = web_sys::window() {
        // This fails only for an invalid URL.
        let _ = window.location().set_hash(&route.to_string());
    }
}

/// Replaces the address and its history entry without a `hashchange` event.
pub(crate) fn replace_url(url: &str) {
    if let Some(history) = web_sys::window().and_then(|window| window.history().ok()) {
        // Only an address of another origin is rejected.
        let _ = history.replace_state_with_url(&JsValue::NULL, "", Some(url));
    }
}

/// Returns the URL of a view. It includes the path, because `<base>` would resolve a bare `#…` to another page.
pub(crate) fn address(route: Route) -> String {
    // Another page that shows a view names the dashboard's address.
    if let Some(dashboard) = document().and_then(|it| it.body()?.get_attribute("data-client")) {
        return format!("{dashboard}#{route}");
    }
    let location = web_sys::window().map(|window| window.location());
    let path = location.as_ref().and_then(|it| it.pathname().ok());
    let query = location.as_ref().and_then(|it| it.search().ok());
    let (path, query) = (path.unwrap_or_default(), query.unwrap_or_default());
    format!("{path}{query}#{route}")
}

/// Returns the URL of a view for one group of devices, or for none.
pub(crate) fn group_address(route: Route, group: Option<&GroupName>) -> String {
    address(route) + &query(&[("group", group.map_or("", GroupName::as_str))])
}

/// Returns the group that the current URL names.
pub(crate) fn named_group() -> Option<GroupName> {
    parameter(&fragment(), "group").parse().ok()
}

pub(crate) fn scroll_up() {
    if let Some(window) = web_sys::window() {
        window.scroll_to_with_x_and_y(0.0, 0.0);
    }
}

fn document() -> Option<web_sys::Document> {
    web_sys::window()?.document()
}

pub(crate) fn html_element(id: &str) -> Option<HtmlElement> {
    document()?.get_element_by_id(id)?.dyn_into().ok()
}
