//! Network requests made by a tab, including its frames and its runtime.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::connection::lock;

/// The URLs that a tab has requested since [`Requests::watch`]. Clones share the list.
#[derive(Debug, Clone, Default)]
pub(crate) struct Requests {
    is_watched: Arc<AtomicBool>,
    addresses: Arc<Mutex<Vec<String>>>,
}

impl Requests {
    /// Turns on recording for frames and workers that attach from now on.
    pub(crate) fn watch(&self) {
        self.is_watched.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_watched(&self) -> bool {
        self.is_watched.load(Ordering::Relaxed)
    }

    pub(crate) fn push(&self, address: &str) {
        lock(&self.addresses).push(address.to_owned());
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        lock(&self.addresses).clone()
    }
}
