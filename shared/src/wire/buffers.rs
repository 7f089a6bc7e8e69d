//! Conversion between the two forms of bytes in a JSON result.
//!
//! Stored results have `{"$bytes":"BASE64"}`. On the network, large buffers travel beside the JSON, which then has
//! `{"$bytes":INDEX}`. Neither pattern can occur inside a JSON string, where quotes are escaped.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

const OPENING: &str = "{\"$bytes\":";

/// Smaller buffers are not worth separating from the JSON, in bytes.
const MIN_BYTES: usize = 4096;

/// Replaces the references to `buffers` with base64. Each buffer is used once, which bounds the output.
pub fn inline(json: &str, buffers: &[impl AsRef<[u8]>]) -> String {
    let mut unused: Vec<_> = buffers.iter().map(Some).collect();
    let mut parts = json.split(OPENING);
    let mut inlined = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        inlined.push_str(OPENING);
        let found = part.find('}').and_then(|end| {
            let index: usize = part[..end].parse().ok()?;
            Some((unused.get_mut(index)?.take()?, end))
        });
        if let Some((buffer, _)) = found {
            inlined.push('"');
            STANDARD.encode_string(buffer, &mut inlined);
            inlined.push('"');
        }
        inlined.push_str(&part[found.map_or(0, |(_, end)| end)..]);
    }
    inlined
}

/// Like `str::split`, which is ten times as slow on megabytes of base64.
fn split_at_openings(json: &str) -> impl Iterator<Item = &str> {
    let ends = memchr::memmem::find_iter(json.as_bytes(), OPENING).chain([json.len()]);
    ends.scan(0, |start, end| {
        Some(&json[std::mem::replace(start, end + OPENING.len())..end])
    })
}

/// Takes the large buffers out of a stored result. `None` if it has none, or if its own data looks like a reference.
pub fn extract(json: &str) -> Option<(String, Vec<Vec<u8>>)> {
    if json.len() < MIN_BYTES {
        return None;
    }
    let mut buffers = Vec::new();
    let mut parts = split_at_openings(json);
    let mut rest = parts.next()?.to_owned();
    for part in parts {
        rest.push_str(OPENING);
        let (base64, after) = part.strip_prefix('"')?.split_once('"')?;
        let is_large = after.starts_with('}') && base64.len() / 4 * 3 >= MIN_BYTES;
        match is_large.then(|| STANDARD.decode(base64)) {
            Some(Ok(buffer)) => {
                rest.push_str(&buffers.len().to_string());
                rest.push_str(after);
                buffers.push(buffer);
            }
            Some(Err(_)) | None => rest.push_str(part),
        }
    }
    (!buffers.is_empty()).then_some((rest, buffers))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_buffers_survive_a_round_trip() {
        let json = r#"[{"$bytes":0},{"$bytes":"AAEC"},"{\"$bytes\":1}",{"a":{"$bytes":1}}]"#;
        let buffers = vec![vec![7; MIN_BYTES], vec![255; 2 * MIN_BYTES]];
        let stored = inline(json, &buffers);
        assert!(stored.starts_with(r#"[{"$bytes":"BwcH"#));
        assert_eq!(extract(&stored), Some((json.to_owned(), buffers)));
    }

    #[test]
    fn a_buffer_is_inlined_only_once() {
        let inlined = inline(r#"[{"$bytes":0},{"$bytes":0},{"$bytes":5}]"#, &[[0, 1, 2]]);
        assert_eq!(inlined, r#"[{"$bytes":"AAEC"},{"$bytes":0},{"$bytes":5}]"#);
    }

    #[test]
    fn data_that_looks_like_a_reference_is_left_whole() {
        let stored = inline(r#"[{"$bytes":0},{"$bytes":0}]"#, &[vec![1; MIN_BYTES]]);
        assert_eq!(extract(&stored), None);
    }
}
