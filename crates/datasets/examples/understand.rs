//! A tool that prints a file's items, and on standard error how it was read:
//! `cargo run -p datasets --example understand -- FILE [NAME=VALUE]…`

use std::fs::File;
use std::io::{self, BufWriter, Write};

use anyhow::{Context, Result};
use datasets::{Options, Sink};

struct Lines<W>(W);

impl<W: Write> Sink for Lines<W> {
    fn item(&mut self, json: &[u8]) -> io::Result<()> {
        self.0.write_all(json)?;
        self.0.write_all(b"\n")
    }
}

fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let path = arguments.next().context("which file?")?;
    let options: Vec<String> = arguments.collect();
    let options = options.iter().filter_map(|option| option.split_once('='));
    let options = Options::from_query(options, 1024 * 1024)?;
    let file = File::open(&path).with_context(|| path.clone())?;
    let mut lines = Lines(BufWriter::new(io::stdout().lock()));
    let summary = datasets::read(&file, &options, &mut lines)?;
    lines.0.flush()?;
    eprintln!("{}", serde_json::to_string_pretty(&summary)?);
    Ok(())
}
