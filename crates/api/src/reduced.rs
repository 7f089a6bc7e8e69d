//! The result of a sharded job.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::SeqAccessDeserializer;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use shared::reduce::{Aggregate, Derived, Parameter, Reducer, ReducerState};

use super::{JsNumber, Selected};

/// A reducer in normalised form, as in requests and responses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReducerView {
    /// The field `type`.
    pub name: String,
    /// The other fields.
    pub parameters: AggregateObject<Parameter>,
}

impl ReducerView {
    /// Creates a reducer without parameters.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            parameters: AggregateObject::default(),
        }
    }

    /// Adds a parameter, such as `field`.
    #[must_use]
    pub fn with(mut self, name: &str, parameter: Parameter) -> Self {
        self.parameters.0.push((name.to_owned(), parameter));
        self
    }

    /// Returns the parameter with this name, if it is a string.
    pub fn text(&self, name: &str) -> Option<&str> {
        match self.parameters.get(name)? {
            Parameter::Text(text) => Some(text),
            Parameter::Number(_) | Parameter::Texts(_) => None,
        }
    }
}

impl From<&Reducer> for ReducerView {
    fn from(reducer: &Reducer) -> Self {
        let parameters = reducer.parameters().into_iter();
        Self {
            name: reducer.name().to_owned(),
            parameters: AggregateObject(
                parameters
                    .map(|(name, parameter)| (name.to_owned(), parameter))
                    .collect(),
            ),
        }
    }
}

impl Serialize for ReducerView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("type", &self.name)?;
        for (name, parameter) in &self.parameters.0 {
            fields.serialize_entry(name, &ParameterJson(parameter))?;
        }
        fields.end()
    }
}

/// Hand-written, because `#[serde(flatten)]` needs a second deserialiser that adds kilobytes to a page's WebAssembly.
impl<'de> Deserialize<'de> for ReducerView {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let read = AggregateObject::<ParameterJson<Parameter>>::deserialize(deserializer)?;
        let mut fields = Vec::from_iter(read.0.into_iter().map(|(name, it)| (name, it.0)));
        let position = fields.iter().position(|(name, _)| name == "type");
        match position.map(|position| fields.remove(position)) {
            Some((_, Parameter::Text(name))) => Ok(Self {
                name,
                parameters: AggregateObject(fields),
            }),
            Some(_) | None => Err(D::Error::custom("a reducer without a type")),
        }
    }
}

/// The JSON form of a [`Parameter`], or of a reference to one.
struct ParameterJson<P>(P);

impl Serialize for ParameterJson<&Parameter> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Parameter::Number(number) => JsNumber(number.get()).serialize(serializer),
            Parameter::Text(text) => text.serialize(serializer),
            Parameter::Texts(texts) => texts.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for ParameterJson<Parameter> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(AnyParameter).map(Self)
    }
}

struct AnyParameter;

impl<'de> Visitor<'de> for AnyParameter {
    type Value = Parameter;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number, a string or a list of strings")
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Parameter, E> {
        self.visit_f64(number as f64)
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Parameter, E> {
        self.visit_f64(number as f64)
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Parameter, E> {
        number.try_into().map(Parameter::Number).map_err(E::custom)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Parameter, E> {
        Ok(Parameter::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, texts: A) -> Result<Parameter, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(texts)).map(Parameter::Texts)
    }
}

/// The reduced result of a sharded job.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ReducedResult {
    /// The reducer.
    pub reducer: ReducerView,
    /// The reduced numbers, or the collected or selected results.
    pub aggregate: AggregateView,
    /// Decimal strings of the numbers that an f64 cannot represent exactly.
    #[serde(default, skip_serializing_if = "AggregateObject::is_empty")]
    pub aggregate_exact: AggregateObject<String>,
    /// Shards that were reduced.
    pub completed_shards: u64,
    /// Shards of the job.
    pub total_shards: u64,
    /// Only for a sum of `hits` and `samples`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub derived: Option<DerivedRatios>,
    /// The first 1,000 shards that were skipped because they failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped_shards: Vec<u64>,
    /// Total number of skipped shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped_count: Option<u64>,
}

/// Hand-written, because only the reducer tells which form the aggregate has.
impl<'de> Deserialize<'de> for ReducedResult {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Fields {
            reducer: ReducerView,
            aggregate: Box<RawValue>,
            #[serde(default)]
            aggregate_exact: AggregateObject<String>,
            completed_shards: u64,
            total_shards: u64,
            derived: Option<DerivedRatios>,
            #[serde(default)]
            skipped_shards: Vec<u64>,
            skipped_count: Option<u64>,
        }
        let fields = Fields::deserialize(deserializer)?;
        let text = fields.aggregate.get();
        let aggregate = match fields.reducer.name.as_str() {
            "first" => serde_json::from_str(text).map(AggregateView::Hit),
            "top" | "bottom" => serde_json::from_str(text).map(AggregateView::Best),
            _ if text.starts_with('[') => serde_json::from_str(text).map(AggregateView::Rows),
            _ => serde_json::from_str(text).map(AggregateView::Numbers),
        };
        Ok(Self {
            aggregate: aggregate.map_err(D::Error::custom)?,
            reducer: fields.reducer,
            aggregate_exact: fields.aggregate_exact,
            completed_shards: fields.completed_shards,
            total_shards: fields.total_shards,
            derived: fields.derived,
            skipped_shards: fields.skipped_shards,
            skipped_count: fields.skipped_count,
        })
    }
}

