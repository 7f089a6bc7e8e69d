//! Sessions and calls in real tabs: warm executors and their boundary, binary and large results, memory and data limits.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use shared::ids::Digest32;
use testkit::{ApiClient, WorkerTab};

use crate::cluster::{AWAY, Cluster, JOB_LIMIT, text};

/// Programs that count their calls in a global.
const COUNTERS: [(&str, &str); 2] = [
    (
        "javascript",
        "return globalThis.calls = (globalThis.calls ?? 0) + 1",
    ),
    (
        "python",
        "import sys\ndef run(item):\n    sys.calls = getattr(sys, 'calls', 0) + 1\n    return sys.calls",
    ),
];

/// Posts to `/api/calls` and returns the response lines, without progress lines. The response must have no buffers.
fn lines(api: &ApiClient, body: &Value) -> Result<Vec<Value>> {
    let response = api.post_bytes("/api/calls", body)?;
    let lines = serde_json::Deserializer::from_slice(&response).into_iter::<Value>();
    let lines: Vec<Value> = lines.collect::<Result<_, _>>()?;
    Ok(lines
        .into_iter()
        .filter(|it| it["progress"].is_null())
        .collect())
}

/// Submits one call, and returns its line once the job has ended.
async fn call(api: &ApiClient, mut job: Value) -> Result<Value> {
    job["items"] = json!([0]);
    let api = api.clone();
    let lines = tokio::task::spawn_blocking(move || lines(&api, &json!({"job": job}))).await??;
    ensure!(
        lines.len() == 3 && lines[2]["end"]["status"] == "done",
        "{lines:?}"
    );
    Ok(lines[1].clone())
}

/// Uploads a file of this size, and returns its hash.
fn upload(api: &ApiClient, bytes: usize) -> Result<Value> {
    let response = api.post("/api/files", &json!("x".repeat(bytes - 2)))?;
    Ok(response.body["hash"].clone())
}

async fn join(cluster: &Cluster) -> Result<WorkerTab> {
    let tab = cluster.join().await?;
    cluster.api().joined(1, JOB_LIMIT).await?;
    Ok(tab)
}

/// Starts a cluster whose tabs get one slot, so that every call uses the same executors.
pub(crate) async fn start() -> Result<Cluster> {
    Cluster::start_with(|setup| {
        setup
            .env("WORKER_MAX_CONCURRENT_JOBS", "1")
            .env("RESULT_MAX_BYTES", "8mb")
    })
    .await
}

