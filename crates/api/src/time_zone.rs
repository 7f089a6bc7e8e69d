//! Suggests the intended time zone for a name that is none.

use strsim::normalized_damerau_levenshtein as similarity;

/// Similarity from which a city counts as a typo of another; 1 is identical. Munich and Zurich have 0.67.
const MIN_SIMILARITY: f64 = 0.7;

/// Says what to write in place of `typed`, given the `known` names of the IANA database.
pub fn advice<'k>(typed: &str, known: impl IntoIterator<Item = &'k str>) -> String {
    if let Some(zone) = fixed_offset(typed) {
        return format!("did you mean {zone}, whose name has the opposite sign?");
    }
    let (name, city) = (typed.to_lowercase(), city_of(typed));
    let score = |known: &str| {
        let of_name = similarity(&name, &known.to_lowercase());
        (similarity(&city, &city_of(known)), of_name)
    };
    let scored = known.into_iter().map(|known| (score(known), known));
    let best = scored.reduce(|best, next| if next.0 > best.0 { next } else { best });
    match best.filter(|((of_city, _), _)| *of_city >= MIN_SIMILARITY) {
        Some((_, zone)) => format!("did you mean {zone}?"),
        None => "use an IANA name, such as Europe/Berlin or America/New_York.".into(),
    }
}

fn city_of(zone: &str) -> String {
    let city = zone.trim().rsplit('/').next().unwrap_or_default();
    city.to_lowercase().replace(' ', "_")
}

/// Returns the zone for an offset of whole hours, such as `UTC+1` or `GMT-05:00`.
fn fixed_offset(typed: &str) -> Option<String> {
    let typed = typed.to_ascii_uppercase();
    let offset = typed.trim_start_matches("UTC").trim_start_matches("GMT");
    let hours: i8 = offset.trim_end_matches(":00").parse().ok()?;
    matches!(hours, -12..=-1 | 1..=14).then(|| format!("Etc/GMT{:+}", -hours))
}
