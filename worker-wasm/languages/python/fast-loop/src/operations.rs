//! The general forms of instructions, which call CPython's C API as its interpreter does. Compiled code needs them,
//! since it cannot leave to that interpreter and come back. `feedback.rs` lists their families.
//!
//! Unlike the loop's instructions they may run foreign code at any point, and may raise.

use core::ptr::null_mut;

use crate::c_api::*;
use crate::call_outs::Outcome;
use crate::coverage::case;
use crate::cpython::unexported::EMPTY_TEXT;
use crate::cpython::{
    BINARY_OPERATORS, CONVERSIONS, FUNCTION, GENERATOR, LIST, OBJECT, Object, STOP_ITERATION, STR,
    SUPER, StackRef, TUPLE, Type, call_slot_1, call_slot_2,
};
use crate::feedback::MAX_OPERANDS;
use crate::machine::Machine;
use crate::opcodes::*;
use crate::references::require;

/// The bit of the argument of `COMPARE_OP` that asks for a boolean. The operator is above it.
const WANTS_BOOLEAN: usize = 16;
/// The argument of `CALL_INTRINSIC_1` that makes a tuple of a list.
const LIST_TO_TUPLE: usize = 6;

impl Machine {
    #[inline(always)]
    #[rustfmt::skip]
    pub(crate) unsafe fn run_generally(&mut self, family: u8) -> Outcome {
        let (argument, end) = (self.argument(), self.stack_end());
        let object = |depth: usize| (*end.sub(depth)).object();
        match family {
            CALL => case(self.call_apart(null_mut())),
            CALL_KW => case(self.call_with_names()),
            CALL_FUNCTION_EX => case(self.call_with_tuple()).unwrap_or(Outcome::Unknown),
            FOR_ITER => case(self.iterate_generally()),
            SEND if (*self.thread).recursion_remaining > 0 && self.send().is_some() => case(Outcome::Entered),
            BINARY_OP => self.apply_generally(),
            LOAD_ATTR => self.load_attribute_generally(),
            COMPARE_OP => self.compare_generally(),
            CONTAINS_OP => case(self.test(2, PySequence_Contains(object(1), object(2)), argument != 0, units::CONTAINS_OP)),
            TO_BOOL => case(self.test(1, PyObject_IsTrue(object(1)), false, units::TO_BOOL)),
            UNARY_NEGATIVE => case(self.produce(1, PyNumber_Negative(object(1)), 1)),
            UNARY_INVERT => case(self.produce(1, PyNumber_Invert(object(1)), 1)),
            GET_ITER => case(self.produce(1, PyObject_GetIter(object(1)), 1)),
            GET_YIELD_FROM_ITER if (*object(1)).class == GENERATOR => case(self.finish(0, 0, 1)),
            // The order in which CPython would free a temporary owner and the old value depends on its specialisation.
            STORE_ATTR if !self.top().is_unique() => case(self.finish(2, PyObject_SetAttr(object(1), self.name(argument), object(2)), units::STORE_ATTR)),
            STORE_SUBSCR => case(self.finish(3, PyObject_SetItem(object(2), object(1), object(3)), units::STORE_SUBSCR)),
            DELETE_SUBSCR => case(self.finish(2, PyObject_DelItem(object(2), object(1)), 1)),
            BINARY_SLICE => case(self.use_slice(false)),
            STORE_SLICE => case(self.use_slice(true)),
            BUILD_SLICE if argument == 2 => case(self.produce(2, PySlice_New(object(2), object(1), null_mut()), 1)),
            BUILD_SLICE => case(self.produce(3, PySlice_New(object(3), object(2), object(1)), 1)),
            BUILD_STRING | BUILD_MAP => self.build_from_operands(family).unwrap_or(Outcome::Unknown),
            BUILD_SET if argument == 0 => case(self.produce(0, PySet_New(null_mut()), 1)),
            SET_ADD => case(self.finish(1, PySet_Add(object(1 + argument), object(1)), 1)),
            MAP_ADD => case(self.finish(2, PyDict_SetItem(object(2 + argument), object(2), object(1)), 1)),
            // CPython has a message of its own for what is not iterable.
            LIST_EXTEND if (*(*object(1)).class).iterate != 0 => {
                let has_failed = _PyList_Extend(object(1 + argument), object(1)).is_null();
                case(self.finish(1, -i32::from(has_failed), 1))
            }
            UNPACK_SEQUENCE => case(self.unpack_generally()),
            FORMAT_SIMPLE if (*object(1)).class == STR => case(self.finish(0, 0, 1)),
            FORMAT_SIMPLE => case(self.produce(1, PyObject_Format(object(1), null_mut()), 1)),
            FORMAT_WITH_SPEC => case(self.produce(2, PyObject_Format(object(2), object(1)), 1)),
            CONVERT_VALUE => case(self.produce(1, call_slot_1(object(1), *CONVERSIONS.add(argument)), 1)),
            CALL_INTRINSIC_1 if argument == LIST_TO_TUPLE => case(self.produce(1, PyList_AsTuple(object(1)), 1)),
            LOAD_SUPER_ATTR => case(self.load_from_super()).unwrap_or(Outcome::Unknown),
            _ => case(Outcome::Unknown),
        }
    }

