//! JSON schemas of this crate's types with hand-written serialisation, for the OpenAPI document.

use crate::ids::{DatasetId, Digest32, JobId, WorkerId};
use crate::plan::{RandomMode, Sharding};
use crate::spec::policy::{OnShardError, Priority};

/// Implements `JsonSchema` with a literal schema, which is inlined wherever the type is used.
#[macro_export]
macro_rules! literal_schemas {
    ($($kind:ty: $name:literal = $schema:tt),+ $(,)?) => {
        $(impl schemars::JsonSchema for $kind {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                $name.into()
            }

            fn inline_schema() -> bool {
                true
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!($schema)
            }
        })+
    };
}

literal_schemas! {
    JobId: "JobId" = {"type": "string", "format": "uuid"},
    DatasetId: "DatasetId" = {"type": "string", "pattern": "^[0-9a-f]{32}$"},
    Digest32: "Sha256" = {"type": "string", "pattern": "^[0-9a-f]{64}$"},
    WorkerId: "WorkerId" = {"type": "string", "pattern": "^[A-Za-z0-9._-]{1,128}$"},
    Priority: "Priority" = {"type": "integer", "minimum": 1, "maximum": 100},
    OnShardError: "OnShardError" = {"enum": ["fold", "fail", "skip", "record"]},
    RandomMode: "RandomMode" = {"enum": ["seeded", "system"]},
    Sharding: "Sharding" = {
        "type": "object",
        "required": ["totalUnits", "unitsPerShard"],
        "properties": {
            "totalUnits": {"type": "integer", "minimum": 1, "maximum": 9007199254740991_i64},
            "unitsPerShard": {"type": "integer", "minimum": 1, "maximum": 9007199254740991_i64}
        }
    },
}
