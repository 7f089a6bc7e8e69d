//! The dashboard's gallery of runnable programs from `examples/`.
//!
//! `gallery.json` lists the programs and their pictures. The description and the job options come from the comment at
//! the top of each program, so the page runs the command that the file documents. An example whose libraries are too
//! large to embed has a `command` and its description in the list instead, and the page only shows those.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Map, Value, json};

use crate::assets::Assets;

const EXAMPLES_DIR: &str = "examples";
const LIST: &str = "gallery.json";
/// The subdirectory with the thumbnails.
const PICTURES: &str = "gallery";

/// Lists the gallery's source files.
pub(crate) fn files(root: &Path) -> Result<Vec<PathBuf>> {
    let directory = root.join(EXAMPLES_DIR);
    let mut files = vec![directory.join(LIST)];
    for entry in list(&directory)? {
        if entry["command"].is_array() {
            continue;
        }
        let program = directory.join(text(&entry, "program")?);
        files.push(source_of(&program));
        files.push(program);
        let picture = entry["picture"].as_str();
        files.extend(picture.map(|name| directory.join(PICTURES).join(name)));
        if let Some(input) = header_of(&directory, &entry)?.input {
            files.extend(input_files(&root.join(input))?);
        }
    }
    files.dedup();
    Ok(files)
}

/// The input file, or the files of the input directory.
fn input_files(input: &Path) -> Result<Vec<PathBuf>> {
    if !input.is_dir() {
        return Ok(vec![input.to_owned()]);
    }
    let entries = fs::read_dir(input)?.map(|entry| Ok(entry?.path()));
    let mut files = entries.collect::<Result<Vec<_>>>()?;
    files.sort();
    Ok(files)
}

/// Adds `gallery.json`, and what it refers to.
pub(crate) fn add(root: &Path, assets: &mut Assets) -> Result<()> {
    let directory = root.join(EXAMPLES_DIR);
    let mut named = BTreeSet::new();
    let mut add = |path: &Path| -> Result<String> {
        let name = path.file_name().unwrap_or_default();
        let name = name.to_string_lossy().into_owned();
        if named.insert(name.clone()) {
            let bytes = fs::read(path).with_context(|| path.display().to_string())?;
            assets.add(&name, bytes)?;
        }
        Ok(name)
    };
    let mut shown = Vec::new();
    for entry in list(&directory)? {
        if let Some(lines) = entry["command"].as_array() {
            let lines: Vec<&str> = lines.iter().filter_map(Value::as_str).collect();
            shown.push(json!({
                "title": text(&entry, "title")?, "says": text(&entry, "says")?, "sign": entry["sign"],
                "command": lines.join("\n"), "request": {}, "tag": "In a terminal",
            }));
            continue;
        }
        let (title, program) = (text(&entry, "title")?, text(&entry, "program")?);
        let ExampleHeader {
            description,
            mut request,
            input,
            grid,
        } = header_of(&directory, &entry).with_context(|| program.to_owned())?;
        request.insert("name".into(), title.into());
        let mut card = json!({"title": title, "says": description, "sign": entry["sign"]});
        let path = directory.join(program);
        match program.rsplit_once('.') {
            Some((_, "wasm")) => {
                request.insert("language".into(), "wasm".into());
                card["file"] = file("program-file", &add(&path)?);
            }
            language => {
                if let Some((_, "py")) = language {
                    request.insert("language".into(), "python".into());
                }
                request.insert("code".into(), fs::read_to_string(&path)?.into());
            }
        }
        if let Some(name) = entry["picture"].as_str() {
            card["picture"] = reference(&add(&directory.join(PICTURES).join(name))?);
        }
        if let Some(input) = input {
            let input = root.join(input);
            if input.is_dir() {
                let files = input_files(&input)?;
                let files = files.iter().map(|path| Ok(file("directory", &add(path)?)));
                let name = input.file_name().unwrap_or_default().to_string_lossy();
                card["directory"] =
                    json!({"name": name, "files": files.collect::<Result<Vec<_>>>()?});
            } else {
                card["file"] = file("file", &add(&input)?);
            }
            // The page fills in the dataset's id after it has uploaded the file.
            request.insert("items".into(), Value::Null);
        }
        if !grid.is_empty() {
            card["grid"] = grid.join("\n").into();
            request.insert("items".into(), Value::Null);
        }
        card["request"] = request.into();
        card["tag"] = tag(&card).into();
        shown.push(card);
    }
    // Escapes `{{` in programs, so that it is not taken for a template reference.
    let text = serde_json::to_string(&shown)?.replace("{{", "{\\u007b");
    let text = named.iter().fold(text, |text, name| {
        text.replace(
            &reference(name).to_string(),
            &format!("\"{{{{later:{name}}}}}\""),
        )
    });
    assets.add_template(LIST, text)
}

