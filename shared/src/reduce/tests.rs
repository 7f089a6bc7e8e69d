//! Tests of the reducer properties that clients and restarts rely on.

use proptest::prelude::*;
use serde_json::json;

use super::totals::Total;
use super::*;
use crate::limits::{MAX_REDUCER_KEYS, MAX_REDUCER_STATE_BYTES, MAX_RESULT_DEPTH};
use crate::wire::{ResultDetails, ResultStatus, ShardResult};

fn returned(value: &str) -> ShardResult {
    ShardResult {
        status: ResultStatus::Returned,
        duration_us: 12_345,
        value: Some(value.to_owned()),
        details: None,
    }
}

fn failed(status: ResultStatus) -> ShardResult {
    ShardResult {
        status,
        value: None,
        ..returned("")
    }
}

fn sum(fields: &[&str]) -> Reducer {
    sum_of(fields, false)
}

fn sum_all(fields: &[&str]) -> Reducer {
    sum_of(fields, true)
}

fn sum_of(fields: &[&str], all: bool) -> Reducer {
    let names = fields.iter().copied();
    Reducer::Sum(Sum::of(names.chain(all.then_some("*"))))
}

fn min(field: &str) -> Reducer {
    Reducer::Min(Min {
        field: field.to_owned(),
    })
}

fn max(field: &str) -> Reducer {
    Reducer::Max(Max {
        field: field.to_owned(),
    })
}

fn reducer_from(request: serde_json::Value) -> Reducer {
    Reducer::read(Some(&request), 0).unwrap()
}

fn folded(reducer: &Reducer, values: &[&str]) -> ReducerState {
    let mut state = reducer.initial();
    for value in values {
        reducer.fold(&mut state, 0, &returned(value)).unwrap();
    }
    state
}

/// Returns the names and nearest values of the aggregate.
fn shown(reducer: &Reducer, values: &[&str]) -> Vec<(String, Option<f64>)> {
    let aggregate = reducer.aggregate(&folded(reducer, values));
    aggregate
        .fields
        .into_iter()
        .map(|field| (field.name, field.nearest))
        .collect()
}

fn named(pairs: &[(&str, f64)]) -> Vec<(String, Option<f64>)> {
    pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), Some(*value)))
        .collect()
}

fn error_text(reducer: &Reducer, result: &ShardResult) -> String {
    let before = folded(reducer, &[]);
    let mut state = before.clone();
    let text = reducer.fold(&mut state, 0, result).unwrap_err().to_string();
    assert_eq!(state, before, "an error leaves the state unchanged");
    text
}

#[test]
fn sum_adds_its_fields() {
    let values = [
        r#"{"hits":785,"samples":1000}"#,
        r#"{"samples":1000,"hits":780,"other":"x"}"#,
    ];
    assert_eq!(
        shown(&sum(&["hits", "samples"]), &values),
        named(&[("hits", 1565.0), ("samples", 2000.0)])
    );
}

