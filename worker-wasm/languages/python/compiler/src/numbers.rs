//! Operands as numbers: their kinds, the guards that unbox them, and boxing.

use std::mem::offset_of;

use wasm_encoder::{InstructionSink, ValType};

use crate::assembler::{Idioms, Label, at, local};
use crate::cpython::{FLOAT, Float, FreeList, INT, Int, Interpreter, Object, RUNTIME, Runtime};
use crate::feedback::kind::{self, INTS};
use crate::host;
use crate::imports::Import;
use crate::state::{Number, Value};
use crate::translator::Translator;

/// A float can hold each integer up to this magnitude.
const EXACT_LIMIT: i64 = 1 << f64::MANTISSA_DIGITS;

/// A number that code can push any number of times. An integer is never `i64::MIN`.
#[derive(Clone, Copy)]
pub(crate) enum Operand {
    Local(u32),
    Int(i64),
    Float(f64),
}

pub(crate) trait Operands {
    fn get(&mut self, operand: Operand) -> &mut Self;
}

impl Operands for InstructionSink<'_> {
    fn get(&mut self, operand: Operand) -> &mut Self {
        match operand {
            Operand::Local(index) => self.local_get(index),
            Operand::Int(value) => self.i64_const(value),
            Operand::Float(value) => self.f64_const(value.into()),
        }
    }
}

/// Reads a constant that is a float, or an integer of at most two digits.
fn constant_number(object: usize) -> Option<Operand> {
    let class = host::word(object + offset_of!(Object, class));
    if class == FLOAT.addr() {
        // SAFETY: The class was checked.
        return Some(Operand::Float(unsafe { host::read::<Float>(object) }.value));
    }
    // SAFETY: Any bytes are valid for this type.
    let Int { tag, digits, .. } = unsafe { host::read(object) };
    let count =
        Some((tag / Int::ONE_DIGIT) as usize).filter(|it| class == INT.addr() && *it <= 2)?;
    let add_digit = |sum: i64, digit: &u32| sum << Int::DIGIT_BITS | i64::from(*digit);
    let magnitude = digits[..count].iter().rev().fold(0, add_digit);
    Some(Operand::Int(magnitude * (1 - i64::from(tag & Int::SIGN))))
}

