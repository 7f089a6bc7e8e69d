//! Notifications to `NOTIFY_URL`: when long work ends, and when running work has had no device for a while.
//!
//! A task polls the list of unfinished work, so nothing is added to a shard's path. `work` says what is watched, and
//! `delivery` posts the lines.

mod delivery;
pub(crate) mod settings;
mod work;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use shared::time::UnixMillis;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::app::App;
use delivery::Outbox;
use settings::NotificationSettings;
use work::Work;

const MAX_INTERVAL: Duration = Duration::from_secs(10);

/// The running task.
#[derive(Debug)]
pub(crate) struct Notifier {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Notifier {
    /// Returns `None` if there is no receiver.
    pub(crate) fn start(app: &App, mut settings: NotificationSettings) -> Option<Self> {
        let watcher = Watcher {
            outbox: Outbox::open(settings.webhook.take()?),
            app: app.clone(),
            settings,
            watched: BTreeMap::new(),
            polled_at: UnixMillis(0),
        };
        let stop = CancellationToken::new();
        let task = tokio::spawn(watcher.run(stop.clone()));
        Some(Self { stop, task })
    }

    /// Announces the work that has just ended, such as the script that a local cluster was started for. Gives up after
    /// `grace`.
    pub(crate) async fn finish(mut self, grace: Duration) {
        self.stop.cancel();
        if tokio::time::timeout(grace, &mut self.task).await.is_err() {
            self.task.abort();
            let _ = self.task.await;
        }
    }
}

struct Watcher {
    app: App,
    settings: NotificationSettings,
    outbox: Outbox,
    watched: BTreeMap<Work, Watched>,
    polled_at: UnixMillis,
}

struct Watched {
    /// The last poll that did not find the work. A retried job, or a notebook after a break, counts from then.
    absent_at: UnixMillis,
    devices: Devices,
}

#[derive(Clone, Copy)]
enum Devices {
    Present,
    MissingSince(Instant),
    Announced,
}

impl Watcher {
    async fn run(mut self, stop: CancellationToken) {
        let interval = MAX_INTERVAL.min(self.settings.long.min(self.settings.no_device) / 4);
        loop {
            let is_last = stop.is_cancelled();
            if let Err(error) = self.poll().await {
                tracing::debug!(%error, "cannot look for work to announce; will retry");
            }
            if is_last {
                return self.outbox.close().await;
            }
            stop.run_until_cancelled(tokio::time::sleep(interval)).await;
        }
    }

    async fn poll(&mut self) -> Result<()> {
        let now = self.app.clock.wall();
        let unfinished = work::unfinished(&self.app).await?;
        let mut lines = Vec::new();
        let mut stalled = Vec::new();
        for (&work, &job) in &unfinished {
            let lacks_device = match job {
                Some(job) => work::lacks_device(&self.app, job).await?,
                None => false,
            };
            let watched = self.watched.entry(work).or_insert(Watched {
                absent_at: self.polled_at,
                devices: Devices::Present,
            });
            match watched.devices {
                _ if !lacks_device => watched.devices = Devices::Present,
                Devices::Present => watched.devices = Devices::MissingSince(Instant::now()),
                Devices::MissingSince(it) if it.elapsed() >= self.settings.no_device => {
                    stalled.push(work);
                }
                Devices::MissingSince(_) | Devices::Announced => {}
            }
        }
        lines.extend(self.stall_line(&stalled).await?);
        for (work, watched) in &self.watched {
            if !unfinished.contains_key(work) {
                lines.extend(self.end_line(*work, watched.absent_at).await?);
            }
        }
        if !lines.is_empty() && self.is_oldest_node().await? {
            lines.into_iter().for_each(|line| self.outbox.send(line));
        }
        // Only now, so that the next poll finds the same events if this one fails.
        self.watched.retain(|work, _| unfinished.contains_key(work));
        for work in stalled {
            let watched = self.watched.entry(work);
            watched.and_modify(|it| it.devices = Devices::Announced);
        }
        self.polled_at = now;
        Ok(())
    }

    /// Returns one line for all `stalled` work, because it has usually lost the same devices.
    async fn stall_line(&self, stalled: &[Work]) -> Result<Option<String>> {
        let Some((first, others)) = stalled.split_first() else {
            return Ok(None);
        };
        let others = match others.len() {
            0 => String::new(),
            count => format!(" Other jobs or scripts without a device: {count}."),
        };
        let time = in_words(self.settings.no_device);
        let summary = work::summary(&self.app, *first).await?;
        Ok(summary.map(|it| {
            format!(
                "{} has had no device for {time}: {}.{others}",
                it.title, it.counts
            )
        }))
    }

    /// Returns `None` unless the work has ended, and was long.
    async fn end_line(&self, work: Work, absent_at: UnixMillis) -> Result<Option<String>> {
        Ok(work::summary(&self.app, work).await?.and_then(|it| {
            let took = Duration::from_millis(it.updated_at.since(it.created_at.max(absent_at)));
            let ending = it.ending.filter(|_| took > self.settings.long)?;
            let (title, time) = (it.title, in_words(took));
            Some(format!("{title} {ending} after {time}: {}.", it.counts))
        }))
    }

    /// Every node sees the same events, and one of them announces them.
    async fn is_oldest_node(&self) -> Result<bool> {
        let nodes = self.app.store.nodes().await?;
        let oldest = nodes.iter().min_by_key(|node| (node.since, node.id));
        Ok(oldest == nodes.first())
    }
}

fn in_words(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h {} min", seconds / 3_600, seconds / 60 % 60),
    }
}
