//! Endurance test of long-lived tabs under repeated sleep, network outages, server crashes and misbehaving
//! jobs. No result is lost or counted twice, and a tab's memory does not grow.
//!
//! `ENDURANCE_SEC` sets the duration.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use testkit::WorkerTab;

use crate::cable::{Cable, Old};
use crate::cluster::{AWAY, Cluster, INVITE_SECRET, JOB_LIMIT, invite_that_ends_in, single, text};
use crate::memory_use::MemoryUse;

/// The default minimum duration. The test also runs until each event has occurred once.
const SECONDS: u64 = 30;
/// Rounds before the memory baseline is taken.
const WARM_UP: usize = 3;
const SHARDS: u64 = 400;
const ASLEEP: Duration = Duration::from_millis(1_500);
/// The time that a device needs to detect a silently dropped connection.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(110);

/// A disruption during a sharded job.
#[derive(Debug, Clone, Copy)]
enum Event {
    DeviceSleeps,
    NetworkAway,
    NetworkChanges,
    ServerStalls,
    ServerDies,
    InviteReplaced,
    TabHidden,
    SandboxKilled,
    Spinner,
    Thrower,
    Bomb,
    Reload,
    NetworkForgets,
}

/// The last event is slow, so it runs only if `ENDURANCE_SEC` exceeds the default.
const EVENTS: [Event; 13] = [
    Event::DeviceSleeps,
    Event::NetworkAway,
    Event::NetworkChanges,
    Event::ServerStalls,
    Event::ServerDies,
    Event::InviteReplaced,
    Event::TabHidden,
    Event::SandboxKilled,
    Event::Spinner,
    Event::Thrower,
    Event::Bomb,
    Event::Reload,
    Event::NetworkForgets,
];

#[tokio::test(flavor = "multi_thread")]
async fn unattended_tabs_lose_no_results_and_leak_no_memory() -> Result<()> {
    let seconds = std::env::var("ENDURANCE_SEC").ok();
    let seconds = seconds.map_or(Ok(SECONDS), |text| text.parse())?;
    let started = Instant::now();
    let events = EVENTS.len() - usize::from(seconds <= SECONDS);
    let mut cluster = Cluster::start_with(|setup| {
        let setup = setup.env("RECLAIM_SEC", "1");
        setup.env("WORKER_INVITE_SECRET", INVITE_SECRET)
    })
    .await?;
    let cable = Cable::to(cluster.server.base()).await?;
    let tabs = join_two(&cluster, &cable).await?;
    let mut baseline = None;
    let mut round = 0;
    while round < events + WARM_UP || started.elapsed() < Duration::from_secs(seconds) {
        if round == WARM_UP {
            baseline = Some(MemoryUse::by(tabs[1].page()).await?);
        }
        let event = EVENTS[round % events];
        let result = play(&mut cluster, &cable, &tabs, round as u64, event).await;
        result.with_context(|| format!("round {round}, {event:?}"))?;
        round += 1;
    }
    let baseline = baseline.expect("there are more rounds than those to warm up");
    let end = MemoryUse::by(tabs[1].page()).await?;
    println!(
        "{round} rounds in {:?}: {baseline:?} to {end:?}",
        started.elapsed()
    );
    baseline.check_growth(end)?;
    for tab in &tabs {
        tab.check_console(AWAY)?;
    }
    cluster.close().await
}

/// Each job has a new executor. Unlike [`MemoryUse`], this measurement forces no garbage collection.
#[tokio::test(flavor = "multi_thread")]
async fn many_small_jobs_leave_the_browsers_memory_level() -> Result<()> {
    // If terminated executors pile up, 400 of them hold about 160 MB.
    const MAX_GROWTH_BYTES: u64 = 60 << 20;
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let mut sizes = Vec::new();
    for jobs in [100, 400] {
        for _ in 0..jobs {
            let job = cluster.api().run_js(&single("return 1"))?;
            cluster.api().result(&job, JOB_LIMIT).await?;
        }
        sizes.push(cluster.browser.anonymous_bytes()?);
    }
    println!("the browser's memory in bytes: {sizes:?}");
    ensure!(sizes[1] < sizes[0] + MAX_GROWTH_BYTES, "{sizes:?}");
    cluster.close().await
}

