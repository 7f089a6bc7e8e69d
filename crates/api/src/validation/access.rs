//! Validation of the fields that restrict a job: `requires.group`, `verifyOn` and `private`.
//!
//! The older routes ignore unknown fields, and programs may send fields of their own. Ignoring a misspelt group would
//! send confidential data to everyone, so such a field is an error there if it names one of the server's groups.

use serde_json::Value;
use shared::group::{GroupName, InvalidGroupName};
use shared::job::Access;

use crate::spelling::probably_meant;

type Fields = serde_json::Map<String, Value>;

/// The fields of `requires`.
const REQUIREMENTS: [&str; 4] = ["features", "gpu", "group", "memoryMb"];
/// Names that people give to a group field, without case and punctuation.
const GROUP_NAMES: [&str; 5] = [
    "GROUP",
    "GROUPNAME",
    "DEVICEGROUP",
    "WORKERGROUP",
    "REQUIRESGROUP",
];
/// Maximum characters of a field name that an error quotes.
const MAX_QUOTED_CHARS: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    #[error("{0} {InvalidGroupName}")]
    Name(&'static str),
    #[error("private must be true or false.")]
    Private,
    #[error("There is no field '{name}'; did you mean {meant}?")]
    Misspelt { name: String, meant: &'static str },
    #[error(
        "The field '{name}' names the group '{group}', but has no effect. Use \"requires\": {{\"group\": \"{group}\"}}."
    )]
    Ignored { name: String, group: GroupName },
    #[error(
        "A job for the group '{group}' cannot be verified on '{verify_on}', whose devices would get its data. Omit one of them."
    )]
    OtherVerifiers {
        group: GroupName,
        verify_on: GroupName,
    },
    #[error("{0} is not supported by this route; submit the job to POST /api/jobs/run.")]
    Route(&'static str),
}

/// Whether a field name is `group`, or probably meant to be.
pub fn resembles_group(name: &str) -> bool {
    resembles(name, &GROUP_NAMES)
}

fn resembles(name: &str, known: &[&'static str]) -> bool {
    let plain = name.replace(['_', '-', '.', ' '], "");
    probably_meant(&plain, known.iter().copied()).is_some()
}

pub(super) fn read(fields: &Fields) -> Result<Access, AccessError> {
    let name = |value: Option<&Value>, field| {
        let value = value.filter(|it| !it.is_null());
        let name = value.map(|it| it.as_str().and_then(|it| it.parse::<GroupName>().ok()));
        name.map(|it| it.ok_or(AccessError::Name(field)))
            .transpose()
    };
    let group = fields.get("requires").and_then(|it| it.get("group"));
    let group = name(group, "requires.group")?;
    let verify_on = name(fields.get("verifyOn"), "verifyOn")?;
    if let Some((group, verify_on)) = group.clone().zip(verify_on.clone())
        && group != verify_on
    {
        return Err(AccessError::OtherVerifiers { group, verify_on });
    }
    let is_private = match fields.get("private") {
        None | Some(Value::Null) => false,
        Some(value) => value.as_bool().ok_or(AccessError::Private)?,
    };
    Ok(Access {
        is_private: is_private || group.is_some(),
        group,
        verify_on,
    })
}

pub(super) fn reject_misspelt(fields: &Fields) -> Result<(), AccessError> {
    let misspelt = fields.iter().find_map(|(name, value)| {
        let inner = value.as_object().filter(|_| name == "requires");
        let mut unknown = inner.into_iter().flat_map(Fields::keys);
        match unknown.find(|it| !REQUIREMENTS.contains(&it.as_str()) && resembles_group(it)) {
            Some(inner) => Some((format!("requires.{inner}"), "requires.group")),
            None => meant(name, value).map(|meant| (name.clone(), meant)),
        }
    });
    misspelt.map_or(Ok(()), |(name, meant)| {
        let name = name.chars().take(MAX_QUOTED_CHARS).collect();
        Err(AccessError::Misspelt { name, meant })
    })
}

/// Returns the texts in ignored fields that may be meant as the job's group, each with its field.
pub fn ignored_groups(body: &Value) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    for (name, value) in body.as_object().into_iter().flatten() {
        let ignored = match value.as_object() {
            Some(inner) if name == "requires" => {
                let unknown = inner
                    .iter()
                    .filter(|(it, _)| !REQUIREMENTS.contains(&it.as_str()));
                unknown.map(|(_, value)| value).collect()
            }
            _ if name == "requires" || meant(name, value).is_some() => vec![value],
            _ => Vec::new(),
        };
        found.extend(
            ignored
                .into_iter()
                .flat_map(texts)
                .map(|it| (name.as_str(), it)),
        );
    }
    found
}

fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(values) => values.iter().flat_map(texts).collect(),
        Value::Object(fields) => fields.values().flat_map(texts).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// Returns the field that a top-level field was probably meant to be, judging by its value too.
fn meant(name: &str, value: &Value) -> Option<&'static str> {
    let is_text = value.is_string() || value.is_array();
    let has_group = |it: &Fields| it.keys().any(|name| resembles_group(name));
    if is_text && resembles_group(name) {
        Some("requires.group")
    } else if is_text && name != "verifyOn" && resembles(name, &["VERIFYON", "VERIFY"]) {
        Some("verifyOn")
    } else if *value == true && name != "private" && resembles(name, &["PRIVATE"]) {
        Some("private")
    } else if name != "requires"
        && resembles(name, &["REQUIRES", "REQUIREMENTS"])
        && value.as_object().is_some_and(has_group)
    {
        Some("requires")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use shared::job::CheckRule;

    use super::*;
    use crate::validation::{JobLimits, ProgramRequest, parse_add, parse_run_js};

    const LIMITS: JobLimits = JobLimits {
        max_code_bytes: 100,
        max_args_bytes: 100,
        default_timeout_ms: 0,
        max_collect_bytes: 100,
    };

    fn with_code(mut fields: Value) -> Value {
        fields["code"] = "return 1".into();
        fields
    }

    fn program(fields: Value) -> Result<shared::job::Program, String> {
        let request = ProgramRequest::read(&with_code(fields), &LIMITS);
        let program = request.and_then(|it| it.into_program(Default::default(), &LIMITS, 0));
        program.map_err(|error| error.to_string())
    }

    #[test]
    fn invalid_restrictions_are_rejected_on_every_route() {
        for mut fields in [
            json!({"requires": {"group": ""}}),
            json!({"requires": {"group": "Lab"}}),
            json!({"requires": {"group": ["lab"]}}),
            json!({"verifyOn": true}),
            json!({"private": "yes"}),
            json!({"requires": {"group": "lab"}, "verifyOn": "other"}),
        ] {
            assert!(program(fields.clone()).is_err(), "{fields}");
            let script = parse_run_js(&with_code(fields.clone()), &LIMITS, 0);
            assert!(script.is_err(), "{fields}");
            (fields["a"], fields["b"]) = (1.into(), 2.into());
            assert!(parse_add(&fields).is_err(), "{fields}");
        }
    }

    #[test]
    fn misplaced_group_is_rejected_or_reported() {
        for fields in [
            json!({"group": "lab"}),
            json!({"Groups": ["lab"]}),
            json!({"device_group": "lab"}),
            json!({"requires.group": "lab"}),
            json!({"requires": "lab"}),
            json!({"requires": [{"group": "lab"}]}),
            json!({"requires": {"gruop": "lab"}}),
            json!({"requires": {"team": "lab"}}),
            json!({"require": {"group": "lab"}}),
            json!({"verify_on": "lab"}),
        ] {
            assert!(program(fields.clone()).is_err(), "{fields}");
            assert!(parse_run_js(&with_code(fields.clone()), &LIMITS, 0).is_ok());
            assert!(
                matches!(ignored_groups(&fields)[..], [(_, "lab")]),
                "{fields}"
            );
        }
        let fields = json!({"name": "lab", "args": {"group": "lab"}, "requires": {"group": "lab"}});
        assert_eq!(ignored_groups(&fields), []);
    }

    #[test]
    fn job_for_a_group_is_private() {
        let fields = json!({"requires": {"group": "lab"}, "private": false});
        let access = program(fields.clone()).unwrap().run.access;
        assert!(access.is_private && access.group.is_some());
        let script = parse_run_js(&with_code(fields), &LIMITS, 0).unwrap();
        assert_eq!(*script.access(), access);
    }

    #[test]
    fn verify_on_implies_checks() {
        let rule = |fields| program(fields).map(|it| it.redundancy.rule);
        assert_eq!(rule(json!({"verifyOn": "lab"})), Ok(CheckRule::USUAL));
        let sampled = json!({"verifyOn": "lab", "checkRate": 0.5});
        assert_eq!(rule(sampled), Ok(CheckRule::Adaptive(5_000)));
        assert!(rule(json!({"verifyOn": "lab", "redundancy": "none"})).is_err());
        assert!(rule(json!({"verifyOn": "lab", "random": "system"})).is_err());
    }

    #[test]
    fn session_shares_no_executor_between_a_private_and_a_public_job() {
        let digest = |fields| program(fields).unwrap().environment_digest("key", None);
        let digests = std::collections::BTreeSet::from([
            digest(json!({"session": "s"})),
            digest(json!({"session": "s", "private": true})),
            digest(json!({"session": "s", "requires": {"group": "lab"}})),
        ]);
        assert_eq!(digests.len(), 3);
    }
}
