//! The README's examples, run verbatim with a real tab.

use std::fs;

use anyhow::Result;

use crate::cluster::Cluster;
use crate::command_line::{Ran, cluster};

#[tokio::test(flavor = "multi_thread")]
async fn readme_map_examples_work() -> Result<()> {
    let net = Cluster::start().await?;
    let tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let (scored, small) = (
        directory.path().join("scored.csv"),
        directory.path().join("small"),
    );
    let run = async |script: &str, input: &str, more: &[&str]| {
        let arguments = [&["map", script, "--input", input], more].concat();
        let ran: Ran = cluster(&net.server, &arguments).await?;
        assert_eq!(ran.code, Some(0), "{}", ran.stderr);
        anyhow::Ok(ran.stdout)
    };

    let output = ["--output", scored.to_str().unwrap()];
    run("examples/score.js", "examples/customers.csv", &output).await?;
    let table = fs::read_to_string(scored)?;
    let lines: Vec<&str> = table.lines().collect();
    let header = "customer,zip,orders,spent,last_order,score,advice";
    assert_eq!((lines.len(), lines[0]), (201, header));
    assert_eq!(lines[1], "C1001,10494,3,74.69,2025-07-27,34,keep in touch");

    let output = ["--output", small.to_str().unwrap()];
    run("examples/thumbnails.js", "examples/pictures", &output).await?;
    for name in ["hills.png", "moon.png", "tiles.png"] {
        let picture = fs::read(small.join(name))?;
        assert!(picture.starts_with(b"\x89PNG"), "{name}");
        // Bytes 16 to 24 of a PNG are its width and height.
        assert_eq!(picture[16..24], [0, 0, 0, 120, 0, 0, 0, 80], "{name}");
    }

    let found = run(
        "examples/search.js",
        "examples/logs",
        &["--arg", r"find= 5\d\d \d+ ms"],
    )
    .await?;
    let files: Vec<serde_json::Value> = found
        .lines()
        .map(serde_json::from_str)
        .collect::<Result<_, _>>()?;
    let counts = files
        .iter()
        .map(|file| file["value"]["found"].as_array().map(Vec::len));
    assert_eq!(counts.collect::<Vec<_>>(), [Some(4), Some(0), Some(4)]);
    assert_eq!(files[0]["value"]["name"], "monday.log");

    let measured = run("examples/words.py", "examples/logs", &[]).await?;
    let first = measured.lines().next().unwrap_or_default();
    assert!(first.contains(r#""words":"#), "{measured}");

    tab.check_console(&[])?;
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn sharded_python_and_wasm_examples_work() -> Result<()> {
    let net = Cluster::start().await?;
    let tab = net.join().await?;
    let run = async |arguments: &[&str]| {
        let ran = cluster(&net.server, &[&["run"], arguments].concat()).await?;
        assert_eq!(ran.code, Some(0), "{}", ran.stderr);
        anyhow::Ok(ran.stdout)
    };
    let units = ["--units", "200000", "--units-per-shard", "50000"];
    let pi = [
        &["examples/pi.py", "--reducer", "sum:inside,samples"],
        &units[..],
    ]
    .concat();
    let pi: serde_json::Value = serde_json::from_str(&run(&pi).await?)?;
    let (inside, samples) = (pi["inside"].as_f64(), pi["samples"].as_f64());
    assert_eq!(samples, Some(200_000.0));
    let pi = 4.0 * inside.unwrap_or_default() / 200_000.0;
    assert!((pi - std::f64::consts::PI).abs() < 0.03, "{pi}");

    let primes = [
        &["examples/primes.wasm", "--reducer", "sum:primes"],
        &units[..],
    ]
    .concat();
    assert!(run(&primes).await?.contains("17984"));
    let queens = "examples/queens.wasm --arg n=8 --units 8 --units-per-shard 1 --reducer sum:ways";
    assert!(
        run(&queens.split(' ').collect::<Vec<_>>())
            .await?
            .contains("92")
    );
    tab.check_console(&[])?;
    net.close().await
}
