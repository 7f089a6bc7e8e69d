//! `deploy/setup_vps.sh` on a machine without build tools.

use anyhow::{Result, ensure};

use crate::vps::{APP_DIR, Vps};

const SCRIPT: &str = include_str!("../../../../deploy/setup_vps.sh");
/// The script's path in a clone whose owner has no Rust toolchain.
const SCRIPT_PATH: &str = "/srv/clone/deploy/setup_vps.sh";

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn setup_script_reports_missing_tools_or_uses_a_binary() -> Result<()> {
    let vps = Vps::with_nginx()?;
    vps.machine.shell("mkdir -p /srv/clone/deploy")?;
    std::fs::write(vps.machine.file(SCRIPT_PATH), SCRIPT)?;
    vps.machine.shell(&format!(
        "chmod 755 {SCRIPT_PATH}; chown -R daemon /srv/clone"
    ))?;
    let run = |arguments: &[&str]| vps.machine.run(SCRIPT_PATH, arguments);

    let helped = run(&["--help"])?;
    ensure!(
        helped.is_ok && helped.stdout.contains("docs/OPERATIONS.md"),
        "{helped:?}"
    );
    let refused = run(&["--domain", "localhost"])?;
    ensure!(
        !refused.is_ok
            && refused
                .stderr
                .contains("is missing, and is needed to build"),
        "{refused:?}"
    );
    let binary = format!("--binary={}", vps.binary());
    let installed = run(&[&binary, "--domain=localhost"])?;
    ensure!(installed.is_ok, "{installed:?}");
    ensure!(installed.stdout.contains("http://localhost/cluster"));

    // Once the server is installed, the script shows its full help.
    ensure!(run(&["--help"])?.stdout.contains("--uninstall"));
    let removed = run(&["--uninstall", "--delete-data"])?;
    ensure!(removed.is_ok, "{removed:?}");
    ensure!(!vps.machine.file(APP_DIR).exists());
    Ok(())
}
