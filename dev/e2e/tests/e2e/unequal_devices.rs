//! Devices that differ in engine, address space or network all join, and give a job the same result.

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, text};
use crate::command_line::{self, Ran};
use crate::filter::{Filter, PROBES, SOCKET, behind_filter};
use crate::layers::lost_probes_prove_nothing;

/// Returns a hash of the bits that each `Math` function gives for many arguments, and what depends on the locale.
const MATH_AND_LOCALE: &str = "export default () => {
    const bits = new DataView(new ArrayBuffer(8));
    const math = {};
    for (const name of Object.getOwnPropertyNames(Math)) {
        if (typeof Math[name] !== 'function' || ['random', 'f16round', 'sumPrecise'].includes(name)) continue;
        math[name] = 0;
        for (let i = name === 'sqrt' ? 0 : -2000; i < 2000; i += 1) {
            const x = i % 2 === 0 ? i / 1777 : i * 0.37;
            bits.setFloat64(0, Math[name](x, i % 3 === 0 ? i % 40 : i / 311, ...(i % 5 === 0 ? [0.7] : [])));
            math[name] = Math.imul(math[name] ^ bits.getInt32(0), 16777619) ^ bits.getInt32(4);
        }
    }
    return {
        math: Object.keys(math).sort().map((name) => name + math[name]).join(),
        price: (1234.5).toLocaleString(),
        names: ['Zoe', 'Åsa', 'Adam'].sort((a, b) => a.localeCompare(b)).join(),
        date: String(new Date(0)),
    };
};";

/// Runs a JavaScript program with `cluster run`.
async fn run(cluster: &Cluster, program: &str, options: &[&str]) -> Result<Ran> {
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("program.js");
    std::fs::write(&file, program)?;
    let file = file.to_string_lossy();
    command_line::cluster(&cluster.server, &[&["run", &file], options].concat()).await
}

