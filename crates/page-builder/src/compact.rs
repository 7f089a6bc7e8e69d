//! Removal of comments and indentation from scripts and style sheets.

/// `text` without its comments between `/*` and `*/`, those that fill a line, and what is blank around lines. For style
/// sheets and scripts whose quoted texts end on their line and hold no comments.
pub(crate) fn compact(text: &str) -> String {
    let mut parts = text.split("/*");
    let mut code = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        code.push_str(part.split_once("*/").map_or("", |(_, after)| after));
    }
    let lines = code.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with("//"));
    let ends = |line: &str| match line.ends_with(['{', '(', ',', ';']) && !line.contains("//") {
        true => "",
        false => "\n",
    };
    lines.flat_map(|line| [line, ends(line)]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_for_people_goes() {
        let css = "/* A page:\n   calm. */\n\n:root {\n  --url: url(http://x); /* y */\n  color: red;\n}\n";
        let short = ":root {--url: url(http://x);\ncolor: red;}\n";
        assert_eq!(compact(css), short);
        assert_eq!(
            compact("  // Of x.\n  a = 'b  c'; // d\n"),
            "a = 'b  c'; // d\n"
        );
    }
}
