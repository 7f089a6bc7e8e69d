//! An operator's full workflow, from installation to uninstallation.

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::{ApiClient, Browser, BrowserKind, WorkerTab};

use crate::vps::{APP_DIR, JOB_LIMIT, SERVICE, URL, Vps, other_version};

#[tokio::test]
async fn install_rotate_upgrade_rollback_and_uninstall() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let before = vps.traces()?;

    // Install with one command.
    let report = vps.install(&[])?;
    vps.check_site()?;
    assert_eq!(report["url"], URL);
    let api = vps.api()?;

    // A volunteer and a job, through nginx.
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::join(&browser, &api.invite_url()?).await?;
    let sum = api.add(2, 40)?;
    assert_eq!(api.result(&sum, JOB_LIMIT).await?, json!(42));

    // A second run changes nothing.
    let again = vps.install(&["--rotate-client-key", "0"])?;
    assert_eq!(again["changes"], json!([]), "{again:#}");

    // Rotate the key; the old one stays valid for now.
    let old_key = vps.key()?;
    let rotated = vps.install(&[])?;
    assert_ne!(vps.key()?, old_key);
    let api = vps.api()?;
    for key in [vps.key()?, old_key] {
        let checked = ApiClient::new(api.base(), key).get("/api/auth/check")?;
        assert_eq!(checked.status, 200);
    }
    let text = format!("{report}{again}{rotated}");
    ensure!(!text.contains(&vps.key()?), "a key is in a report");

    // Upgrade while the volunteer is connected.
    let newer = "/root/cluster-server";
    other_version(&vps, newer)?;
    let updated = vps.deploy(&["--binary", newer, "--rotate-client-key", "0"])?;
    assert_eq!(updated["ok"], true, "{updated:#}");
    let links = || {
        vps.machine
            .shell(&format!("readlink {APP_DIR}/current {APP_DIR}/previous"))
    };
    let after_update = links()?;
    let job = api.add(20, 3)?;
    assert_eq!(api.result(&job, JOB_LIMIT).await?, json!(23));
    assert_eq!(api.job(&sum)?["result"], 42, "earlier jobs are kept");

    // Roll back.
    let rolled_back = vps.deploy(&["--rollback"])?;
    assert_eq!(rolled_back["ok"], true, "{rolled_back:#}");
    let mut swapped: Vec<&str> = after_update.lines().collect();
    swapped.reverse();
    assert_eq!(links()?.lines().collect::<Vec<_>>(), swapped);
    let job = api.add(1, 1)?;
    assert_eq!(api.result(&job, JOB_LIMIT).await?, json!(2));
    tab.wait_for_state(&["idle"], JOB_LIMIT).await?;
    browser.close().await?;

    // Uninstalling from an unrelated directory is rejected.
    let wrong = vps.deploy(&["--uninstall", "--delete-data", "--app-dir", "/srv/shop"])?;
    assert_eq!(wrong["ok"], false, "{wrong:#}");
    vps.check_site()?;

    // Skipping the question deletes no data.
    let kept = vps.deploy(&["--uninstall", "--yes", "--dry-run"])?;
    assert!(
        kept.to_string().contains("jobs and secrets are still in"),
        "{kept:#}"
    );

    // Uninstalling leaves nothing behind.
    let removed = vps.deploy(&["--uninstall", "--delete-data"])?;
    assert_eq!(removed["ok"], true, "{removed:#}");
    vps.check_site()?;
    assert_eq!(vps.traces()?, before);
    let state = vps.machine.run("systemctl", &["is-active", SERVICE])?;
    assert_eq!(state.stdout.trim(), "inactive");
    Ok(())
}