    /// Releases the topmost references, the top first.
    #[inline(always)]
    unsafe fn close_operands(&mut self, count: usize) {
        for depth in 1..count + 1 {
            self.slot(depth).replace(StackRef::NULL).close();
        }
        self.discard(count);
    }

    /// Replaces operands with a new reference, which is null after an error. It does not advance.
    #[inline(always)]
    pub(crate) unsafe fn replace_operands(&mut self, count: usize, result: *mut Object) -> Outcome {
        self.close_operands(count);
        if result.is_null() {
            return Outcome::Raised;
        }
        self.push(StackRef::taken(result));
        Outcome::Done
    }

    #[inline(always)]
    unsafe fn produce(&mut self, operands: usize, result: *mut Object, length: usize) -> Outcome {
        match self.replace_operands(operands, result) {
            Outcome::Done => self.finish(0, 0, length),
            other @ (Outcome::Raised | Outcome::Entered | Outcome::Unknown) => other,
        }
    }

    /// Ends an instruction without a result. A negative `status` is an error.
    #[inline(always)]
    unsafe fn finish(&mut self, operands: usize, status: i32, length: usize) -> Outcome {
        self.close_operands(operands);
        if status < 0 {
            return Outcome::Raised;
        }
        self.advance(length);
        Outcome::Done
    }

    #[inline(always)]
    unsafe fn test(
        &mut self,
        operands: usize,
        truth: i32,
        negates: bool,
        length: usize,
    ) -> Outcome {
        let result = StackRef::boolean((truth != 0) != negates).object();
        self.produce(
            operands,
            if truth < 0 { null_mut() } else { result },
            length,
        )
    }

    #[inline(never)]
    unsafe fn call_apart(&mut self, names: *mut Object) -> Outcome {
        self.call_generally(names.cast())
    }

    /// The names are a constant of the code, which outlives the call.
    #[inline(always)]
    unsafe fn call_with_names(&mut self) -> Outcome {
        let names = self.top();
        self.discard(1);
        (*self.frame).stack_end = self.stack_end();
        let outcome = self.call_apart(names.object());
        match outcome {
            Outcome::Unknown => self.push(names),
            Outcome::Done | Outcome::Raised | Outcome::Entered => names.release_shared(),
        }
        outcome
    }

