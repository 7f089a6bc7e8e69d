//! `cluster up` on unusual hosts.

use super::*;

#[test]
fn worker_starts_after_a_new_host_name_and_with_a_long_tmpdir() -> Result<()> {
    let home = Home::new()?;
    let profile = home.at(".local/share/cluster/up/browser");
    fs::create_dir_all(&profile)?;
    symlink("former-name-4242", profile.join("SingletonLock"))?;
    let temporary = home.at("scratch/job-20270105-000123/task-0001/of-a-batch-system");
    fs::create_dir_all(&temporary)?;
    let mut command = home.command("up --threads 1");
    command.env("TMPDIR", temporary);
    let up = Up::start(command)?;
    assert!(!up.printed.contains("No worker"), "{}", up.printed);
    assert!(home.run("submit --a 2 --b 40").contains("42"));
    Ok(())
}
