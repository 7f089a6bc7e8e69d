//! Detection of this browser's WebAssembly features and JIT compiler, and the memory of languages that it cannot run.

use std::rc::Rc;

use js_sys::{Promise, Uint8Array, WebAssembly};
use shared::features::{Feature, FeatureSet};
use shared::language::Language;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, spawn_local};

use super::event::{Emit, Event};

#[wasm_bindgen]
extern "C" {
    /// In `pages/file-cache.js`.
    #[wasm_bindgen(js_name = wasUnsupported)]
    fn was_unsupported(language: &str) -> Promise;
    #[wasm_bindgen(js_name = storeUnsupported)]
    fn store_unsupported(language: &str);

    /// In `pages/jit-probe.js`.
    #[wasm_bindgen(js_name = lacksJit)]
    fn lacks_jit() -> Promise;
}

const HEADER: &[u8] = b"\0asm\x01\0\0\0";

/// Detects each feature by validating a minimal module that uses it.
pub(super) fn detect() -> FeatureSet {
    let is_supported = |feature: &Feature| {
        let module = [HEADER, sections_using(*feature)].concat();
        WebAssembly::validate(&Uint8Array::from(&module[..])).unwrap_or(false)
    };
    FeatureSet::new(false, Feature::ALL.into_iter().filter(is_supported))
}

/// Emits [`Event::NoJit`] if the browser turns out to only interpret, which takes about a second.
pub(super) fn probe_jit(emit: &Emit) {
    let emit = Rc::clone(emit);
    spawn_local(async move {
        if JsFuture::from(lacks_jit())
            .await
            .is_ok_and(|it| it.is_truthy())
        {
            emit(Event::NoJit);
        }
    });
}

pub(super) fn remember_unsupported(language: Language) {
    store_unsupported(language.title());
}

/// Emits each language that failed to start on an earlier visit, with the same browser and runtimes.
pub(super) fn recall_unsupported(emit: &Emit) {
    let emit = Rc::clone(emit);
    spawn_local(async move {
        for language in Language::ALL.into_iter().filter(|it| it.needs_runtime()) {
            let stored = JsFuture::from(was_unsupported(language.title())).await;
            if stored.is_ok_and(|it| it.is_truthy()) {
                emit(Event::Unsupported(language));
            }
        }
    });
}

const fn sections_using(feature: Feature) -> &'static [u8] {
    match feature {
        // (type (func (result v128)))
        Feature::Simd => b"\x01\x05\x01\x60\0\x01\x7b",
        // (func (param v128) (result v128) (i8x16.relaxed_swizzle (local.get 0) (local.get 0)))
        Feature::RelaxedSimd => b"\x01\x06\x01\x60\x01\x7b\x01\x7b\x03\x02\x01\0\x0a\x0b\x01\x09\0\x20\0\x20\0\xfd\x80\x02\x0b",
        // (type (func (param exnref)))
        Feature::Exceptions => b"\x01\x05\x01\x60\x01\x69\0",
        // (func (return_call 0))
        Feature::TailCalls => b"\x01\x04\x01\x60\0\0\x03\x02\x01\0\x0a\x06\x01\x04\0\x12\0\x0b",
        // (type (struct))
        Feature::Gc => b"\x01\x03\x01\x5f\0",
        // (memory i64 0)
        Feature::Memory64 => b"\x05\x03\x01\x04\0",
        // (memory 0) (memory 0)
        Feature::MultiMemory => b"\x05\x05\x02\0\0\0\0",
    }
}
