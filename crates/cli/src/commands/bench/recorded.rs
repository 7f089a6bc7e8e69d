//! Tests that recompute the sums in `benchmarks/presets.json` with independent implementations.

use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use super::presets;

/// Asserts that a benchmark's recorded sums equal `count(units)` for every recorded size.
fn check(name: &str, mut count: impl FnMut(u64) -> Value) {
    let preset = presets::select(None, Some(name)).unwrap().remove(0);
    assert!(
        preset.recorded.contains_key(&preset.total_units),
        "the size of the preset"
    );
    for (units, sums) in preset.recorded {
        let fields: Vec<&String> = sums.keys().collect();
        assert_eq!(fields, preset.sum_fields.iter().collect::<Vec<_>>());
        let sums: Map<String, Value> = sums;
        assert_eq!(Value::Object(sums), count(units), "{name}, {units} units");
    }
}

#[test]
fn recorded_sha256_sums_match_an_independent_implementation() {
    check("sha256_pow", |units| {
        let has_zeros = |nonce: &u64| {
            let hash = Sha256::new()
                .chain_update(b"cluster!")
                .chain_update(nonce.to_be_bytes());
            hash.finalize().starts_with(&[0, 0])
        };
        let found = (0..units).filter(has_zeros).count();
        json!({"hashes": units, "found": found, "samples": units, "ops": 64 * units})
    });
}

/// Factorises each number, whereas the script sieves. The sieve crosses a number out once for each distinct prime
/// factor up to its square root.
#[test]
fn recorded_prime_sums_match_factorisation() {
    const FIRST: u64 = 4_000_001;
    let smallest = smallest_factors(FIRST + 1_800_000);
    let crossed_out = |number: u64| {
        let (mut rest, mut last, mut times) = (number, 0, 0);
        while rest > 1 {
            let factor = smallest[rest as usize];
            times += u64::from(factor != last && factor * factor <= number);
            (rest, last) = (rest / factor, factor);
        }
        times
    };
    check("primes", |units| {
        let (mut count, mut checks, mut checksum) = (0, 0, 0);
        for number in FIRST..FIRST + units {
            let times = crossed_out(number);
            checks += times;
            if times == 0 {
                count += 1;
                checksum += number % 65_536;
            }
        }
        json!({"primeCount": count, "checks": checks, "checksum": checksum, "samples": units, "ops": checks})
    });
}

/// The smallest prime factor of each number (Gries and Misra 1978).
fn smallest_factors(end: u64) -> Vec<u64> {
    let mut smallest = vec![0; end as usize];
    let mut primes: Vec<u64> = Vec::new();
    for number in 2..end {
        if smallest[number as usize] == 0 {
            smallest[number as usize] = number;
            primes.push(number);
        }
        let most = smallest[number as usize].min((end - 1) / number);
        for &prime in primes.iter().take_while(|prime| **prime <= most) {
            smallest[(prime * number) as usize] = prime;
        }
    }
    smallest
}

/// Skips most points that never escape, using closed-form tests that the script does not have.
#[test]
fn recorded_mandelbrot_sums_match_an_independent_implementation() {
    let (width, height, most) = (2560, 1440, 1600);
    let field = width * height;
    let steps = |unit: u64| {
        let pixel = unit * 2_278_321 % field;
        let scale = 2.5 / height as f64;
        let re = ((pixel % width) as f64 - width as f64 / 2.0) * scale - 0.7;
        let im = ((pixel / width) as f64 - height as f64 / 2.0) * scale;
        if is_in_largest_parts(re, im) {
            None
        } else {
            steps_to_escape(re, im, most)
        }
    };
    let pixels: Vec<Option<u64>> = (0..field).map(steps).collect();
    check("mandelbrot", |units| {
        let all = pixels.iter().cycle().take(units as usize);
        let sum: u64 = all.clone().map(|steps| steps.unwrap_or(most)).sum();
        let escaped = all.filter(|steps| steps.is_some()).count();
        json!({"sumIter": sum, "escaped": escaped, "samples": units, "ops": sum})
    });
}

/// Returns whether the point is in the main cardioid or the period-2 bulb.
fn is_in_largest_parts(re: f64, im: f64) -> bool {
    let q = (re - 0.25).powi(2) + im * im;
    q * (q + re - 0.25) < 0.25 * im * im || (re + 1.0).powi(2) + im * im < 0.0625
}

fn steps_to_escape(re: f64, im: f64, most: u64) -> Option<u64> {
    let (mut x, mut y) = (0.0, 0.0);
    (1..=most).find(|_| {
        (x, y) = (x * x - y * y + re, 2.0 * x * y + im);
        x * x + y * y > 4.0
    })
}