#[test]
fn each_row_of_a_generator_is_folded_like_a_result() {
    let rows = [r#"{"x":1}"#, r#"{"x":2.5}"#, r#"{"x":9}"#];
    let generated = [
        r#"{"$rows":[{"x":1},{"x":2.5}]}"#,
        r#"{"$rows":[]}"#,
        r#"{"$rows":[{"x":9}]}"#,
    ];
    let mean = reducer_from(json!({"type": "mean", "fields": ["x"]}));
    let count = reducer_from(json!({"type": "count"}));
    for reducer in [sum(&["x"]), min("x"), max("x"), mean, count] {
        assert_eq!(shown(&reducer, &generated), shown(&reducer, &rows));
    }
    let (reducer, bad) = (sum(&["x"]), returned(r#"{"$rows":[{"x":1},{"y":1}]}"#));
    let mut state = folded(&reducer, &rows);
    assert!(reducer.fold(&mut state, 0, &bad).is_err());
    assert_eq!(state, folded(&reducer, &rows));
}

#[test]
fn empty_sum_is_zero_and_empty_min_is_none() {
    assert_eq!(shown(&sum(&["hits"]), &[]), named(&[("hits", 0.0)]));
    assert_eq!(shown(&sum_all(&[]), &[]), named(&[]));
    assert_eq!(shown(&min("n"), &[]), [("value".to_owned(), None)]);
}

#[test]
fn finite_numbers_and_booleans_are_numeric_and_nothing_else_is() {
    for (text, number) in [
        ("true", 1.0),
        ("false", 0.0),
        ("-0", 0.0),
        ("-0.0", 0.0),
        ("1e3", 1000.0),
        ("-12.5", -12.5),
        ("5e-324", 5e-324),
        ("123456789012345680000", 123_456_789_012_345_680_000.0),
        ("9007199254740993", 9_007_199_254_740_992.0),
    ] {
        let value = format!(r#"{{"x":{text}}}"#);
        assert_eq!(shown(&sum(&["x"]), &[&value]), named(&[("x", number)]));
    }
    for text in ["null", r#""5""#, r#""""#, "[7]", "{}"] {
        let value = format!(r#"{{"x":{text}}}"#);
        assert_eq!(
            error_text(&sum(&["x"]), &returned(&value)),
            "sum reducer field 'x' must be numeric."
        );
    }
}

#[test]
fn min_and_max_skip_null_results() {
    let noted = |note: &str| ShardResult {
        details: Some(Box::new(ResultDetails {
            notes: vec![format!(
                "Changed in the result: Set to a sorted list, {note} to null"
            )],
            ..ResultDetails::default()
        })),
        ..returned(r#"{"n":null}"#)
    };
    let value = |reducer: &Reducer, results: &[ShardResult]| {
        let mut state = reducer.initial();
        for result in results {
            reducer.fold(&mut state, 0, result).unwrap();
        }
        reducer.aggregate(&state).fields[0].nearest
    };
    let five = returned(r#"{"n":5}"#);
    for (reducer, none, beyond) in [
        (min("n"), "Infinity", "-Infinity"),
        (max("n"), "-Infinity", "Infinity"),
    ] {
        assert_eq!(value(&reducer, &[noted(none), five.clone()]), Some(5.0));
        assert_eq!(
            value(&reducer, &[five.clone(), returned(r#"{"n":null}"#)]),
            Some(5.0)
        );
        assert_eq!(value(&reducer, &[noted(none)]), None);
        for wrong in [beyond, "NaN"] {
            let text = error_text(&reducer, &noted(wrong));
            assert!(text.ends_with("field 'n' must be numeric."), "{text}");
        }
    }
}

#[test]
fn infinity_fails_a_reducer_unless_it_loses_a_comparison() {
    let [above, below] = [r#"{"n":1e999}"#, r#"{"n":-1e999}"#];
    for (reducer, loser) in [(min("n"), above), (max("n"), below)] {
        assert_eq!(
            shown(&reducer, &[loser, r#"{"n":5}"#]),
            named(&[("value", 5.0)])
        );
    }
    for (reducer, value) in [
        (min("n"), below),
        (max("n"), above),
        (sum(&["n"]), above),
        (sum_all(&[]), below),
    ] {
        let text = error_text(&reducer, &returned(value));
        assert!(text.contains("field 'n' is infinite"), "{text}");
    }
}

#[test]
fn missing_field_is_named_together_with_the_reducer() {
    for (reducer, text) in [
        (sum(&["a", "b"]), "sum reducer field 'b' must be numeric."),
        (min("b"), "min reducer field 'b' must be numeric."),
        (max("b"), "max reducer field 'b' must be numeric."),
    ] {
        for value in [r#"{"a":1}"#, "1", "null", "[1]", r#""b""#] {
            assert_eq!(
                error_text(&reducer, &returned(value)).replace("'a'", "'b'"),
                text
            );
        }
        let thrown = failed(ResultStatus::Threw);
        assert_eq!(error_text(&reducer, &thrown).replace("'a'", "'b'"), text);
    }
}

#[test]
fn fields_of_the_envelope_win_over_those_of_the_return_value() {
    let value = r#"{"ok":7,"exitCode":7,"durationMs":7,"returnValue":7,"hits":7}"#;
    assert_eq!(
        shown(
            &sum(&["ok", "exitCode", "durationMs", "returnValue", "hits"]),
            &[value]
        ),
        named(&[
            ("ok", 1.0),
            ("exitCode", 0.0),
            ("durationMs", 12.0),
            ("returnValue", 7.0),
            ("hits", 7.0)
        ])
    );
    assert_eq!(
        shown(&sum(&["returnValue"]), &[" 4.5 ", "true"]),
        named(&[("returnValue", 5.5)])
    );
}

#[test]
fn wildcard_sums_numbers_and_leaves_out_labels() {
    let values = [
        r#"{"b":1,"text":"five","hits":2,"ok":10}"#,
        r#"{"a":true,"b":0.5,"text":""}"#,
    ];
    assert_eq!(
        shown(&sum_all(&["samples", "hits"]), &values),
        named(&[
            ("samples", 0.0),
            ("hits", 2.0),
            ("a", 1.0),
            ("b", 1.5),
            ("ok", 10.0)
        ])
    );
}

#[test]
fn wildcard_fails_for_a_value_that_it_cannot_add() {
    for json in [
        "null",
        r#""1.50""#,
        r#""NaN""#,
        r#""9007199254740993""#,
        "[1]",
    ] {
        for (value, field) in [(&*format!(r#"{{"x":{json}}}"#), "x"), (json, "returnValue")] {
            let expected = format!("sum reducer field '{field}' must be numeric.");
            assert_eq!(error_text(&sum_all(&[]), &returned(value)), expected);
        }
    }
    for (reducer, value) in [
        (sum_all(&[]), r#"{"x":{"y":1}}"#),
        (sum_all(&["x"]), r#"{"x":"no"}"#),
    ] {
        let text = error_text(&reducer, &returned(value));
        assert_eq!(text, "sum reducer field 'x' must be numeric.");
    }
}

#[test]
fn wildcard_fails_for_a_field_of_numbers_and_labels_in_any_order() {
    let reducer = sum_all(&[]);
    let [number, label] = [r#"{"a":1,"x":1}"#, r#"{"a":1,"x":"n/a"}"#];
    let mixed = Err(ReduceError::Mixed {
        reducer: "sum",
        field: "x".into(),
    });
    for (first, second) in [(number, label), (label, number)] {
        let stored = postcard::to_vec(&folded(&reducer, &[first])).unwrap();
        let mut state: ReducerState = postcard::from_bytes(&stored).unwrap();
        assert_eq!(reducer.fold(&mut state, 0, &returned(second)), mixed);
        assert_eq!(
            reducer.merge(&mut state, &folded(&reducer, &[second])),
            mixed
        );
        assert_eq!(state, folded(&reducer, &[first]));
    }
}

#[test]
fn wildcard_sums_envelope_fields_for_plain_numbers_and_failures() {
    let mut state = sum_all(&[]).initial();
    for result in [
        returned("5"),
        returned("0"),
        failed(ResultStatus::TimedOut),
        failed(ResultStatus::ExecutorFailed),
    ] {
        sum_all(&[]).fold(&mut state, 0, &result).unwrap();
    }
    let aggregate = sum_all(&[]).aggregate(&state);
    let fields: Vec<_> = aggregate
        .fields
        .into_iter()
        .map(|field| (field.name, field.nearest))
        .collect();
    assert_eq!(
        fields,
        named(&[
            ("durationMs", 48.0),
            ("exitCode", 194.0),
            ("ok", 2.0),
            ("returnValue", 5.0)
        ])
    );
}

#[test]
fn last_duplicate_json_key_wins() {
    let value = r#"{"x":1,"\u0078":2,"x":3,"y":1,"y":"no"}"#;
    assert_eq!(shown(&sum(&["x"]), &[value]), named(&[("x", 3.0)]));
    assert_eq!(shown(&sum_all(&[]), &[value]), named(&[("x", 3.0)]));
    assert_eq!(
        error_text(&sum(&["y"]), &returned(value)),
        "sum reducer field 'y' must be numeric."
    );
}

#[test]
fn lone_surrogate_in_key_is_tolerated() {
    let value = r#"{"\ud800":1,"hits":2}"#;
    assert_eq!(shown(&sum(&["hits"]), &[value]), named(&[("hits", 2.0)]));
    assert_eq!(
        shown(&sum_all(&[]), &[value]),
        named(&[("hits", 2.0), ("\u{fffd}\u{fffd}\u{fffd}", 1.0)])
    );
}

#[test]
fn invalid_json_values_are_rejected() {
    for text in ["", "{", r#"{"x":1}}"#, r#"{"x":01}"#, "{x:1}", "nul", "1 2"] {
        assert_eq!(check_value(text), Err(ValueError::NotJson), "{text}");
        assert_eq!(
            error_text(&sum_all(&[]), &returned(text)),
            "the return value is not a JSON text."
        );
    }
}

#[test]
fn depth_is_bounded_without_recursion() {
    let nested = |depth: usize| {
        format!(
            r#"{{"x":1,"deep":{}{}}}"#,
            "[".repeat(depth - 1),
            "]".repeat(depth - 1)
        )
    };
    let deepest = nested(MAX_RESULT_DEPTH);
    assert_eq!(check_value(&deepest), Ok(()));
    assert_eq!(shown(&sum(&["x"]), &[&deepest]), named(&[("x", 1.0)]));
    for depth in [MAX_RESULT_DEPTH + 1, 500_000] {
        assert_eq!(check_value(&nested(depth)), Err(ValueError::TooDeep));
        assert_eq!(
            error_text(&sum(&["x"]), &returned(&nested(depth))),
            "the return value is nested deeper than 128 levels."
        );
    }
    let brackets_in_text = format!(r#"{{"x":1,"text":"\"{}"}}"#, "[".repeat(1000));
    assert_eq!(check_value(&brackets_in_text), Ok(()));
}

#[test]
fn min_and_max_find_smallest_and_largest() {
    let values = [r#"{"n":3}"#, r#"{"n":-1.5}"#, r#"{"n":true}"#];
    assert_eq!(shown(&min("n"), &values), named(&[("value", -1.5)]));
    assert_eq!(shown(&max("n"), &values), named(&[("value", 3.0)]));
}

#[test]
fn cancelling_floats_sum_to_exact_zero() {
    let values = [
        r#"{"x":1e300}"#,
        r#"{"x":0.1}"#,
        r#"{"x":-1e300}"#,
        r#"{"x":-0.1}"#,
    ];
    assert_eq!(
        folded(&sum(&["x"]), &values),
        folded(&sum(&["x"]), &[r#"{"x":0}"#])
    );
}

#[test]
fn inexact_sum_includes_exact_decimal() {
    let check = |values: &[&str], nearest: f64, exact: Option<&str>| {
        let objects: Vec<String> = values.iter().map(|x| format!(r#"{{"x":{x}}}"#)).collect();
        let objects: Vec<&str> = objects.iter().map(String::as_str).collect();
        let aggregate = sum(&["x"]).aggregate(&folded(&sum(&["x"]), &objects));
        assert_eq!(aggregate.fields[0].nearest, Some(nearest));
        assert_eq!(aggregate.fields[0].exact.as_deref(), exact);
    };
    check(&["0.1"], 0.1, None);
    check(&["0.5", "0.25"], 0.75, None);
    check(&["9007199254740991", "1"], 9_007_199_254_740_992.0, None);
    check(
        &["9007199254740991", "2"],
        9_007_199_254_740_992.0,
        Some("9007199254740993"),
    );
    check(
        &["-9007199254740991", "-4"],
        -9_007_199_254_740_996.0,
        Some("-9007199254740995"),
    );
    check(
        &["0.1", "0.2"],
        0.300_000_000_000_000_04,
        Some("0.3000000000000000166533453693773481063544750213623046875"),
    );
    check(&["5e-324", "5e-324"], 1e-323, None);
}

#[test]
fn sum_overflowing_f64_has_only_exact_decimal() {
    let largest = r#"{"x":1.7976931348623157e308}"#;
    let state = folded(&sum(&["x"]), &[largest, largest]);
    let field = &sum(&["x"]).aggregate(&state).fields[0];
    assert_eq!(field.nearest, None);
    let exact = field.exact.as_deref().unwrap();
    assert_eq!(exact.len(), 309);
    assert!(exact.starts_with("35953862697246314"));
}

#[test]
fn derived_ratios_need_samples() {
    let reducer = sum(&["hits", "samples"]);
    let derived = |value| reducer.aggregate(&folded(&reducer, &[value])).derived;
    assert_eq!(
        derived(r#"{"hits":3,"samples":8}"#),
        Some(Derived {
            pi_estimate: Some(1.5),
            hit_ratio: Some(0.375)
        })
    );
    assert_eq!(derived(r#"{"hits":1,"samples":0}"#), None);
    assert_eq!(derived(r#"{"hits":1,"samples":-1}"#), None);
    let only_hits = sum(&["hits"]);
    let state = folded(&only_hits, &[r#"{"hits":1}"#]);
    assert_eq!(only_hits.aggregate(&state).derived, None);
    let all = sum_all(&[]);
    let state = folded(&all, &[r#"{"samples":4,"hits":1}"#]);
    assert_eq!(all.aggregate(&state).derived.unwrap().hit_ratio, Some(0.25));
}

#[test]
fn too_many_reducer_keys_are_rejected() {
    let object = |names: std::ops::Range<usize>| {
        let pairs: Vec<String> = names.map(|n| format!(r#""k{n}":1"#)).collect();
        format!("{{{}}}", pairs.join(","))
    };
    let reducer = sum_all(&[]);
    let full = folded(&reducer, &[&object(0..MAX_REDUCER_KEYS)]);
    let mut state = full.clone();
    assert_eq!(
        reducer.fold(&mut state, 0, &returned(r#"{"one more":1}"#)),
        Err(ReduceError::TooManyKeys("sum"))
    );
    assert_eq!(state, full);
    reducer
        .fold(&mut state, 0, &returned(r#"{"k7":1}"#))
        .unwrap();

    let mut merged = full.clone();
    let other = folded(&reducer, &[&object(1..MAX_REDUCER_KEYS + 1)]);
    assert_eq!(
        reducer.merge(&mut merged, &other),
        Err(ReduceError::TooManyKeys("sum"))
    );
    assert_eq!(merged, full);
}

#[test]
fn encoded_state_stays_within_size_limit() {
    let reducer = sum_all(&[]);
    let mut state = reducer.initial();
    let mut rejected = 0;
    for n in 0..3000 {
        let value = format!(r#"{{"{n}":1.5e308,"{n}{}":-5e-324}}"#, "n".repeat(100));
        let before = state.clone();
        match reducer.fold(&mut state, 0, &returned(&value)) {
            Ok(()) => {}
            Err(error) => {
                assert_eq!(error, ReduceError::StateTooLarge("sum"));
                assert_eq!(state, before);
                rejected += 1;
            }
        }
        // A sum with both ends of the f64 range has the longest encoding.
        let _ = reducer.fold(&mut state, 0, &returned(&format!(r#"{{"{n}":5e-324}}"#)));
    }
    let encoded = postcard::to_vec(&state).unwrap().len();
    assert!(rejected > 0);
    assert!(encoded <= MAX_REDUCER_STATE_BYTES, "{encoded}");
    assert!(encoded > MAX_REDUCER_STATE_BYTES / 2, "{encoded}");
}

#[test]
fn state_of_another_reducer_is_rejected() {
    let sums = folded(&sum(&["a"]), &[r#"{"a":1}"#]);
    let extreme = folded(&min("a"), &[r#"{"a":1}"#]);
    for (reducer, state) in [
        (min("a"), &sums),
        (max("a"), &sums),
        (sum(&["a"]), &extreme),
        (sum(&["a", "b"]), &sums),
    ] {
        let foreign = ReduceError::ForeignState(reducer.name());
        let mut into = state.clone();
        let result = returned(r#"{"a":1,"b":2}"#);
        assert_eq!(reducer.fold(&mut into, 0, &result), Err(foreign.clone()));
        let mut into = reducer.initial();
        assert_eq!(reducer.merge(&mut into, state), Err(foreign));
    }
}

#[test]
fn damaged_states_do_not_panic() {
    let reducer = sum(&["a"]);
    let huge = (1_u8, vec![(i128::MAX, None::<()>)], Vec::<()>::new());
    let mut state: ReducerState = postcard::from_bytes(&postcard::to_vec(&huge).unwrap()).unwrap();
    let copy = state.clone();
    reducer.merge(&mut state, &copy).unwrap();
    reducer.aggregate(&state);
    let nan = postcard::to_vec(&(2_u8, f64::NAN)).unwrap();
    assert!(postcard::from_bytes::<ReducerState>(&nan).is_err());
}

/// Generates finite numbers, including edge cases.
fn number() -> impl Strategy<Value = f64> {
    prop_oneof![
        any::<f64>().prop_filter("finite", |x| x.is_finite()),
        (-1_000_000_i32..1_000_000).prop_map(f64::from),
        (-1000_i32..1000).prop_map(|n| f64::from(n) / 10.0),
        prop::sample::select(vec![
            0.0,
            5e-324,
            -5e-324,
            f64::MIN_POSITIVE,
            f64::MAX,
            f64::MIN,
            9_007_199_254_740_991.0,
            9_007_199_254_740_992.0,
            -9_007_199_254_740_994.0,
            1e16,
        ]),
    ]
}

fn object() -> impl Strategy<Value = String> {
    prop::collection::vec((prop::sample::select(vec!["a", "b", "c"]), number()), 0..4).prop_map(
        |pairs| {
            let pairs: Vec<String> = pairs
                .into_iter()
                .map(|(name, x)| format!(r#""{name}":{}"#, ryu_js::Buffer::new().format(x)))
                .collect();
            format!(r#"{{"n":{},{}}}"#, pairs.len(), pairs.join(",")).replace(",}", "}")
        },
    )
}

fn reducers() -> impl Strategy<Value = Reducer> {
    prop::sample::select(vec![
        sum(&["n"]),
        sum(&["n", "durationMs"]),
        sum_all(&[]),
        sum_all(&["b", "missing"]),
        min("n"),
        max("n"),
        reducer_from(json!({"type": "mean", "fields": ["n", "durationMs"]})),
        reducer_from(json!({"type": "mean", "fields": ["*", "b"]})),
        reducer_from(json!({"type": "count"})),
        reducer_from(json!({"type": "histogram", "field": "n", "from": 1, "to": 2.5, "bins": 4})),
    ])
}

mod oracle {
    //! Sums as whole numbers of 2^-1074, and decimal texts read back.

    use num_bigint::{BigInt, BigUint, Sign};

    pub(super) fn units(value: f64) -> BigInt {
        let bits = value.to_bits();
        let (exponent, fraction) = ((bits >> 52) & 0x7ff, bits & ((1 << 52) - 1));
        let magnitude = match exponent {
            0 => BigUint::from(fraction),
            exponent => BigUint::from(fraction | (1 << 52)) << (exponent - 1),
        };
        let sign = if value < 0.0 { Sign::Minus } else { Sign::Plus };
        BigInt::from_biguint(sign, magnitude)
    }

    /// Computes the nearest f64 with the standard library's parser, which rounds decimals of any length correctly.
    pub(super) fn quotient(units: &BigInt, divisor: u64) -> f64 {
        const PLACES: u32 = 1100;
        let dividend: BigInt = units * BigInt::from(10).pow(PLACES);
        let divisor = BigInt::from(divisor) << 1074;
        // A sticky digit stands for any remainder.
        let has_rest = u8::from(&dividend % &divisor != BigInt::ZERO);
        let digits = dividend / divisor;
        format!("{digits}{has_rest}e-{}", PLACES + 1)
            .parse()
            .unwrap()
    }

    pub(super) fn units_of_decimal(text: &str) -> BigInt {
        let (integer, fraction) = text.split_once('.').unwrap_or((text, ""));
        let digits: BigInt = format!("{integer}{fraction}").parse().unwrap();
        let scaled = digits << 1074;
        let ten_power = BigInt::from(10).pow(fraction.len() as u32);
        assert_eq!(&scaled % &ten_power, BigInt::ZERO);
        scaled / ten_power
    }
}

proptest! {
    #[test]
    fn order_batching_and_merging_do_not_change_the_state(
        reducer in reducers(),
        (values, shuffled) in prop::collection::vec(object(), 0..12)
            .prop_flat_map(|values| (Just(values.clone()), Just(values).prop_shuffle())),
        cuts in prop::collection::vec(0_usize..12, 0..4),
    ) {
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        let shuffled: Vec<&str> = shuffled.iter().map(String::as_str).collect();
        let expected = folded(&reducer, &values);

        let mut cuts: Vec<usize> = cuts.into_iter().map(|cut| cut.min(values.len())).collect();
        cuts.extend([0, values.len()]);
        cuts.sort_unstable();
        let mut merged = reducer.initial();
        for batch in cuts.windows(2).rev() {
            let part = folded(&reducer, &shuffled[batch[0]..batch[1]]);
            reducer.merge(&mut merged, &part).unwrap();
        }
        prop_assert_eq!(&merged, &expected);

        // A restart before each result does not change the state either.
        let mut resumed = reducer.initial();
        for value in &shuffled {
            let stored = postcard::to_vec(&resumed).unwrap();
            resumed = postcard::from_bytes(&stored).unwrap();
            reducer.fold(&mut resumed, 0, &returned(value)).unwrap();
        }
        prop_assert_eq!(&resumed, &expected);

        let stored = postcard::to_vec(&merged).unwrap();
        prop_assert_eq!(&stored, &postcard::to_vec(&expected).unwrap());
        prop_assert_eq!(postcard::from_bytes::<ReducerState>(&stored).unwrap(), expected);
    }

    #[test]
    fn sums_agree_with_big_integers(numbers in prop::collection::vec(number(), 0..40)) {
        let mut sum = exact_sum::ExactSum::default();
        for &x in &numbers {
            sum.add(Number::try_from(x).unwrap());
        }
        let total: num_bigint::BigInt = numbers.iter().copied().map(oracle::units).sum();
        let decimal = sum.to_decimal();
        prop_assert_eq!(oracle::units_of_decimal(&decimal), total.clone());

        // The standard library reads decimals to the nearest f64, so it is the judge of rounding.
        let nearest = sum.nearest();
        prop_assert_eq!(nearest.value, decimal.parse::<f64>().unwrap());
        let is_exact = nearest.value.is_finite() && oracle::units(nearest.value) == total;
        prop_assert_eq!(nearest.is_exact, is_exact);
        prop_assert!(postcard::to_vec(&sum).unwrap().len() <= sum.encoded_bytes());
    }

    #[test]
    fn means_are_rounded_once(
        numbers in prop::collection::vec(number(), 1..10),
        counts in 1_u64..1000,
    ) {
        let mut sum = exact_sum::ExactSum::default();
        for &x in &numbers {
            sum.add(Number::try_from(x).unwrap());
        }
        let total: num_bigint::BigInt = numbers.iter().copied().map(oracle::units).sum();
        prop_assert_eq!(sum.nearest_quotient(counts), Some(oracle::quotient(&total, counts)));
        prop_assert_eq!(sum.nearest_quotient(0), None);
    }

    #[test]
    fn histogram_binning_matches_linear_search(
        from in -1000_i32..1000, width in 1_i32..5000, bins in 1_u32..100, value in -300_i32..700,
    ) {
        let (from, to) = (f64::from(from) / 10.0, f64::from(from + width) / 10.0);
        let value = f64::from(value) / 10.0;
        let request = json!({"type": "histogram", "from": from, "to": to, "bins": bins});
        let text = format!(r#"{{"value":{value}}}"#);
        let shown = reducer_from(request.clone()).aggregate(&folded(&reducer_from(request), &[&text]));

        let step = (to - from) / f64::from(bins);
        let last = (0..bins).rev().find(|&bin| f64::from(bin) * step + from <= value);
        let expected = (0..bins).map(|bin| u64::from(value <= to && last == Some(bin)));
        prop_assert_eq!(&shown.lists[0].1, &expected.collect::<Vec<_>>());
        let outside = [value < from, value > to].map(|is| Some(f64::from(u8::from(is))));
        prop_assert_eq!([shown.fields[0].nearest, shown.fields[1].nearest], outside);
    }

    #[test]
    fn arbitrary_state_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        if let Ok(state) = postcard::from_bytes::<ReducerState>(&bytes) {
            let histogram = json!({"type": "histogram", "field": "a", "from": 0, "to": 1, "bins": 2});
            let mean = json!({"type": "mean", "fields": ["a"]});
            for reducer in [sum(&[]), sum_all(&["a"]), min("a"), reducer_from(histogram), reducer_from(mean)] {
                reducer.aggregate(&state);
                let _ = reducer.fold(&mut state.clone(), 0, &returned(r#"{"a":0.5}"#));
            }
        }
    }

    #[test]
    fn fold_accepts_exactly_the_valid_json_values(text in r#"[\[\]{}":,0-9eE.+\\u\-truefalsn ]{0,60}"#) {
        let result = returned(&text);
        let folded = sum_all(&[]).fold(&mut ReducerState::default(), 0, &result);
        prop_assert_eq!(matches!(folded, Err(ReduceError::Value(_))), check_value(&text).is_err());
    }
}

#[test]
fn collect_enforces_byte_limit_in_any_order() {
    let rows = [returned("\"abc\""), returned("1"), returned("[]")];
    let bytes: u64 = rows.iter().map(ShardResult::row_bytes).sum();
    let collect = |max_bytes, order: [usize; 3]| {
        let reducer = Reducer::Collect(Collect { max_bytes });
        let mut state = reducer.initial();
        let folded = order.map(|position| reducer.fold(&mut state, 0, &rows[position]));
        (folded.into_iter().find_map(Result::err), state)
    };
    let (none, state) = collect(bytes, [0, 1, 2]);
    assert_eq!(none, None);
    assert_eq!(collect(bytes, [2, 0, 1]).1, state, "order does not matter");
    let error = collect(bytes - 1, [1, 2, 0]).0.unwrap();
    assert_eq!(
        error.to_string(),
        format!(
            "collect reducer exceeds {} bytes of results (JOB_MAX_COLLECT_BYTES).",
            bytes - 1
        )
    );
    let sum = sum(&["hits"]);
    let foreign = sum.merge(&mut sum.initial(), &state);
    assert_eq!(foreign, Err(ReduceError::ForeignState("sum")));
}

#[test]
fn mean_averages_fields_and_is_none_when_empty() {
    let mean = reducer_from(json!({"type": "mean", "fields": ["x", "y"]}));
    let values = [
        r#"{"x":0.1,"y":1}"#,
        r#"{"x":0.2,"y":true}"#,
        r#"{"x":0.3,"y":2}"#,
    ];
    assert_eq!(
        shown(&mean, &values),
        named(&[("x", 0.2), ("y", 4.0 / 3.0)])
    );
    let none = [("x".to_owned(), None), ("y".to_owned(), None)];
    assert_eq!(shown(&mean, &[]), none);
    assert_eq!(
        error_text(&mean, &returned(r#"{"x":1}"#)),
        "mean reducer field 'y' must be numeric."
    );
    let all = reducer_from(json!({"type": "mean", "fields": ["*"]}));
    assert_eq!(
        shown(&all, &[r#"{"x":1,"y":1}"#, r#"{"x":2,"z":"no"}"#]),
        named(&[("x", 1.5), ("y", 1.0)]),
        "a result without a field does not count for it"
    );
    let largest = r#"{"x":1.7976931348623157e308,"y":0}"#;
    assert_eq!(
        shown(&mean, &[largest, largest]),
        named(&[("x", f64::MAX), ("y", 0.0)]),
        "the sum is beyond f64, the mean is not"
    );
}

#[test]
fn count_includes_null_and_failed_results() {
    let count = reducer_from(json!({"type": "Count", "field": "ignored"}));
    assert_eq!(shown(&count, &[]), named(&[("count", 0.0)]));
    let mut state = folded(&count, &["null", "{}"]);
    count
        .fold(&mut state, 0, &failed(ResultStatus::TimedOut))
        .unwrap();
    assert_eq!(count.aggregate(&state).fields[0].nearest, Some(3.0));
}

#[test]
fn histogram_bins_match_numpy() {
    let histogram = reducer_from(json!({"type": "histogram", "from": 0, "to": 3, "bins": 3}));
    let values = ["-1", "0", "0.999", "1", "2", "3", "3.001", "1e300"];
    let values = values.map(|value| format!(r#"{{"value":{value}}}"#));
    let values = values.each_ref().map(String::as_str);
    let aggregate = histogram.aggregate(&folded(&histogram, &values));
    assert_eq!(aggregate.lists, [("counts".to_owned(), vec![2, 1, 2])]);
    assert_eq!(
        shown(&histogram, &values),
        named(&[("below", 1.0), ("above", 2.0)])
    );
    let empty = histogram.aggregate(&histogram.initial());
    assert_eq!(empty.lists, [("counts".to_owned(), vec![0; 3])]);
    assert_eq!(
        error_text(&histogram, &returned("{}")),
        "histogram reducer field 'value' must be numeric."
    );
}

#[test]
fn invalid_histogram_parameters_are_rejected() {
    let range = "histogram reducer requires the numbers reducer.from and reducer.to, the first below \
                 the second.";
    let bins = "histogram reducer requires reducer.bins, an integer from 1 to 4096.";
    let apart = "histogram reducer has bins too narrow to distinguish; use fewer bins or a \
                 wider range.";
    for (more, text) in [
        (json!({"from": null}), range),
        (json!({"to": "1"}), range),
        (json!({"to": 0}), range),
        (json!({"from": 2}), range),
        (json!({"bins": null}), bins),
        (json!({"bins": 0}), bins),
        (json!({"bins": 1.5}), bins),
        (json!({"bins": 4097}), bins),
        (json!({"bins": -1}), bins),
        (
            json!({"field": " "}),
            "histogram reducer requires reducer.field.",
        ),
        (json!({"from": 1, "to": 1.000_000_000_000_001}), apart),
        (json!({"from": -1e308, "to": 1e308}), apart),
    ] {
        let mut request = json!({"type": "histogram", "from": 0, "to": 1, "bins": 10});
        let fields = request.as_object_mut().unwrap();
        fields.extend(more.as_object().unwrap().clone());
        let rejected = Reducer::read(Some(&request), 0).unwrap_err();
        assert_eq!(rejected.to_string(), text, "{request}");
    }
}

#[test]
fn reducer_and_state_encodings_are_stable() {
    let read = |request| Reducer::read(Some(&request), 300).unwrap();
    let histogram = json!({"type": "histogram", "field": "x", "from": 0, "to": 2, "bins": 2});
    let returned = returned(r#"{"x":1}"#);
    let one = 1_f64.to_le_bytes();
    let two = 2_f64.to_le_bytes();
    for (request, reducer, state) in [
        (
            json!({"type": "sum", "fields": ["x"]}),
            b"\x00\x01\x01x\x00".to_vec(),
            b"\x01\x01\x02\x00\x00".to_vec(),
        ),
        (
            json!({"type": "sum", "fields": ["*"]}),
            b"\x00\x00\x01".to_vec(),
            b"\x01\x00\x01\x01x\x02\x00".to_vec(),
        ),
        (
            json!({"type": "min", "field": "x"}),
            b"\x01\x01x".to_vec(),
            [&b"\x02"[..], &one].concat(),
        ),
        (
            json!({"type": "max", "field": "x"}),
            b"\x02\x01x".to_vec(),
            [&b"\x02"[..], &one].concat(),
        ),
        (
            json!({"type": "collect"}),
            b"\x03\xac\x02".to_vec(),
            vec![3, returned.row_bytes() as u8],
        ),
        (
            json!({"type": "mean", "fields": ["x"]}),
            b"\x04\x01\x01x\x00".to_vec(),
            b"\x04\x01\x02\x00\x01\x00".to_vec(),
        ),
        (json!({"type": "count"}), vec![5], vec![5, 1]),
        (
            histogram,
            [&b"\x06\x01x"[..], &[0; 8], &two, &[2]].concat(),
            vec![6, 2, 0, 1, 0, 0],
        ),
    ] {
        let made = read(request);
        assert_eq!(postcard::to_vec(&made).unwrap(), reducer, "{made:?}");
        let mut folded = made.initial();
        assert_eq!(postcard::to_vec(&folded).unwrap(), [0]);
        made.fold(&mut folded, 0, &returned).unwrap();
        assert_eq!(postcard::to_vec(&folded).unwrap(), state, "{made:?}");
    }
}
