//! An element builder with a single Rust type.
//!
//! Each `view!` has a type of its own, and adds kilobytes to the page. Views that are built here share their code.

mod attributes;

use std::sync::Arc;

use leptos::attr::any_attribute::{AnyAttribute, IntoAnyAttribute};
use leptos::attr::custom::custom_attribute;
use leptos::prelude::*;
use leptos::tachys::html::property::prop;
use leptos::{ev, html, svg};

use attributes::Attributes;

use crate::components::field::{Text, dynamic, flag, text, truth};

pub(crate) struct Element {
    tag: String,
    attributes: Attributes,
    text: Option<String>,
    children: Vec<AnyView>,
}

/// Starts an element from a selector of the form `tag#id.class.class`.
pub(crate) fn el(selector: &str) -> Element {
    let (name, classes) = selector.split_once('.').unwrap_or((selector, ""));
    let (tag, id) = name.split_once('#').unwrap_or((name, ""));
    let mut element = Element {
        // Leptos updates an element in place only if this equals its `tagName`.
        tag: tag.to_ascii_uppercase(),
        attributes: Attributes::default(),
        text: None,
        children: Vec::new(),
    };
    for (name, value) in [("id", id), ("class", &classes.replace('.', " "))] {
        if !value.is_empty() {
            element = element.set(name, value);
        }
    }
    element
}

impl Element {
    pub(crate) fn set(self, name: &'static str, value: impl Into<String>) -> Self {
        self.with(name, custom_attribute(name, value.into()).into_any_attr())
    }

    pub(crate) fn live(self, name: &'static str, value: Text) -> Self {
        self.with(name, custom_attribute(name, value).into_any_attr())
    }

    pub(crate) fn live_property(self, name: &'static str, value: Text) -> Self {
        self.with(name, prop(name, value).into_any_attr())
    }

