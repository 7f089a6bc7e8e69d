//! Traffic per shard at a realistic pace, counted by a TCP relay between a real tab and the server.
//!
//! Trivial shards travel in batches of 1,024 under one signature. Shards of a second travel one at a time, each with a
//! whole signature, so this is the figure to plan bandwidth with. It leaves out TLS, TCP and IP headers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Result;
use shared::plan::Sharding;
use testkit::{Browser, BrowserKind, WorkerTab};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

use crate::browser::{self, JOB_LIMIT};
use crate::job;
use crate::report::Figure;
use crate::setting::Setting;

const CODE: &str =
    "await new Promise((wake) => setTimeout(wake, 1000)); return {hits: 785, samples: 1000}";

/// Bytes to the worker, and to the server.
type Counters = [Arc<AtomicU64>; 2];

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), 1)?.start()?;
    let (api, address) = (server.api(), server.address()?);
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let invite = api.invite_url()?;
    let invite = invite.replace(&address.to_string(), &listener.local_addr()?.to_string());
    let counters = Counters::default();
    let relay = tokio::spawn(relay(listener, address, counters.clone()));
    let chromium = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::join(&chromium, &invite).await?;
    browser::set(&tab, "threads", 1).await?;

    let shards: u64 = setting.pick(30, 2);
    let request = job::in_shards(
        CODE,
        Sharding::new(shards, 1)?,
        job::sum_of(&["hits", "samples"]),
    );
    let take = || counters.each_ref().map(|it| it.swap(0, Ordering::Relaxed));
    take();
    job::check(
        shards,
        &api.result(&api.submit(&request)?, JOB_LIMIT).await?,
    )?;
    let totals = take();
    chromium.close().await?;
    relay.abort();
    let figure = |(direction, bytes): (&str, u64)| {
        let per_shard = vec![bytes as f64 / shards as f64];
        Figure::low(
            format!("shards of 1 s: {direction}"),
            "bytes/shard",
            per_shard,
        )
    };
    Ok(["to the worker", "to the server"]
        .into_iter()
        .zip(totals)
        .map(figure)
        .collect())
}

async fn relay(listener: TcpListener, server: SocketAddr, [down, up]: Counters) -> Result<()> {
    loop {
        let (from_worker, to_worker) = listener.accept().await?.0.into_split();
        let (from_server, to_server) = TcpStream::connect(server).await?.into_split();
        tokio::spawn(copy(from_server, to_worker, Arc::clone(&down)));
        tokio::spawn(copy(from_worker, to_server, Arc::clone(&up)));
    }
}

async fn copy(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    count: Arc<AtomicU64>,
) -> Result<()> {
    let mut buffer = vec![0; 1 << 16];
    while let length @ 1.. = from.read(&mut buffer).await? {
        count.fetch_add(length as u64, Ordering::Relaxed);
        to.write_all(&buffer[..length]).await?;
    }
    Ok(())
}
