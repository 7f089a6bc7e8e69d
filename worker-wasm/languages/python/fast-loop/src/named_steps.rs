//! Entry points for the frequent steps of compiled code, which skip the choice of the instruction.
//!
//! None depends on how CPython has specialised its instruction, since that can change after the translation.

use crate::cpython::{CodeUnit, Frame, StackRef, Thread};
use crate::machine::Machine;
use crate::runtime::{end_step, step};
use crate::sequences::Sequence;

macro_rules! named_steps {
    ($it:ident: $($name:literal => $run:expr,)*) => {
        $(const _: () = {
            #[unsafe(export_name = concat!("compiled_", $name))]
            unsafe extern "C" fn run(thread: *mut Thread, frame: *mut Frame, next: *mut CodeUnit, stack_end: *mut StackRef) -> *mut CodeUnit {
                let mut $it = Machine::new(thread, frame, next, stack_end);
                ($it.may_call, $it.is_stepping) = (true, true);
                match $run {
                    Some(()) => end_step(&$it),
                    None => step(thread, frame, next, stack_end),
                }
            }
        };)*
    };
}

named_steps! {
    it:
    "apply_operator" => it.any_operator(),
    "build_list" => it.build_list(),
    "build_tuple" => it.build_tuple(),
    "call_generator_function" => it.call_generator_function(),
    "call_library" => it.call_library(),
    "call_min_or_max" => it.call_min_or_max(),
    "load_attribute" => it.load_any_attribute(),
    "load_item" => it.any_subscript(),
    "load_name" => it.load_name(),
    "make_function" => it.make_function(),
    "next_of_any" => it.next_of_any(),
    "slice" => it.slice_between(),
    "start_loop" => it.start_loop(),
    "start_class" => it.start_range().or_else(|| it.start_tuple_maker()),
    "store_attribute" => it.store_any_attribute(),
    "store_in_dict" => it.store_in_dict(),
    "unpack_tuple" => it.unpack(Sequence::Tuple, it.argument()),
}
