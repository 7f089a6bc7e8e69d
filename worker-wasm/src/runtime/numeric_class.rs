//! The browser's numeric class: the last digits of `Math` functions differ between engines and systems.

use js_sys::Math;

const SAMPLES: u32 = 200;

/// Hashes samples of `Math` functions. Devices that agree on them bit for bit get the same number, which is never 0.
pub(crate) fn arithmetic() -> u64 {
    let mut class = 1;
    for step in 1..=SAMPLES {
        let at = f64::from(step) * 0.37;
        for value in [Math::tan(at), Math::pow(at, 0.3)] {
            // FNV-1a, with a word at a time.
            class = (class ^ value.to_bits()).wrapping_mul(0x0100_0000_01b3);
        }
    }
    class | 1
}