    /// Calls C code with starred arguments. CPython runs a Python function without a level of C recursion.
    #[inline(always)]
    unsafe fn call_with_tuple(&mut self) -> Option<Outcome> {
        let [callable, _, arguments, named] = self.operands();
        let class = (*arguments.object()).class;
        require((*callable.object()).class != FUNCTION && (class == TUPLE || class == LIST))?;
        if class == LIST {
            let tuple = PyList_AsTuple(arguments.object());
            if tuple.is_null() {
                return Some(Outcome::Raised);
            }
            case(self.slot(2).replace(StackRef::taken(tuple))).close();
        }
        let result = PyObject_Call(callable.object(), (*self.slot(2)).object(), named.object());
        Some(match self.replace_operands(4, result) {
            Outcome::Done => self.end_call(1),
            other @ (Outcome::Raised | Outcome::Entered | Outcome::Unknown) => other,
        })
    }

    #[inline(always)]
    pub(crate) unsafe fn iterate_generally(&mut self) -> Outcome {
        if (*self.thread).recursion_remaining > 0 && self.next_of_generator().is_some() {
            return case(Outcome::Entered);
        }
        let iterator = self.top().object();
        let item = match (*(*iterator).class).next {
            0 => return Outcome::Unknown,
            slot => call_slot_1(iterator, slot),
        };
        if !item.is_null() {
            return case(self.produce(0, item, units::FOR_ITER));
        }
        if !(*self.thread).exception.is_null() {
            if PyErr_ExceptionMatches(*STOP_ITERATION) == 0 {
                return case(Outcome::Raised);
            }
            _PyEval_MonitorRaise(self.thread, self.frame, self.next);
            PyErr_Clear();
        }
        case(self.skip_body());
        Outcome::Done
    }

    #[inline(always)]
    unsafe fn apply_generally(&mut self) -> Outcome {
        if self.opcode() == BINARY_OP_SUBSCR_GETITEM && self.call_item_getter().is_some() {
            return case(Outcome::Entered);
        }
        let [left, right] = self.operands();
        if self.opcode() == BINARY_OP_INPLACE_ADD_UNICODE
            && let Some(outcome) = self.extend_text()
        {
            return case(outcome);
        }
        let operator = *BINARY_OPERATORS.add(self.argument());
        let result = call_slot_2(left.object(), right.object(), operator);
        if result.is_null() {
            return case(Outcome::Raised);
        }
        self.slot(2).replace(StackRef::taken(result)).close();
        case(self.finish(1, 0, units::BINARY_OP))
    }

    /// Appends to the string in the variable that the next instruction would set, so that it need not be copied.
    #[inline(always)]
    unsafe fn extend_text(&mut self) -> Option<Outcome> {
        let [left, right] = self.operands();
        let variable = self.variable((*self.next.add(units::BINARY_OP)).argument.into());
        require((*left.object()).class == STR && (*right.object()).class == STR)?;
        require((*variable).object() == left.object())?;
        let (mut text, tail) = ((*variable).into_object(), right.into_object());
        left.release_shared();
        PyUnicode_Append(&raw mut text, tail);
        StackRef::taken(tail).close();
        *variable = StackRef::in_slot(&raw mut text);
        self.discard(2);
        Some(self.finish(0, -i32::from(text.is_null()), units::BINARY_OP + 1))
    }

    #[inline(always)]
    unsafe fn compare_generally(&mut self) -> Outcome {
        let ([left, right], argument) = (self.operands(), self.argument());
        let result = PyObject_RichCompare(left.object(), right.object(), (argument >> 5) as u32);
        if result.is_null() || argument & WANTS_BOOLEAN == 0 {
            return case(self.produce(2, result, units::COMPARE_OP));
        }
        self.close_operands(2);
        let truth = PyObject_IsTrue(result);
        StackRef::taken(result).close();
        case(self.test(0, truth, false, units::COMPARE_OP))
    }

