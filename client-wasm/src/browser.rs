//! Browser APIs: time, random numbers, focus, files and the URL.

use std::time::Duration;

use js_sys::Promise;
use shared::time::UnixMillis;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{Blob, DragEvent, File, HtmlAnchorElement, HtmlElement, HtmlInputElement, Url};

use crate::route::Route;

/// How long the browser is given to begin saving a file before its bytes are let go.
const SAVING: Duration = Duration::from_secs(60);

/// This device's wall time.
pub(crate) fn now() -> UnixMillis {
    UnixMillis(js_sys::Date::now() as u64)
}

/// A number in 0..1; not for secrets.
pub(crate) fn draw() -> f64 {
    js_sys::Math::random()
}

/// Ends after `duration`; later in a tab that is not in view.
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

/// Moves the keyboard to the element `id`, and scrolls no further than to show it. What it is folded
/// into is unfolded.
pub(crate) fn focus(id: &str) {
    if let Some(element) = html_element(id) {
        if let Ok(Some(fold)) = element.closest("details") {
            // Only a name that no attribute can have is refused.
            let _ = fold.set_attribute("open", "");
        }
        // An element that cannot take it leaves it where it was.
        let _ = element.focus();
    }
}

/// The file that was chosen in the field `id`.
pub(crate) fn chosen_file(id: &str) -> Option<File> {
    file_field(id)?.files()?.get(0)
}

/// Puts a file that was dropped elsewhere into the field `id`.
pub(crate) fn take_dropped(event: &DragEvent, id: &str) {
    let files = event.data_transfer().and_then(|dropped| dropped.files());
    if let Some(field) = file_field(id).filter(|_| files.is_some()) {
        field.set_files(files.as_ref());
    }
}

/// Empties the field `id`: browsers say nothing where the file is chosen that was chosen before, though it may
/// have changed.
pub(crate) fn forget_file(id: &str) {
    if let Some(field) = file_field(id) {
        field.set_value("");
    }
}

fn file_field(id: &str) -> Option<HtmlInputElement> {
    html_element(id)?.dyn_into().ok()
}

/// Whether the keyboard is in a field of one line.
pub(crate) fn is_in_line(event: &web_sys::Event) -> bool {
    let target = event.target();
    target.is_some_and(|target| target.has_type::<HtmlInputElement>())
}

/// The title of the tab.
pub(crate) fn set_title(title: &str) {
    if let Some(document) = document() {
        document.set_title(title);
    }
}

/// Saves `blob` as a file called `name`.
///
/// # Errors
/// What the browser threw.
pub(crate) fn save(blob: &Blob, name: &str) -> Result<(), JsValue> {
    let document = document().ok_or(JsValue::NULL)?;
    let url = Url::create_object_url_with_blob(blob)?;
    let link: HtmlAnchorElement = document.create_element("a")?.dyn_into()?;
    link.set_href(&url);
    link.set_download(name);
    link.click();
    wasm_bindgen_futures::spawn_local(async move {
        sleep(SAVING).await;
        // What cannot be let go is let go with the page.
        let _ = Url::revoke_object_url(&url);
    });
    Ok(())
}

/// What stands behind the `#` of the address, with it.
pub(crate) fn fragment() -> String {
    let location = web_sys::window().map(|window| window.location());
    let fragment = location.and_then(|location| location.hash().ok());
    fragment.unwrap_or_default()
}

/// Goes to a view: the browser tells of it as if a link had been followed.
pub(crate) fn go(route: Route) {
    if let Some(window) = web_sys::window() {
        // Only an address that is none is refused.
        let _ = window.location().set_hash(&route.to_string());
    }
}

/// Replaces the address and its history entry with that of a view, without a `hashchange` event.
pub(crate) fn replace_address(route: Route) {
    if let Some(history) = web_sys::window().and_then(|window| window.history().ok()) {
        // Only an address of another origin is rejected.
        let _ = history.replace_state_with_url(&JsValue::NULL, "", Some(&address(route)));
    }
}

/// The address of a view. The page's base makes a mere `#…` one of another page.
pub(crate) fn address(route: Route) -> String {
    let location = web_sys::window().map(|window| window.location());
    let path = location.as_ref().and_then(|it| it.pathname().ok());
    let query = location.as_ref().and_then(|it| it.search().ok());
    let (path, query) = (path.unwrap_or_default(), query.unwrap_or_default());
    format!("{path}{query}#{route}")
}

/// As where a page begins.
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
