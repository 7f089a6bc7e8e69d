//! A job's audience: the devices that run and check it, the keys that see it, and the purpose that volunteers read.

use http_api::RunRequest;
use shared::caption::JobPurpose;

use super::draft::Draft;
use super::field::{Field, FieldError};

/// Says who sees a job's data. A group's name is empty if there is none.
pub fn audience(group: &str, verify_on: &str, is_private: bool) -> String {
    let devices = match group {
        "" => "Every device that joins may get the program and its data.".to_owned(),
        _ => format!("Only devices of the group {group} get the program and its data."),
    };
    let keys = match is_private || !group.is_empty() {
        true => "Only the job's key and admins see the job.",
        false => "The job's key, admins and read keys see the job.",
    };
    match verify_on {
        "" => format!("{devices} {keys}"),
        _ => format!("{devices} The group {verify_on} verifies results. {keys}"),
    }
}

impl Draft {
    /// Says who will see the job's data.
    pub fn audience(&self) -> String {
        let [group, private, verify_on] = Field::RESTRICTIONS.map(|it| self[it].as_str());
        audience(group, verify_on, private == "true")
    }

    /// Starts a request with these fields. The group is added later, with the other requirements.
    pub(super) fn audience_fields(&self) -> Result<RunRequest, FieldError> {
        let [group, private, verify_on] = Field::RESTRICTIONS.map(|it| self[it].as_str());
        if !group.is_empty() && !verify_on.is_empty() && group != verify_on {
            let text = format!(
                "The group {verify_on} would get the data of a job for {group}. Choose {group}, or no group."
            );
            return Err(FieldError::new(Field::VerifyOn, text));
        }
        let purpose = self[Field::Purpose].parse::<JobPurpose>();
        let purpose = purpose.map_err(|_| {
            FieldError::new(Field::Purpose, "Shorten the purpose to 200 characters.")
        })?;
        Ok(RunRequest {
            private: (private == "true").then_some(true),
            verify_on: verify_on.parse().ok(),
            purpose: purpose.unless_blank(),
            ..RunRequest::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_verifiers_and_long_purposes_are_errors_in_both_forms() {
        for (field, typed) in [
            (Field::VerifyOn, "office".into()),
            (Field::Purpose, "x".repeat(201)),
        ] {
            let mut draft = Draft::default();
            draft[Field::Group] = "lab".into();
            draft[field] = typed;
            assert_eq!(draft.submission().unwrap_err().field, field);
            assert_eq!(draft.over_items("ab", "a").unwrap_err().field, field);
        }
    }
}
