//! Inlining of the small functions that the training run has called often.

use std::collections::BTreeMap;

use wasm_encoder::Instruction::{self, *};
use wasm_encoder::{BlockType, FuncType, ValType};

use crate::FREQUENT_RUNS;
use crate::module::{Function, Module, Step, steps};

const MAX_INSTRUCTIONS: usize = 300;
/// Each round inlines one more level of calls.
const ROUNDS: usize = 3;

pub(crate) fn inline_frequent_calls(module: &mut Module<'_>) {
    for _ in 0..ROUNDS {
        let frequent =
            |step: &Step<'_>| step.callee().filter(|_| step.counts.runs >= FREQUENT_RUNS);
        let calls = module
            .functions
            .iter()
            .flat_map(|it| &it.code)
            .filter_map(frequent);
        let mut callees = BTreeMap::new();
        for index in calls {
            let (callee, signature) = (&module.functions[index as usize], module.type_of(index));
            if !callees.contains_key(&index) && can_inline(callee, signature) {
                callees.insert(index, (callee.clone(), signature.clone()));
            }
        }
        for (index, caller) in (0..).zip(&mut module.functions) {
            let callee = |step: &Step<'_>| callees.get(&frequent(step).filter(|it| *it != index)?);
            if !caller.code.iter().any(|step| callee(step).is_some()) {
                continue;
            }
            let mut variables = Variables::after(caller, &module.types);
            for step in std::mem::take(&mut caller.code) {
                match callee(&step) {
                    Some((callee, signature)) => {
                        let body = inlined(callee, signature, step.counts.runs, &mut variables);
                        caller.code.extend(body);
                    }
                    None => caller.code.push(step),
                }
            }
            caller.locals.extend(variables.added);
        }
    }
}

fn can_inline(callee: &Function<'_>, signature: &FuncType) -> bool {
    (1..=MAX_INSTRUCTIONS).contains(&callee.code.iter().map(weight).sum())
        && signature.results().len() <= 1
        && callee.locals.iter().all(|it| zero(*it).is_some())
        && callee.code.iter().all(is_movable)
}

/// `inlined` does not translate handlers of exceptions, and a tail call would leave the caller.
fn is_movable(step: &Step<'_>) -> bool {
    !matches!(
        step.instruction,
        Try(_) | TryTable(..) | ReturnCall(_) | ReturnCallIndirect { .. } | ReturnCallRef(_)
    )
}

/// Counts each target of a `br_table` as an instruction, because an engine compiles each copy of it.
fn weight(step: &Step<'_>) -> usize {
    let BrTable(targets, _) = &step.instruction else {
        return 1;
    };
    1 + targets.len()
}

fn zero(kind: ValType) -> Option<Instruction<'static>> {
    match kind {
        ValType::I32 => Some(I32Const(0)),
        ValType::I64 => Some(I64Const(0)),
        ValType::F32 => Some(F32Const(0.0.into())),
        ValType::F64 => Some(F64Const(0.0.into())),
        ValType::V128 | ValType::Ref(_) => None,
    }
}

/// The variables that a round adds to a caller. Its inlined bodies do not nest, so they share them, which keeps the
/// frames of baseline code small.
struct Variables {
    first: u32,
    added: Vec<ValType>,
}

impl Variables {
    fn after(caller: &Function<'_>, types: &[FuncType]) -> Self {
        Self {
            first: caller.variable_count(types),
            added: Vec::new(),
        }
    }

    /// Returns a different variable for each of `kinds`.
    fn allocate(&mut self, kinds: impl Iterator<Item = ValType>) -> Vec<u32> {
        let mut taken = Vec::new();
        for kind in kinds {
            let mut existing = (self.first..).zip(&self.added);
            let free = existing.find(|(index, it)| **it == kind && !taken.contains(index));
            taken.push(free.map(|(index, _)| index).unwrap_or_else(|| {
                self.added.push(kind);
                self.first + self.added.len() as u32 - 1
            }));
        }
        taken
    }
}

/// Returns code with the effect of a call of `callee`, which has run `runs` times.
#[expect(clippy::wildcard_enum_match_arm, reason = "few instructions change")]
fn inlined<'a>(
    callee: &Function<'a>,
    signature: &FuncType,
    runs: u32,
    variables: &mut Variables,
) -> Vec<Step<'a>> {
    let renamed = variables.allocate(signature.params().iter().chain(&callee.locals).copied());
    let (parameters, locals) = renamed.split_at(signature.params().len());
    let mut code = steps(parameters.iter().rev().map(|it| LocalSet(*it)));
    for (local, kind) in locals.iter().zip(&callee.locals) {
        code.extend(steps(zero(*kind).into_iter().chain([LocalSet(*local)])));
    }
    // The callee's own `end` closes this block.
    let result = signature.results().first().copied();
    code.push(Block(result.map_or(BlockType::Empty, BlockType::Result)).into());
    let mut depth = 0_u32;
    for step in &callee.code {
        let mut step = step.clone();
        step.counts.runs = step.counts.runs.min(runs);
        match &mut step.instruction {
            Block(_) | Loop(_) | If(_) => depth += 1,
            End => depth = depth.saturating_sub(1),
            Return => step.instruction = Br(depth),
            LocalGet(index) | LocalSet(index) | LocalTee(index) => {
                *index = renamed[*index as usize]
            }
            _ => {}
        }
        code.push(step);
    }
    code
}
