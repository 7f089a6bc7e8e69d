//! A cache of small freed chunks in front of dlmalloc. Pyodide has no pymalloc, so every object comes from there.
//!
//! The linker gives these functions the places of `malloc` and `free`. The lists are in Python's memory, and so in
//! snapshots.

use core::ffi::c_void;

/// dlmalloc's chunks are multiples of this, and have one word before the memory that it returns.
const ALIGNMENT: usize = 8;
const HEADER_BYTES: usize = 4;
const MIN_CHUNK_BYTES: usize = 16;
const MAX_CHUNK_BYTES: usize = 512;
/// The limit of each list. All of them together keep at most 4 MiB from other uses.
const MAX_LIST_BYTES: usize = 64 << 10;

struct Chunks {
    /// The first word of each chunk links to the next.
    first: *mut usize,
    bytes: usize,
}

static mut BY_SIZE: [Chunks; MAX_CHUNK_BYTES / ALIGNMENT + 1] = unsafe { core::mem::zeroed() };

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "malloc"]
    fn original_malloc(bytes: usize) -> *mut c_void;
    #[link_name = "free"]
    fn original_free(memory: *mut c_void);
}

#[unsafe(no_mangle)]
unsafe extern "C" fn replacement_malloc(bytes: usize) -> *mut usize {
    malloc(bytes)
}

/// CPython's own allocators are this one too, unless `tracemalloc` runs. The loop does not run then.
#[inline(always)]
pub(crate) unsafe fn malloc(bytes: usize) -> *mut usize {
    if bytes <= MAX_CHUNK_BYTES - HEADER_BYTES {
        let size = ((bytes + HEADER_BYTES + ALIGNMENT - 1) & !(ALIGNMENT - 1)).max(MIN_CHUNK_BYTES);
        let list = list_of(size);
        let chunk = (*list).first;
        if !chunk.is_null() {
            (*list).first = *chunk.cast();
            (*list).bytes -= size;
            return chunk;
        }
    }
    original_malloc(bytes).cast()
}

#[unsafe(no_mangle)]
unsafe extern "C" fn replacement_free(memory: *mut usize) {
    free(memory);
}

#[inline(always)]
pub(crate) unsafe fn free<T>(memory: *mut T) {
    let memory = memory.cast::<usize>();
    if memory.is_null() {
        return;
    }
    // The header's lowest bits are dlmalloc's flags.
    let size = *memory.sub(1) & !(ALIGNMENT - 1);
    if size <= MAX_CHUNK_BYTES {
        let list = list_of(size);
        if (*list).bytes < MAX_LIST_BYTES {
            *memory.cast() = (*list).first;
            (*list).first = memory;
            (*list).bytes += size;
            return;
        }
    }
    original_free(memory.cast());
}

#[inline(always)]
unsafe fn list_of(size: usize) -> *mut Chunks {
    (&raw mut BY_SIZE).cast::<Chunks>().add(size / ALIGNMENT)
}
