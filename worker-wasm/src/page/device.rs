//! Device facts that the browser reports. Each may be missing.

use js_sys::{Date, Function, Promise, Reflect};
use shared::browser::{self, Browser, Engine};
use shared::wire::DeviceFacts;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::JsFuture;
use web_sys::{EventTarget, VisibilityState, Window};

/// Reads a property that `web_sys` or some browsers lack; `None` if it is null or undefined.
pub(super) fn property(object: &JsValue, name: &str) -> Option<JsValue> {
    let value = Reflect::get(object, &name.into()).ok()?;
    (!value.is_null() && !value.is_undefined()).then_some(value)
}

pub(super) fn number(object: &JsValue, name: &str) -> Option<f64> {
    property(object, name)?.as_f64().filter(|it| it.is_finite())
}

fn text(object: &JsValue, name: &str, most: usize) -> Option<String> {
    let text = property(object, name)?.as_string()?;
    Some(text.chars().take(most).collect())
}

/// Returns the `BatteryManager`, if the browser has that API.
pub(super) async fn battery(window: &Window) -> Option<JsValue> {
    let navigator = JsValue::from(window.navigator());
    let ask: Function = property(&navigator, "getBattery")?.dyn_into().ok()?;
    let promise: Promise = ask.call0(&navigator).ok()?.dyn_into().ok()?;
    JsFuture::from(promise).await.ok()
}

/// Calls `changed` when the connection, battery or visibility changes. Slots and pause rules depend on those.
pub(super) fn watch(window: &Window, battery: Option<&JsValue>, changed: &Function) {
    let listen = |target: Option<JsValue>, event: &str| {
        if let Some(target) = target.and_then(|it| it.dyn_into::<EventTarget>().ok()) {
            // If this fails, the slots just stay as they are.
            let _ = target.add_event_listener_with_callback(event, changed);
        }
    };
    listen(property(&window.navigator(), "connection"), "change");
    listen(battery.cloned(), "levelchange");
    listen(battery.cloned(), "chargingchange");
    listen(window.document().map(JsValue::from), "visibilitychange");
}

pub(super) fn facts(window: &Window, battery: Option<&JsValue>) -> DeviceFacts {
    let navigator = JsValue::from(window.navigator());
    let connection = property(&navigator, "connection").unwrap_or_default();
    let battery = battery.cloned().unwrap_or_default();
    let visibility = window.document().map(|it| it.visibility_state());
    DeviceFacts {
        hardware_concurrency: number(&navigator, "hardwareConcurrency").map(|count| count as u32),
        device_memory_gb: number(&navigator, "deviceMemory"),
        effective_type: text(&connection, "effectiveType", 16),
        downlink_mbps: number(&connection, "downlink"),
        rtt_ms: number(&connection, "rtt"),
        save_data: property(&connection, "saveData").and_then(|it| it.as_bool()),
        platform: text(&navigator, "platform", 120),
        visibility: visibility.map(|it| {
            let is_visible = it == VisibilityState::Visible;
            if is_visible { "visible" } else { "hidden" }.into()
        }),
        battery_level: number(&battery, "level"),
        charging: property(&battery, "charging").and_then(|it| it.as_bool()),
        mobile: is_mobile(&navigator),
        secure_context: window.is_secure_context(),
    }
}

/// Whether the device is a phone. Tablets that identify as desktops count as desktops, since they have the CPU cores.
fn is_mobile(navigator: &JsValue) -> bool {
    let hint = property(navigator, "userAgentData").and_then(|it| property(&it, "mobile"));
    hint.and_then(|it| it.as_bool())
        .unwrap_or_else(|| is_one_of(navigator, &["Mobi", "Android", "iPhone", "iPad"]))
}

/// Whether the system suspends a page that is not in front, as on phones and tablets. An iPad claims to be a Mac, which
/// has no touch screen.
pub(super) fn works_only_in_front(window: &Window) -> bool {
    let navigator = window.navigator();
    let has_touch = number(&navigator, "maxTouchPoints") > Some(1.0);
    is_mobile(&navigator)
        || is_one_of(&navigator, &["Android"])
        || (has_touch && is_one_of(&navigator, &["Macintosh"]))
}

/// Whether the device is a tablet or a Chromebook. Tablets often claim to run a desktop system, but have a touch screen.
pub(super) fn is_light(window: &Window) -> bool {
    let navigator = window.navigator();
    let has_touch = number(&navigator, "maxTouchPoints") > Some(1.0);
    is_one_of(&navigator, &["CrOS", "Android"])
        || (has_touch && !is_one_of(&navigator, &["Windows"]))
}

/// Whether the browser is a 32-bit program. Firefox mostly says so. Chromium claims a 64-bit system everywhere, but its
/// strings are limited to less than 2^28 characters.
pub(super) fn is_32_bit(window: &Window) -> bool {
    let navigator = window.navigator();
    let is_firefox_on_windows =
        is_one_of(&navigator, &["Firefox/"]) && is_one_of(&navigator, &["Windows"]);
    let platform = text(&navigator, "platform", 120).unwrap_or_default();
    ["i686", "armv7", "armv8l"]
        .iter()
        .any(|it| platform.contains(it))
        || (is_firefox_on_windows && !is_one_of(&navigator, &["Win64"]))
        || has_short_strings()
}

/// Whether a string of 2^28 characters is too long. Engines join strings without copying them, so this takes no memory.
fn has_short_strings() -> bool {
    let concat = property(&js_sys::Object::get_prototype_of(&"".into()), "concat");
    concat
        .and_then(|it| it.dyn_into::<Function>().ok())
        .is_some_and(|concat| {
            let doubled =
                (0..28).try_fold(JsValue::from("x"), |text, _| concat.call1(&text, &text));
            doubled.is_err()
        })
}

/// Whether the page may be in an in-app browser. Android's identify themselves; on iOS many do not, so all count.
pub(super) fn may_be_in_app_browser(window: &Window) -> bool {
    is_one_of(&window.navigator(), &["; wv)", "iPhone", "iPad"])
}

pub(super) fn is_webkit(window: &Window) -> bool {
    text(&window.navigator(), "userAgent", 512).is_some_and(|it| browser::is_webkit(&it))
}

/// Versions of Safari, each with the path of a function that came only with the next one.
const SAFARI_LACKS: [(u16, &str); 3] = [
    (15, "Array.prototype.toSorted"),
    (16, "URL.canParse"),
    (17, "document.startViewTransition"),
];

/// Returns the browser. An old WebKit is dated by its features, because browsers on iOS misstate its version.
pub(super) fn browser(window: &Window) -> Option<Browser> {
    let lacks = |path: &str| {
        let found = path
            .split('.')
            .try_fold(JsValue::from(window), |object, name| {
                property(&object, name)
            });
        found.is_none()
    };
    let dated = SAFARI_LACKS.into_iter().find(|(_, path)| lacks(path));
    match dated.filter(|_| is_webkit(window)) {
        Some((major, _)) => Some(Browser {
            engine: Engine::Safari,
            major,
        }),
        None => Browser::from_user_agent(&text(&window.navigator(), "userAgent", 512)?),
    }
}

/// Whether the browser is known to get no more security updates.
pub(super) fn is_outdated(window: &Window) -> bool {
    browser(window).is_some_and(|it| it.is_outdated(Date::new_0().get_full_year()))
}

/// Whether the user agent string contains one of `marks`.
fn is_one_of(navigator: &JsValue, marks: &[&str]) -> bool {
    text(navigator, "userAgent", 512)
        .is_some_and(|agent| marks.iter().any(|mark| agent.contains(mark)))
}
