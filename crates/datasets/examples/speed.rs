//! A throughput benchmark for each format, in CPU time so that load does not affect it (Linux):
//! `cargo run --release -p datasets --example speed -- [MEGABYTES]`

#![expect(clippy::print_stdout, reason = "a program that prints")]

use std::fmt::Write as _;
use std::io::{self, Write as _};

use anyhow::{Context, Result};
use datasets::{Options, Sink};

struct DiscardSink;

impl Sink for DiscardSink {
    fn item(&mut self, _json: &[u8]) -> io::Result<()> {
        Ok(())
    }
}

/// A function that appends the line for an item id.
type Line = fn(u64, &mut String) -> std::fmt::Result;

const KINDS: [(&str, &str, Line); 5] = [
    ("NDJSON", "", |id, file| {
        let (price, since) = (id % 9973, id % 28 + 1);
        writeln!(
            file,
            r#"{{"id":{id},"name":"Customer {id}","city":"Köln","price":{price}.25,"since":"2026-01-{since:02}"}}"#
        )
    }),
    ("JSON array", "[", |id, file| {
        writeln!(
            file,
            r#"{{"id": {id}, "name": "Customer {id}", "city": "Bonn"}},"#
        )
    }),
    ("CSV", "id,zip,name,city,price,since,note\n", |id, file| {
        let (zip, price, since) = (id % 99_999, id % 9973, id % 28 + 1);
        writeln!(
            file,
            "{id},{zip:05},Customer {id},Köln,{price}.25,2026-01-{since:02},\"a, b and \"\"c\"\"\""
        )
    }),
    ("CSV of long numbers", "x,y,z\n", |id, file| {
        let number = id as f64;
        writeln!(
            file,
            "{},{},{}",
            number.sqrt(),
            number.sin(),
            number.ln_1p()
        )
    }),
    ("lines", "", |id, file| {
        writeln!(file, "The line {id} has a few words and no more")
    }),
];

/// Returns the CPU time that this thread has used.
fn cpu_seconds() -> Result<f64> {
    let spent = std::fs::read_to_string("/proc/thread-self/schedstat")?;
    let nanoseconds = spent.split(' ').next().unwrap_or_default();
    Ok(nanoseconds.parse::<f64>()? / 1e9)
}

fn main() -> Result<()> {
    let megabytes = std::env::args()
        .nth(1)
        .map_or(Ok(200), |text| text.parse())?;
    for (name, begin, line) in KINDS {
        let mut text = begin.to_owned();
        for id in 0.. {
            if text.len() >= megabytes * 1_000_000 {
                break;
            }
            line(id, &mut text)?;
        }
        if begin == "[" {
            text.push_str("0]");
        }
        let mut file = tempfile::tempfile()?;
        file.write_all(text.as_bytes())?;
        let begin = cpu_seconds()?;
        let summary = datasets::read(&file, &Options::default(), &mut DiscardSink)
            .with_context(|| name.to_owned())?;
        let seconds = cpu_seconds()? - begin;
        let rate = text.len() as f64 / 1e6 / seconds;
        println!("{name}: {rate:.0} MB/s, {} items", summary.items);
    }
    Ok(())
}