pub(crate) async fn waiting_reason(api: &ApiClient, job: &str, part: &str) -> Result<String> {
    for _ in 0..600 {
        if let Some(reason) = api.job(job)?["waiting"]
            .as_str()
            .filter(|it| it.contains(part))
        {
            return Ok(reason.to_owned());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    anyhow::bail!("the job does not wait for {part}: {}", api.job(job)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn state_persists_within_a_session_and_is_isolated() -> Result<()> {
    let cluster = start().await?;
    let tab = join(&cluster).await?;
    let api = cluster.api();
    let key = api.post("/api/keys", &json!({"name": "other", "role": "submit"}))?;
    let other = ApiClient::new(api.base(), text(&key.body, "key")?);
    for (language, code) in COUNTERS {
        let job = |session: Value| json!({"language": language, "code": code, "session": session});
        let mut counts = Vec::new();
        for (api, session) in [
            (&api, json!("a")),
            (&api, json!("a")),
            (&api, json!("b")),
            (&other, json!("a")),
            (&api, Value::Null),
            (&api, json!("a")),
        ] {
            counts.push(call(api, job(session)).await?["value"].clone());
        }
        assert_eq!(counts, [1, 2, 1, 1, 1, 3], "{language}");
    }
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_loads_once_outside_its_time_limit_and_survives_a_restart() -> Result<()> {
    let mut cluster = start().await?;
    let tab = join(&cluster).await?;
    let code = "await new Promise((done) => setTimeout(done, 3000));\nlet calls = 0;\nexport default () => ++calls";
    let job = json!({"code": code, "session": "a", "timeoutMs": 2000});
    let first = call(&cluster.api(), job.clone()).await?;
    assert_eq!(first["value"], 1, "{first}");

    cluster.server.kill()?;
    cluster.server.restart()?;
    let (api, id) = (cluster.api(), text(&first, "jobId")?);
    assert_eq!(lines(&api, &json!({"follow": {id: 0}}))?[0], first);
    assert_eq!(call(&api, job.clone()).await?["value"], 2);

    lines(&api, &json!({"release": [id]}))?;
    assert_eq!(api.get(&format!("/api/jobs/{id}"))?.status, 404);

    tab.page().click("#pause-0").await?;
    tab.wait_for_state(&["paused"], JOB_LIMIT).await?;
    tab.page().click("#resume").await?;
    assert_eq!(
        call(&api, job).await?["value"],
        1,
        "a pause drops the executor"
    );
    tab.check_console(AWAY)?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn results_of_every_size_arrive_whole() -> Result<()> {
    let cluster = start().await?;
    let _tab = join(&cluster).await?;
    let api = cluster.api();
    let bytes = |count: usize| json!({"code": format!("return {{ a: new Uint8Array({count}).fill(7) }}"), "items": [0]});

    let response = api.post_bytes("/api/calls", &json!({"job": bytes(5000)}))?;
    let line = br#""value":{"a":{"$bytes":0}},"buffers":[5000]"#;
    let at = response
        .windows(line.len())
        .position(|it| it == line)
        .context("a line with a buffer")?;
    let start = at
        + response[at..]
            .iter()
            .position(|it| *it == b'\n')
            .context("its end")?
        + 1;
    assert_eq!(response[start..start + 5000], [7; 5000]);

    let hash = Digest32::of(&vec![7; 5_000_000]);
    let large = call(&api, bytes(5_000_000)).await?;
    assert_eq!(large["value"], json!({"a": {"$file": hash.to_string()}}));
    assert_eq!(
        Digest32::of(api.text(&format!("/api/files/{hash}"))?.as_bytes()),
        hash
    );

    let code = "return [Array(200000).fill(0.125), new Uint8Array(5000000).fill(7)]";
    let long = call(&api, json!({"code": code})).await?;
    assert_eq!(long["value"]["json"], true, "{long}");
    let value = api
        .get(&format!("/api/files/{}", text(&long["value"], "$file")?))?
        .body;
    assert_eq!(
        value,
        json!([vec![0.125; 200_000], {"$file": hash.to_string()}])
    );

    let too_large = call(&api, bytes(9_000_000)).await?;
    assert_eq!(too_large["error"]["type"], "ResultTooLarge", "{too_large}");
    assert!(text(&too_large["error"], "message")?.contains("RESULT_MAX_BYTES"));

    let rows = call(
        &api,
        json!({"code": "export default async function* () { yield 1; yield [2]; }"}),
    )
    .await?;
    assert_eq!(rows["value"], json!({"$rows": [1, [2]]}), "{rows}");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_reason_names_the_memory_or_data_limit() -> Result<()> {
    reach_limits(start().await?).await
}

pub(crate) async fn reach_limits(cluster: Cluster) -> Result<()> {
    let tab = join(&cluster).await?;
    let api = cluster.api();
    let submit = |body: Value| {
        Ok::<_, anyhow::Error>(text(&api.post("/api/jobs/run", &body)?.body, "jobId")?.to_owned())
    };

    let hungry = submit(json!({"code": "return 1", "requires": {"memoryMb": 16_384}}))?;
    assert_eq!(
        waiting_reason(&api, &hungry, "memory").await?,
        "a suitable device (1 device: 1 has too little memory); connect one, or cancel the job"
    );
    api.cancel(&hungry)?;

    call(&api, json!({"code": "return new Uint8Array(4000000)"})).await?;
    let set_limit = async |megabytes: u32| {
        let script = format!(
            "{{ const field = document.querySelector('#data-cap'); field.value = {megabytes}; \
             field.dispatchEvent(new Event('change', {{ bubbles: true }})) }}"
        );
        tab.page().evaluate(&script).await
    };
    // Neither job fits into the remaining 2 MB of the data limit.
    set_limit(6).await?;
    let files = json!({"a": upload(&api, 4_000_000)?});
    let blocked = [
        submit(json!({"code": "return files.a.bytes().length", "files": files}))?,
        submit(json!({"code": "return new Uint8Array(3000000)"}))?,
    ];
    for job in &blocked {
        assert_eq!(
            waiting_reason(&api, job, "data").await?,
            "a suitable device (1 device: 1 is held back by its daily data limit); connect one, or cancel the job"
        );
    }
    assert_eq!(call(&api, json!({"code": "return 1"})).await?["value"], 1);
    set_limit(0).await?;
    let paused = "document.body.dataset.cause === 'data'";
    tab.page().wait_until(paused).await?;
    let light = submit(json!({"code": "return 1"}))?;
    waiting_reason(&api, &light, "data").await?;

    tab.page().click("#more-data").await?;
    assert_eq!(
        api.result(&blocked[0], JOB_LIMIT).await?["returnValue"],
        4_000_000
    );
    assert_eq!(api.ended(&blocked[1], JOB_LIMIT).await?["status"], "done");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn session_continues_after_executor_or_device_loss() -> Result<()> {
    let cluster = start().await?;
    let tab = join(&cluster).await?;
    let api = cluster.api();
    let job = |before: &str| {
        let code = format!("{before}; {}", COUNTERS[0].1);
        json!({"code": code, "session": "a", "timeoutMs": 2000})
    };
    assert_eq!(call(&api, job("")).await?["value"], 1);

    let killed = call(&api, job("for (;;);")).await?;
    assert_eq!(killed["error"]["type"], "Timeout", "{killed}");
    assert_eq!(call(&api, job("")).await?["value"], 1);

    // Timers are cleared after a shard, so this keeps the CPU busy through messages.
    let spin = "const { port1, port2 } = new MessageChannel(); \
                port1.onmessage = () => port2.postMessage(0); port2.postMessage(0)";
    assert_eq!(call(&api, job(spin)).await?["value"], 2);
    // The second ping comes after 6 s.
    tokio::time::sleep(Duration::from_secs(12)).await;
    assert_eq!(
        call(&api, job("")).await?["value"],
        1,
        "it never became idle"
    );

    tab.close().await?;
    let _other = cluster.join().await?;
    assert_eq!(call(&api, job("")).await?["value"], 1);
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn device_that_joins_between_calls_is_prepared_for_the_next() -> Result<()> {
    let cluster = start().await?;
    let first = join(&cluster).await?;
    let api = cluster.api();
    let code = "import sys\nsys.loads = getattr(sys, 'loads', 0) + 1\nsize = len(open('/data/a').read())\ncalls = []\n\
                def run(item, batch):\n    calls.append(batch)\n    return [sys.loads, size, calls]";
    let files = json!({"a": upload(&api, 1000)?});
    let job = |batch: u32| json!({"language": "python", "code": code, "files": files, "args": {"batch": batch}, "session": "a"});
    assert_eq!(call(&api, job(1)).await?["value"], json!([1, 1000, [1]]));
    first.close().await?;

    let second = cluster.join().await?;
    let prepared = async {
        while !cluster.server.log().contains("preparation ended") {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(JOB_LIMIT, prepared).await?;
    let downloads = || cluster.server.log().matches("/api/content/{hash}").count();
    assert_eq!(downloads(), 4, "the runtime and the file, for each device");
    assert_eq!(call(&api, job(2)).await?["value"], json!([1, 1000, [2]]));
    assert_eq!(downloads(), 4);
    second.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn leaking_python_executor_is_replaced() -> Result<()> {
    let cluster = start().await?;
    let _tab = join(&cluster).await?;
    let code = "leaked = []\ndef run(item):\n    leaked.append(bytearray(300_000_000))\n    return len(leaked)";
    let mut counts = Vec::new();
    // In total, these calls leak more than WebAssembly can address.
    for _ in 0..15 {
        let job = json!({"language": "python", "code": code, "session": "a"});
        let line = call(&cluster.api(), job).await?;
        counts.push(line["value"].as_u64().with_context(|| line.to_string())?);
    }
    assert!(counts.iter().all(|it| *it <= 7), "{counts:?}");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_not_downloaded_again_after_a_reload() -> Result<()> {
    download_once(start().await?).await
}

/// WebKit's workers report a `transferSize` of 0 for every download.
#[cfg(feature = "webkit")]
#[tokio::test(flavor = "multi_thread")]
async fn downloads_count_towards_the_data_limit_in_webkit() -> Result<()> {
    let cluster = Cluster::start_in(testkit::BrowserKind::WebKit, |setup| setup).await?;
    let tab = join(&cluster).await?;
    let api = cluster.api();
    call(
        &api,
        json!({"code": "return 1", "files": {"a": upload(&api, 2_000_000)?}}),
    )
    .await?;
    let is_counted = "document.querySelector('#traffic').textContent === '2.0 MB'";
    tab.page().wait_until(is_counted).await?;
    cluster.close().await
}

/// Resolves once the device's cache has a file, which it stores in the background.
const UNTIL_CACHED: &str = "(async () => {
    const resultOf = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const database = await resultOf(indexedDB.open('file-cache'));
    while (!(await resultOf(database.transaction('entries').objectStore('entries').count())));
    database.close();
})()";

pub(crate) async fn download_once(cluster: Cluster) -> Result<()> {
    let tab = join(&cluster).await?;
    let api = cluster.api();
    let job =
        json!({"code": "return files.a.bytes().length", "files": {"a": upload(&api, 2_000_000)?}});
    assert_eq!(call(&api, job.clone()).await?["value"], 2_000_000);
    // Under a data limit, a response with only the size comes first.
    let with_body = r#""/api/content/{hash}" status=200"#;
    let downloads = || cluster.server.log().matches(with_body).count();
    assert_eq!(downloads(), 1);

    tab.page().evaluate(UNTIL_CACHED).await?;
    tab.page().reload().await?;
    tab.wait_for_start().await?;
    tab.start().await?;
    assert_eq!(call(&api, job).await?["value"], 2_000_000);
    assert_eq!(downloads(), 1);
    cluster.close().await
}