/// Maximum length of `skipped_shards`.
const MAX_LISTED_SHARDS: usize = 1_000;

/// Ratios of a sum of `hits` and `samples`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DerivedRatios {
    /// `4 * hits / samples`.
    pub pi_estimate: JsNumber,
    /// `hits / samples`.
    pub hit_ratio: JsNumber,
}

impl ReducedResult {
    /// Builds the result from a `state` of `reducer`. The rows of `collect` are not part of a state, so they stay
    /// empty.
    pub fn new(
        reducer: &Reducer,
        state: &ReducerState,
        completed_shards: u64,
        total_shards: u64,
    ) -> Self {
        let Aggregate {
            lists,
            fields,
            derived,
        } = reducer.aggregate(state);
        let lists = lists.into_iter();
        let mut aggregate = AggregateObject(
            lists
                .map(|(name, counts)| (name, AggregateValue::Counts(counts)))
                .collect(),
        );
        let mut aggregate_exact = AggregateObject::default();
        for field in fields {
            if let Some(exact) = field.exact {
                aggregate_exact.0.push((field.name.clone(), exact));
            }
            let nearest = AggregateValue::Number(or_null(field.nearest));
            aggregate.0.push((field.name, nearest));
        }
        let mut selected = state.selected().iter().map(Selected::from);
        let aggregate = if reducer.keeps_rows() {
            AggregateView::Rows(Vec::new())
        } else if matches!(reducer, Reducer::First(_)) {
            AggregateView::Hit(selected.next())
        } else if reducer.selects() {
            AggregateView::Best(selected.collect())
        } else {
            AggregateView::Numbers(aggregate)
        };
        Self {
            reducer: reducer.into(),
            aggregate,
            aggregate_exact,
            completed_shards,
            total_shards,
            derived: derived.map(DerivedRatios::from),
            skipped_shards: Vec::new(),
            skipped_count: None,
        }
    }

    /// Moves `count` shards from the completed to the skipped ones, and lists the first of `shards`.
    pub fn with_skipped(self, shards: impl IntoIterator<Item = u64>, count: u64) -> Self {
        Self {
            completed_shards: self.completed_shards - count,
            skipped_shards: shards.into_iter().take(MAX_LISTED_SHARDS).collect(),
            skipped_count: (count > 0).then_some(count),
            ..self
        }
    }
}

impl From<Derived> for DerivedRatios {
    fn from(derived: Derived) -> Self {
        Self {
            pi_estimate: or_null(derived.pi_estimate),
            hit_ratio: or_null(derived.hit_ratio),
        }
    }
}

/// Maps `None` to NaN, which serialises as `null`.
fn or_null(number: Option<f64>) -> JsNumber {
    JsNumber(number.unwrap_or(f64::NAN))
}

/// The aggregate of a job's shards.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum AggregateView {
    /// Numbers by name.
    Numbers(AggregateObject<AggregateValue>),
    /// For `collect`: each shard's run envelope, verbatim and in shard order.
    Rows(Vec<Box<RawValue>>),
    /// For `top` and `bottom`: the best result comes first.
    Best(Vec<Selected>),
    /// For `first`: null without a hit.
    Hit(Option<Selected>),
}

impl AggregateView {
    pub fn selected(&self) -> &[Selected] {
        match self {
            Self::Best(best) => best,
            Self::Hit(hit) => hit.as_slice(),
            Self::Numbers(_) | Self::Rows(_) => &[],
        }
    }

    pub fn number(&self, name: &str) -> Option<f64> {
        match self {
            Self::Numbers(numbers) => match numbers.get(name)? {
                AggregateValue::Number(number) => Some(number.0),
                AggregateValue::Counts(_) => None,
            },
            Self::Rows(_) | Self::Best(_) | Self::Hit(_) => None,
        }
    }
}

/// One named value of an aggregate.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum AggregateValue {
    /// A single number, such as a sum.
    Number(JsNumber),
    /// A list of counts, such as a histogram's bins.
    Counts(Vec<u64>),
}

/// Hand-written, because `#[serde(untagged)]` buffers its input and adds to the size of a page's WebAssembly.
impl<'de> Deserialize<'de> for AggregateValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(AnyAggregateValue)
    }
}

struct AnyAggregateValue;