    /// Binds a boolean property, such as `checked`. Browsers read the empty string as false.
    pub(crate) fn live_switch(
        self,
        name: &'static str,
        is_on: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Self {
        self.live_property(
            name,
            text(move || Some(if is_on() { "on" } else { "" }.into())),
        )
    }

    pub(crate) fn shown_if(self, is_shown: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        self.live("hidden", flag(move || !is_shown()))
    }

    /// Binds a link's address, and hides the link while it has none.
    pub(crate) fn leading_to(self, address: Text) -> Self {
        self.live("href", address)
            .shown_if(move || address.with(Option::is_some))
    }

    /// Sets the property, because the page's CSP forbids the attribute.
    pub(crate) fn style(self, css: String) -> Self {
        self.with("style", prop("style", css).into_any_attr())
    }

    pub(crate) fn on(
        self,
        event: &'static str,
        listener: impl FnMut(web_sys::Event) + 'static,
    ) -> Self {
        let listener: Box<dyn FnMut(web_sys::Event)> = Box::new(listener);
        self.with(
            event,
            ev::on(ev::Custom::new(event), listener).into_any_attr(),
        )
    }

    /// Sets the whole content. Text nodes would go stale when the browser translates the page.
    pub(crate) fn text(mut self, text: impl Into<String>) -> Self {
        self.text = Some(text.into());
        self
    }

    pub(crate) fn live_text(self, text: Text) -> Self {
        self.text("").live_property("textContent", text)
    }

    pub(crate) fn child(mut self, child: impl Into<AnyView>) -> Self {
        self.children.push(child.into());
        self
    }

    pub(crate) fn children(self, children: Vec<Self>) -> Self {
        children.into_iter().fold(self, Self::child)
    }

    pub(crate) fn optional(self, child: Option<Self>) -> Self {
        child.into_iter().fold(self, Self::child)
    }

    pub(crate) fn view(self) -> AnyView {
        // These need the namespace of SVG.
        match self.tag.as_str() {
            "SVG" => {
                return svg::svg()
                    .add_any_attr(self.attributes)
                    .child(self.children)
                    .into_any();
            }
            "PATH" => return svg::path().add_any_attr(self.attributes).into_any(),
            _ => {}
        }
        let element = html::custom(self.tag);
        match self.text {
            Some(text) => element
                .prop("textContent", text)
                .add_any_attr(self.attributes)
                .into_any(),
            None => element
                .add_any_attr(self.attributes)
                .child(self.children)
                .into_any(),
        }
    }

    fn with(mut self, name: &'static str, attribute: AnyAttribute) -> Self {
        self.attributes.0.push((name, attribute));
        self
    }
}

impl From<Element> for AnyView {
    fn from(element: Element) -> Self {
        element.view()
    }
}

/// Starts a view's main section, whose heading takes the focus after navigation.
pub(crate) fn titled(title: &str) -> Element {
    let heading = el("h2#view-title").set("tabindex", "-1").text(title);
    el("section")
        .set("aria-labelledby", "view-title")
        .child(heading)
}

/// Starts a section with a heading, which may have a control beside it.
pub(crate) fn card(id: &str, title: &str, control: Option<Element>) -> Element {
    let heading = el("div.heading")
        .child(el(&format!("h2#{id}-title")).text(title))
        .optional(control);
    el("section")
        .set("id", id)
        .set("aria-labelledby", format!("{id}-title"))
        .child(heading)
}

pub(crate) fn fold(selector: &str, summary: &str) -> Element {
    el(selector).child(el("summary").text(summary))
}

/// Starts a region that the keyboard can scroll.
pub(crate) fn scrolling(selector: &str, label: &str) -> Element {
    el(selector)
        .set("tabindex", "0")
        .set("role", "region")
        .set("aria-label", label)
}

/// Like [`scrolling`], for a text that is no landmark of the page.
pub(crate) fn block(selector: &str, label: &str) -> Element {
    el(selector)
        .set("tabindex", "0")
        .set("role", "group")
        .set("aria-label", label)
}

pub(crate) fn labelled(id: &str, label: &str, input: Element) -> Element {
    el("div")
        .child(el("label").set("for", id).text(label))
        .child(input.set("id", id))
}

pub(crate) fn option(value: &str, label: &str) -> Element {
    el("option").set("value", value).text(label)
}

/// Renders a view once each time that `is_shown` becomes true.
pub(crate) fn when(
    is_shown: impl Fn() -> bool + Send + Sync + 'static,
    render: impl Fn() -> Element + Send + 'static,
) -> AnyView {
    let is_shown = flag(is_shown);
    dynamic(move || is_shown.get().map(|_| untrack(&render).view()))
}

/// Renders a view once for each distinct key, and moves it when the keys change.
pub(crate) fn keyed(
    keys: impl Fn() -> Option<Vec<String>> + Send + 'static,
    render: impl Fn(String) -> Option<AnyView> + Send + Sync + 'static,
) -> AnyView {
    keyed_list(
        Box::new(move || keys().unwrap_or_default()),
        Arc::new(render),
    )
}

/// Takes boxed closures, so that `For` is instantiated only once.
fn keyed_list(
    keys: Box<dyn Fn() -> Vec<String> + Send>,
    render: Arc<dyn Fn(String) -> Option<AnyView> + Send + Sync>,
) -> AnyView {
    view! { <For each=keys key=String::clone children=move |key| render(key)/> }.into_any()
}

pub(crate) fn alert(error: Text) -> Element {
    el("p.error.alert").set("role", "alert").live_text(error)
}

pub(crate) fn link(selector: &str, address: String) -> Element {
    el(selector).set("href", address)
}

pub(crate) fn button(selector: &str, label: &str, press: impl Fn() + 'static) -> Element {
    el(selector)
        .set("type", "button")
        .text(label)
        .on("click", move |_| press())
}

/// Renders a table whose rows become cards on a phone. A column of buttons has an empty heading.
pub(crate) fn table(id: &str, heads: &[&str], rows: Vec<Vec<Element>>) -> Element {
    let views = |cells: Vec<Element>| cells.into_iter().map(Element::view).collect();
    let rows = rows.into_iter().map(|cells| table_row(heads, views(cells)));
    table_with_body(id, heads, el("tbody").children(rows.collect()))
}

pub(crate) fn table_with_body(id: &str, heads: &[&str], body: Element) -> Element {
    let head = heads.iter().map(|&name| match name {
        "" => el("td"),
        _ => el("th").set("scope", "col").text(name),
    });
    el("table.list")
        .set("id", id)
        .child(el("thead").child(el("tr").children(head.collect())))
        .child(body)
}

pub(crate) fn table_row(heads: &[&str], cells: Vec<AnyView>) -> Element {
    let cell = |(content, &name): (AnyView, &&str)| match name.is_empty() || name == heads[0] {
        true => el("td").child(content),
        false => el("td").set("data-label", name).child(content),
    };
    el("tr").children(cells.into_iter().zip(heads).map(cell).collect())
}

/// Ends a row of a table that has the attribute `data-dense` with the button that expands it. Until then, the row keeps to one line, or two on a phone,
/// and hides its elements of the class `more`.
pub(crate) fn expandable_row(row: Element, name: Text) -> Element {
    let is_open = RwSignal::new(false);
    let toggle = button("button.expand", "", move || {
        is_open.set(!is_open.get_untracked())
    })
    .live(
        "aria-label",
        text(move || Some(format!("Details of {}", name.get()?))),
    )
    .live("aria-expanded", truth(move || is_open.get()));
    row.live("data-brief", flag(move || !is_open.get()))
        .child(el("td.expander").child(toggle))
}
