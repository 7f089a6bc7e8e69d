//! JSON schemas of the types with hand-written serialisation, for the OpenAPI document. All other types derive theirs.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use super::{AggregateObject, AggregateValue, IsoTime, JsNumber, ReducerView};
use crate::ids::{DatasetId, Digest32, JobId, WorkerId};
use crate::plan::{RandomMode, Sharding};
use crate::spec::policy::{OnShardError, Priority};

/// Implements `JsonSchema` with a literal schema, which is inlined wherever the type is used.
macro_rules! plain {
    ($($kind:ty: $name:literal = $schema:tt),+ $(,)?) => {
        $(impl JsonSchema for $kind {
            fn schema_name() -> Cow<'static, str> {
                $name.into()
            }

            fn inline_schema() -> bool {
                true
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        })+
    };
}

plain! {
    JobId: "JobId" = {"type": "string", "format": "uuid"},
    DatasetId: "DatasetId" = {"type": "string", "pattern": "^[0-9a-f]{32}$"},
    Digest32: "Sha256" = {"type": "string", "pattern": "^[0-9a-f]{64}$"},
    WorkerId: "WorkerId" = {"type": "string", "pattern": "^[A-Za-z0-9._-]{1,128}$"},
    IsoTime: "Time" = {"type": "string", "format": "date-time"},
    JsNumber: "Number" = {"type": ["number", "null"]},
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
    ReducerView: "Reducer" = {
        "type": "object",
        "required": ["type"],
        "properties": {"type": {"type": "string"}},
        "additionalProperties": {
            "anyOf": [
                {"type": ["number", "string"]},
                {"type": "array", "items": {"type": "string"}}
            ]
        }
    },
    AggregateValue: "AggregateValue" = {
        "anyOf": [{"type": ["number", "null"]}, {"type": "array", "items": {"type": "integer"}}]
    },
}

impl<T: JsonSchema> JsonSchema for AggregateObject<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("ObjectOf{}", T::schema_name()).into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let value = generator.subschema_for::<T>();
        json_schema!({"type": "object", "additionalProperties": value})
    }
}
