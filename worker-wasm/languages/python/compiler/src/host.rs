//! The translator's imports: Python's memory through the fast loop's `runtime.rs`, and functions of `compiler.js`.

use std::mem::MaybeUninit;
use std::panic::Location;

#[link(wasm_import_module = "python")]
unsafe extern "C" {
    #[link_name = "compiled_read"]
    safe fn read_word(address: usize) -> u32;
    #[link_name = "compiled_find_callee"]
    pub(crate) safe fn find_callee(version: u32) -> usize;
    #[link_name = "compiled_set_gain"]
    pub(crate) safe fn set_gain(feedback: usize, gain: u32);
    #[link_name = "compiled_set_entry"]
    pub(crate) safe fn set_entry(site: usize, entry: u32);
}

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    #[link_name = "install"]
    fn install_bytes(start: *const u8, length: usize);
    #[link_name = "identify"]
    fn identify_line(file: *const u8, length: usize, line: u32) -> i32;
}

pub(crate) fn install(module: &[u8]) {
    unsafe { install_bytes(module.as_ptr(), module.len()) }
}

/// Asks a test for the number of a line of this crate. Zero asks to omit the guard on that line, as a planted fault.
pub(crate) fn identify(place: &Location<'_>) -> i32 {
    unsafe { identify_line(place.file().as_ptr(), place.file().len(), place.line()) }
}

/// Reads a pointer, a length or another word.
pub(crate) fn word(address: usize) -> usize {
    read_word(address) as usize
}

/// Copies a structure.
///
/// # Safety
///
/// Python's memory must have a valid `T` at this address.
pub(crate) unsafe fn read<T>(address: usize) -> T {
    let words = (0..size_of::<T>()).step_by(size_of::<u32>());
    let bytes = words.flat_map(|offset| read_word(address + offset).to_le_bytes());
    let mut value = MaybeUninit::<T>::uninit();
    for (index, byte) in bytes.take(size_of::<T>()).enumerate() {
        unsafe { value.as_mut_ptr().cast::<u8>().add(index).write(byte) };
    }
    unsafe { value.assume_init() }
}
