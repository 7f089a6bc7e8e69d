//! The steps of loops.

use std::mem::offset_of;

use wasm_encoder::{BlockType, ValType};

use crate::assembler::{Idioms, Label, local};
use crate::cpython::unexported::ASCII_ITERATOR;
use crate::cpython::{
    DICT_ITEM_ITERATOR, DICT_KEY_ITERATOR, DICT_VALUE_ITERATOR, ENUMERATE, IMMORTAL, LIST,
    LIST_ITERATOR, Links, RANGE_ITERATOR, RangeIterator, SET_ITERATOR, STR, SequenceIterator,
    TUPLE, TUPLE_ITERATOR, Tuple, TupleMaker, Type, ZIP,
};
use crate::feedback::{kind, source};
use crate::imports::Import;
use crate::opcodes::UNPACK_SEQUENCE;
use crate::sequences::{ITEM_BYTES, LENGTH};
use crate::stack::COUNT;
use crate::state::{Number, Value};
use crate::translator::Translator;

const NUMBER: usize = offset_of!(TupleMaker, number);
const REMAINING: usize = offset_of!(RangeIterator, remaining);
const POSITION: usize = offset_of!(SequenceIterator, index);
const SEQUENCE: usize = offset_of!(SequenceIterator, sequence);

/// An iterator that compiled code advances itself.
#[derive(Clone, Copy)]
struct Source {
    /// One bit of `source`, or those of lists and tuples.
    kinds: u8,
    local: u32,
}

impl Source {
    const SEQUENCES: u8 = source::LIST | source::TUPLE;

    fn classes(kinds: u8) -> Option<&'static [*const Type]> {
        Some(match kinds {
            source::LIST => &[LIST_ITERATOR],
            source::TUPLE => &[TUPLE_ITERATOR],
            Self::SEQUENCES => &[LIST_ITERATOR, TUPLE_ITERATOR],
            source::ASCII => &[ASCII_ITERATOR],
            source::RANGE => &[RANGE_ITERATOR],
            _ => return None,
        })
    }
}

