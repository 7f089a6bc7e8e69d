//! Marked blocks in the operator's configuration files: inserted, found again, and removed without a trace.
//!
//! This works for any format with `#` comments. It operates on bytes, because such files can have any encoding. Nothing
//! outside the two markers is touched, so the operator may edit the rest at any time.

use std::net::SocketAddr;

use anyhow::{Context, Result, bail};

use super::Edits;

/// Suffix of the opening marker if the insertion split a line, which removal must rejoin.
const SPLIT: &str = " (this was one line)";

/// The marker of one installation's lines. It has at most one location per block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mark(String);

/// The byte range of a marked block, including its markers.
struct Marked {
    start: usize,
    end: usize,
}

impl Mark {
    pub(super) fn of(domain: &str, base_path: &str) -> Self {
        Self(format!("cluster at {domain}{base_path}/"))
    }

    /// Returns the prefix of the opening marker.
    pub(super) fn begin(&self) -> String {
        format!("# BEGIN {}:", self.0)
    }

    fn end(&self) -> String {
        format!("# END {}.", self.0)
    }

    /// Whether `text` contains this marked block.
    pub(super) fn is_in(&self, text: &[u8]) -> bool {
        let begin = self.begin();
        let mut lines = text.split(|byte| *byte == b'\n');
        lines.any(|line| line.trim_ascii_start().starts_with(begin.as_bytes()))
    }

    /// Returns the upstream address in the marked block.
    pub(super) fn address_in(&self, text: &[u8]) -> Option<SocketAddr> {
        let Marked { start, end } = self.find(text).ok()??;
        let lines = String::from_utf8_lossy(&text[start..end]);
        let mut words = lines.split([' ', '\n', ';']);
        words.find_map(|word| word.trim_prefix("http://").parse().ok())
    }

    /// Removes the marked blocks, restoring the original bytes except for the operator's later edits.
    ///
    /// # Errors
    /// If the closing marker is missing, so that the block's extent is unknown.
    pub(super) fn remove_from(&self, text: &[u8]) -> Result<Vec<u8>> {
        let mut rest = text;
        let mut kept = Vec::with_capacity(text.len());
        while let Some(marked) = self.find(rest)? {
            kept.extend_from_slice(&rest[..marked.start]);
            rest = &rest[marked.end..];
        }
        kept.extend_from_slice(rest);
        Ok(kept)
    }

    /// Applies [`Self::remove_from`] to every file.
    pub(super) fn remove_from_files(&self, files: &Edits) -> Result<Edits> {
        let files = files.iter().map(|(file, text)| {
            let text = self
                .remove_from(text)
                .with_context(|| file.display().to_string())?;
            Ok((file.clone(), text))
        });
        files.collect()
    }

    /// Inserts `lines` at each position, which follows a `{`, with the surrounding indentation and line endings.
    pub(super) fn insert_into(&self, text: &[u8], offsets: &[usize], lines: &str) -> Vec<u8> {
        let mut offsets = offsets.to_vec();
        offsets.sort_unstable();
        offsets.dedup();
        let mut out = Vec::with_capacity(text.len() + offsets.len() * (lines.len() + 256));
        let mut from = 0;
        for point in offsets {
            let point = InsertionPoint::after(text, point);
            out.extend_from_slice(&text[from..point.at]);
            out.extend(self.marked(text, &point, lines));
            from = point.at;
        }
        out.extend_from_slice(&text[from..]);
        out
    }

    fn marked(&self, text: &[u8], point: &InsertionPoint, lines: &str) -> Vec<u8> {
        let split = if point.is_in_line { SPLIT } else { "" };
        let begin = format!(
            "{} written by `cluster-server deploy`, taken out by its --uninstall. Changes are lost.{split}",
            self.begin()
        );
        let end = self.end();
        let all = std::iter::once(&*begin)
            .chain(lines.lines())
            .chain(std::iter::once(&*end));
        let newline = newline(text);
        let mut out = Vec::new();
        if point.is_in_line {
            out.extend_from_slice(newline);
        }
        for line in all {
            out.extend_from_slice(&point.indent);
            out.extend_from_slice(line.as_bytes());
            out.extend_from_slice(newline);
        }
        out
    }

