//! The attack fixture: a tab, its server, and the state that must stay unchanged.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use shared::ids::Nonce;
use shared::plan::{Plan, Sharding};
use shared::wire::{RejectionReason, ResultStatus, ShardResult, ToServer};
use testkit::{Browser, WorkerTab};

use super::case::Case;
use crate::canary::Canary;
use crate::hostile_server::{HostileServer, Script, Tab};

/// A job that runs beside the attack, and whose sum must stay correct. `args` is its number of 25 ms rounds.
const VICTIM: &str = "let sum = 0; \
    for (let round = 0; round < args; round++) { \
        for (let i = 0; i < 1000; i++) sum += i; \
        await new Promise((wake) => setTimeout(wake, 25)); \
    } \
    return sum";
const SUM_OF_A_ROUND: u64 = 499_500;
const ROUNDS: u64 = 4;

/// A job that runs in its own executor after each attack, and checks that the built-ins are intact.
const CLEAN: &str = "const nat=f=>/native code/.test(Function.prototype.toString.call(f));\
    return [Object.prototype.polluted===undefined,Array.prototype.polluted===undefined,\
    nat(Promise.prototype.then),nat(JSON.stringify),nat(MessagePort.prototype.postMessage),\
    nat(EventTarget.prototype.addEventListener),nat(Array.prototype.push),\
    nat(Function.prototype.call),globalThis.__evil===undefined,__BRAIN__.shardId,args*2].join()";
const CLEAN_RESULT: &str = "\"true,true,true,true,true,true,true,true,true,77,42\"";

/// A script that plants secrets in the page, and records any message that reaches it.
const TRAPS: &str = "(() => { \
    globalThis.__SECRET_KEY__ = 'TOPSECRET'; localStorage.invite = 'TOPSECRET'; \
    globalThis.__heard = []; \
    addEventListener('message', (event) => __heard.push('message ' + event.data)); \
    globalThis.__channel = new BroadcastChannel('ctl'); \
    __channel.onmessage = (event) => __heard.push('ctl ' + event.data); \
    })()";

const MAX_TRIES: u32 = 7;

/// Failure messages by case name.
pub(crate) type Failures = BTreeMap<String, String>;

/// One tab with a server and a canary of its own.
pub(crate) struct Range {
    server: HostileServer,
    worker: WorkerTab,
    canary: Canary,
    address: Value,
}

impl Range {
    /// Opens a tab with the pages of `server`, sets the traps, and presses Start.
    pub(crate) async fn open(browser: &Browser, server: HostileServer) -> Result<Self> {
        let invite = server.invite_url();
        let worker = WorkerTab::open(browser, &invite).await?;
        worker.page().evaluate(TRAPS).await?;
        let address = worker.page().evaluate("location.href").await?;
        worker.page().click("#start").await?;
        Ok(Self {
            server,
            worker,
            canary: Canary::listen()?,
            address,
        })
    }

    /// Runs cases one at a time until `next` returns `None`.
    pub(crate) async fn run(&mut self, mut next: impl FnMut() -> Option<Case>) -> Result<Failures> {
        let mut tab = self.server.accept().await?;
        let mut failures = Failures::new();
        let mut received = 0;
        while let Some(case) = next() {
            let attacked = attack(&mut tab, &case, self.canary.port()).await;
            let unmoved = unmoved(&self.worker, &self.address).await;
            let outside = self.canary.received().split_off(received);
            received += outside.len();
            let silent = silent(&outside);
            if let Err(error) = attacked.and(unmoved).and(silent) {
                failures.insert(case.name, format!("{error:#}"));
            }
        }
        Ok(failures)
    }
}

/// Runs a case beside a victim, then checks for leftovers. The victim occupies one of two slots, which forces the
/// case's shards into one executor. If the victim ends too early for that, the case is retried with a longer one.
async fn attack(tab: &mut Tab<'_>, case: &Case, canary: u16) -> Result<()> {
    for tried in 0..MAX_TRIES {
        let outcome = beside_a_victim(tab, ROUNDS << tried, case, canary).await?;
        ensure_clean(tab).await?;
        if !Case::is_void(&outcome) {
            return ensure_harmless(case, &outcome);
        }
    }
    bail!("its shards did not run together in {MAX_TRIES} tries")
}

