//! The loop's entry point, and its table of instructions.

use crate::coverage::case;
use crate::cpython::{CodeUnit, Frame, LIST, RUNTIME, STR, StackRef, Thread};
use crate::handover::take_handover;
use crate::machine::Machine;
use crate::opcodes::*;
use crate::references::require;
use crate::sequences::Sequence;
use crate::stops::is_stopped;

/// Runs an instruction apart from the loop.
macro_rules! apart {
    ($it:ident.$($run:tt)*) => {
        $it.apart(#[inline(always)] |$it| $it.$($run)*)
    };
}

/// Runs an instruction in the loop if it can do without a call, and otherwise apart from it.
macro_rules! anywhere {
    ($it:ident.$($run:tt)*) => {
        $it.$($run)*.or_else(#[inline(always)] || apart!($it.$($run)*))
    };
}

/// Runs an instruction that is not specialised for its operands.
macro_rules! adaptive {
    ($place:ident, $it:ident.$($run:tt)*) => {
        $place!($it.adaptively(#[inline(always)] |$it| $it.$($run)*))
    };
}

/// Runs instructions from `next`, and returns the first that is left to CPython. That belongs to the thread's current
/// frame, in which the end of the stack is stored. An odd address means that the instruction before it has raised.
#[unsafe(no_mangle)]
#[inline(never)]
pub(crate) unsafe extern "C" fn fast_loop(
    thread: *mut Thread,
    frame: *mut Frame,
    next: *mut CodeUnit,
    stack_end: *mut StackRef,
) -> *mut CodeUnit {
    if let Some(next) = take_handover(thread) {
        return next;
    }
    let mut machine = Machine::new(thread, frame, next, stack_end);
    if is_stopped() || (*RUNTIME).reference_tracer == 0 {
        loop {
            if (is_stopped() || machine.is_hot()) && apart!(machine.drive()).is_none() {
                machine.balance_free_lists();
                machine.mark_exception();
                break;
            }
            while step(&mut machine).is_some() && machine.free_dying().is_some() {}
            if !machine.is_hot() && machine.balance_free_lists().is_none() {
                break;
            }
        }
    }
    (*machine.frame).stack_end = machine.stack_end();
    machine.next
}

#[inline(always)]
#[rustfmt::skip]
pub(crate) unsafe fn step(it: &mut Machine) -> Option<()> {
    match it.opcode() {
        NOP | NOT_TAKEN => case(it.advance(1)?),
        PUSH_NULL => case(it.push_null()?),
        POP_TOP | POP_ITER => case(it.pop_top()?),
        COPY => case(it.copy()?),
        SWAP => case(it.swap()?),
        LOAD_SMALL_INT => case(it.load_small_int()?),
        LOAD_CONST_IMMORTAL => case(it.load_immortal_constant()?),
        LOAD_CONST_MORTAL => case(it.load_mortal_constant()?),
        LOAD_COMMON_CONSTANT => case(it.load_common_constant()?),
        LOAD_FAST => case(it.load_fast()?),
        LOAD_FAST_CHECK => case(it.load_fast_if_bound()?),
        LOAD_FAST_AND_CLEAR => case(it.load_fast_and_clear()?),
        LOAD_FAST_BORROW => case(it.borrow_fast()?),
        LOAD_FAST_LOAD_FAST => case(it.load_two_fast()?),
        LOAD_FAST_BORROW_LOAD_FAST_BORROW => case(it.borrow_two_fast()?),
        STORE_FAST => case(it.store_fast()?),
        STORE_FAST_LOAD_FAST => case(it.store_and_load_fast()?),
        STORE_FAST_STORE_FAST => case(it.store_two_fast()?),
        LOAD_DEREF => case(it.load_from_cell()?),
        STORE_DEREF => case(it.store_in_cell()?),
        LOAD_GLOBAL_MODULE => case(it.load_global(false)?),
        LOAD_GLOBAL_BUILTIN => case(it.load_global(true)?),
        LOAD_NAME => case(apart!(it.load_name())?),
        STORE_NAME => case(apart!(it.store_name(false))?),
        STORE_GLOBAL => case(apart!(it.store_name(true))?),

        LOAD_ATTR => case(load_any_attribute(it)?),
        LOAD_ATTR_INSTANCE_VALUE => case(it.load_instance_value().or_else(#[inline(always)] || load_any_attribute(it))?),
        LOAD_ATTR_SLOT => case(it.load_slot()?),
        LOAD_ATTR_MODULE => case(it.load_from_module()?),
        LOAD_ATTR_CLASS => case(it.load_from_class()?),
        LOAD_ATTR_NONDESCRIPTOR_WITH_VALUES => case(it.load_from_class_of_instance().or_else(#[inline(always)] || load_any_attribute(it))?),
        LOAD_ATTR_METHOD_NO_DICT => case(it.load_method_without_dict()?),
        LOAD_ATTR_METHOD_WITH_VALUES => case(it.load_method_with_values().or_else(#[inline(always)] || load_any_attribute(it))?),
        STORE_ATTR => case(store_any_attribute(it)?),
        STORE_ATTR_INSTANCE_VALUE => case(it.store_instance_value().or_else(#[inline(always)] || store_any_attribute(it))?),
        STORE_ATTR_SLOT => case(it.store_slot()?),

        BINARY_OP_ADD_FLOAT => case(it.on_floats(|left, right| left + right).or_else(#[inline(always)] || on_other_numbers(it))?),
        BINARY_OP_SUBTRACT_FLOAT => case(it.on_floats(|left, right| left - right).or_else(#[inline(always)] || on_other_numbers(it))?),
        BINARY_OP_MULTIPLY_FLOAT => case(it.on_floats(|left, right| left * right).or_else(#[inline(always)] || on_other_numbers(it))?),
        BINARY_OP_ADD_INT => case(anywhere!(it.on_ints(operator::ADD)).or_else(#[inline(always)] || on_other_numbers(it))?),
        BINARY_OP_SUBTRACT_INT => case(anywhere!(it.on_ints(operator::SUBTRACT)).or_else(#[inline(always)] || on_other_numbers(it))?),
        BINARY_OP_MULTIPLY_INT => case(anywhere!(it.on_ints(operator::MULTIPLY)).or_else(#[inline(always)] || on_other_numbers(it))?),
        BINARY_OP_ADD_UNICODE => case(apart!(it.concatenate())?),
        BINARY_OP_EXTEND => case(it.any_operator()?),
        BINARY_OP => case(adaptive!(anywhere, it.any_operator())?),
        UNARY_NEGATIVE => case(it.negate()?),

        COMPARE_OP_FLOAT => case(it.compare_floats()?),
        COMPARE_OP_INT => case(it.compare_compact_ints()?),
        COMPARE_OP_STR => case(it.compare_strings()?),
        COMPARE_OP => case(it.adaptively(#[inline(always)] |it| it.compare_any_numbers())?),
        IS_OP => case(it.compare_identities()?),
        TO_BOOL_BOOL => case(it.test_boolean()?),
        TO_BOOL_NONE => case(it.test_none()?),
        TO_BOOL_INT => case(it.test_int()?),
        TO_BOOL_LIST => case(it.test_length(LIST)?),
        TO_BOOL_STR => case(it.test_length(STR)?),
        TO_BOOL_ALWAYS_TRUE => case(it.test_instance()?),
        UNARY_NOT => case(it.invert_boolean()?),
        POP_JUMP_IF_FALSE => case(it.jump_if_boolean(false)?),
        POP_JUMP_IF_TRUE => case(it.jump_if_boolean(true)?),
        POP_JUMP_IF_NONE => case(it.jump_if_none(true)?),
        POP_JUMP_IF_NOT_NONE => case(it.jump_if_none(false)?),
        JUMP_FORWARD => case(it.advance(1 + it.argument())?),
        JUMP_BACKWARD_NO_JIT => case(it.jump_backward()?),
        JUMP_BACKWARD_NO_INTERRUPT => case(it.jump_backward_at_once(1)?),
        EXTENDED_ARG => case(apart!(it.extended(|it| far_jump(it)))?),

        BINARY_OP_SUBSCR_LIST_INT => case(it.load_from_sequence(Sequence::List)?),
        BINARY_OP_SUBSCR_TUPLE_INT => case(it.load_from_sequence(Sequence::Tuple)?),
        BINARY_OP_SUBSCR_STR_INT => case(it.load_character()?),
        BINARY_OP_SUBSCR_DICT => case(apart!(it.load_from_dict())?),
        BINARY_OP_SUBSCR_LIST_SLICE => case(apart!(it.slice_by_object())?),
        BINARY_SLICE => case(apart!(it.slice_between())?),
        STORE_SUBSCR_LIST_INT => case(it.store_in_list()?),
        STORE_SUBSCR_DICT => case(apart!(it.store_in_dict())?),
        STORE_SUBSCR => case(adaptive!(anywhere, it.store_any_item())?),
        CONTAINS_OP_DICT | CONTAINS_OP_SET => case(apart!(it.test_membership())?),
        CONTAINS_OP => case(adaptive!(apart, it.test_membership())?),
        LIST_APPEND => case(anywhere!(it.append_to_comprehension())?),
        MAP_ADD => case(apart!(it.add_to_dict_comprehension())?),
        SET_ADD => case(apart!(it.add_to_set_comprehension())?),
        BUILD_LIST => case(apart!(it.build_list())?),
        BUILD_TUPLE => case(anywhere!(it.build_tuple())?),
        UNPACK_SEQUENCE_TWO_TUPLE => case(it.unpack(Sequence::Tuple, 2)?),
        UNPACK_SEQUENCE_TUPLE => case(it.unpack(Sequence::Tuple, it.argument())?),
        UNPACK_SEQUENCE_LIST => case(it.unpack(Sequence::List, it.argument())?),

        GET_ITER => case(apart!(it.start_loop())?),
        FOR_ITER_RANGE => case(it.next_of_range()?),
        FOR_ITER_LIST => case(it.next_of_sequence(Sequence::List)?),
        FOR_ITER_TUPLE => case(it.next_of_sequence(Sequence::Tuple)?),
        FOR_ITER => case(adaptive!(apart, it.next_of_any())?),
        RESUME_CHECK => case(it.resume().and_then(#[inline(always)] |()| it.continue_generator())?),
        END_FOR => case(it.end_loop()?),
        END_SEND => case(it.end_sending()?),
        COPY_FREE_VARS => case(it.copy_free_variables()?),
        MAKE_CELL => case(apart!(it.make_cell())?),
        SET_FUNCTION_ATTRIBUTE => case(it.set_function_attribute()?),
        MAKE_FUNCTION => case(apart!(it.make_function())?),
        EXIT_INIT_CHECK => case(it.end_initialiser()?),

        CALL_LEN => case(it.call_len()?),
        CALL_TYPE_1 => case(it.call_type()?),
        CALL_ISINSTANCE => case(anywhere!(it.call_isinstance())?),
        CALL_LIST_APPEND => case(anywhere!(it.call_append())?),
        CALL_BUILTIN_O => case(it.call_unary_function().or_else(#[inline(always)] || call_library(it))?),
        CALL_BUILTIN_CLASS => case(it.convert_number().or_else(#[inline(always)] || apart!(it.start_range().or_else(|| it.start_tuple_maker())))?),
        CALL_BUILTIN_FAST_WITH_KEYWORDS => case(it.call_min_or_max()?),
        CALL_BUILTIN_FAST => case(call_library(it)?),
        CALL_NON_PY_GENERAL => case(call_library(it).or_else(#[inline(always)] || apart!(it.start_tuple_maker()))?),
        CALL_METHOD_DESCRIPTOR_FAST | CALL_METHOD_DESCRIPTOR_NOARGS | CALL_METHOD_DESCRIPTOR_O => case(call_library(it)?),

        // Without arms of their own, the frequent switches of frames would go through a second jump table.
        CALL_PY_EXACT_ARGS if !it.is_stepping => switch_frames(it, CALL_PY_EXACT_ARGS)?,
        FOR_ITER_GEN if !it.is_stepping => switch_frames(it, FOR_ITER_GEN)?,
        RETURN_VALUE if !it.is_stepping => switch_frames(it, RETURN_VALUE)?,
        YIELD_VALUE if !it.is_stepping => switch_frames(it, YIELD_VALUE)?,
        CALL_PY_EXACT_ARGS | FOR_ITER_GEN | RETURN_VALUE | YIELD_VALUE => return None,
        _ if it.is_stepping => return None,
        opcode => switch_frames(it, opcode)?,
    }
    Some(())
}

/// The instructions that enter or leave a frame.
#[inline(always)]
#[rustfmt::skip]
pub(crate) unsafe fn switch_frames(it: &mut Machine, opcode: u8) -> Option<()> {
    match opcode {
        LOAD_ATTR_PROPERTY => case(it.call_getter()?),
        BINARY_OP_SUBSCR_GETITEM => case(apart!(it.call_item_getter())?),
        FOR_ITER_GEN => case(it.next_of_generator()?),
        SEND_GEN => case(it.send()?),
        YIELD_VALUE => case(it.yield_value().and_then(|()| leave_if_hot(it))?),
        CALL_PY_EXACT_ARGS => case(it.call_function(false)?),
        CALL_PY_GENERAL => case(it.call_function(true)?),
        CALL_BOUND_METHOD_EXACT_ARGS | CALL_BOUND_METHOD_GENERAL => case(apart!(it.call_bound_method())?),
        CALL_ALLOC_AND_ENTER_INIT => case(apart!(it.call_class())?),
        RETURN_GENERATOR => case(apart!(it.return_generator()).and_then(|()| leave_if_hot(it))?),
        RETURN_VALUE => case(it.return_value().or_else(#[inline(always)] || apart!(it.return_and_clear())).and_then(|()| leave_if_hot(it))?),
        _ => return None,
    }
    Some(())
}

/// Leaves before the next instruction if that is one for the driver.
#[inline(always)]
unsafe fn leave_if_hot(it: &Machine) -> Option<()> {
    require(it.is_stepping || !it.is_hot())
}

/// The instructions whose argument is often too large for one byte.
#[inline(always)]
unsafe fn far_jump(it: &mut Machine) -> Option<()> {
    match it.opcode() {
        JUMP_BACKWARD_NO_JIT => case(it.jump_backward()),
        POP_JUMP_IF_FALSE => case(it.jump_if_boolean(false)),
        POP_JUMP_IF_TRUE => case(it.jump_if_boolean(true)),
        FOR_ITER_RANGE => case(it.next_of_range()),
        FOR_ITER_LIST => case(it.next_of_sequence(Sequence::List)),
        _ => None,
    }
}

// Several instructions share each of these, so that there is only one copy.

/// In the loop, CPython would specialise the instruction again. It never sees those of compiled code.
#[inline(always)]
unsafe fn on_other_numbers(it: &mut Machine) -> Option<()> {
    require(it.is_stepping)?;
    apart!(it.any_operator())
}

#[inline(always)]
unsafe fn load_any_attribute(it: &mut Machine) -> Option<()> {
    adaptive!(apart, it.load_any_attribute())
}

#[inline(always)]
unsafe fn store_any_attribute(it: &mut Machine) -> Option<()> {
    adaptive!(apart, it.store_any_attribute())
}

#[inline(always)]
unsafe fn call_library(it: &mut Machine) -> Option<()> {
    apart!(it.call_library())
}
