//! Counters for the training run, from which the page builder learns which branches and calls are frequent.
//!
//! Only the module of that run calls these functions. `crates/wasm-editor/src/profile.rs` reads the counts.

/// The counts of one branch or call.
#[repr(C)]
struct Site {
    runs: u32,
    /// How often a branch was taken, or by how many calls `target` leads over all other targets together.
    hits: u32,
    target: u32,
}

/// Counts a branch, and returns its condition.
#[unsafe(no_mangle)]
unsafe extern "C" fn count_branch(condition: u32, site: *mut Site) -> u32 {
    (*site).runs += 1;
    (*site).hits += u32::from(condition != 0);
    condition
}

/// Counts an indirect call with the Boyer-Moore majority vote, and returns its table index.
#[unsafe(no_mangle)]
unsafe extern "C" fn count_target(target: u32, site: *mut Site) -> u32 {
    (*site).runs += 1;
    if (*site).hits == 0 {
        (*site).target = target;
    }
    match (*site).target == target {
        true => (*site).hits += 1,
        false => (*site).hits -= 1,
    }
    target
}