    #[inline(always)]
    unsafe fn load_attribute_generally(&mut self) -> Outcome {
        if self.opcode() == LOAD_ATTR_PROPERTY && self.call_getter().is_some() {
            return case(Outcome::Entered);
        }
        let (owner, name) = (self.top().object(), self.name(self.argument() >> 1));
        if self.argument() & 1 == 0 {
            return case(self.produce(1, PyObject_GetAttr(owner, name), units::LOAD_ATTR));
        }
        let mut method = null_mut();
        let takes_self = _PyObject_GetMethod(owner, name, &raw mut method) != 0;
        self.conclude_method(1, method, takes_self, units::LOAD_ATTR)
    }

    /// Replaces operands, of which the top is the owner, with a method and with `self` or null.
    #[inline(always)]
    unsafe fn conclude_method(
        &mut self,
        operands: usize,
        method: *mut Object,
        takes_self: bool,
        length: usize,
    ) -> Outcome {
        let owner = match takes_self {
            true => case(self.slot(1).replace(StackRef::NULL)),
            false => case(StackRef::NULL),
        };
        let outcome = self.produce(operands, method, length);
        if let Outcome::Done = outcome {
            self.push(owner);
        }
        outcome
    }

    #[inline(always)]
    unsafe fn load_from_super(&mut self) -> Option<Outcome> {
        let [callable, class, owner] = self.operands().map(StackRef::object);
        require(self.opcode() == LOAD_SUPER_ATTR_METHOD)?;
        require(callable.cast_const().cast() == SUPER)?;
        require((*(*class).class).flags & Type::IS_TYPE != 0)?;
        let is_plain = (*(*owner).class).get_attribute == (*OBJECT).get_attribute;
        let mut takes_self = 0;
        let flag = if is_plain {
            &raw mut takes_self
        } else {
            null_mut()
        };
        let method = _PySuper_Lookup(class, owner, self.name(self.argument() >> 2), flag);
        if method.is_null() {
            return Some(Outcome::Raised);
        }
        Some(self.conclude_method(3, method, takes_self != 0, units::LOAD_SUPER_ATTR))
    }

    #[inline(always)]
    unsafe fn use_slice(&mut self, stores: bool) -> Outcome {
        let [container, start, stop] = self.operands().map(StackRef::object);
        let slice = PySlice_New(start, stop, null_mut());
        if let Outcome::Raised = self.replace_operands(2, slice) {
            return Outcome::Raised;
        }
        (*self.frame).stack_end = self.stack_end();
        match stores {
            true => self.finish(
                3,
                PyObject_SetItem(container, slice, (*self.slot(3)).object()),
                1,
            ),
            false => self.produce(2, PyObject_GetItem(container, slice), 1),
        }
    }

    #[inline(always)]
    unsafe fn build_from_operands(&mut self, family: u8) -> Option<Outcome> {
        let count = self.argument() << usize::from(family == BUILD_MAP);
        require(count <= MAX_OPERANDS)?;
        let mut buffer = core::mem::MaybeUninit::<[*mut Object; MAX_OPERANDS]>::uninit();
        let objects = buffer.as_mut_ptr().cast::<*mut Object>();
        for index in 0..count {
            objects
                .add(index)
                .write_volatile((*self.slot(count - index)).object());
        }
        let result = match family {
            BUILD_MAP => case(_PyDict_FromItems(objects, 2, objects.add(1), 2, count / 2)),
            _ => case(_PyUnicode_JoinArray(EMPTY_TEXT, objects, count)),
        };
        Some(self.produce(count, result, 1))
    }

    #[inline(always)]
    unsafe fn unpack_generally(&mut self) -> Outcome {
        let (sequence, count) = (self.top().owned(), self.argument());
        self.discard(1);
        (*self.frame).stack_end = self.stack_end();
        let end = self.stack_end().add(count);
        let is_done =
            _PyEval_UnpackIterableStackRef(self.thread, sequence.object(), count, -1, end);
        sequence.close();
        if is_done == 0 {
            return Outcome::Raised;
        }
        self.set_stack_end(end);
        self.finish(0, 0, units::UNPACK_SEQUENCE)
    }
}