/// Names an example's kind of input, or else its language.
fn tag(card: &Value) -> &'static str {
    match card["request"]["language"].as_str() {
        _ if card["grid"].is_string() => "A sweep over a grid",
        _ if card["request"]["reducer"]["type"] == "first" => "A search",
        _ if card["directory"].is_object() => "A directory",
        _ if card["file"]["field"] == "file" => "A file with data",
        Some("python") => "Python",
        Some("wasm") => "Compiled",
        _ => "JavaScript",
    }
}

/// Describes a file that the page puts into the form input `field`.
fn file(field: &str, name: &str) -> Value {
    json!({"field": field, "name": name, "url": reference(name)})
}

/// Returns a placeholder for an asset's URL, which [`add`] later turns into a template reference.
fn reference(name: &str) -> Value {
    format!("asset {name}").into()
}

fn list(directory: &Path) -> Result<Vec<Value>> {
    let path = directory.join(LIST);
    let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    serde_json::from_str(&text).with_context(|| path.display().to_string())
}

fn text<'a>(entry: &'a Value, name: &str) -> Result<&'a str> {
    let text = entry[name].as_str();
    text.with_context(|| format!("an example has no {name}: {entry}"))
}

/// Returns the `.rs` or `.c` file next to a compiled program, or else the program itself.
fn source_of(program: &Path) -> PathBuf {
    let source = ["rs", "c"].map(|ending| program.with_extension(ending));
    let compiled = program.extension().is_some_and(|it| it == "wasm");
    let source = source.into_iter().find(|path| compiled && path.exists());
    source.unwrap_or_else(|| program.to_owned())
}

/// The parsed comment at the top of an example.
#[derive(Debug, Default, PartialEq)]
struct ExampleHeader {
    /// The first sentence.
    description: String,
    /// The options of the documented command, as a body of `POST /api/jobs/run`.
    request: Map<String, Value>,
    /// The input file or directory, relative to the repository root.
    input: Option<String>,
    /// The `NAME=VALUES` of each `--grid`.
    grid: Vec<String>,
}

fn header_of(directory: &Path, entry: &Value) -> Result<ExampleHeader> {
    let source = source_of(&directory.join(text(entry, "program")?));
    let text = fs::read_to_string(&source).with_context(|| source.display().to_string())?;
    read(&text)
}

fn read(source: &str) -> Result<ExampleHeader> {
    let comment = comment(source);
    let (sentence, _) = comment.split_once("\n\n").unwrap_or((&comment, ""));
    let sentence = sentence.replace('\n', " ");
    let end = sentence.find(". ").map_or(sentence.len(), |at| at + 1);
    let begin = ["cluster run ", "cluster map "]
        .iter()
        .find_map(|it| comment.find(it));
    let command = &comment[begin.context("its comment has no `cluster run …`")?..];
    let command = command.split("\n\n").next().unwrap_or_default();
    let words = shlex::split(command).context("a quote of its command is not closed")?;
    Ok(ExampleHeader {
        description: sentence[..end].to_owned(),
        ..parse_options(words.get(3..).unwrap_or_default())?
    })
}

/// Returns a program's leading comment or docstring.
fn comment(source: &str) -> String {
    if let Some(rest) = source.strip_prefix("\"\"\"") {
        return rest
            .split("\"\"\"")
            .next()
            .unwrap_or_default()
            .trim()
            .to_owned();
    }
    let lines = source.lines().map_while(|line| line.strip_prefix("//"));
    let lines = lines.map(|line| line.trim_prefix('!').trim());
    lines.collect::<Vec<_>>().join("\n")
}