async fn counts_primes_in_wasi(cluster: &Cluster) -> Result<()> {
    let arguments = [
        "run",
        "examples/primes.wasm",
        "--units=20000",
        "--units-per-shard=5000",
        "--reducer=sum:primes",
    ];
    let ran = command_line::cluster(&cluster.server, &arguments).await?;
    assert!(ran.stdout.contains("2262"), "{}", ran.stderr);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn websocket_that_never_opens_gives_way_to_http() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = behind_filter(&cluster, Filter::Stalls, &[SOCKET]).await?;
    tab.page().click("#start").await?;
    let started = Instant::now();
    tab.wait_for_state(&["idle"], JOB_LIMIT).await?;
    let waited = started.elapsed();
    assert!(waited < Duration::from_secs(15), "{waited:?}");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn open_sandbox_is_refused_although_its_probes_are_lost() -> Result<()> {
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    lost_probes_prove_nothing(&browser).await?;
    browser.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn only_checked_and_deterministic_jobs_get_another_math() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tabs = cluster.join_two().await?;
    // A table accepts only functions of WebAssembly.
    let program = "const table = new WebAssembly.Table({ element: 'anyfunc', initial: 1 });
        try { table.set(0, Math.sin); return false; } catch { return true; }";
    for (options, is_native) in [
        (&[][..], "true"),
        (&["--deterministic"], "false"),
        (&["--redundancy=quorum"], "false"),
    ] {
        let ran = run(&cluster, program, options).await?;
        assert_eq!(ran.stdout.trim(), is_native, "{options:?}: {}", ran.stderr);
    }
    cluster.close().await
}

mod firefox {
    use super::*;

    /// The WebKit of these tests is too old for Python.
    #[tokio::test(flavor = "multi_thread")]
    async fn two_engines_agree_on_compiled_python() -> Result<()> {
        let cluster = Cluster::start().await?;
        let invite = cluster.api().invite_url()?;
        let firefox = Browser::launch(BrowserKind::Firefox).await?;
        let mut tabs = Vec::new();
        for browser in [&cluster.browser, &firefox] {
            tabs.push(WorkerTab::join(browser, &invite).await?);
        }
        let code = include_str!("../../python/hot_loops.py");
        let request =
            json!({"language": "python", "code": code, "redundancy": "quorum", "quorum": 2});
        let accepted = cluster.api().post("/api/jobs/run", &request)?;
        let job = text(&accepted.body, "jobId")?;
        let result = cluster.api().result(job, JOB_LIMIT).await?;
        assert_eq!(result["returnValue"][0], 418_196_451, "{result}");
        let checks = &cluster.api().job(job)?["checks"];
        assert_eq!(checks["checked"], 1, "{checks}");
        assert_eq!(checks["differing"], 0, "{checks}");
        firefox.close().await?;
        cluster.close().await
    }
}

mod old_webkit {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn three_engines_agree_on_a_checked_job() -> Result<()> {
        let cluster = Cluster::start().await?;
        let invite = cluster.api().invite_url()?;
        let firefox = Browser::launch(BrowserKind::Firefox).await?;
        let webkit = Browser::launch(BrowserKind::OldWebKit).await?;
        let mut tabs = Vec::new();
        for browser in [&cluster.browser, &firefox, &webkit] {
            tabs.push(WorkerTab::join(browser, &invite).await?);
        }
        let request = json!({
            "code": MATH_AND_LOCALE, "redundancy": "quorum", "quorum": 3, "locale": "sv-SE", "timeZone": "Europe/Berlin",
        });
        let accepted = cluster.api().post("/api/jobs/run", &request)?;
        let job = text(&accepted.body, "jobId")?;
        let result = cluster.api().result(job, JOB_LIMIT).await?;
        let value = &result["returnValue"];
        assert_eq!(value["price"], "1\u{a0}234,5");
        assert_eq!(value["names"], "Adam,Zoe,Åsa");
        assert_eq!(
            value["date"],
            "Thu Jan 01 1970 01:00:00 GMT+0100 (centraleuropeisk normaltid)"
        );
        let checks = &cluster.api().job(job)?["checks"];
        assert_eq!(checks["checked"], 1, "{checks}");
        assert_eq!(checks["differing"], 0, "{checks}");
        firefox.close().await?;
        webkit.close().await?;
        cluster.close().await
    }

    /// The engine's requests fail here without its policy's doing, which must not pass for a working policy.
    #[tokio::test(flavor = "multi_thread")]
    async fn it_computes_behind_the_import_guard_even_if_the_probes_are_lost() -> Result<()> {
        let cluster = Cluster::start_in(BrowserKind::OldWebKit, |setup| setup).await?;
        let tab = behind_filter(&cluster, Filter::Closes, &[PROBES]).await?;
        tab.start().await?;
        for (program, expected) in [
            (
                r#"return (0, eval)('imp' + 'ort("data:text/javascript,")').then(() => 'open', () => 'blocked')"#,
                "blocked",
            ),
            (
                "const { seven } = await import('data:text/javascript,export const seven = 7'); return seven",
                "7",
            ),
            (
                "const important = { import: (it) => it, eval(it) { return it; } };
                 return [important.import('import(1)'), important.eval(2), /import\\(/.test('import('), new Function('a', 'return a')(3),
                         self.eval('4'), (async () => {}) instanceof Function].join()",
                "import(1),2,true,3,4,true",
            ),
        ] {
            let ran = run(&cluster, program, &[]).await?;
            assert_eq!(ran.stdout.trim().trim_matches('"'), expected, "{}", ran.stderr);
        }
        // An indirect call would return 'undefined', and the handler yet another wrong value.
        let direct = "const local = 1; try { return eval('typeof local'); } catch { return null; }";
        let ran = run(&cluster, direct, &[]).await?;
        assert_ne!(ran.code, Some(0), "{}", ran.stdout);
        assert!(ran.stderr.contains("direct eval()"), "{}", ran.stderr);
        counts_primes_in_wasi(&cluster).await?;
        cluster.close().await
    }
}

mod chromium_32 {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn it_computes() -> Result<()> {
        let cluster = Cluster::start_in(BrowserKind::Chromium32, |setup| setup).await?;
        let tab = cluster.join().await?;
        let allocation = "(() => { try { return new ArrayBuffer(2 ** 32).byteLength } catch (error) { return error.name } })()";
        assert_eq!(tab.page().evaluate(allocation).await?, "RangeError");
        counts_primes_in_wasi(&cluster).await?;
        cluster.close().await
    }
}
