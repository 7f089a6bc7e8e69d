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

mod root {
    use testkit::SmallDisk;

    use super::*;

    #[test]
    fn read_only_home_needs_only_a_data_directory() -> Result<()> {
        let home = Home::new()?;
        let _disk = SmallDisk::mount(&home.at("home"), "size=1m,ro")?;
        let command = |words: &str| {
            let mut command = home.command(words);
            command.env("HOME", home.at("home"));
            command
        };
        let refused = String::from_utf8(command("up").output()?.stderr)?;
        assert!(refused.contains("--data-dir"), "{refused}");

        let up = Up::start(command("up --threads 1 --data-dir data"))?;
        fs::write(home.at("times.js"), "export default (item) => item.n * 14;")?;
        let mut map = command("map times.js --grid n=1..3");
        map.env("CLUSTER_HOST", up.after("CLUSTER_HOST="))
            .env("CLIENT_API_KEY", up.after("CLIENT_API_KEY="));
        assert!(succeeded(map.output()?).contains("42"));
        Ok(())
    }

    #[test]
    fn nearly_full_disk_is_named_at_the_start_and_no_script_waits_for_it() -> Result<()> {
        let home = Home::new()?;
        let _disk = SmallDisk::mount(&home.at("data"), "size=900m")?;
        let up = Up::start(home.command("up --no-worker --data-dir data"))?;
        fs::write(home.at("times.js"), "export default (item) => item.n * 14;")?;
        let script =
            "import cluster_client as it; print(it.ClusterExecutor().submit(abs, 1).result())";
        let mut python = home.command_of("timeout".into(), "60 python3 -c");
        let sources = artifacts::root().join("clients/python/src");
        let ended = python.arg(script).env("PYTHONPATH", sources).output()?;
        assert_eq!(ended.status.code(), Some(1), "{ended:?}");
        for said in [
            &up.printed,
            &home.fails("map times.js --grid n=1..3"),
            &String::from_utf8(ended.stderr)?,
        ] {
            assert!(
                said.contains(" MB free, and the server always leaves 1."),
                "{said}"
            );
        }
        Ok(())
    }
}
