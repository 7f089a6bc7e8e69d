//! The wheels, installed by a normal user who has Python and a browser, but no Rust or Node.

use std::fs;
use std::time::Instant;

use anyhow::Result;
use testkit::BootedMachine;

use crate::packages;

#[test]
#[ignore = "needs built packages; `cargo xtask package --try` runs it"]
fn pip_installs_a_local_cluster() -> Result<()> {
    // A disposable copy of the host, for its Python and Chromium.
    let machine = BootedMachine::boot()?;
    machine.shell(&format!(
        "rm -f /usr/bin/node /usr/bin/npm /usr/bin/cargo /usr/bin/rustc
         useradd --create-home newcomer
         cp '{}'/*.whl /home/newcomer",
        packages()?.display()
    ))?;
    let program = machine.file("/home/newcomer/first_result.py");
    fs::write(program, include_str!("first_result.py"))?;
    let as_user = |script: &str| {
        machine.shell(&format!(
            "cd /home/newcomer
             runuser --user newcomer -- env PATH=/usr/bin CLUSTER_LOCAL_ONLY=1 PYTHON_PACKAGES_URL=off sh -ec '{script}'"
        ))
    };
    as_user("python3 -m venv venv")?;

    let start = Instant::now();
    // The environment is not activated, so the client must find the programs without the PATH.
    as_user("venv/bin/pip install --no-index --find-links . \"cluster-client[local]\"")?;
    let installed = start.elapsed();
    as_user("venv/bin/python first_result.py")?;
    let total = start.elapsed();
    println!(
        "from pip install to the first result: {total:.1?}, of which pip took {installed:.1?}"
    );
    Ok(())
}