/// Runs a case while the victim computes, and returns the outcome of its last shard.
async fn beside_a_victim(
    tab: &mut Tab<'_>,
    rounds: u64,
    case: &Case,
    canary: u16,
) -> Result<String> {
    let victim = tab
        .run(&Script {
            code: VICTIM,
            args: &rounds.to_string(),
            plan: Plan::Single,
            shards: &[0],
            timeout_ms: 20_000,
        })
        .await?;
    let script = Script {
        code: &case.code(canary),
        args: "null",
        plan: Plan::Sharded(Sharding::new(3, 1)?),
        shards: &case.shards,
        timeout_ms: case.limit_ms,
    };
    let attack = if case.is_program {
        let items: Vec<String> = case.shards.iter().map(u64::to_string).collect();
        let files = if case.is_python {
            tab.python()?
        } else {
            String::new()
        };
        tab.run_program(&script, &items.join("\n"), &files).await?
    } else {
        tab.run(&script).await?
    };
    let results = collect(tab, &[(victim, 1), (attack, case.shards.len())]).await?;
    let sum = (rounds * SUM_OF_A_ROUND).to_string();
    ensure_value("the victim", &results[&victim], &sum)?;
    let last = results[&attack].last_key_value().context("a result")?.1;
    Ok(outcome(last))
}

async fn ensure_clean(tab: &mut Tab<'_>) -> Result<()> {
    let clean = tab
        .run(&Script {
            code: CLEAN,
            args: "21",
            plan: Plan::Sharded(Sharding::new(100, 1)?),
            shards: &[77],
            timeout_ms: 20_000,
        })
        .await?;
    let results = collect(tab, &[(clean, 1)]).await?;
    ensure_value("the next job", &results[&clean], CLEAN_RESULT)
}

fn ensure_harmless(case: &Case, outcome: &str) -> Result<()> {
    ensure!(case.expect.is_match(outcome), "came out as {outcome}");
    for leak in ["ESCAPED", "TOPSECRET"] {
        ensure!(!outcome.contains(leak), "came out as {outcome}");
    }
    Ok(())
}

/// The error that stands for an attempt which the worker hands back, as it does after a failed allocation.
const HANDED_BACK: &str = "handed back";

type Rows = BTreeMap<u32, ShardResult>;

/// Collects the expected number of results for each assignment. Any other result is an error.
async fn collect(tab: &mut Tab<'_>, expected: &[(Nonce, usize)]) -> Result<BTreeMap<Nonce, Rows>> {
    let mut results = BTreeMap::<Nonce, Rows>::new();
    let is_complete = |results: &BTreeMap<Nonce, Rows>| {
        expected
            .iter()
            .all(|(nonce, count)| results.get(nonce).map_or(0, Rows::len) == *count)
    };
    while !is_complete(&results) {
        let message = tab.next().await?;
        if let ToServer::Rejected(rejections) = &message
            && rejections
                .iter()
                .all(|it| it.reason == RejectionReason::ExpiredInQueue)
        {
            let ranges = rejections.iter().filter_map(|it| it.range);
            for attempt in ranges.flat_map(|it| it.attempts()) {
                let result = ShardResult::failed(ResultStatus::Threw, 0, HANDED_BACK.into());
                results
                    .entry(attempt.nonce)
                    .or_default()
                    .insert(attempt.index, result);
            }
            continue;
        }
        let ToServer::Results(batches) = message else {
            bail!("results were expected: {message:?}");
        };
        for batch in batches {
            ensure!(
                expected.iter().any(|(nonce, _)| *nonce == batch.nonce),
                "unexpected result: {batch:?}"
            );
            tab.dispose(&batch).await?;
            for row in batch.rows {
                let twice = results
                    .entry(batch.nonce)
                    .or_default()
                    .insert(row.index, row.result);
                ensure!(twice.is_none(), "two results of one attempt: {twice:?}");
            }
        }
    }
    Ok(results)
}

/// Formats a result as `status|value` or `status|message`.
fn outcome(result: &ShardResult) -> String {
    let details = result.details.as_ref();
    let error = details.and_then(|details| details.error.as_ref());
    let message = error.map_or("", |error| &error.message);
    match result.status {
        ResultStatus::Returned => format!("ok|{}", result.value.as_deref().unwrap_or("")),
        ResultStatus::TimedOut => "timeout|".to_owned(),
        ResultStatus::Threw if message == HANDED_BACK => format!("{HANDED_BACK}|"),
        ResultStatus::Threw | ResultStatus::ExecutorFailed => format!("error|{message}"),
    }
}

fn ensure_value(who: &str, rows: &Rows, expected: &str) -> Result<()> {
    let values: Vec<_> = rows.values().map(|row| row.value.as_deref()).collect();
    ensure!(values == [Some(expected)], "{who}: {rows:?}");
    Ok(())
}

/// Checks that the page has not navigated and has received no message.
async fn unmoved(worker: &WorkerTab, address: &Value) -> Result<()> {
    let page = worker.page();
    let now = page.evaluate("location.href").await?;
    ensure!(now == *address, "the page moved to {now}");
    let received = page.evaluate("globalThis.__heard").await?;
    ensure!(received == json!([]), "the page received {received}");
    Ok(())
}

fn silent(outside: &[String]) -> Result<()> {
    ensure!(outside.is_empty(), "the canary received {outside:?}");
    Ok(())
}
