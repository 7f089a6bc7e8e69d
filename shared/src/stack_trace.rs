//! Stack traces of job code.

/// Returns a stack trace with only the frames of the user's code.
pub fn without_sandbox_frames(stack: &str) -> String {
    let own = stack.lines().filter(|line| !is_sandbox_frame(line));
    Vec::from_iter(own).join("\n")
}

/// Recognises `at NAME (sandbox:1:2)`, `at sandbox:1:2` and `NAME@sandbox:1:2`. Other lines may be part of the message.
fn is_sandbox_frame(line: &str) -> bool {
    let is_position_char = |it: char| it.is_ascii_digit() || matches!(it, ':' | ')');
    let name = line
        .trim_end_matches(is_position_char)
        .strip_suffix("sandbox");
    name.is_some_and(|name| {
        let is_indented = name.starts_with("    at ") && name.ends_with(['(', ' ']);
        is_indented || name.is_empty() || name.ends_with('@')
    })
}