/// Converts options of `cluster run` and `cluster map` to request fields and the input.
fn parse_options(words: &[String]) -> Result<ExampleHeader> {
    let mut grid = Vec::new();
    let (mut request, mut args, mut input) = (Map::new(), Map::new(), None);
    ensure!(
        words.len().is_multiple_of(2),
        "each option of its command has a value"
    );
    for [option, value] in words.as_chunks().0 {
        let value = value.as_str();
        match option.as_str() {
            "--units" => drop(request.insert("units".into(), serde_json::from_str(value)?)),
            "--units-per-shard" => {
                drop(request.insert("unitsPerShard".into(), serde_json::from_str(value)?));
            }
            "--reducer" => drop(request.insert("reducer".into(), reducer(value)?)),
            "--args-json" => args = serde_json::from_str(value)?,
            "--arg" => {
                let (name, value) = value.split_once('=').context("--arg NAME=VALUE")?;
                let value = serde_json::from_str(value).unwrap_or_else(|_| value.into());
                args.insert(name.into(), value);
            }
            "--grid" => grid.push(value.to_owned()),
            "--input" => input = Some(value.to_owned()),
            // The page shows the results, so output paths are ignored.
            "--output" | "--output-name" => {}
            other => bail!("the gallery knows no {other}"),
        }
    }
    if !args.is_empty() {
        request.insert("args".into(), args.into());
    }
    Ok(ExampleHeader {
        request,
        input,
        grid,
        ..ExampleHeader::default()
    })
}

fn reducer(typed: &str) -> Result<Value> {
    Ok(match typed.split_once(':') {
        _ if typed.starts_with('{') => serde_json::from_str(typed)?,
        Some((name @ ("min" | "max"), field)) => json!({"type": name, "field": field}),
        Some((name @ ("top" | "bottom"), parameters)) => {
            let (field, count) = parameters.split_once(',').unwrap_or((parameters, "1"));
            json!({"type": name, "field": field, "count": count.parse::<u64>()?})
        }
        Some((name, fields)) => {
            json!({"type": name, "fields": fields.split(',').collect::<Vec<_>>()})
        }
        None => json!({"type": typed}),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn root() -> &'static Path {
        Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
    }

    #[test]
    fn example_header_gives_description_and_request() {
        let source = "// Counts x. It is\n// quick.\n//\n//   cluster run examples/a.js --units 40 \\\n\
                      //     --reducer max:x --arg n=8 --arg to='a b'\n//\n// More.\nreturn 1;\n";
        let header = read(source).unwrap();
        assert_eq!(header.description, "Counts x.");
        assert_eq!(
            Value::from(header.request),
            json!({"units": 40, "reducer": {"type": "max", "field": "x"}, "args": {"n": 8, "to": "a b"}})
        );
        let python = "\"\"\"Scores.\n\ncluster map a.py --input b.csv --output c.csv\n\"\"\"\n";
        assert_eq!(read(python).unwrap().input.as_deref(), Some("b.csv"));
        assert!(read("// Counts x.\n").is_err());
        assert!(read("// X.\n//\n// cluster run a.js --unit 4\n").is_err());
    }

    #[test]
    fn gallery_cards_refer_to_existing_files() {
        let mut assets = Assets::default();
        add(root(), &mut assets).unwrap();
        let bytes = assets.all().unwrap()[LIST].bytes.clone();
        let shown: Vec<Value> = serde_json::from_slice(&bytes).unwrap();
        assert!(shown.len() >= 12, "{}", shown.len());
        for language in [json!(null), json!("python"), json!("wasm")] {
            assert!(
                shown.iter().any(|it| it["request"]["language"] == language),
                "{language}"
            );
        }
        for card in shown {
            let has_front = card["sign"].is_string() || card["picture"].is_string();
            assert!(has_front, "{card}");
            let is_over_items = card["file"]["field"] == "file"
                || card["directory"].is_object()
                || card["grid"].is_string();
            assert_eq!(
                card["request"].get("items").is_some(),
                is_over_items,
                "its file has to go into the form of its program: {card}"
            );
            let command = card["command"].as_str().unwrap_or_default();
            for path in command
                .split_whitespace()
                .filter(|it| it.starts_with("examples/"))
            {
                assert!(root().join(path).exists(), "{path}");
            }
            for name in [&card["picture"], &card["file"]["url"]] {
                assert!(
                    name.as_str().is_none_or(|name| name.starts_with("./")),
                    "{name}"
                );
            }
        }
    }
}
