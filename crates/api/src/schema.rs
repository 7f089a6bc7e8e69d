//! JSON schemas of the types with hand-written serialisation, for the OpenAPI document. All other types derive theirs.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use shared::literal_schemas;

use super::{AggregateObject, AggregateValue, IsoTime, JsNumber, ReducerView};

literal_schemas! {
    IsoTime: "Time" = {"type": "string", "format": "date-time"},
    JsNumber: "Number" = {"type": ["number", "null"]},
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
