//! The kernels against naive references. All devices would agree on a fault here, so redundancy cannot find it.

mod integers;
mod loops;
mod routines;

/// Returns a repeatable sequence of numbers from -1 to 1.
fn numbers() -> impl FnMut() -> f64 {
    let mut state = 1_u64;
    move || {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        f64::from((state >> 32) as i32) / f64::from(i32::MAX)
    }
}
