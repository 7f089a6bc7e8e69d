//! The JSON in a job's column `checks`: its cross-check statistics, and the browsers that cannot run it.
//!
//! The statistics are the object's own fields, as in releases that stored nothing else. Those ignore the browsers.

use serde::{Deserialize, Serialize};
use shared::api::Checked;
use shared::browser::Incompatibility;

#[derive(Serialize)]
struct Written<'a> {
    #[serde(flatten)]
    checked: Option<&'a Checked>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    incompatible: &'a [Incompatibility],
}

#[derive(Deserialize)]
struct Read {
    /// A field that all statistics have.
    checked: Option<u64>,
    #[serde(default)]
    incompatible: Vec<Incompatibility>,
}

/// Returns `None` if there is nothing to store.
pub(crate) fn encode(
    checked: Option<&Checked>,
    incompatible: &[Incompatibility],
) -> Option<String> {
    let written = Written {
        checked,
        incompatible,
    };
    (checked.is_some() || !incompatible.is_empty())
        .then(|| serde_json::to_string(&written).expect("the value is serialisable"))
}

pub(crate) fn decode(
    json: Option<&[u8]>,
) -> serde_json::Result<(Option<Checked>, Vec<Incompatibility>)> {
    let Some(json) = json else {
        return Ok((None, Vec::new()));
    };
    let read: Read = serde_json::from_slice(json)?;
    let checked = read.checked.map(|_| serde_json::from_slice(json));
    Ok((checked.transpose()?, read.incompatible))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_and_browsers_are_stored_independently() {
        let json = br#"{"incompatible":[{"browser":"Firefox 115","devices":3,"error":"x","isPartial":false}]}"#;
        let (_, browsers) = decode(Some(json)).unwrap();
        assert_eq!(encode(None, &browsers).unwrap().as_bytes(), json);
        let statistics = Checked::default();
        assert_eq!(
            encode(Some(&statistics), &[]),
            serde_json::to_string(&statistics).ok()
        );
        for checked in [None, Some(statistics)] {
            for incompatible in [Vec::new(), browsers.clone()] {
                let stored = encode(checked.as_ref(), &incompatible);
                let read = decode(stored.as_deref().map(str::as_bytes)).unwrap();
                assert_eq!(read, (checked.clone(), incompatible));
            }
        }
    }
}
