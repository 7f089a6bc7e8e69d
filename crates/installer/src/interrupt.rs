//! Signal handling during a run: Ctrl-C, `kill` and terminal hangup.
//!
//! An interrupt fails the current step, and the run is rolled back as after any other error. A hangup stops nothing: an
//! operator who lost the connection still wants the run to finish.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use anyhow::{Result, ensure};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag;

static REQUESTED: OnceLock<Arc<AtomicBool>> = OnceLock::new();

/// Installs signal handlers, so that no signal stops a step halfway.
pub(crate) fn install_handlers() -> io::Result<()> {
    let requested = REQUESTED.get_or_init(Arc::default);
    for signal in [SIGINT, SIGTERM] {
        flag::register(signal, Arc::clone(requested))?;
    }
    flag::register(SIGHUP, Arc::default())?;
    Ok(())
}

/// Whether an interrupt was received.
pub(crate) fn is_requested() -> bool {
    let requested = REQUESTED.get();
    requested.is_some_and(|requested| requested.load(Ordering::Relaxed))
}

/// Fails if an interrupt was received.
pub(crate) fn check() -> Result<()> {
    ensure!(!is_requested(), "interrupted");
    Ok(())
}
