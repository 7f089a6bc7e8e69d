//! Programs that the tests need. Missing ones are installed where that is possible.

use anyhow::{Context, Result, ensure};
use devenv::BrowserKind;

use crate::{axe, clients, deploy_matrix, old_clients, package, python_wheels, tools};

/// For the tests of the server, the store and the parsers.
pub(super) fn for_server() -> Result<()> {
    ensure!(
        tools::ensure_node()?,
        "the tests need Node 20 or newer: install it"
    );
    ensure!(
        tools::ensure_faketime()?,
        "the server tests need libfaketime to set the clock: install `faketime`"
    );
    ensure!(
        tools::ensure_pebble()?,
        "the HTTPS tests need Pebble as their certificate authority: install `pebble`"
    );
    ensure!(
        tools::ensure_postgres()?,
        "the store tests need the PostgreSQL programs: install `postgresql`"
    );
    ensure!(
        tools::ensure_pgbouncer()?,
        "the store tests need PgBouncer and OpenSSL: install `pgbouncer` and `openssl`"
    );
    ensure!(
        tools::ensure_valgrind()?,
        "the parser tests need Valgrind to count instructions: install `valgrind`"
    );
    Ok(())
}

/// For `cargo xtask check`.
pub(super) fn for_check() -> Result<()> {
    for_server()?;
    tools::ensure_wasm_target()?;
    ensure!(
        tools::ensure_systemd_analyze()?,
        "the installer tests need systemd-analyze: install `systemd`"
    );
    browser(BrowserKind::Chromium)
}

/// For the whole suite.
pub(super) fn for_everything() -> Result<()> {
    for_check()?;
    browser(BrowserKind::Firefox)?;
    axe::ensure()?;
    clients::ensure()?;
    python_wheels::ensure()?;
    old_clients::ensure()?;
    package::ensure_judge()?;
    package::ensure_wheel_tools()?;
    deploy_matrix::prepare_usual()
}

fn browser(kind: BrowserKind) -> Result<()> {
    let found = tools::ensure_browser(kind)?;
    found.with_context(|| format!("the browser tests need it: {}", kind.how_to_get()))?;
    Ok(())
}