    fn find(&self, text: &[u8]) -> Result<Option<Marked>> {
        let (begin, end) = (self.begin(), self.end());
        let mut started = None;
        let mut at = 0;
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            let bare = line.trim_ascii();
            match started {
                None if bare.starts_with(begin.as_bytes()) => {
                    let was_split = bare.ends_with(SPLIT.as_bytes());
                    started = Some(if was_split {
                        at - newline_before(&text[..at])
                    } else {
                        at
                    });
                }
                Some(start) if bare == end.as_bytes() => {
                    let end = at + line.len();
                    return Ok(Some(Marked { start, end }));
                }
                _ => (),
            }
            at += line.len();
        }
        if started.is_some() {
            bail!(
                "the line `{end}` is missing after `{begin} …`: remove the cluster's block by hand"
            );
        }
        Ok(None)
    }
}

/// A position at which lines are inserted.
struct InsertionPoint {
    at: usize,
    /// Whether the insertion splits a line.
    is_in_line: bool,
    indent: Vec<u8>,
}

impl InsertionPoint {
    /// Finds the first position after a `{` at which lines can be inserted safely.
    fn after(text: &[u8], brace: usize) -> Self {
        let rest = &text[brace..];
        let line = rest.iter().position(|byte| *byte == b'\n');
        let follows = rest[..line.unwrap_or(rest.len())].trim_ascii();
        let is_in_line = line.is_none() || !(follows.is_empty() || follows.starts_with(b"#"));
        let at = if is_in_line {
            brace
        } else {
            brace + line.map_or(0, |line| line + 1)
        };
        Self {
            at,
            is_in_line,
            indent: indent(text, brace, at),
        }
    }
}

/// Returns the indentation for inserted lines: that of the block's next non-blank line, or one level deeper than the
/// brace's line.
fn indent(text: &[u8], brace: usize, at: usize) -> Vec<u8> {
    let of = |line: &[u8]| -> Vec<u8> {
        let is_blank = |byte: &&u8| matches!(byte, b' ' | b'\t');
        line.iter().take_while(is_blank).copied().collect()
    };
    let start = text[..brace].iter().rposition(|byte| *byte == b'\n');
    let outer = of(&text[start.map_or(0, |at| at + 1)..]);
    let mut lines = text[at..].split(|byte| *byte == b'\n');
    let next = lines.find(|line| !line.trim_ascii().is_empty());
    let next = next.filter(|_| at > brace);
    match next.map(of) {
        Some(inner) if inner.len() > outer.len() => inner,
        _ => [outer, b"    ".to_vec()].concat(),
    }
}

/// Returns the line ending (LF or CRLF) of the first line.
fn newline(text: &[u8]) -> &'static [u8] {
    let first = text.iter().position(|byte| *byte == b'\n');
    match first {
        Some(at) if at > 0 && text[at - 1] == b'\r' => b"\r\n",
        _ => b"\n",
    }
}

