//! A command-line program that is built both natively and for WASI, for comparisons with GNU parallel.

use std::io::{self, Read, Write};
use std::time::UNIX_EPOCH;
use std::{env, fs, process};

fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    if let Err(error) = run(&arguments) {
        eprintln!("tool: {:?}", error.kind());
        process::exit(2);
    }
}

fn run(arguments: &[&str]) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    match *arguments {
        ["show", ref words @ ..] => writeln!(stdout, "{words:?}"),
        ["env", name] => writeln!(stdout, "{:?}", env::var(name)),
        ["cat", ref paths @ ..] => paths
            .iter()
            .try_for_each(|it| stdout.write_all(&fs::read(it)?)),
        ["count", path] => writeln!(
            stdout,
            "{path}\t{}",
            fs::read_to_string(path)?.lines().count()
        ),
        ["list", path] => {
            let names = fs::read_dir(path)?.map(|entry| Ok(entry?.file_name()));
            let mut names = names.collect::<io::Result<Vec<_>>>()?;
            names.sort();
            writeln!(stdout, "{names:?}")
        }
        ["modified", ref paths @ ..] => paths.iter().try_for_each(|it| {
            let time = fs::metadata(it)?.modified()?.duration_since(UNIX_EPOCH);
            writeln!(stdout, "{time:?}")
        }),
        ["optional", path] => {
            stdout.write_all(&fs::read(format!("{path}.idx")).unwrap_or_default())
        }
        ["upper"] => {
            let mut bytes = Vec::new();
            io::stdin().read_to_end(&mut bytes)?;
            stdout.write_all(&bytes.to_ascii_uppercase())
        }
        ["upper", from, to] => {
            let to = to.trim_start_matches("--to=").trim_start_matches("-o");
            fs::write(to, fs::read(from)?.to_ascii_uppercase())
        }
        ["append", path, text] => {
            let mut file = fs::File::options().append(true).create(true).open(path)?;
            writeln!(file, "{text}")
        }
        ["move", from, to] => fs::rename(from, to),
        ["backup", path] => fs::write(format!("{path}.bak"), fs::read(path)?),
        ["complain", count, code] => {
            for line in 0..count.parse().unwrap_or(0) {
                writeln!(stdout, "finding {line}")?;
                eprintln!("warning {line}");
            }
            process::exit(code.parse().unwrap_or(1))
        }
        ["crash", text] => {
            writeln!(stdout, "{text}")?;
            process::abort()
        }
        ["spin", millions, seed] => {
            let state = (0..millions.parse().unwrap_or(0))
                .fold(seed.parse().unwrap_or(1), |state, _: u32| {
                    million_steps(state)
                });
            writeln!(stdout, "{state}")
        }
        _ => Err(io::ErrorKind::InvalidInput.into()),
    }
}

/// Browsers optimise a function only for its next call.
#[inline(never)]
fn million_steps(state: u64) -> u64 {
    let step = |state: u64, _| (state ^ (state >> 29)).wrapping_mul(0x2545_f491_4f6c_dd1d);
    (0..1_000_000).fold(state, step)
}