impl Translator<'_> {
    /// Returns the kinds that an operand can be expected to have.
    pub(crate) fn kinds_at(&self, place: usize) -> u16 {
        let observed = self.it.site.kinds.get(self.state.end() - 1 - place);
        let observed = observed.copied().unwrap_or(kind::OTHER);
        let known = match self.state.value(place) {
            Value::Computed(number) => Some(number),
            Value::Variable { index, .. } => self.state.variables[index].number,
            Value::Bool => return kind::BOOL,
            _ => None,
        };
        match known {
            Some(Number::Int) => INTS,
            Some(Number::Float) => kind::FLOAT,
            None => observed,
        }
    }

    /// Returns whether an operand can be expected to have no other kinds than these.
    pub(crate) fn is_of(&self, place: usize, kinds: u16) -> bool {
        self.kinds_at(place) & !kinds == 0
    }

    /// Returns whether the instruction has freed this operand, which only the fast loop can do.
    pub(crate) fn is_temporary(&self, place: usize) -> bool {
        self.kinds_at(place) & kind::TEMPORARY != 0
    }

    pub(crate) fn is_computed(&self, place: usize) -> bool {
        matches!(self.state.value(place), Value::Computed(_))
    }

    /// Pushes a new reference to the number in `local`.
    pub(crate) fn emit_box(&mut self, local: u32, number: Number) {
        self.code.emit().local_get(local).call_import(match number {
            Number::Int => Import::NEW_INT,
            Number::Float => Import::NEW_FLOAT,
        });
    }

    /// Adds the number in `REFERENCE` to its free list. The fast loop shortens that at the next pause.
    pub(crate) fn recycle(&mut self, number: Number) {
        const FIRST: usize = offset_of!(FreeList, first);
        const LENGTH: usize = offset_of!(FreeList, length);
        let list = RUNTIME.addr()
            + offset_of!(Runtime, interpreter)
            + match number {
                Number::Int => offset_of!(Interpreter, free_ints),
                Number::Float => offset_of!(Interpreter, free_floats),
            };
        self.case();
        let mut code = self.code.emit();
        code.local_get(local::REFERENCE)
            .word(list)
            .load(FIRST)
            .store(0);
        code.word(list).local_get(local::REFERENCE).store(FIRST);
        code.word(list)
            .word(list)
            .load(LENGTH)
            .i32_const(1)
            .i32_add()
            .store(LENGTH);
    }

    /// Guards that an operand for which `is_of` holds is this kind of number. `Value::Bool` counts as an integer.
    pub(crate) fn check_number(&mut self, place: usize, number: Number) -> Operand {
        let value = self.state.value(place);
        if let Value::Constant(object) = value {
            match (constant_number(object), number) {
                (Some(it @ Operand::Int(_)), Number::Int) => return it,
                (Some(it @ Operand::Float(_)), Number::Float) => return it,
                _ => {}
            }
        }
        let Value::Variable { index, .. } = value else {
            let local = self.code.local_of(place, number.value_type());
            if value == Value::Bool {
                self.case();
                let boolean = self.code.local_of(place, ValType::I32);
                let mut code = self.code.emit();
                code.local_get(boolean).i64_extend_i32_u().local_set(local);
            } else if value != Value::Computed(number) {
                self.emit_object(place);
                self.unbox(place, number, local);
                self.stored_numbers.push((place, number));
            }
            return Operand::Local(local);
        };
        let local = self.code.local_of(index, number.value_type());
        if self.state.variables[index].number != Some(number) {
            self.read_variable(place, index, number, local);
            self.state.variables[index].number = Some(number);
        }
        Operand::Local(local)
    }

    /// Makes `local` have a variable's number, unless the frame says that it has.
    fn read_variable(&mut self, place: usize, index: usize, number: Number, local: u32) {
        self.code.open(Label::Unnamed);
        for marked in Number::ALL {
            if self.may_be_unboxed(index, marked) {
                let mut code = self.code.emit();
                code.load_place(index).word(marked.marker()).i32_eq();
                match marked == number {
                    true => drop(code.br_if(0)),
                    false => self.fail_if(),
                }
            }
        }
        self.code.emit().load_place(index).untag();
        self.unbox(place, number, local);
        self.code.close(Label::Unnamed);
    }

    /// Guards the class of the object on WebAssembly's stack, and reads its number into `to`.
    fn unbox(&mut self, place: usize, number: Number, to: u32) {
        const TAG: usize = offset_of!(Int, tag);
        if number == Number::Int && !self.is_of(place, kind::COMPACT_INT | kind::FLOAT) {
            let mut code = self.code.emit();
            code.call_import(Import::READ_INT).local_tee(to);
            code.i64_const(i64::MIN).i64_eq();
            self.fail_if();
            return self.case();
        }
        let class = if number == Number::Int { INT } else { FLOAT };
        let mut code = self.code.emit();
        code.local_tee(local::REFERENCE).load_class();
        code.word(class.addr()).i32_ne();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::REFERENCE);
        if number == Number::Float {
            code.f64_load(at(offset_of!(Float, value))).local_set(to);
            return self.case();
        }
        code.load(TAG).word(2 * Int::ONE_DIGIT as usize).i32_ge_u();
        self.fail_if();
        let mut code = self.code.emit();
        code.i32_const(1).local_get(local::REFERENCE).load(TAG);
        code.word(Int::SIGN as usize).i32_and().i32_sub();
        code.local_get(local::REFERENCE)
            .load(offset_of!(Int, digits));
        code.i32_mul().i64_extend_i32_s().local_set(to);
        self.case();
    }

    /// Guards that an operand is a float, or an integer that is exactly one.
    pub(crate) fn check_real(&mut self, place: usize) -> Operand {
        if self.is_of(place, kind::FLOAT) {
            return self.check_number(place, Number::Float);
        }
        let to = self.code.local_of(place, ValType::F64);
        if self.is_of(place, INTS) {
            return match self.check_number(place, Number::Int) {
                Operand::Int(value) if value.abs() <= EXACT_LIMIT => Operand::Float(value as f64),
                int => self.convert(int, to),
            };
        }
        // Neither path's facts hold afterwards.
        let before = self.state.clone();
        self.emit_is_float(place);
        self.code.open_if();
        let float = self.check_number(place, Number::Float);
        self.code.emit().get(float).local_set(to).else_();
        self.state = before.clone();
        let int = self.check_number(place, Number::Int);
        self.convert(int, to);
        self.case();
        self.code.close(Label::Unnamed);
        self.state = before;
        self.stored_numbers.retain(|it| it.0 != place);
        Operand::Local(to)
    }

    /// Pushes a guess that `check_number` must confirm.
    fn emit_is_float(&mut self, place: usize) {
        match self.state.value(place) {
            Value::Variable { index, .. } => drop(self.code.emit().load_place(index)),
            _ => self.emit_reference(place),
        }
        // A marker leads to the lowest words of the memory, which are zero.
        let mut code = self.code.emit();
        code.local_tee(local::REFERENCE).untag().load_class();
        code.word(FLOAT.addr()).i32_eq().local_get(local::REFERENCE);
        code.word(Number::Float.marker()).i32_eq().i32_or();
    }

    fn convert(&mut self, int: Operand, to: u32) -> Operand {
        let mut code = self.code.emit();
        code.get(int).i64_const(EXACT_LIMIT).i64_add();
        code.i64_const(2 * EXACT_LIMIT).i64_gt_u();
        self.fail_if();
        self.code.emit().get(int).f64_convert_i64_s().local_set(to);
        Operand::Local(to)
    }
}
