//! Takes the steps of `verdicts.test.mjs`. Each is `VERB:PATH`.

use std::path::Path;
use std::{env, fs, io, process};

fn main() -> io::Result<()> {
    let arguments = Vec::from_iter(env::args().skip(1));
    let mut found = 0;
    for step in arguments[0].split(',') {
        let (verb, name) = step.split_once(':').unwrap_or((step, ""));
        let name = match name.strip_prefix('~') {
            Some(rest) => env::var("HOME").unwrap_or_default() + rest,
            None => name.to_owned(),
        };
        let path = Path::new(&name);
        match verb {
            "read" => found += usize::from(path.is_file()),
            "list" => found += fs::read_dir(path).map_or(0, Iterator::count),
            "variable" => found += usize::from(env::var("VERDICT_SCALE").is_ok()),
            "probe" => {
                let names = (0..1200).map(|it| name.replace('#', &it.to_string()));
                found += names.filter(|it| Path::new(it).exists()).count();
            }
            "write" => {
                path.parent().map(fs::create_dir_all).transpose()?;
                fs::write(path, "result")?;
            }
            "update" | "replace" => {
                found += usize::from(verb == "update" && path.is_file());
                path.parent().map(fs::create_dir_all).transpose()?;
                fs::write(path, "state")?;
                fs::remove_file(path)?;
            }
            _ => process::exit(3),
        }
    }
    match arguments.get(1) {
        Some(output) => fs::write(output, found.to_string()),
        None => Ok(println!("{found}")),
    }
}