impl<'de> Visitor<'de> for AnyAggregateValue {
    type Value = AggregateValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number, null or a list of counts")
    }

    fn visit_unit<E: Error>(self) -> Result<AggregateValue, E> {
        self.visit_f64(f64::NAN)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<AggregateValue, E> {
        self.visit_f64(number as f64)
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<AggregateValue, E> {
        self.visit_f64(number as f64)
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<AggregateValue, E> {
        Ok(AggregateValue::Number(JsNumber(number)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, counts: A) -> Result<AggregateValue, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(counts)).map(AggregateValue::Counts)
    }
}

/// An object whose fields keep their order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AggregateObject<T>(pub Vec<(String, T)>);

impl<T> AggregateObject<T> {
    pub fn get(&self, name: &str) -> Option<&T> {
        self.0
            .iter()
            .find(|(given, _)| given == name)
            .map(|(_, value)| value)
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<T> Default for AggregateObject<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Serialize> Serialize for AggregateObject<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for AggregateObject<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor(PhantomData))
    }
}

struct ObjectVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ObjectVisitor<T> {
    type Value = AggregateObject<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Vec::new();
        while let Some(field) = map.next_entry()? {
            fields.push(field);
        }
        Ok(AggregateObject(fields))
    }
}

#[cfg(test)]
mod tests {
    use shared::reduce::{Collect, Max, Min, Sum};
    use shared::wire::{ResultStatus, ShardResult};

    use super::*;

    fn text_of(reducer: &Reducer, values: &[&str]) -> String {
        let mut state = reducer.initial();
        for value in values {
            let result = ShardResult {
                status: ResultStatus::Returned,
                duration_us: 1,
                value: Some((*value).to_owned()),
                details: None,
            };
            reducer.fold(&mut state, 0, &result).unwrap();
        }
        let folded = values.len() as u64;
        serde_json::to_string(&ReducedResult::new(reducer, &state, folded, 2)).unwrap()
    }

    fn sum(fields: &[&str], all: bool) -> Reducer {
        let names = fields.iter().copied();
        Reducer::Sum(Sum::of(names.chain(all.then_some("*"))))
    }

    #[test]
    fn sum_serialises_as_documented() {
        assert_eq!(
            text_of(
                &sum(&["hits", "samples"], false),
                &[r#"{"hits":3,"samples":4}"#, r#"{"hits":3,"samples":4}"#]
            ),
            concat!(
                r#"{"reducer":{"type":"sum","fields":["hits","samples"]},"#,
                r#""aggregate":{"hits":6,"samples":8},"completedShards":2,"totalShards":2,"#,
                r#""derived":{"piEstimate":3,"hitRatio":0.75}}"#
            )
        );
    }

    #[test]
    fn aggregate_exact_lists_only_rounded_fields() {
        assert_eq!(
            text_of(
                &sum(&["b"], true),
                &[r#"{"b":0.5,"a":9007199254740991}"#, r#"{"a":2}"#]
            ),
            concat!(
                r#"{"reducer":{"type":"sum","fields":["b","*"]},"#,
                r#""aggregate":{"b":0.5,"a":9007199254740992},"#,
                r#""aggregateExact":{"a":"9007199254740993"},"#,
                r#""completedShards":2,"totalShards":2}"#
            )
        );
    }

    #[test]
    fn min_and_max_are_null_without_a_value() {
        let min = Reducer::Min(Min {
            field: "score".into(),
        });
        assert_eq!(
            text_of(&min, &[]),
            concat!(
                r#"{"reducer":{"type":"min","field":"score"},"aggregate":{"value":null},"#,
                r#""completedShards":0,"totalShards":2}"#
            )
        );
        let max = Reducer::Max(Max { field: "x".into() });
        assert!(text_of(&max, &[r#"{"x":1e21}"#]).contains(r#""aggregate":{"value":1e+21}"#));
    }

    #[test]
    fn reduced_result_round_trips() {
        let text = text_of(
            &sum(&["samples", "hits"], false),
            &[r#"{"hits":0.1,"samples":1}"#, r#"{"hits":0.2,"samples":1}"#],
        );
        let read: ReducedResult = serde_json::from_str(&text).unwrap();
        assert_eq!(serde_json::to_string(&read).unwrap(), text);
        assert_eq!(read.aggregate.number("samples"), Some(2.0));
        assert!(read.aggregate_exact.get("hits").is_some());
    }

    #[test]
    fn collected_rows_round_trip_verbatim() {
        let reducer = Reducer::Collect(Collect { max_bytes: 1000 });
        let empty = text_of(&reducer, &["1"]);
        assert_eq!(
            empty,
            concat!(
                r#"{"reducer":{"type":"collect"},"aggregate":[],"#,
                r#""completedShards":1,"totalShards":2}"#
            )
        );
        let text = empty.replace("[]", r#"[{"returnValue":1.0},{"returnValue":[1e+21]}]"#);
        let read: ReducedResult = serde_json::from_str(&text).unwrap();
        assert!(matches!(&read.aggregate, AggregateView::Rows(rows) if rows.len() == 2));
        assert_eq!(serde_json::to_string(&read).unwrap(), text);
        assert_eq!(read.aggregate.number("returnValue"), None);
    }
}
