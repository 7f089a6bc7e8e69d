//! Something that few may do at the same time for the same subject, while others wait in a line of that subject.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Who waits here has a connection, and those are bounded.
#[derive(Debug)]
pub struct KeyedSemaphore<S, const AT_ONCE: usize>(Mutex<HashMap<S, Arc<Semaphore>>>);

impl<S, const AT_ONCE: usize> Default for KeyedSemaphore<S, AT_ONCE> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<S: Eq + Hash, const AT_ONCE: usize> KeyedSemaphore<S, AT_ONCE> {
    /// Waits for a place, which is had until it is dropped.
    pub async fn enter(&self, subject: S) -> OwnedSemaphorePermit {
        let place = self.line(subject).acquire_owned().await;
        place.expect("the semaphore is never closed")
    }

    fn line(&self, subject: S) -> Arc<Semaphore> {
        let mut lines = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !lines.contains_key(&subject) {
            lines.retain(|_, line| Arc::strong_count(line) > 1);
        }
        let line = lines.entry(subject);
        Arc::clone(line.or_insert_with(|| Arc::new(Semaphore::new(AT_ONCE))))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn so_many_are_at_one_subject_and_those_of_another_pass_who_waits() {
        let lines = KeyedSemaphore::<&str, 2>::default();
        let (first, _second) = (lines.enter("ada").await, lines.enter("ada").await);
        assert!(lines.enter("ada").now_or_never().is_none());
        assert!(lines.enter("ben").now_or_never().is_some());
        drop(first);
        assert!(lines.enter("ada").now_or_never().is_some());
    }
}
