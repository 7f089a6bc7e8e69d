//! The commands: a file for each kind of thing that they are about, and a line for each in the list.

mod bench;
mod doctor;
mod invite;
mod invites;
mod jobs;
mod join;
mod key;
mod keys;
mod login;
mod manual;
mod map;
mod results;
mod retry;
mod run;
mod run_js;
mod secrets;
mod submit;
mod top;
mod workers;

use crate::entry::Entry;

/// In the order of the help, which begins with [`LATER`].
pub(crate) fn all() -> impl Iterator<Item = &'static Entry> {
    LATER.iter().chain(FIRST)
}

pub(crate) const LATER: &[Entry] = &[
    map::MAP,
    run::RUN,
    results::RESULTS,
    retry::RETRY,
    login::LOGIN,
    join::JOIN,
    keys::KEYS,
    top::TOP,
];

/// Those of the first release, whose customs scripts know.
const FIRST: &[Entry] = &[
    submit::SUBMIT,
    run_js::RUN_JS,
    jobs::JOBS,
    jobs::WATCH,
    jobs::PAUSE,
    jobs::RESUME,
    jobs::CANCEL,
    jobs::STOP_ALL,
    invite::INVITE,
    invites::INVITES,
    invites::REVOKE_INVITE,
    workers::WORKERS,
    workers::DRAIN,
    workers::DISCONNECT,
    workers::BAN,
    workers::UNBAN,
    doctor::DOCTOR,
    bench::BENCH,
    secrets::GEN_SECRETS,
    key::TOKEN_MNEMONIC,
    key::MNEMONIC_TOKEN,
    manual::MANUAL,
];
