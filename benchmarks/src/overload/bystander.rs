//! The normal client: it reads a job, submits one and opens a worker socket, each on a new connection.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use super::line::{Connection, Requests};
use crate::report::percentile;

/// Interval between requests, whether or not earlier ones got a response, so that a stall counts for its full length.
const EVERY: Duration = Duration::from_millis(10);
/// Timeout after which a request counts as failed.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The latencies and failures that the normal client saw.
pub(super) struct Latencies {
    /// Sorted latencies in milliseconds.
    times: Vec<f64>,
    /// Number of requests that were rejected or got no response.
    pub(super) failures: usize,
}

impl Latencies {
    /// Returns the latency in milliseconds at this quantile (0 to 1).
    pub(super) fn at(&self, share: f64) -> f64 {
        percentile(&self.times, share)
    }
}

/// Sends requests for `time`, on a separate thread so that they do not queue behind the load's tasks.
pub(super) async fn ask(requests: &Requests, time: Duration) -> Result<Latencies> {
    let requests = requests.clone();
    let asking = tokio::task::spawn_blocking(move || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build()?;
        Ok(runtime.block_on(ask_here(&requests, time)))
    });
    asking.await?
}

async fn ask_here(requests: &Requests, time: Duration) -> Latencies {
    let (began, server) = (Instant::now(), requests.server);
    let kinds = [&requests.state, &requests.submit, &requests.handshake];
    let mut asked = JoinSet::new();
    let ticks = (0..).zip(kinds.into_iter().cycle());
    for (turn, request) in ticks.take_while(|(turn, _)| EVERY * *turn < time) {
        sleep_until(began + EVERY * turn).await;
        let (sent, request) = (Instant::now(), request.clone());
        asked.spawn(async move {
            let response = async {
                let mut connection = Connection::open(Ipv4Addr::LOCALHOST, server).await?;
                connection.ask(&request).await
            };
            let is_good = matches!(timeout(TIMEOUT, response).await, Ok(Ok(true)));
            (sent.elapsed().as_secs_f64() * 1e3, is_good)
        });
    }
    let all = asked.join_all().await;
    let mut times: Vec<f64> = all.iter().map(|(ms, _)| *ms).collect();
    times.sort_by(f64::total_cmp);
    let failures = all.iter().filter(|(_, is_good)| !is_good).count();
    Latencies { times, failures }
}