impl Translator<'_> {
    pub(crate) fn next_item(&mut self) -> Option<()> {
        const SEQUENCE_ITERATORS: u16 = kind::LIST_ITERATOR | kind::TUPLE_ITERATOR;
        let ([top], site) = (self.state.operands(), self.it.site);
        let class = if site.is_polymorphic {
            0
        } else {
            site.callee as usize
        };
        let kinds = match self.kinds_at(top) & !kind::TEMPORARY {
            kind::RANGE_ITERATOR => source::RANGE,
            kind::LIST_ITERATOR => source::LIST,
            kind::TUPLE_ITERATOR => source::TUPLE,
            SEQUENCE_ITERATORS => Source::SEQUENCES,
            _ if class == ASCII_ITERATOR.addr() => source::ASCII,
            kinds if kinds & !(SEQUENCE_ITERATORS | kind::KEEPING_ITERATOR) == 0 => {
                return self
                    .next_unpacked(class)
                    .or_else(|| self.next_kept_item(class));
            }
            _ => return None,
        };
        self.store_stack();
        let source = Source {
            kinds,
            local: local::POINTER,
        };
        self.guarded(|it| {
            it.emit_object(top);
            it.check_source(source);
        });
        self.emit_has_ended(source);
        match kinds {
            source::RANGE => self.divert_if(Self::jump_to_target),
            _ => self.divert_if(Self::end_loop),
        }
        self.take_item(source);
        Some(())
    }

    /// An iterator releases its container at the end, which is the fast loop's work.
    fn end_loop(&mut self) {
        self.call_step();
        self.follow_to_target();
    }

    /// Guards the class of the iterator on WebAssembly's stack, and puts it into its local.
    fn check_source(&mut self, source: Source) {
        let mut code = self.code.emit();
        code.local_set(source.local);
        for (index, class) in Source::classes(source.kinds)
            .into_iter()
            .flatten()
            .enumerate()
        {
            code.local_get(source.local)
                .load_class()
                .word(class.addr())
                .i32_ne();
            if index > 0 {
                code.i32_and();
            }
        }
        self.fail_if();
    }

    fn emit_has_ended(&mut self, source: Source) {
        let mut code = self.code.emit();
        if source.kinds == source::RANGE {
            code.local_get(source.local)
                .load(REMAINING)
                .i32_const(0)
                .i32_le_s();
            return;
        }
        code.local_get(source.local)
            .load(POSITION)
            .local_get(source.local);
        code.load(SEQUENCE)
            .local_tee(local::REFERENCE)
            .load(LENGTH)
            .i32_ge_u();
        // If the iterator has released its sequence, that length has meant nothing.
        code.local_get(local::REFERENCE).i32_eqz().i32_or();
    }

    /// Advances an iterator that has not ended, and pushes its item.
    fn take_item(
        &mut self,
        Source {
            kinds,
            local: iterator,
        }: Source,
    ) {
        const NEXT: usize = offset_of!(RangeIterator, next);
        let mut code = self.code.emit();
        if kinds == source::RANGE {
            code.add_to(iterator, REMAINING, -1);
            code.local_get(iterator)
                .local_get(iterator)
                .load(NEXT)
                .local_tee(local::INDEX);
            code.local_get(iterator)
                .load(offset_of!(RangeIterator, step))
                .i32_add()
                .store(NEXT);
            code.local_get(local::INDEX).i64_extend_i32_s();
            self.case();
            return self.push_local(Value::Computed(Number::Int));
        }
        code.local_get(iterator)
            .local_get(iterator)
            .load(POSITION)
            .local_tee(local::INDEX);
        code.i32_const(1).i32_add().store(POSITION);
        let item_of = |it: &mut Self, class: *const Type| {
            it.code.emit().local_get(iterator).load(SEQUENCE);
            it.emit_item(class.addr());
        };
        match kinds {
            source::LIST => item_of(self, LIST),
            source::TUPLE => item_of(self, TUPLE),
            source::ASCII => item_of(self, STR),
            _ => {
                code.local_get(iterator)
                    .load_class()
                    .word(LIST_ITERATOR.addr())
                    .i32_eq();
                code.if_(BlockType::Result(ValType::I32));
                item_of(self, LIST);
                self.code.emit().else_();
                item_of(self, TUPLE);
                self.code.emit().end();
                self.case();
            }
        }
        self.case();
        self.push_local(Value::Peeked);
    }

    /// The item is mostly a tuple that is unpacked at once, and so never needs a reference of its own.
    fn next_kept_item(&mut self, class: usize) -> Option<()> {
        let [top] = self.state.operands();
        let of_dicts = [DICT_ITEM_ITERATOR, DICT_KEY_ITERATOR, DICT_VALUE_ITERATOR];
        let function = match class {
            _ if of_dicts.iter().any(|it| it.addr() == class) => Import::NEXT_OF_DICT,
            _ if class == SET_ITERATOR.addr() => Import::NEXT_OF_SET,
            _ => Import::NEXT_ITEM,
        };
        self.store_stack();
        if function != Import::NEXT_ITEM {
            self.guarded(|it| it.check_class(top, class));
        }
        self.emit_object(top);
        let mut code = self.code.emit();
        code.call_import(function)
            .local_tee(local::POINTER)
            .i32_eqz();
        self.divert_if(Self::end_loop);
        self.case();
        self.code.emit().local_get(local::POINTER);
        self.push_local(Value::Peeked);
        Some(())
    }

    /// Runs a step of `zip` or `enumerate` together with the `UNPACK_SEQUENCE` after it.
    ///
    /// The iterator's tuple keeps the items alive, as in CPython. It does not get computed numbers, since no one sees it.
    fn next_unpacked(&mut self, class: usize) -> Option<()> {
        let is_zip = class == ZIP.addr();
        let kinds = Vec::from_iter(self.it.site.sources.into_iter().take_while(|it| *it != 0));
        let next = *self.bytecode.observed_at(self.it.end)?;
        let length = kinds.len() + usize::from(!is_zip);
        ((is_zip || class == ENUMERATE.addr()) && !kinds.is_empty()).then_some(())?;
        (next.family == UNPACK_SEQUENCE && next.argument == length).then_some(())?;
        (!self.flow.is_label[self.bytecode.index_of(next.start)]).then_some(())?;
        kinds
            .iter()
            .try_for_each(|it| Source::classes(*it).map(drop))?;

        self.store_stack();
        let mut scratch = self.state.end() + length..;
        let mut new_local = || {
            self.code
                .local_of(scratch.next().unwrap_or_default(), ValType::I32)
        };
        let (maker, result) = (new_local(), new_local());
        let sources = Vec::from_iter(kinds.iter().map(|&kinds| Source {
            kinds,
            local: new_local(),
        }));
        let slot_of =
            |index: usize| offset_of!(Tuple, items) + (index + usize::from(!is_zip)) * ITEM_BYTES;
        let kept = (0..sources.len()).filter(|it| sources[*it].kinds != source::RANGE);
        let slots = Vec::from_iter(kept.map(slot_of));

        self.guarded(|it| it.check_maker(class, maker, &sources));
        for (index, source) in sources.iter().enumerate() {
            self.emit_has_ended(*source);
            if index > 0 {
                self.code.emit().i32_or();
            }
        }
        self.divert_if(Self::end_loop);
        self.guarded(|it| it.check_reusable(maker, result, &slots));
        self.code
            .emit()
            .local_get(result)
            .i32_const(-1)
            .store(offset_of!(Tuple, hash));
        for (index, source) in sources.iter().enumerate().rev() {
            self.take_item(*source);
            if source.kinds != source::RANGE {
                self.keep_item(result, slot_of(index));
            }
        }
        if !is_zip {
            self.case();
            let mut code = self.code.emit();
            code.local_get(maker)
                .load(NUMBER)
                .i64_extend_i32_s()
                .add_to(maker, NUMBER, 1);
            self.push_local(Value::Computed(Number::Int));
        }
        self.fused_until = next.end;
        Some(())
    }

    fn check_maker(&mut self, class: usize, maker: u32, sources: &[Source]) {
        let ([top], is_zip) = (self.state.operands(), class == ZIP.addr());
        self.check_class(top, class);
        self.emit_object(top);
        let mut code = self.code.emit();
        code.local_tee(maker).load(NUMBER);
        match is_zip {
            true => code.word(sources.len()).i32_ne(),
            // It counts in a Python integer from here on.
            false => code.i32_const(i32::MAX).i32_eq(),
        };
        self.fail_if();
        for (index, source) in sources.iter().enumerate() {
            let mut code = self.code.emit();
            code.local_get(maker).load(offset_of!(TupleMaker, source));
            if is_zip {
                code.load(offset_of!(Tuple, items) + index * ITEM_BYTES);
            }
            self.check_source(*source);
            // An iterator that occurs twice could end in the middle of the step.
            for earlier in &sources[..index] {
                self.code
                    .emit()
                    .local_get(earlier.local)
                    .local_get(source.local)
                    .i32_eq();
                self.fail_if();
            }
        }
    }

    /// Guards that the iterator would use its tuple again, and that the items in these slots outlive that.
    fn check_reusable(&mut self, maker: u32, result: u32, slots: &[usize]) {
        let mut code = self.code.emit();
        code.local_get(maker)
            .load(offset_of!(TupleMaker, result))
            .local_tee(result);
        code.load_count().i32_const(1).i32_ne();
        self.fail_if();
        for &slot in slots {
            let mut code = self.code.emit();
            code.local_get(result)
                .load(slot)
                .local_tee(local::REFERENCE)
                .load_count();
            for &other in slots.iter().filter(|it| **it != slot) {
                code.local_get(result)
                    .load(other)
                    .local_get(local::REFERENCE)
                    .i32_eq()
                    .i32_sub();
            }
            code.i32_const(1).i32_eq();
            self.fail_if();
        }
        let mut code = self.code.emit();
        code.local_get(result).word(size_of::<Links>()).i32_sub();
        code.load(offset_of!(Links, next)).i32_eqz();
        self.code.open_if();
        self.case();
        self.code
            .emit()
            .local_get(result)
            .call_import(Import::TRACK)
            .i32_eqz();
        self.fail_if();
        self.code.close(Label::Unnamed);
    }

    /// Replaces an item of the tuple in `result` with the peeked one on top of the stack.
    fn keep_item(&mut self, result: u32, slot: usize) {
        let [top] = self.state.operands();
        self.code
            .emit()
            .local_get(result)
            .load(slot)
            .local_set(local::REFERENCE);
        self.count_unless_immortal(-1);
        self.code.emit().local_get(result);
        self.emit_object(top);
        self.code.emit().local_tee(local::REFERENCE).store(slot);
        self.count_unless_immortal(1);
    }

    fn count_unless_immortal(&mut self, change: i32) {
        let mut code = self.code.emit();
        code.local_get(local::REFERENCE)
            .load_count()
            .i32_const(IMMORTAL)
            .i32_lt_s();
        code.if_(BlockType::Empty)
            .add_to(local::REFERENCE, COUNT, change)
            .end();
    }
}
