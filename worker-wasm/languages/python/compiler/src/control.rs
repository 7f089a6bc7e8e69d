//! Control flow: the bytecode's jumps as WebAssembly's nested blocks, and the way from the function's start to an entry.
//!
//! A *region* is the whole function or the body of a loop. It opens a block for each of its labels at its start, and
//! then dispatches on the entry. An entry within an inner loop leads to that loop's start, which dispatches again.

use std::mem::take;
use std::ops::Range;

use crate::assembler::{Label, local};
use crate::feedback::exit;
use crate::imports::PAUSE_COUNTDOWN;
use crate::state::{Facts, State};
use crate::translator::Translator;

impl Translator<'_> {
    fn label_before(&self, index: usize) -> Label {
        Label::Before(self.bytecode.instructions[index].start)
    }

    /// Translates the whole function, or the instructions of a loop after its first.
    pub(crate) fn translate_region(&mut self, region: Range<usize>) {
        self.open_labels(region.clone());
        self.translate_range(region);
    }

    fn open_labels(&mut self, region: Range<usize>) {
        let labels = self.flow.labels_of(region.clone());
        for &label in labels.iter().rev() {
            self.code.open(self.label_before(label));
        }
        let entries = self.flow.entries_in(region);
        if entries.is_empty() {
            return;
        }
        self.code.emit().local_get(local::ENTRY);
        self.code.open_if();
        let depth_of = |entry: &usize| {
            let label = labels[labels.partition_point(|it| it <= entry) - 1];
            let depth = self.code.depth_of(self.label_before(label));
            depth.expect("the region's labels are open")
        };
        let depths: Vec<_> = self.flow.entries[entries.clone()]
            .iter()
            .map(depth_of)
            .collect();
        let mut code = self.code.emit();
        code.local_get(local::ENTRY)
            .i32_const(entries.start as i32 + 1);
        // Any other entry is that of the loop's own first instruction.
        code.i32_sub().br_table(depths, 0);
        self.code.close(Label::Unnamed);
    }

    fn translate_range(&mut self, instructions: Range<usize>) {
        let mut index = instructions.start;
        while index < instructions.end {
            self.it = self.bytecode.instructions[index];
            if self.flow.is_label[index] {
                self.store_stack();
                self.code.close(self.label_before(index));
                let arriving = self.flow.arriving.remove(&index).unwrap_or_default();
                self.state.merge(arriving);
            }
            match self.flow.loop_ends[index] {
                Some(end) => self.translate_loop(index..end),
                None => self.enter_and_translate(index),
            }
            index = self.flow.loop_ends[index].unwrap_or(index + 1);
        }
    }

    fn translate_loop(&mut self, body: Range<usize>) {
        let (start, depth) = (self.it.start, self.it.site.depth.into());
        self.code.open(Label::Loop(start));
        // Nothing is known at a loop's start, so its backward jumps need not agree with anything.
        let unknown = vec![Facts::default(); self.bytecode.variable_count];
        self.state.merge(State::stored(unknown, depth));
        self.open_labels(body.start + 1..body.end);
        self.enter_and_translate(body.start);
        self.translate_range(body.start + 1..body.end);
        assert!(!self.state.is_reachable);
        self.code.close(Label::Loop(start));
    }

    fn enter_and_translate(&mut self, index: usize) {
        if self.flow.entries.binary_search(&index).is_ok() {
            let objects = vec![Facts::of_object(); self.bytecode.variable_count];
            let entered = State::stored(objects, self.it.site.depth.into());
            self.state.merge(entered);
            self.code.emit().i32_const(0).local_set(local::ENTRY);
        }
        if self.state.is_reachable {
            self.translate_instruction();
        }
    }

    pub(crate) fn jump_to_target(&mut self) {
        let position = self.it.target().expect("the instruction jumps");
        let is_backward = position <= self.it.start;
        let label = match is_backward {
            true => Label::Loop(position),
            false => Label::Before(position),
        };
        // The target was never observed, or is in the middle of another loop.
        if self.code.depth_of(label).is_none() {
            self.case();
            return self.exit_to(position, exit::TO_UNKNOWN);
        }
        self.store_stack();
        let depth = self.bytecode.at(position).site.depth;
        assert_eq!(self.state.stack.len(), usize::from(depth));
        self.code.branch(label);
        let state = take(&mut self.state);
        if !is_backward {
            let index = self.bytecode.index_of(position);
            self.flow.arriving.entry(index).or_default().merge(state);
        }
    }

    /// Emits a path that runs if the value on WebAssembly's stack is not zero, and that ends with a jump or an exit.
    pub(crate) fn divert_if(&mut self, path: impl FnOnce(&mut Self)) {
        let before = self.state.clone();
        self.code.open_if();
        path(self);
        assert!(!self.state.is_reachable);
        self.code.close(Label::Unnamed);
        self.state = before;
    }

    /// CPython pauses when the countdown is due. The next entry then finds the engine's optimised code.
    pub(crate) fn jump_backward(&mut self) {
        let mut code = self.code.emit();
        code.global_get(PAUSE_COUNTDOWN).local_tee(local::INDEX);
        code.i32_const(1).i32_le_u();
        self.code.hint_rare();
        self.divert_if(|it| {
            it.case();
            it.exit(exit::TO_CPYTHON);
        });
        let mut code = self.code.emit();
        code.local_get(local::INDEX).i32_const(1).i32_sub();
        code.global_set(PAUSE_COUNTDOWN);
        self.jump_to_target();
    }
}
