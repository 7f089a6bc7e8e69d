//! Validation of a submission's `requires`.

use serde_json::Value;
use shared::choice::UnknownChoice;
use shared::features::{Feature, FeatureSet};
use shared::language::Language;

/// The most memory that a browser gives one executor, in MB.
pub const MAX_MEMORY_MB: u32 = 16_384;

/// An invalid `requires`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequiresError {
    #[error(
        "requires must be an object such as {{\"memoryMb\": 600, \"gpu\": true, \"features\": [\"simd\"], \"otherMachine\": true, \"group\": \"lab\"}}, with no other field."
    )]
    Shape,
    #[error(
        "requires.memoryMb must be an integer from 1 to {MAX_MEMORY_MB}: no browser gives a program more. Give each shard less to do."
    )]
    Memory,
    #[error("Each of requires.features {0}.")]
    Feature(UnknownChoice),
    #[error("requires.gpu is for JavaScript only: other languages cannot reach WebGPU.")]
    Language,
}

/// Returns the memory in MB, and the features.
pub(super) fn read(
    requires: Option<&Value>,
    language: Language,
) -> Result<(Option<u32>, FeatureSet), RequiresError> {
    let (mut memory_mb, mut has_gpu, mut features) = (None, false, Vec::new());
    let mut is_other_machine = false;
    let fields = requires.map(|it| it.as_object().ok_or(RequiresError::Shape));
    for (name, value) in fields.transpose()?.into_iter().flatten() {
        match (name.as_str(), value) {
            // `access` reads the group.
            ("group", _) | ("memoryMb" | "gpu" | "features" | "otherMachine", Value::Null) => {}
            ("memoryMb", value) => {
                let megabytes = value.as_u64().and_then(|it| u32::try_from(it).ok());
                let megabytes = megabytes.filter(|it| (1..=MAX_MEMORY_MB).contains(it));
                memory_mb = Some(megabytes.ok_or(RequiresError::Memory)?);
            }
            ("gpu", Value::Bool(value)) => has_gpu = *value,
            ("otherMachine", Value::Bool(value)) => is_other_machine = *value,
            ("features", Value::Array(names)) => {
                let names = names.iter().map(|it| it.as_str().unwrap_or_default());
                let parsed: Result<Vec<Feature>, _> = names.map(str::parse).collect();
                features = parsed.map_err(RequiresError::Feature)?;
            }
            _ => return Err(RequiresError::Shape),
        }
    }
    if has_gpu && language != Language::Javascript {
        return Err(RequiresError::Language);
    }
    let features = FeatureSet::new(has_gpu, features).with_other_machine(is_other_machine);
    Ok((memory_mb, features))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn requirements_are_read() {
        let all = json!({"memoryMb": 600, "gpu": true, "features": ["gc", "simd"]});
        let (memory_mb, features) = read(Some(&all), Language::Javascript).unwrap();
        assert_eq!((memory_mb, features.has_gpu()), (Some(600), true));
        assert_eq!(
            Vec::from_iter(features.wasm()),
            [Feature::Simd, Feature::Gc]
        );
        assert_eq!(read(None, Language::Wasm), Ok((None, FeatureSet::NONE)));
    }

    #[test]
    fn invalid_requirements_are_rejected() {
        let error = |requires| read(Some(&requires), Language::Python).unwrap_err();
        assert_eq!(error(json!({"memoryMb": 0})), RequiresError::Memory);
        assert_eq!(error(json!({"memoryMb": 100_000})), RequiresError::Memory);
        assert_eq!(error(json!({"gpu": true})), RequiresError::Language);
        assert_eq!(error(json!({"gpu": "yes"})), RequiresError::Shape);
        assert_eq!(error(json!({"cores": 2})), RequiresError::Shape);
        assert_eq!(error(json!([])), RequiresError::Shape);
        let unknown = error(json!({"features": ["threads"]})).to_string();
        assert!(unknown.contains("one of: simd, relaxed-simd"), "{unknown}");
    }
}
