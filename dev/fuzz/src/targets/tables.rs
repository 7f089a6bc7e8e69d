//! Uploaded text files: tables in any dialect, JSON, and lines.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use datasets::{Options, Sink};
use rustix::fs::{MemfdFlags, memfd_create};
use serde_json::value::RawValue;

use super::{numbered, owned};
use crate::Target;

/// Input: the request's query string on the first line, then the file.
pub(super) const TARGET: Target = Target {
    name: "tables",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

thread_local! {
    /// An in-memory file, reused for every input.
    static FILE: File = memfd_create("input", MemfdFlags::CLOEXEC).expect("memory is a file").into();
}

/// A sink that checks and counts items without storing them.
struct Checked(u64);

impl Sink for Checked {
    fn item(&mut self, json: &[u8]) -> io::Result<()> {
        assert!(!json.contains(&b'\n') && !json.contains(&b'\r'));
        let read = serde_json::from_slice::<&RawValue>(json);
        assert!(read.is_ok(), "{:?}", String::from_utf8_lossy(json));
        self.0 += 1;
        Ok(())
    }
}

/// Parses a file with the options in a query string.
pub(super) fn read(query: &str, bytes: &[u8]) {
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let Ok(options) = Options::from_query(pairs, 64 * 1024) else {
        return;
    };
    let mut items = Checked(0);
    let read = FILE.with(|file| {
        file.write_all_at(bytes, 0)
            .expect("writing to memory succeeds");
        file.set_len(bytes.len() as u64)
            .expect("writing to memory succeeds");
        datasets::read(file, &options, &mut items)
    });
    match read {
        Ok(summary) => assert_eq!(summary.items, items.0),
        Err(error) => assert!(!error.cause.is_io(), "{error}"),
    }
}

fn run(input: &[u8]) {
    let end = input.iter().position(|byte| *byte == b'\n');
    let (query, file) = input.split_at(end.unwrap_or(0));
    read(
        str::from_utf8(query).unwrap_or_default(),
        file.get(1..).unwrap_or_default(),
    );
}

fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = owned([
        "\nzip,place,price,open,since\n01234,\"K\u{f6}ln, S\u{fc}d\",9.50,true,2026-01-31\n10115,Z,-1250,false,2025-12-01\n",
        "types=a:number,b:date&header=1\nsep=;\na;b\n1.234,5;31.01.2026\n\"2\";\"\"\"x\"\"\"\n",
        "format=json\n[{\"a\":1.50,\"b\":[\"x\\u00e9\"]},\n12345678901234567890]",
        "\n{\"a\":1}\r\n\r\n{\"a\":null}\r\n",
        "format=lines\n\tsay \"hi\"\n\nno\n",
        "delimiter=tab&header=none\n5.1\tx\n4.9\ty\n",
        "\nTitle,,\n\na,b,a\n1,5 kg,3\n2,n/a,Jan 5 2026\nTotal,7,\n",
        "totals=skip&header=1-2&missing=?\na,b\n,mm\nx,+1.\ny,?\nNorth Total,1\nz,inf\nMean,1\n",
    ]);
    seeds.push(b"\n\xff\xfea\0,\0b\0\n\0\x31\0,\0\x32\0\n\0".to_vec());
    seeds.push(b"\nid,name\n1,K\xf6ln\n2,M\xfcnchen\n".to_vec());
    seeds
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    let names = numbered(bytes / 2, |n| format!("c{n},"));
    let values = numbered(bytes / 2, |_| "1,".into());
    owned([
        format!("\n{names}\n{values}\n"),
        format!("\n{}\n{values}\n", numbered(bytes / 2, |_| "a,".into())),
        format!("header=none\n{values}\n"),
        format!("\na,b\n1,\"{}", "\"\"".repeat(bytes / 2)),
        format!("\na,b\n{}", "1,2\n".repeat(bytes / 4)),
        format!("totals=skip\na,b\n{}", "x sum,1\n".repeat(bytes / 8)),
        format!("\na,b\n{}", "\"\n\",1\n".repeat(bytes / 6)),
        format!("\n{}", "\n".repeat(bytes)),
        format!("\n{}", ",".repeat(bytes)),
        format!("\n{}", "[".repeat(bytes)),
        format!("\n[{}", "1,".repeat(bytes / 2)),
        format!("\n{}", "{\"a\":1}\n".repeat(bytes / 8)),
        format!("format=lines\n{}", "\u{1}".repeat(bytes)),
        format!("types={}\na\n", "a:text,".repeat(bytes / 7)),
    ])
}
