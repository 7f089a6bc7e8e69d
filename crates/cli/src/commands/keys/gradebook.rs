//! The rows of an exported gradebook that are no students: its points, dates and averages.

/// Labels that are nobody's name, in lower case and without punctuation. Canvas adds the test student.
const LABELS: [&str; 20] = [
    "points possible",
    "possible points",
    "max points",
    "maximum points",
    "total points",
    "out of",
    "due date",
    "class average",
    "course average",
    "group average",
    "overall average",
    "class total",
    "grand total",
    "standard deviation",
    "student test",
    "test student",
    "mögliche punkte",
    "points possibles",
    "puntos posibles",
    "gesamtdurchschnitt",
];
/// Labels of which some are also surnames or nicknames. Max is left out, as too common a name.
const WORDS: [&str; 12] = [
    "average", "averages", "date", "maximum", "mean", "median", "minimum", "points", "range",
    "sum", "total", "weight",
];
/// Words in the heading of a column that identifies a person. Headings that end in "name" do so too.
const IDENTIFIERS: [&str; 7] = ["id", "email", "mail", "login", "number", "no", "nr"];

/// Returns whether `name` labels a row of figures. `others` are the row's other cells with their headings, and are empty
/// in a plain list. A word that could be a name counts only in a table, and if no cell says who the person is.
pub(super) fn is_label(name: &str, others: &[(&str, &str)]) -> bool {
    // As in "Average (24 students)".
    let label = words(name.split('(').next().unwrap_or_default()).join(" ");
    let identifies = |(heading, cell): &(&str, &str)| {
        let is_identifier =
            |word: &String| word.ends_with("name") || IDENTIFIERS.contains(&word.as_str());
        cell.contains('@') || (!cell.is_empty() && words(heading).iter().any(is_identifier))
    };
    LABELS.contains(&label.as_str())
        || (WORDS.contains(&label.as_str()) && !others.is_empty() && !others.iter().any(identifies))
}

fn words(text: &str) -> Vec<String> {
    let words = text.split(|it: char| !it.is_alphanumeric());
    words
        .filter(|it| !it.is_empty())
        .map(str::to_lowercase)
        .collect()
}
