//! An old and a current browser, for half an hour without a touch after Start. `UNATTENDED_SEC` sets the duration.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::{Browser, BrowserKind, Page};

use super::{IS_WORKING, set_up, upgradable_cluster, upgrade, worker_url};
use crate::cluster::{Cluster, JOB_LIMIT, sharded};
use crate::memory_use::MemoryUse;

const SECONDS: u64 = 30 * 60;
const BACK_WITHIN: Duration = Duration::from_secs(30);
const SHARDS: u64 = 1000;
/// The shards wait instead of computing, so that other tests can run meanwhile.
const CODE: &str = "await new Promise((wake) => setTimeout(wake, 100)); return {hits: __BRAIN__.shardId, samples: 1}";

#[derive(Debug, Clone, Copy)]
enum Disruption {
    Reload,
    BrowserRestart,
    ServerKill,
    Upgrade,
}

struct Fleet {
    cluster: Cluster,
    old_browser: Browser,
    /// The page in the current browser, and that in the old one.
    pages: [Page; 2],
    rounds: u64,
    longest_absence: Duration,
}

impl Fleet {
    /// Runs a job, during which `disruption` happens.
    async fn round(&mut self, disruption: Disruption, assets: &Path) -> Result<()> {
        self.rounds += 1;
        let job = self.cluster.api().run_js(&sharded(CODE, SHARDS, 1))?;
        self.cluster
            .api()
            .completed(&job, SHARDS / 10, JOB_LIMIT)
            .await?;
        let mut is_back = IS_WORKING.to_owned();
        match disruption {
            Disruption::Reload => {
                for page in &self.pages {
                    page.reload().await?;
                }
            }
            Disruption::BrowserRestart => {
                let url = worker_url(&self.cluster);
                tokio::try_join!(self.cluster.browser.restart(), self.old_browser.restart())?;
                self.pages =
                    tokio::try_join!(self.cluster.browser.open(&url), self.old_browser.open(&url))?
                        .into();
            }
            Disruption::ServerKill => {
                self.cluster.server.kill()?;
                self.cluster.server.restart()?;
            }
            Disruption::Upgrade => {
                is_back = format!(
                    "{} && {is_back}",
                    upgrade(&mut self.cluster, assets, self.rounds)?
                );
            }
        }
        let (api, since) = (self.cluster.api(), Instant::now());
        for page in &self.pages {
            page.wait_until_within(BACK_WITHIN, &is_back)
                .await
                .with_context(|| format!("{disruption:?}"))?;
        }
        api.joined(2, BACK_WITHIN).await?;
        self.longest_absence = self.longest_absence.max(since.elapsed());
        ensure!(self.longest_absence < BACK_WITHIN, "{disruption:?}");
        let result = api.result(&job, JOB_LIMIT).await?;
        let sums = json!({"hits": SHARDS * (SHARDS - 1) / 2, "samples": SHARDS});
        ensure!(result["aggregate"] == sums, "{disruption:?}: {result}");
        Ok(())
    }

    async fn memory(&self) -> Result<[MemoryUse; 2]> {
        Ok([
            MemoryUse::by(&self.pages[0]).await?,
            MemoryUse::by(&self.pages[1]).await?,
        ])
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn old_and_current_browser_compute_without_a_touch() -> Result<()> {
    use Disruption::{BrowserRestart, Reload, ServerKill, Upgrade};
    let seconds = std::env::var("UNATTENDED_SEC").map_or(Ok(SECONDS), |it| it.parse())?;
    let duration = Duration::from_secs(seconds);
    let (cluster, assets) = upgradable_cluster().await?;
    let old_browser = Browser::launch(BrowserKind::OldestChromium).await?;
    let invite = cluster.api().invite_url()?;
    let pages = [
        set_up(&cluster.browser, &invite).await?,
        set_up(&old_browser, &invite).await?,
    ];
    let mut fleet = Fleet {
        cluster,
        old_browser,
        pages,
        rounds: 0,
        longest_absence: Duration::ZERO,
    };
    let started = Instant::now();
    while started.elapsed() < duration / 2 {
        for disruption in [Reload, BrowserRestart, Upgrade, ServerKill] {
            fleet.round(disruption, assets.path()).await?;
        }
    }
    // A new page would hide a leak, so the second half keeps the same ones.
    let before = fleet.memory().await?;
    while started.elapsed() < duration {
        fleet.round(ServerKill, assets.path()).await?;
    }
    let after = fleet.memory().await?;
    println!(
        "{} rounds, back within {:?}: {before:?} to {after:?}",
        fleet.rounds, fleet.longest_absence
    );
    for (before, after) in before.into_iter().zip(after) {
        before.check_growth(after)?;
    }
    fleet.cluster.close().await
}