/// Joins two devices through the relay.
async fn join_two(cluster: &Cluster, cable: &Cable) -> Result<[WorkerTab; 2]> {
    let invite = cluster.api().invite_url()?;
    let invite = invite.replace(cluster.server.base(), cable.base());
    Ok([
        WorkerTab::join(&cluster.browser, &invite).await?,
        WorkerTab::join(&cluster.browser, &invite).await?,
    ])
}

/// Runs a job during which `event` occurs. The second tab is never reloaded, because its growth is measured.
async fn play(
    cluster: &mut Cluster,
    cable: &Cable,
    tabs: &[WorkerTab; 2],
    round: u64,
    event: Event,
) -> Result<()> {
    let api = cluster.api();
    let job = api.run_js(&job(round))?;
    api.completed(&job, SHARDS / 10, JOB_LIMIT).await?;
    match event {
        Event::DeviceSleeps => tokio::task::block_in_place(|| cluster.browser.sleep(ASLEEP))?,
        Event::NetworkAway => away(cable, ASLEEP, Old::GoOn).await,
        Event::NetworkChanges => away(cable, ASLEEP, Old::LeftByDevices).await,
        Event::NetworkForgets => away(cable, SILENCE_TIMEOUT, Old::Forgotten).await,
        Event::ServerStalls => tokio::task::block_in_place(|| cluster.server.freeze(ASLEEP))?,
        Event::ServerDies => {
            cluster.server.kill()?;
            cluster.server.restart()?;
        }
        Event::InviteReplaced => drop(api.invite()?),
        Event::TabHidden => {
            let other = cluster
                .browser
                .open_beside(tabs[0].page(), "about:blank")
                .await?;
            tokio::time::sleep(ASLEEP).await;
            other.close().await?;
        }
        Event::SandboxKilled => tabs[1].page().crash_frame()?,
        Event::Spinner => {
            fails(cluster, "for (;;) {}", "Execution timeout exceeded").await?;
        }
        Event::Thrower => fails(cluster, "throw new Error('on purpose')", "on purpose").await?,
        Event::Bomb => {
            let bomb = "const all = []; for (;;) if (all.length < 128) all.push(new Uint8Array(1 << 24).fill(1))";
            fails(cluster, bomb, "").await?;
        }
        Event::Reload => {
            // The tab comes back with an invite that has expired since.
            let expired = invite_that_ends_in(text(&api.invite()?, "inviteToken")?, -60)?;
            let keep = format!("sessionStorage.setItem('cluster_worker_invite', '{expired}')");
            tabs[0].page().evaluate(&keep).await?;
            tabs[0].page().reload().await?;
            tabs[0].wait_for_start().await?;
            tabs[0].start().await?;
        }
    }
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let sum: u64 = (0..SHARDS).map(|shard| shard * (round + 1)).sum();
    ensure!(result["aggregate"] == json!({"n": sum}), "{result}");
    ensure!(result["completedShards"] == SHARDS, "{result}");
    for tab in tabs {
        tab.wait_for_state(&["idle", "running"], JOB_LIMIT).await?;
    }
    Ok(())
}

async fn away(cable: &Cable, time: Duration, old: Old) {
    cable.cut();
    tokio::time::sleep(time).await;
    cable.mend(old);
}

/// Returns a job with shards of 4 ms.
fn job(round: u64) -> Value {
    json!({
        "code": "const end = performance.now() + 4; while (performance.now() < end); \
                 return {n: __BRAIN__.shardId * args.factor}",
        "args": {"factor": round + 1},
        "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": SHARDS, "unitsPerShard": 1},
        "reducer": {"type": "sum", "fields": ["n"]},
    })
}

/// Runs a job and checks that it fails with `why` in its state.
async fn fails(cluster: &Cluster, code: &str, why: &str) -> Result<()> {
    let job = json!({"code": code, "timeoutMs": 2_000});
    let job = cluster.api().run_js(&job)?;
    let ended = cluster.api().ended(&job, JOB_LIMIT).await?;
    ensure!(ended["result"]["ok"] == json!(false), "{ended}");
    ensure!(ended.to_string().contains(why), "{ended}");
    Ok(())
}
