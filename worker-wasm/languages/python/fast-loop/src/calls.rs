//! The general form of calls, for any callable. It does not depend on how CPython has specialised the instruction.

use core::ptr::null_mut;

use crate::c_api::{_Py_HandlePending, _PyEvalFramePushAndInit, PyObject_Vectorcall};
use crate::call_outs::Outcome;
use crate::coverage::case;
use crate::cpython::unexported::CALL_FUNCTION;
use crate::cpython::{
    BOUND_METHOD, BUILTIN_FUNCTION, BUILTIN_METHOD, BoundMethod, BuiltinFunction, Code, Definition,
    Descriptor, FUNCTION, Frame, Function, Object, StackRef, Tuple, Type, call_slot_3, call_slot_4,
    call_through_trampoline,
};
use crate::feedback::MAX_OPERANDS;
use crate::machine::Machine;
use crate::opcodes::{CALL, CALL_ALLOC_AND_ENTER_INIT, units};
use crate::references::{exactly, require};

/// The bit of a vector call's count which says that the callee may overwrite the word before the arguments.
pub(crate) const ARGUMENTS_OFFSET: usize = 1 << 31;

impl Machine {
    /// Runs `CALL`, or `CALL_KW` whose tuple of `names` is no longer on the stack.
    #[inline(always)]
    pub(crate) unsafe fn call_generally(&mut self, names: *mut Tuple) -> Outcome {
        // CPython reports the limit of recursion.
        if self.argument() + 2 > MAX_OPERANDS || (*self.thread).recursion_remaining <= 1 {
            return case(Outcome::Unknown);
        }
        let operands = self.slot(self.argument() + 2);
        if let Some(method) = exactly::<BoundMethod>((*operands).object(), BOUND_METHOD)
            && *operands.add(1) == StackRef::NULL
        {
            *operands.add(1) = StackRef::new((*method).receiver);
            case(operands.replace(StackRef::new((*method).function))).close();
        }
        let has_self = usize::from(*operands.add(1) != StackRef::NULL);
        let (arguments, count) = (operands.add(2 - has_self), self.argument() + has_self);
        if let Some(function) = exactly::<Function>((*operands).object(), FUNCTION)
            && (*function).call == CALL_FUNCTION
            && (*(*function).code).flags & Code::HAS_FAST_VARIABLES != 0
        {
            return self.call_python(operands, arguments, count, names);
        }
        match self.opcode() {
            CALL_ALLOC_AND_ENTER_INIT if self.call_class().is_some() => {
                return case(Outcome::Entered);
            }
            // CPython may be about to specialise it for the class, after which `__init__` needs no C stack.
            CALL | CALL_ALLOC_AND_ENTER_INIT
                if (*(*(*operands).object()).class).flags & Type::IS_TYPE != 0 =>
            {
                return case(Outcome::Unknown);
            }
            _ => {}
        }
        self.call_c(names)
    }

    /// Makes a call that enters no frame by itself.
    #[inline(always)]
    pub(crate) unsafe fn call_c(&mut self, names: *mut Tuple) -> Outcome {
        let operands = self.slot(self.argument() + 2);
        let class = (*(*operands).object()).class;
        // A site that has called C code can meet a Python function, whose recursion must not take the C stack.
        if self.argument() + 2 > MAX_OPERANDS || class == FUNCTION || class == BOUND_METHOD {
            return case(Outcome::Unknown);
        }
        let has_self = usize::from(*operands.add(1) != StackRef::NULL);
        let (arguments, count) = (operands.add(2 - has_self), self.argument() + has_self);
        let result = call_c((*operands).object(), arguments, count, names);
        match self.replace_operands(self.argument() + 2, result) {
            Outcome::Done => self.end_call(units::CALL),
            other @ (Outcome::Raised | Outcome::Entered | Outcome::Unknown) => case(other),
        }
    }

