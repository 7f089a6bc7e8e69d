//! `migrate` and `drain`, as operators type them.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::postgres::Postgres;
use testkit::{ApiClient, Ended, ServerSetup};

use super::Nodes;
use crate::cluster::setup;

fn refused(ended: &Ended, why: &str) {
    assert!(!ended.status.success(), "{ended:?}");
    assert_eq!(ended.stderr.trim(), format!("cluster-server: {why}"));
}

fn done(setup: ServerSetup, prefix: &str) -> Result<()> {
    let ended = setup.run_until_exit()?;
    ensure!(ended.status.success(), "{ended:?}");
    ensure!(ended.stdout.starts_with(prefix), "{ended:?}");
    Ok(())
}

/// Returns the job and dataset lists.
fn stored(api: &ApiClient) -> Result<(Value, Value)> {
    let mut jobs = api.get("/api/jobs")?.body["jobs"].clone();
    let items = api.get("/api/datasets")?.body;
    ensure!(jobs.as_array().is_some_and(|it| it.len() == 2), "{jobs}");
    for job in jobs.as_array_mut().into_iter().flatten() {
        // A restore changes `updatedAt` of unfinished jobs.
        job["updatedAt"].take();
    }
    Ok((jobs, items))
}

#[test]
fn migrate_round_trips_between_sqlite_and_postgres() -> Result<()> {
    let postgres = Postgres::start();
    let (url, data) = (postgres.create_database()?, TempDir::new()?);
    let in_file = || setup(&data);
    let shared = || Ok::<_, anyhow::Error>(setup(&data)?.env("DATABASE_URL", &url));
    refused(
        &in_file()?.arg("migrate").run_until_exit()?,
        "set DATABASE_URL to the PostgreSQL database, like postgres://USER:PASSWORD@HOST/DATABASE",
    );
    let directory = data.path().display();
    refused(
        &shared()?.arg("migrate").run_until_exit()?,
        &format!(
            "there is no database in the data directory {directory}; set DATA_DIR (--data-dir) to that of the server"
        ),
    );

    let mut server = in_file()?.start()?;
    let api = server.api();
    let items = api.post("/api/datasets", &json!([{"n": 1}, {"n": 2}]))?;
    let items = items.body["dataset"]
        .as_str()
        .context("a dataset")?
        .to_owned();
    api.post(
        "/api/jobs/run",
        &json!({"code": "return item.n", "items": items}),
    )?;
    api.post(
        "/api/jobs/run",
        &json!({"code": "return 1", "name": "Grüße \u{1f600}"}),
    )?;
    let before = stored(&api)?;
    let busy = shared()?.arg("migrate").run_until_exit()?;
    ensure!(
        busy.stderr
            .contains("another server uses the data directory"),
        "{busy:?}"
    );
    server.stop()?;

    done(
        shared()?.arg("migrate"),
        "Moved 2 jobs with 0 completed shards",
    )?;
    refused(
        &shared()?.arg("migrate").run_until_exit()?,
        "the database of DATABASE_URL already contains jobs, workers or invites; use an empty database",
    );
    let mut server = shared()?.start()?;
    assert_eq!(stored(&server.api())?, before);
    server.stop()?;

    let file = data.path().join("back.db");
    let back = || Ok::<_, anyhow::Error>(shared()?.arg("migrate").arg("--back").arg(&file));
    done(back()?, "Moved 2 jobs with 0 completed shards")?;
    refused(
        &back()?.run_until_exit()?,
        &format!("{} exists; choose another name", file.display()),
    );
    done(in_file()?.arg("restore").arg(&file), "")?;
    let server = in_file()?.start()?;
    assert_eq!(stored(&server.api())?, before);
    Ok(())
}

#[test]
fn drain_requires_a_running_node_and_another_to_take_over() -> Result<()> {
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let elsewhere = TempDir::new()?;
    let nobody = setup(&elsewhere)?.env("DATABASE_URL", &nodes.url);
    refused(
        &nobody.arg("drain").run_until_exit()?,
        "no server runs on this data directory with the database of DATABASE_URL; set DATA_DIR (--data-dir) to that of the server",
    );
    for server in &mut nodes.servers[1..] {
        server.stop()?;
    }
    refused(
        &nodes.setup(0)?.arg("drain").run_until_exit()?,
        "no other server shares the database to take over the workers; start one first, or just stop this one, which loses nothing",
    );
    ensure!(nodes.servers[0].is_running()?, "it goes on");
    Ok(())
}