fn newline_before(text: &[u8]) -> usize {
    if text.ends_with(b"\r\n") {
        2
    } else {
        usize::from(text.ends_with(b"\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINES: &str = "location /cluster/ {\n    proxy_pass http://a;\n}\n";

    fn mark() -> Mark {
        Mark::of("grid.example", "/cluster")
    }

    /// Inserts the block after the first `{`, and asserts that removing it restores `text`.
    #[track_caller]
    fn with(text: &str) -> String {
        let brace = text.find('{').unwrap() + 1;
        let patched = mark().insert_into(text.as_bytes(), &[brace], LINES);
        let back = mark().remove_from(&patched).unwrap();
        assert_eq!(String::from_utf8(back).unwrap(), text);
        String::from_utf8(patched).unwrap()
    }

    #[test]
    fn inserted_block_matches_surrounding_indentation() {
        let patched = with("server { # shop\n\tlisten 80;\n}\n");
        let lines: Vec<&str> = patched.lines().collect();
        assert_eq!(lines[0], "server { # shop");
        assert!(lines[1].starts_with("\t# BEGIN cluster at grid.example/cluster/: written by"));
        assert_eq!(lines[3], "\t    proxy_pass http://a;");
        assert_eq!(lines[5], "\t# END cluster at grid.example/cluster/.");
        assert_eq!(lines[6], "\tlisten 80;");
        let empty = with("  server {\n\n  }");
        assert!(empty.starts_with("  server {\n      # BEGIN"), "{empty}");
    }

    #[test]
    fn removal_rejoins_a_split_line() {
        let patched = with("server { listen 80; }\n# { }");
        assert!(patched.starts_with("server {\n    # BEGIN "), "{patched}");
        assert!(patched.contains(".\n listen 80; }\n"), "{patched}");
        with("server { listen 80; }");
        with("server { listen 80; }\r\nx {}\r\n");
    }

    #[test]
    fn inserted_block_keeps_crlf_line_endings() {
        let patched = with("server {\r\n    listen 80;\r\n}\r\n");
        assert_eq!(
            patched.matches('\n').count(),
            patched.matches("\r\n").count()
        );
    }

    #[test]
    fn non_utf8_bytes_are_preserved() {
        let text = b"server {\n  # caf\xe9\n}\n\xff";
        let patched = mark().insert_into(text, &[8], LINES);
        assert_eq!(mark().remove_from(&patched).unwrap(), text);
    }

    #[test]
    fn multiple_blocks_are_inserted_and_removed() {
        let text = "a {\n}\nb {\n}\n";
        let patched = mark().insert_into(text.as_bytes(), &[9, 3, 3], LINES);
        let begins = String::from_utf8_lossy(&patched).matches("# BEGIN").count();
        assert_eq!(begins, 2);
        assert_eq!(mark().remove_from(&patched).unwrap(), text.as_bytes());
    }

    #[test]
    fn removal_keeps_later_operator_edits() {
        let patched = with("server {\n  listen 80;\n}\n");
        let edited = patched.replace("listen 80", "listen 81") + "# more\n";
        let back = mark().remove_from(edited.as_bytes()).unwrap();
        assert_eq!(back, b"server {\n  listen 81;\n}\n# more\n");
    }

    #[test]
    fn removal_keeps_blocks_of_other_installations() {
        let other = Mark::of("grid.example", "/cluster/two");
        let text = other.insert_into(b"server {\n}\n", &[8], LINES);
        assert_eq!(mark().remove_from(&text).unwrap(), text);
        let both = mark().insert_into(&text, &[8], LINES);
        assert_eq!(mark().remove_from(&both).unwrap(), text);
    }

    #[test]
    fn upstream_address_is_read_from_marked_block() {
        for lines in [
            "location /cluster/ {\n    proxy_pass http://127.0.0.1:18080;\n}\n",
            "handle @below {\n    reverse_proxy 127.0.0.1:18080 {\n    }\n}\n",
        ] {
            let text = mark().insert_into(b"server {\n}\n", &[8], lines);
            assert_eq!(mark().address_in(&text), "127.0.0.1:18080".parse().ok());
            let other = Mark::of("grid.example", "/other");
            assert_eq!(other.address_in(&text), None);
        }
    }

    #[test]
    fn removal_fails_without_end_marker() {
        let patched = with("server {\n}\n").replace("# END", "# end");
        let error = mark()
            .remove_from(patched.as_bytes())
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("# END cluster at grid.example/cluster/."),
            "{error}"
        );
    }
}