    /// CPython looks for events after a call of C code.
    #[inline(always)]
    pub(crate) unsafe fn end_call(&mut self, length: usize) -> Outcome {
        if self.check_no_event().is_none() {
            (*self.frame).stack_end = self.stack_end();
            if case(_Py_HandlePending(self.thread)) != 0 {
                return Outcome::Raised;
            }
        }
        self.advance(length);
        Outcome::Done
    }

    #[inline(always)]
    unsafe fn call_python(
        &mut self,
        operands: *mut StackRef,
        arguments: *mut StackRef,
        count: usize,
        names: *mut Tuple,
    ) -> Outcome {
        if names.is_null() && self.call_generator_function().is_some() {
            return case(Outcome::Done);
        }
        let callable = *operands;
        let frame = require(names.is_null())
            .and_then(|()| self.push_plain_frame(callable, arguments, count));
        self.set_stack_end(operands);
        let Some(frame) = frame.or_else(|| self.bind(callable, arguments, count, names)) else {
            return case(Outcome::Raised);
        };
        self.enter(frame, units::CALL);
        Outcome::Entered
    }

    /// Lets CPython move the arguments into a new frame. It releases them if they do not fit.
    #[inline(always)]
    unsafe fn bind(
        &self,
        callable: StackRef,
        arguments: *mut StackRef,
        count: usize,
        names: *mut Tuple,
    ) -> Option<*mut Frame> {
        let positional = count - names.as_ref().map_or(0, |it| it.length);
        let frame = _PyEvalFramePushAndInit(
            self.thread,
            callable,
            null_mut(),
            arguments,
            positional,
            names,
            self.frame,
        );
        require(!case(frame).is_null())?;
        Some(frame)
    }
}

/// Returns the C function's definition, its `self`, and the number of arguments that this takes from the call's.
#[inline(always)]
unsafe fn c_function(
    callable: *mut Object,
    arguments: &[*mut Object],
) -> Option<(*const Definition, *mut Object, usize)> {
    if let Some(function) = exactly::<BuiltinFunction>(callable, BUILTIN_FUNCTION) {
        return case(Some(((*function).definition as _, (*function).receiver, 0)));
    }
    let (method, owner) = (
        exactly::<Descriptor>(callable, BUILTIN_METHOD)?,
        *arguments.first()?,
    );
    require((*owner).class == (*method).owner)?;
    case(Some(((*method).definition as _, owner, 1)))
}

/// Calls anything but a Python function. Like CPython's specialised instructions, it calls C functions directly.
#[inline(never)]
unsafe fn call_c(
    callable: *mut Object,
    references: *const StackRef,
    count: usize,
    names: *mut Tuple,
) -> *mut Object {
    let mut buffer = core::mem::MaybeUninit::<[*mut Object; MAX_OPERANDS]>::uninit();
    let arguments = buffer.as_mut_ptr().cast::<*mut Object>().add(1);
    for index in 0..count {
        arguments
            .add(index)
            .write_volatile((*references.add(index)).object());
    }
    let positional = count - names.as_ref().map_or(0, |it| it.length);
    let given = core::slice::from_raw_parts(arguments, positional);
    if let Some((definition, receiver, taken)) = c_function(callable, given) {
        let (slot, rest, count) = ((*definition).slot, arguments.add(taken), positional - taken);
        match ((*definition).flags, count, names.is_null()) {
            (Definition::FAST_WITH_KEYWORDS, ..) => {
                return case(call_slot_4(receiver, rest, count, names, slot));
            }
            (Definition::FAST, _, true) => return case(call_slot_3(receiver, rest, count, slot)),
            (Definition::ONE_ARGUMENT, 1, true) => {
                return case(call_through_trampoline(slot, receiver, *rest, null_mut()));
            }
            (Definition::NO_ARGUMENTS, 0, true) => {
                return case(call_through_trampoline(
                    slot,
                    receiver,
                    null_mut(),
                    null_mut(),
                ));
            }
            _ => {}
        }
    }
    let count = positional | ARGUMENTS_OFFSET;
    case(PyObject_Vectorcall(callable, arguments, count, names))
}
