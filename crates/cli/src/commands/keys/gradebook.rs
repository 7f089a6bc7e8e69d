//! The rows of an exported gradebook that are no students: its points, dates and averages.
//!
//! The label of such a row consists only of the words below. The more it could be a name, the more the rest of the row
//! must speak against that.

/// Words that name a figure, and no person.
const FIGURES: &str = "average averages avg deviation highest lowest maximum median minimum stddev stdev total totals \
    durchschnitt gesamt gesamtdurchschnitt mittelwert punkte summe moyenne promedio puntos";
/// Words that are a label only together with another one, as in "Due date". Canvas adds a "Test Student".
const QUALIFIERS: &str = "class course due grade grand group of out overall possible score section standard std student \
    test mögliche possibles posibles";
/// Words that are also surnames or nicknames.
const RARE_NAMES: &str = "count date mean points range sum weight";
const COMMON_NAMES: &str = "dev max min";

/// Returns whether `name` labels a row of figures. `others` are the row's other cells with their headings, and are empty
/// in a plain list.
pub(super) fn is_label(name: &str, others: &[(&str, &str)]) -> bool {
    // As in "Average (24 students)".
    let label = words(name.split('(').next().unwrap_or_default());
    let count = |list: &str| {
        let is_listed = |word: &&String| list.split(' ').any(|it| it == *word);
        label.iter().filter(is_listed).count()
    };
    let [figures, qualifiers, rare_names, common_names] =
        [FIGURES, QUALIFIERS, RARE_NAMES, COMMON_NAMES].map(count);
    if figures + qualifiers + rare_names + common_names < label.len() {
        return false;
    }
    let is_anonymous = !others
        .iter()
        .any(|(heading, cell)| cell.contains('@') || (!cell.is_empty() && is_identifier(heading)));
    if figures > 0 || (qualifiers > 0 && label.len() > 1) {
        true
    } else if rare_names > 0 {
        is_anonymous && !others.is_empty()
    } else {
        common_names > 0 && is_anonymous && others.iter().any(|it| is_identifier(it.0))
    }
}

/// Whether a column with this heading says who a person is. "Student number" does, but "Number correct" does not.
fn is_identifier(heading: &str) -> bool {
    let words = words(heading);
    let names_person = |word: &String| {
        word.ends_with("name") || ["id", "email", "mail", "login"].contains(&&**word)
    };
    let is_number = |word: &String| ["number", "no", "nr"].contains(&&**word);
    words.iter().any(names_person) || words.last().is_some_and(is_number)
}

fn words(text: &str) -> Vec<String> {
    let words = text.split(|it: char| !it.is_alphanumeric());
    words
        .filter(|it| !it.is_empty())
        .map(str::to_lowercase)
        .collect()
}
