//! The time zone of this machine, which jobs get by default.

use shared::job::is_zone_name;

use crate::terminal::output;

/// Returns the zone that `TZ` or else the system names. A system without one, such as a bare container, is in UTC.
pub(super) fn local() -> String {
    let set = std::env::var("TZ").ok();
    let set = set.filter(|it| !it.ends_with("/localtime"));
    let text = set.or_else(|| iana_time_zone::get_timezone().ok());
    let text = text.unwrap_or_default();
    name_in(&text).map_or_else(
        || {
            output::err(&output::one_line(&format!(
                "Note: the time zone {text} has no name that devices know, so the job uses UTC; pass one such as --time-zone Europe/Berlin"
            )));
            "UTC".to_owned()
        },
        str::to_owned,
    )
}

fn name_in(text: &str) -> Option<&str> {
    match text.trim_start_matches(':').rsplit("zoneinfo/").next()? {
        "" | "UTC0" | "GMT0" | "Etc/UTC" | "/UTC" => Some("UTC"),
        name => is_zone_name(name).then_some(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_of_tz_give_a_name_and_rules_do_not() {
        assert_eq!(
            name_in(":/usr/share/zoneinfo/Asia/Tokyo"),
            Some("Asia/Tokyo")
        );
        assert_eq!(name_in(""), Some("UTC"));
        assert_eq!(name_in("CET-1CEST,M3.5.0,M10.5.0/3"), None);
    }
}
