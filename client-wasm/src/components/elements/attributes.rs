//! A list of attributes of any type.
//!
//! Leptos has one, `Vec<AnyAttribute>`, but it links `innerHTML`, which the page builder rejects for Trusted Types.

use leptos::attr::any_attribute::{AnyAttribute, AnyAttributeState};
use leptos::attr::{Attribute, NextAttribute};
use web_sys::Element;

/// Attributes, properties and listeners, each with its name.
#[derive(Clone, Default)]
pub(super) struct Attributes(pub(super) Vec<(&'static str, AnyAttribute)>);

impl Attribute for Attributes {
    const MIN_LENGTH: usize = 0;

    type State = (Element, Vec<(&'static str, AnyAttributeState)>);
    type AsyncOutput = Self;
    type Cloneable = Self;
    type CloneableOwned = Self;

    fn build(self, element: &Element) -> Self::State {
        let built = self
            .0
            .into_iter()
            .map(|(name, it)| (name, it.build(element)));
        (element.clone(), built.collect())
    }

    fn rebuild(self, state: &mut Self::State) {
        for (name, _) in state.1.drain(..) {
            // This fails only for an invalid attribute name.
            let _ = state.0.remove_attribute(name);
        }
        *state = self.build(&state.0);
    }

    fn into_cloneable(self) -> Self {
        self
    }

    fn into_cloneable_owned(self) -> Self {
        self
    }

    // Only server-side rendering calls the remaining methods.

    fn html_len(&self) -> usize {
        0
    }

    fn to_html(self, _: &mut String, _: &mut String, _: &mut String, _: &mut String) {}

    fn hydrate<const FROM_SERVER: bool>(self, element: &Element) -> Self::State {
        self.build(element)
    }

    fn dry_resolve(&mut self) {}

    async fn resolve(self) -> Self {
        self
    }
}

impl NextAttribute for Attributes {
    type Output<Next: Attribute> = (Self, Next);

    fn add_any_attr<Next: Attribute>(self, next: Next) -> (Self, Next) {
        (self, next)
    }
}
