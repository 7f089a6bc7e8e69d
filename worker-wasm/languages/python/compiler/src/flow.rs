//! The loops, labels and entries of the observed part of a code object.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::bytecode::Bytecode;
use crate::state::State;

/// Instructions are named by their indices here.
pub(crate) struct Flow {
    /// The end of the loop that each instruction starts, if it does. Loops are nested or apart.
    pub(crate) loop_ends: Vec<Option<usize>>,
    pub(crate) is_label: Vec<bool>,
    /// The instructions that have an entry, in order. The first has the number 1.
    pub(crate) entries: Vec<usize>,
    /// What the forward jumps so far to each label have in common.
    pub(crate) arriving: BTreeMap<usize, State>,
}

impl Flow {
    /// `stays` is that of `Lessons`.
    pub(crate) fn of(bytecode: &Bytecode, stays: &BTreeMap<usize, bool>) -> Self {
        let all = &bytecode.instructions;
        let (mut loop_ends, mut is_label) = (vec![None; all.len()], vec![false; all.len()]);
        for (index, it) in all.iter().enumerate().filter(|(_, it)| it.is_observed()) {
            let target = it.target().map(|it| bytecode.index_of(it));
            if let Some(target) = target.filter(|it| all[*it].is_observed()) {
                is_label[target] = true;
                if it.closes_loop() {
                    loop_ends[target] = Some(index + 1);
                }
            }
        }
        for start in (0..all.len()).rev() {
            if let Some(end) = loop_ends[start] {
                loop_ends[start] = loop_ends[start..end].iter().copied().max().flatten();
            }
        }
        let mut entries = Vec::new();
        for (index, it) in all.iter().enumerate() {
            // An entry needs the whole stack in the frame, so there is none after foreign code that compiled code avoids.
            let is_arrival = it.site.needs_entry() && stays.get(&it.start) != Some(&true);
            let is_wanted = is_arrival || loop_ends[index].is_some();
            if is_wanted && it.is_observed() {
                entries.push(index);
                is_label[index] = true;
            }
        }
        Self {
            loop_ends,
            is_label,
            entries,
            arriving: BTreeMap::new(),
        }
    }

    /// Returns the address of each site that has an entry, and its number.
    pub(crate) fn entries(&self, bytecode: &Bytecode) -> impl Iterator<Item = (usize, u16)> {
        let address = |index: &usize| bytecode.site_address(bytecode.instructions[*index].start);
        self.entries.iter().map(address).zip(1..)
    }

    /// Returns the labels of a region that are not within one of its loops.
    pub(crate) fn labels_of(&self, region: Range<usize>) -> Vec<usize> {
        let (mut labels, mut index) = (Vec::new(), region.start);
        while index < region.end {
            labels.extend(self.is_label[index].then_some(index));
            index = self.loop_ends[index].unwrap_or(index + 1);
        }
        labels
    }

    /// Returns the indices into `entries` of those within `instructions`.
    pub(crate) fn entries_in(&self, instructions: Range<usize>) -> Range<usize> {
        let before = |limit| self.entries.partition_point(|it| *it < limit);
        before(instructions.start)..before(instructions.end)
    }
}
