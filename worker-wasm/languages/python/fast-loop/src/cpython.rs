//! The structures and symbols of CPython 3.14.2 in Pyodide's build for wasm32.
//!
//! Each type names its C structure, and ends with the last field that the loop needs. `Skipped<N>` stands for `N` bytes
//! of other fields. The page builder rejects any other build of Pyodide.

type Skipped<const BYTES: usize> = [u8; BYTES];

/// A reference count from which an object is immortal, and is not counted.
pub(crate) const IMMORTAL: i32 = 1 << 30;

/// Defines pointers to Pyodide's exported data. The page builder passes each address in a variable of that name.
macro_rules! exported {
    ($($(#[$comment:meta])* $name:ident: $pointer:ty = $symbol:literal;)*) => {
        $($(#[$comment])* pub(crate) const $name: $pointer = address(option_env!($symbol)) as $pointer;)*
    };
}

const fn address(digits: Option<&str>) -> usize {
    match digits {
        Some(digits) if let Ok(address) = usize::from_str_radix(digits, 10) => address,
        // Only the lints compile for another target.
        _ if cfg!(not(target_family = "wasm")) => 8,
        _ => panic!("Pyodide does not export this symbol"),
    }
}

exported! {
    RUNTIME: *mut Runtime = "_PyRuntime";
    /// Not zero if the interpreter asks JavaScript for signals.
    POLLS_SIGNALS: *const i32 = "Py_EMSCRIPTEN_SIGNAL_HANDLING";

    /// The table indices of the functions behind `BINARY_OP` and `CONVERT_VALUE`, by their arguments.
    BINARY_OPERATORS: *const usize = "_PyEval_BinaryOps";
    CONVERSIONS: *const usize = "_PyEval_ConversionFuncs";
    STOP_ITERATION: *const *mut Object = "PyExc_StopIteration";

    NONE: *mut Object = "_Py_NoneStruct";
    TRUE: *mut Object = "_Py_TrueStruct";
    FALSE: *mut Object = "_Py_FalseStruct";

    BOOL: *const Type = "PyBool_Type";
    BOUND_METHOD: *const Type = "PyMethod_Type";
    BUILTIN_FUNCTION: *const Type = "PyCFunction_Type";
    BUILTIN_METHOD: *const Type = "PyMethodDescr_Type";
    BYTES: *const Type = "PyBytes_Type";
    BYTE_ARRAY: *const Type = "PyByteArray_Type";
    CELL: *const Type = "PyCell_Type";
    COMPLEX: *const Type = "PyComplex_Type";
    COROUTINE: *const Type = "PyCoro_Type";
    DICT: *const Type = "PyDict_Type";
    DICT_ITEM_ITERATOR: *const Type = "PyDictIterItem_Type";
    DICT_KEY_ITERATOR: *const Type = "PyDictIterKey_Type";
    DICT_VALUE_ITERATOR: *const Type = "PyDictIterValue_Type";
    ENUMERATE: *const Type = "PyEnum_Type";
    FLOAT: *const Type = "PyFloat_Type";
    FROZEN_SET: *const Type = "PyFrozenSet_Type";
    FUNCTION: *const Type = "PyFunction_Type";
    GENERATOR: *const Type = "PyGen_Type";
    GETTER: *const Type = "PyGetSetDescr_Type";
    INT: *const Type = "PyLong_Type";
    LIST: *const Type = "PyList_Type";
    LIST_ITERATOR: *const Type = "PyListIter_Type";
    MODULE: *const Type = "PyModule_Type";
    OBJECT: *const Type = "PyBaseObject_Type";
    RANGE: *const Type = "PyRange_Type";
    RANGE_ITERATOR: *const Type = "PyRangeIter_Type";
    SET: *const Type = "PySet_Type";
    SET_ITERATOR: *const Type = "PySetIter_Type";
    SLICE: *const Type = "PySlice_Type";
    SLOT_WRAPPER: *const Type = "PyWrapperDescr_Type";
    STR: *const Type = "PyUnicode_Type";
    SUPER: *const Type = "PySuper_Type";
    TUPLE: *const Type = "PyTuple_Type";
    TUPLE_ITERATOR: *const Type = "PyTupleIter_Type";
    TYPE: *const Type = "PyType_Type";
    ZIP: *const Type = "PyZip_Type";
}

#[link(wasm_import_module = "pyodide")]
unsafe extern "C" {
    pub(crate) fn PyMem_Free(memory: *mut *mut Object);
    pub(crate) fn PyMem_RawCalloc(count: usize, bytes: usize) -> *mut u8;
    pub(crate) fn PyMem_RawFree(memory: *mut u8);
    pub(crate) fn PyMem_Realloc(memory: *mut *mut Object, bytes: usize) -> *mut *mut Object;
    pub(crate) fn PyObject_Free(memory: *mut Object);
    pub(crate) fn PyObject_Hash(object: *mut Object) -> i32;
    pub(crate) fn PyObject_Malloc(bytes: usize) -> *mut Object;
    pub(crate) fn _PyEval_FrameClearAndPop(thread: *mut Thread, frame: *mut Frame);
    pub(crate) fn _Py_Dealloc(object: *mut Object);

    pub(crate) safe fn cos(value: f64) -> f64;
    pub(crate) safe fn exp(value: f64) -> f64;
    pub(crate) safe fn fmod(dividend: f64, divisor: f64) -> f64;
    pub(crate) safe fn hypot(first: f64, second: f64) -> f64;
    pub(crate) safe fn log(value: f64) -> f64;
    pub(crate) safe fn log2(value: f64) -> f64;
    pub(crate) safe fn pow(base: f64, exponent: f64) -> f64;
    pub(crate) safe fn sin(value: f64) -> f64;
    pub(crate) safe fn tanh(value: f64) -> f64;
}

#[link(wasm_import_module = "unexported")]
unsafe extern "C" {
    /// Returns the next word of a `random.Random`.
    pub(crate) fn genrand_uint32(generator: *mut Object) -> u32;
    /// Calls a C function with as many of these arguments as it takes.
    pub(crate) fn call_through_trampoline(
        slot: usize,
        first: *mut Object,
        second: *mut Object,
        third: *mut Object,
    ) -> *mut Object;
}

// The linker replaces each of these with an indirect call of the function in `slot`.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    pub(crate) fn call_slot_1(operand: *mut Object, slot: usize) -> *mut Object;
    pub(crate) fn call_slot_2(left: *mut Object, right: *mut Object, slot: usize) -> *mut Object;
    pub(crate) fn call_slot_3(
        receiver: *mut Object,
        arguments: *const *mut Object,
        count: usize,
        slot: usize,
    ) -> *mut Object;
    pub(crate) fn call_slot_4(
        receiver: *mut Object,
        arguments: *const *mut Object,
        count: usize,
        names: *mut Tuple,
        slot: usize,
    ) -> *mut Object;
}

/// Data that Pyodide does not export.
pub(crate) mod unexported {
    use super::{Code, Object, Type};

    pub(crate) const ERRNO: *const i32 = 4_006_608 as _;
    pub(crate) const ASCII_ITERATOR: *const Type = 3_223_120 as _;
    /// `_Py_InitCleanup`, the code that runs after `__init__`.
    pub(crate) const AFTER_INIT: *mut Code = 3_577_488 as _;
    pub(crate) const EMPTY_TEXT: *mut Object = 3_264_116 as _;
    /// The strings `"__builtins__"`, `"__class__"`, `"__name__"` and `"__setitem__"`.
    pub(crate) const BUILTINS_NAME: *mut Object = 3_265_436 as _;
    pub(crate) const CLASS_NAME: *mut Object = 3_265_604 as _;
    pub(crate) const MODULE_NAME: *mut Object = 3_268_128 as _;
    pub(crate) const SET_ITEM_NAME: *mut Object = 3_269_484 as _;

    /// The table indices of `array_subscr`, `array_ass_subscr`, `tuplegetter_descr_get`, `subtype_dealloc` and
    /// `_PyFunction_Vectorcall`.
    pub(crate) const LOAD_FROM_ARRAY: usize = 2748;
    pub(crate) const STORE_IN_ARRAY: usize = 2749;
    pub(crate) const GET_FIELD: usize = 5785;
    pub(crate) const FREE_INSTANCE: usize = 1267;
    pub(crate) const CALL_FUNCTION: usize = 762;
    /// The table index of `repeat_next`.
    pub(crate) const NEXT_REPETITION: usize = 6091;
}

/// The addresses of the `PyMethodDef` of some built-in functions and methods. Pyodide does not export them.
pub(crate) mod definitions {
    pub(crate) const ABS: usize = 3_229_504;
    pub(crate) const CHR: usize = 3_229_616;
    #[allow(dead_code, reason = "only the compiler needs it")]
    pub(crate) const LEN: usize = 3_229_920;
    pub(crate) const MAX: usize = 3_229_952;
    pub(crate) const MIN: usize = 3_229_968;
    pub(crate) const ORD: usize = 3_230_032;
    pub(crate) const CEIL: usize = 3_614_016;
    pub(crate) const COS: usize = 3_614_048;
    pub(crate) const EXP: usize = 3_614_144;
    pub(crate) const FLOOR: usize = 3_614_224;
    pub(crate) const LOG: usize = 3_614_480;
    pub(crate) const LOG2: usize = 3_614_528;
    pub(crate) const SIN: usize = 3_614_608;
    pub(crate) const SQRT: usize = 3_614_640;
    pub(crate) const TANH: usize = 3_614_672;
    pub(crate) const DICT_GET: usize = 3_192_784;
    pub(crate) const DICT_ITEMS: usize = 3_192_864;
    pub(crate) const DICT_KEYS: usize = 3_192_848;
    pub(crate) const DICT_VALUES: usize = 3_192_880;
    pub(crate) const INT_BIT_LENGTH: usize = 3_191_664;
    pub(crate) const LIST_POP: usize = 3_190_272;
    pub(crate) const RANDOM_BITS: usize = 3_609_888;
    pub(crate) const RANDOM_FLOAT: usize = 3_609_824;
    pub(crate) const SET_ADD: usize = 3_210_256;
}

/// `PyObject`.
#[repr(C)]
pub(crate) struct Object {
    pub(crate) count: i32,
    pub(crate) class: *const Type,
}

/// `PyVarObject`. Strings and dictionaries have their length in the same place.
#[repr(C)]
pub(crate) struct Sized {
    _head: Object,
    pub(crate) length: usize,
}

/// `PyHeapTypeObject`. A static type has the fields up to `finalize`. Each `usize` after `instance_bytes` is a
/// function's table index, or zero.
#[repr(C)]
pub(crate) struct Type {
    _head: Skipped<16>,
    pub(crate) instance_bytes: usize,
    _item_bytes: Skipped<4>,
    pub(crate) deallocate: usize,
    _before_protocols: Skipped<24>,
    pub(crate) sequence: *const SequenceSlots,
    pub(crate) mapping: *const MappingSlots,
    pub(crate) hash: usize,
    _before_attributes: Skipped<8>,
    pub(crate) get_attribute: usize,
    pub(crate) set_attribute: usize,
    _buffer: Skipped<4>,
    pub(crate) flags: u32,
    _before_iteration: Skipped<12>,
    pub(crate) compare: usize,
    _weak_references: Skipped<4>,
    pub(crate) iterate: usize,
    pub(crate) next: usize,
    _before_base: Skipped<12>,
    pub(crate) base: *const Type,
    _dict: Skipped<4>,
    pub(crate) descriptor_get: usize,
    pub(crate) descriptor_set: usize,
    _before_order: Skipped<28>,
    /// The method resolution order.
    pub(crate) order: *mut Tuple,
    _before_finalizers: Skipped<12>,
    pub(crate) legacy_finalize: usize,
    pub(crate) version: u32,
    pub(crate) finalize: usize,
    _heap_slots: Skipped<240>,
    pub(crate) shared_keys: *mut DictKeys,
    _names: Skipped<12>,
    /// The methods `__getitem__` and `__init__`, once an instruction was specialised for them.
    pub(crate) item_getter: *mut Function,
    pub(crate) item_getter_version: u32,
    pub(crate) initialiser: *mut Function,
}

impl Type {
    pub(crate) const HAS_INLINE_VALUES: u32 = 1 << 2;
    pub(crate) const IS_ON_HEAP: u32 = 1 << 9;
    pub(crate) const HAS_GC: u32 = 1 << 14;
    pub(crate) const IS_INT: u32 = 1 << 24;
    pub(crate) const IS_TUPLE: u32 = 1 << 26;
    pub(crate) const IS_DICT: u32 = 1 << 29;
    pub(crate) const IS_TYPE: u32 = 1 << 31;
}

/// `PySequenceMethods`.
#[repr(C)]
pub(crate) struct SequenceSlots {
    _start: Skipped<28>,
    pub(crate) contains: usize,
}

/// `PyMappingMethods`.
#[repr(C)]
pub(crate) struct MappingSlots {
    _length: Skipped<4>,
    pub(crate) load: usize,
    pub(crate) store: usize,
}

/// `PyGC_Head`, which precedes each object that the collector can track. The two lowest bits of each link are flags.
#[repr(C)]
pub(crate) struct Links {
    /// Zero while the collector does not track the object.
    pub(crate) next: usize,
    pub(crate) previous: usize,
}

/// The fields that precede an instance with a managed dictionary.
#[repr(C)]
pub(crate) struct Prefix {
    pub(crate) weak_references: *mut Object,
    pub(crate) dict: *mut Object,
    _links: Links,
}

/// `PyFloatObject`.
#[repr(C)]
pub(crate) struct Float {
    _head: Object,
    pub(crate) value: f64,
}

/// `PyComplexObject`.
#[repr(C)]
pub(crate) struct Complex {
    _head: Object,
    /// The real part comes first.
    pub(crate) parts: [f64; 2],
}

/// `PyLongObject`. `malloc` rounds the smallest one up, so each can hold two digits.
#[repr(C)]
pub(crate) struct Int {
    _head: Object,
    /// The number of digits times 8, plus 0 for a positive value, 1 for zero, or 2 for a negative one.
    pub(crate) tag: u32,
    /// Digits of 30 bits, lowest first.
    pub(crate) digits: [u32; 3],
}

impl Int {
    pub(crate) const DIGIT_BITS: u32 = 30;
    /// Parts of `tag`.
    pub(crate) const ONE_DIGIT: u32 = 8;
    pub(crate) const SIGN: u32 = 3;
    pub(crate) const NEGATIVE: u32 = 2;
}

/// An `Int` that has room for only one digit.
pub(crate) type SmallInt = [u32; 4];

/// `PyASCIIObject`.
#[repr(C)]
pub(crate) struct Str {
    _head: Object,
    pub(crate) length: usize,
    /// -1 until it is computed.
    pub(crate) hash: i32,
    pub(crate) state: u32,
    /// The text, if `state` has both bits of `COMPACT_ASCII`.
    pub(crate) ascii: [u8; 0],
}

impl Str {
    /// These bits of `state` are zero unless the string is interned.
    #[allow(dead_code, reason = "only the compiler needs it")]
    pub(crate) const INTERNED: usize = 0b11;
    pub(crate) const COMPACT_ASCII: u32 = 0b110_0000;
    /// The low byte of `state` in a string of ASCII characters that is neither interned nor static.
    pub(crate) const PLAIN_ASCII: u8 = 0b110_0100;
}

/// The memory of a `Str` of one ASCII character.
pub(crate) type Character = [u32; 6];

/// `PyBytesObject`.
#[repr(C)]
pub(crate) struct Bytes {
    _head: Sized,
    _hash: i32,
    pub(crate) content: [u8; 0],
}

/// `PyByteArrayObject`.
#[repr(C)]
pub(crate) struct ByteArray {
    _head: Sized,
    _buffer: Skipped<8>,
    pub(crate) content: *mut u8,
}

/// `arrayobject`.
#[repr(C)]
pub(crate) struct Array {
    _head: Sized,
    pub(crate) items: *mut u8,
    _capacity: Skipped<4>,
    pub(crate) type_code: *const u8,
}

/// `PySliceObject`.
#[repr(C)]
pub(crate) struct Slice {
    _head: Object,
    pub(crate) start: *mut Object,
    pub(crate) stop: *mut Object,
    pub(crate) step: *mut Object,
}

/// `PyTupleObject`.
#[repr(C)]
pub(crate) struct Tuple {
    _head: Object,
    pub(crate) length: usize,
    /// -1 until it is computed.
    pub(crate) hash: i32,
    pub(crate) items: [*mut Object; 0],
}

/// `PyListObject`.
#[repr(C)]
pub(crate) struct List {
    _head: Object,
    pub(crate) length: usize,
    pub(crate) items: *mut *mut Object,
    /// -1 while the list is being sorted.
    pub(crate) capacity: isize,
}

/// `PyDictObject`.
#[repr(C)]
pub(crate) struct Dict {
    _head: Object,
    pub(crate) length: usize,
    /// The low byte has a bit for each watcher.
    pub(crate) watchers: u64,
    pub(crate) keys: *mut DictKeys,
    /// Null unless the keys are shared with other dictionaries.
    pub(crate) split_values: *const InlineValues,
}

/// `PyDictKeysObject`. The entries follow the indices.
#[repr(C)]
pub(crate) struct DictKeys {
    _count: i32,
    pub(crate) log2_size: u8,
    pub(crate) log2_index_bytes: u8,
    /// `GENERAL` for entries of the type `DictEntry`. Otherwise they are of the type `StrEntry`.
    pub(crate) kind: u8,
    pub(crate) version: u32,
    pub(crate) free_entries: isize,
    /// Deleted entries count too.
    pub(crate) used_entries: usize,
    pub(crate) indices: [u8; 0],
}

impl DictKeys {
    pub(crate) const GENERAL: u8 = 0;
    /// Such keys are strings, and are not shared.
    pub(crate) const STRINGS: u8 = 1;
    /// The index of a slot that was never used. That of a deleted entry is -2.
    pub(crate) const EMPTY: i32 = -1;
}

/// `PyDictKeyEntry`.
#[repr(C)]
pub(crate) struct DictEntry {
    pub(crate) hash: i32,
    pub(crate) pair: StrEntry,
}

/// `PyDictUnicodeEntry`.
#[repr(C)]
pub(crate) struct StrEntry {
    pub(crate) key: *mut Object,
    pub(crate) value: *mut Object,
}

/// `PyDictValues`: an instance's attributes. After `capacity` values come their indices in the order of insertion.
#[repr(C)]
pub(crate) struct InlineValues {
    pub(crate) capacity: u8,
    pub(crate) size: u8,
    pub(crate) is_embedded: u8,
    pub(crate) is_valid: u8,
    pub(crate) values: [*mut Object; 0],
}

/// `PySetObject`.
#[repr(C)]
pub(crate) struct Set {
    _head: Object,
    /// Deleted entries count too.
    pub(crate) used_entries: usize,
    pub(crate) length: usize,
    pub(crate) mask: usize,
    pub(crate) table: *mut SetEntry,
}

/// `setentry`. The key of an unused one is null, and the hash of a deleted one is -1.
#[repr(C)]
pub(crate) struct SetEntry {
    pub(crate) key: *mut Object,
    pub(crate) hash: i32,
}

/// `setiterobject`.
#[repr(C)]
pub(crate) struct SetIterator {
    _head: Object,
    /// Null once the iterator is exhausted.
    pub(crate) set: *mut Set,
    pub(crate) expected_length: usize,
    pub(crate) index: usize,
    pub(crate) remaining: isize,
}

/// `PyCellObject`.
#[repr(C)]
pub(crate) struct Cell {
    _head: Object,
    pub(crate) content: *mut Object,
}

/// `PyModuleObject`.
#[repr(C)]
pub(crate) struct Module {
    _head: Object,
    pub(crate) dict: *const Dict,
}

/// `_PyRangeIterObject`.
#[repr(C)]
pub(crate) struct RangeIterator {
    _head: Object,
    pub(crate) next: i32,
    pub(crate) step: i32,
    pub(crate) remaining: i32,
}

/// `_PyListIterObject`, `_PyTupleIterObject` and `unicodeiterobject`.
#[repr(C)]
pub(crate) struct SequenceIterator {
    _head: Object,
    pub(crate) index: usize,
    /// Null once the iterator is exhausted.
    pub(crate) sequence: *mut Object,
}

/// `dictiterobject`.
#[repr(C)]
pub(crate) struct DictIterator {
    _head: Object,
    /// Null once the iterator is exhausted.
    pub(crate) dict: *mut Dict,
    pub(crate) expected_length: usize,
    pub(crate) index: usize,
    /// As in `TupleMaker`.
    pub(crate) result: *mut Tuple,
    pub(crate) remaining: usize,
}

/// `enumobject` and `zipobject`.
#[repr(C)]
pub(crate) struct TupleMaker {
    _head: Object,
    /// The next index of `enumerate`, or the number of iterators of `zip`.
    pub(crate) number: i32,
    /// The iterator of `enumerate`, or a tuple with those of `zip`.
    pub(crate) source: *mut Object,
    /// The tuple of the previous step, which is used again if nothing else refers to it.
    pub(crate) result: *mut Tuple,
}

/// `enumobject`.
#[repr(C)]
pub(crate) struct Enumeration {
    _maker: TupleMaker,
    /// The next index if it does not fit into `number`, and otherwise null.
    pub(crate) large_number: *mut Object,
    pub(crate) one: *mut Object,
}

/// `zipobject`.
#[repr(C)]
pub(crate) struct Zip {
    pub(crate) maker: TupleMaker,
    pub(crate) is_strict: i32,
}

/// `repeatobject` of `itertools`.
#[repr(C)]
pub(crate) struct Repetition {
    _head: Object,
    pub(crate) item: *mut Object,
    /// The number of items left, which is negative for an endless iterator.
    pub(crate) remaining: isize,
}

/// `PyMethodDef`.
#[repr(C)]
pub(crate) struct Definition {
    _name: Skipped<4>,
    pub(crate) slot: usize,
    pub(crate) flags: u32,
}

impl Definition {
    pub(crate) const NO_ARGUMENTS: u32 = 0x04;
    pub(crate) const ONE_ARGUMENT: u32 = 0x08;
    pub(crate) const FAST: u32 = 0x80;
    pub(crate) const FAST_WITH_KEYWORDS: u32 = 0x82;
}

/// `PyCFunctionObject`.
#[repr(C)]
pub(crate) struct BuiltinFunction {
    _head: Object,
    pub(crate) definition: usize,
    pub(crate) receiver: *mut Object,
}

/// `PyMethodDescrObject`. The other built-in descriptors have the fields up to `name`.
#[repr(C)]
pub(crate) struct Descriptor {
    _head: Object,
    pub(crate) owner: *const Type,
    pub(crate) name: *mut Object,
    _qualified_name: Skipped<4>,
    pub(crate) definition: usize,
}

/// `_tuplegetterobject`: the descriptor for a field of a named tuple.
#[repr(C)]
pub(crate) struct Field {
    _head: Object,
    pub(crate) index: usize,
}

/// `PyMethodObject`.
#[repr(C)]
pub(crate) struct BoundMethod {
    _head: Object,
    pub(crate) function: *mut Object,
    pub(crate) receiver: *mut Object,
}

/// `PyFunctionObject`.
#[repr(C)]
pub(crate) struct Function {
    pub(crate) head: Object,
    pub(crate) globals: *const Dict,
    pub(crate) builtins: *const Dict,
    pub(crate) name: *mut Object,
    pub(crate) qualified_name: *mut Object,
    pub(crate) code: *mut Code,
    pub(crate) defaults: *mut Tuple,
    pub(crate) keyword_defaults: *mut Object,
    pub(crate) closure: *mut Tuple,
    pub(crate) documentation: *mut Object,
    pub(crate) dict: *mut Object,
    pub(crate) weak_references: *mut Object,
    pub(crate) module: *mut Object,
    /// The annotations, the function that makes them, and the type parameters.
    pub(crate) annotations: [*mut Object; 3],
    pub(crate) call: usize,
    pub(crate) version: u32,
}

/// `PyCodeObject`.
#[repr(C)]
pub(crate) struct Code {
    pub(crate) head: Object,
    /// The length of `instructions`.
    pub(crate) units: usize,
    pub(crate) constants: *mut Tuple,
    pub(crate) names: *mut Tuple,
    _handlers: Skipped<4>,
    pub(crate) flags: u32,
    pub(crate) argument_count: usize,
    _positional_only_count: usize,
    pub(crate) keyword_only_count: usize,
    _counts: Skipped<8>,
    /// The local variables, including cells and free variables.
    pub(crate) variable_count: usize,
    pub(crate) frame_words: usize,
    _variable_counts: Skipped<12>,
    /// No other code ever has the same, unless it is zero. A function has that of its code until it is modified.
    pub(crate) version: u32,
    _variables_and_file: Skipped<12>,
    pub(crate) name: *mut Object,
    pub(crate) qualified_name: *mut Object,
    _lines_and_references: Skipped<8>,
    /// `co_executors`, which CPython sets to zero and uses only with its own compiler. `records.rs` gives it a meaning.
    pub(crate) heat: i32,
    _cached: Skipped<4>,
    pub(crate) instrumentation_version: usize,
    pub(crate) monitoring: *const Monitoring,
    _extra: Skipped<12>,
    pub(crate) instructions: [CodeUnit; 0],
}

impl Code {
    pub(crate) const HAS_DOCSTRING: u32 = 1 << 26;
    pub(crate) const IS_GENERATOR: u32 = 1 << 5;
    /// The bits for coroutines and asynchronous generators.
    pub(crate) const IS_ASYNCHRONOUS: u32 = 1 << 7 | 1 << 9;
    pub(crate) const SUSPENDS: u32 = Self::IS_GENERATOR | Self::IS_ASYNCHRONOUS;
    pub(crate) const HAS_FAST_VARIABLES: u32 = 0b0001;
    /// The bits for `*args` and `**kwargs`.
    const HAS_STARRED_PARAMETERS: u32 = 0b1100;

    #[inline(always)]
    pub(crate) fn has_only_positional_parameters(&self) -> bool {
        let kind = self.flags & (Self::HAS_FAST_VARIABLES | Self::HAS_STARRED_PARAMETERS);
        kind == Self::HAS_FAST_VARIABLES && self.keyword_only_count == 0
    }

    #[inline(always)]
    pub(crate) unsafe fn start(code: *mut Self) -> *mut CodeUnit {
        unsafe { (&raw mut (*code).instructions).cast() }
    }
}

/// `_PyCoMonitoringData`.
#[repr(C)]
pub(crate) struct Monitoring {
    _local_tools: Skipped<11>,
    /// For each event that needs instrumented instructions, the tools that watch it in this code.
    pub(crate) active_tools: [u8; 11],
}

impl Monitoring {
    #[inline(always)]
    pub(crate) fn has_no_tools(&self) -> bool {
        self.active_tools.iter().fold(0, |all, it| all | it) == 0
    }
}

/// `_Py_CODEUNIT`: an instruction, or 16 bits of the inline cache that follows it.
#[repr(C, align(2))]
pub(crate) struct CodeUnit {
    pub(crate) opcode: u8,
    pub(crate) argument: u8,
}

/// `_PyStackRef`: an object's address. Its lowest bit is set if the reference is not counted in the object, because
/// that is immortal or borrowed.
#[repr(transparent)]
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct StackRef(pub(crate) usize);

/// `_PyInterpreterFrame`. The evaluation stack follows the variables.
#[repr(C)]
pub(crate) struct Frame {
    pub(crate) code: StackRef,
    pub(crate) previous: *mut Frame,
    pub(crate) function: StackRef,
    pub(crate) globals: *const Dict,
    pub(crate) builtins: *const Dict,
    pub(crate) locals_mapping: *mut Object,
    pub(crate) frame_object: *mut Object,
    /// The instruction that has started last.
    pub(crate) instruction: *mut CodeUnit,
    pub(crate) stack_end: *mut StackRef,
    /// The code units from `instruction` to where the frame continues when its callee returns.
    pub(crate) return_offset: u16,
    pub(crate) owner: u8,
    pub(crate) is_visited: u8,
    pub(crate) variables: [StackRef; 0],
}

impl Frame {
    pub(crate) const OWNED_BY_THREAD: u8 = 0;
    /// A running frame with a higher owner has no code.
    pub(crate) const OWNED_BY_GENERATOR: u8 = 1;
    pub(crate) const OWNED_BY_INTERPRETER: u8 = 3;
}

/// `_PyErr_StackItem`.
#[repr(C)]
pub(crate) struct HandledException {
    pub(crate) value: *mut Object,
    pub(crate) previous: *mut HandledException,
}

/// `PyGenObject` and `PyCoroObject`.
#[repr(C)]
pub(crate) struct Generator {
    _head: Object,
    pub(crate) weak_references: *mut Object,
    pub(crate) name: *mut Object,
    pub(crate) qualified_name: *mut Object,
    pub(crate) handled: HandledException,
    _hooks: Skipped<7>,
    pub(crate) state: i8,
    pub(crate) frame: Frame,
}

impl Generator {
    pub(crate) const CREATED: i8 = -3;
    /// The state after `yield`. That after `yield from` is one more.
    pub(crate) const SUSPENDED: i8 = -2;
    /// A generator in a lower state can be resumed.
    pub(crate) const EXECUTING: i8 = 0;
    /// The state of a generator that has ended, and whose frame refers only to the code.
    pub(crate) const CLEARED: i8 = 4;
}

/// `_PyStackChunk`: memory for frames.
#[repr(C)]
pub(crate) struct FrameChunk {
    _head: Skipped<12>,
    pub(crate) first_frame: Frame,
}

/// `PyThreadState`.
#[repr(C)]
pub(crate) struct Thread {
    _links: Skipped<12>,
    /// The version of the instrumentation, and in the bits of `EVENTS` the requests to interrupt the interpreter.
    pub(crate) eval_breaker: usize,
    _status: Skipped<16>,
    pub(crate) recursion_remaining: i32,
    _tracing: Skipped<16>,
    pub(crate) current_frame: *mut Frame,
    _hooks: Skipped<16>,
    /// The exception that is being raised, or null.
    pub(crate) exception: *mut Object,
    pub(crate) handled: *mut HandledException,
    _context: Skipped<64>,
    pub(crate) frame_chunk: *mut FrameChunk,
    pub(crate) frames_end: *mut StackRef,
    pub(crate) frames_limit: *mut StackRef,
    _end: Skipped<556>,
    /// `c_stack_soft_limit` of `_PyThreadStateImpl`. Recursion through C fails below this address.
    pub(crate) stack_limit: usize,
}

impl Thread {
    pub(crate) const EVENTS: usize = 0xff;
}

/// `struct _Py_freelist`. The first word of each object links to the next.
#[repr(C)]
pub(crate) struct FreeList {
    pub(crate) first: *mut Object,
    pub(crate) length: i32,
}

impl FreeList {
    pub(crate) const MAX_NUMBERS: i32 = 100;
    pub(crate) const MAX_TUPLES: i32 = 2000;
    pub(crate) const MAX_LISTS: i32 = 80;
    pub(crate) const MAX_SEQUENCE_ITERATORS: i32 = 10;
    pub(crate) const MAX_RANGE_ITERATORS: i32 = 6;
}

/// `struct _gc_runtime_state`.
#[repr(C)]
pub(crate) struct Collector {
    _start: Skipped<8>,
    pub(crate) is_enabled: i32,
    _debug: Skipped<4>,
    /// The head of the young generation's circular list.
    pub(crate) young: Links,
    /// CPython asks for a collection once `young_count` exceeds this.
    pub(crate) young_threshold: i32,
    pub(crate) young_count: i32,
    /// The old objects that the present scan has visited, and the others. `visited_space` is the index of the former.
    pub(crate) old: [Generation; 2],
    _permanent_and_statistics: Skipped<52>,
    pub(crate) is_collecting: i32,
    _lists: Skipped<8>,
    pub(crate) tracked_count: i32,
    /// A full collection clears it.
    pub(crate) work_to_do: i32,
    pub(crate) visited_space: usize,
}

/// `struct gc_generation`.
#[repr(C)]
pub(crate) struct Generation {
    pub(crate) head: Links,
    pub(crate) threshold: i32,
    pub(crate) count: i32,
}

/// `struct type_cache_entry`: what a name means in the type with this version.
#[repr(C)]
pub(crate) struct CachedAttribute {
    pub(crate) version: u32,
    pub(crate) name: *mut Object,
    pub(crate) value: *mut Object,
}

/// `PyInterpreterState`. Pyodide has only the main interpreter.
#[repr(C)]
pub(crate) struct Interpreter {
    _start: Skipped<3740>,
    pub(crate) collector: Collector,
    _before_evaluator: Skipped<592>,
    /// A replacement for the bytecode interpreter (PEP 523), or zero.
    pub(crate) frame_evaluator: usize,
    _watchers: Skipped<32>,
    /// A bit for each callback that is told of new and freed functions.
    pub(crate) function_watchers: u8,
    _middle: Skipped<1291>,
    pub(crate) free_floats: FreeList,
    pub(crate) free_ints: FreeList,
    /// One list for each length from 1.
    pub(crate) free_tuples: [FreeList; 20],
    pub(crate) free_lists: FreeList,
    pub(crate) free_list_iterators: FreeList,
    pub(crate) free_tuple_iterators: FreeList,
    _other_free_lists: Skipped<32>,
    pub(crate) free_range_iterators: FreeList,
    _before_attributes: Skipped<36_332>,
    pub(crate) class_attributes: [CachedAttribute; 4096],
    _end: Skipped<22_280>,
    pub(crate) isinstance: *mut Object,
    pub(crate) len: *mut Object,
    pub(crate) list_append: *mut Object,
    _get_attribute: Skipped<4>,
    /// The operands of `LOAD_COMMON_CONSTANT`.
    pub(crate) common_constants: [*mut Object; 5],
}

/// `_PyRuntimeState`.
#[repr(C)]
pub(crate) struct Runtime {
    _start: Skipped<5664>,
    /// A function that is told of each new and freed object, as under `tracemalloc`, or zero.
    pub(crate) reference_tracer: usize,
    _before_objects: Skipped<3480>,
    /// The integers from -5 to 256.
    pub(crate) small_ints: [SmallInt; 262],
    _before_strings: Skipped<30_576>,
    /// The strings of one ASCII character.
    pub(crate) characters: [Character; 128],
    _before_interpreter: Skipped<4164>,
    pub(crate) interpreter: Interpreter,
}

#[inline(always)]
pub(crate) unsafe fn interpreter() -> *mut Interpreter {
    unsafe { &raw mut (*RUNTIME).interpreter }
}

/// The code units, from the opcode, of the fields in the inline caches of attributes and globals.
pub(crate) mod cache {
    /// For a module's attribute, this is the version of its keys.
    pub(crate) const TYPE_VERSION: usize = 2;
    /// The version of the built-ins follows it.
    pub(crate) const GLOBALS_VERSION: usize = 2;
    pub(crate) const INDEX: usize = 4;
    pub(crate) const OFFSET: usize = 4;
    pub(crate) const KEYS_VERSION: usize = 4;
    pub(crate) const DESCRIPTOR: usize = 6;
}
