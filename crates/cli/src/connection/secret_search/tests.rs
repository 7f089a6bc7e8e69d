//! The vectors that every sender passes.

use serde::Deserialize;

use super::*;

#[derive(Deserialize)]
struct Vectors {
    files: Vec<(String, Vec<String>)>,
    named: Vec<(String, String, Vec<String>)>,
    rows: Vec<(String, Vec<String>)>,
    variables: Vec<(String, String, String, bool)>,
}

fn vectors() -> Vectors {
    let json = include_str!("../../../../../clients/testdata/secrets.json");
    serde_json::from_str(json).unwrap()
}

fn names(mut scanner: Scanner, content: &[u8], chunk_bytes: usize) -> Vec<String> {
    content.chunks(chunk_bytes).for_each(|it| scanner.push(it));
    scanner.finish();
    Vec::from_iter(BTreeSet::from_iter(
        scanner.findings().map(|it| it.name.clone()),
    ))
}

#[test]
fn scanner_finds_the_secrets_of_the_vectors() {
    let (Vectors { files, rows, .. }, limits) = (vectors(), &PATTERNS.column_values);
    for (vectors, limit) in [(files, limits.file), (rows, limits.rows)] {
        for (text, expected) in vectors {
            let padded = format!("{0}{text}{0}", "\n".repeat(500));
            let wide = "\u{feff}".encode_utf16().chain(text.encode_utf16());
            for (content, chunk_bytes) in [
                (text.clone().into(), 4096),
                (padded.clone().into(), 7),
                (serde_json::to_vec(&padded).unwrap(), 4096),
                (Vec::from_iter(wide.flat_map(u16::to_le_bytes)), 4096),
            ] {
                let found = names(Scanner::new(limit), &content, chunk_bytes);
                assert_eq!(found, expected, "{text}");
            }
        }
    }
}

#[test]
fn name_of_a_file_shows_that_its_values_are_no_code() {
    for (name, text, expected) in vectors().named {
        let mut scanner = Scanner::new(PATTERNS.column_values.file);
        scanner.set_file(&Path::new("lab").join(name));
        assert_eq!(names(scanner, text.as_bytes(), 7), expected, "{text}");
    }
}

#[test]
fn variables_of_the_vectors_are_found() {
    for (name, value, sent, is_secret) in vectors().variables {
        let (mut search, mut is_found) =
            (Known::variables([(name.clone(), value)].into_iter()), false);
        search.push(&serde_json::to_vec(&[sent]).unwrap(), |_| is_found = true);
        assert_eq!(is_found, is_secret, "{name}");
    }
}
