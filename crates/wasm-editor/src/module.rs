//! A WebAssembly module whose functions can be changed and added to. Existing indices stay as they are.

mod encoding;
mod parsing;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Context, Result, bail};
use wasm_encoder::{
    ConstExpr, Encode, ExportKind, FuncType, GlobalSection, GlobalType, Instruction, MemArg,
    MemArgTarget, MemoryType, RawSection, RefType, TableSection, TableType, ValType,
};

/// V8 inlines no function with so many bytes, and each instruction has at least one.
const UNINLINED_INSTRUCTIONS: usize = 600;

/// An instruction, and what the training run has shown about it.
#[derive(Debug, Clone)]
pub struct Step<'a> {
    pub instruction: Instruction<'a>,
    pub counts: Counts,
    /// Whether this branch is nearly always or nearly never taken.
    pub hint: Option<bool>,
}

/// The counts of a branch or a call, as they lie in the memory of a training run.
#[derive(Debug, Clone, Copy, Default)]
#[repr(C)]
pub struct Counts {
    pub runs: u32,
    /// How often a branch was taken, or by how many calls `target` leads over all other targets together.
    pub hits: u32,
    /// The usual slot of an indirect call, as in `Module::slots`.
    pub target: u32,
}

impl Counts {
    /// Returns the counts of two training runs together.
    pub(crate) fn merged(self, other: Self) -> Self {
        let leader = if self.hits >= other.hits { self } else { other };
        Self {
            runs: self.runs.saturating_add(other.runs),
            hits: match self.target == other.target {
                true => self.hits.saturating_add(other.hits),
                false => self.hits.abs_diff(other.hits),
            },
            target: leader.target,
        }
    }
}

impl<'a> From<Instruction<'a>> for Step<'a> {
    fn from(instruction: Instruction<'a>) -> Self {
        Self {
            instruction,
            counts: Counts::default(),
            hint: None,
        }
    }
}

impl Step<'_> {
    /// Returns the function that this instruction calls directly.
    pub const fn callee(&self) -> Option<u32> {
        let Instruction::Call(index) = self.instruction else {
            return None;
        };
        Some(index)
    }

    pub(crate) const fn is_branch(&self) -> bool {
        matches!(self.instruction, Instruction::If(_) | Instruction::BrIf(_))
    }

    pub const fn is_indirect_call(&self) -> bool {
        matches!(self.instruction, Instruction::CallIndirect { .. })
    }

    /// Returns whether a training run counts this instruction.
    pub(crate) const fn is_site(&self) -> bool {
        self.is_branch() || self.callee().is_some() || self.is_indirect_call()
    }
}

pub fn steps<'a>(code: impl IntoIterator<Item = Instruction<'a>>) -> Vec<Step<'a>> {
    code.into_iter().map(Step::from).collect()
}

/// Returns the operand of an access to memory whose address is a multiple of `bytes`.
pub const fn aligned(offset: u64, bytes: u32) -> MemArg {
    MemArg {
        offset,
        align: bytes.ilog2(),
        target: MemArgTarget::Memory(0),
        ordering: None,
    }
}

#[derive(Debug, Clone, Default)]
pub struct Function<'a> {
    pub type_index: u32,
    /// The local variables after the parameters.
    pub locals: Vec<ValType>,
    /// Empty for an imported function, and for one that is still `encoded`.
    pub code: Vec<Step<'a>>,
    /// A hash of the opcodes that were parsed, and of the number of earlier functions with the same ones. Another
    /// build of the same source has other indices and addresses, but mostly the same keys.
    pub key: u32,
    pub encoded: Option<&'a [u8]>,
}

impl Function<'_> {
    /// Returns the number of parameters and local variables, which is the index of the next one.
    pub fn variable_count(&self, types: &[FuncType]) -> u32 {
        (types[self.type_index as usize].params().len() + self.locals.len()) as u32
    }

    pub fn callees(&self) -> BTreeSet<u32> {
        self.code.iter().filter_map(Step::callee).collect()
    }

    /// Returns the position of instructions that occur exactly once.
    pub fn find_once(&self, pattern: &[Instruction<'_>]) -> Result<Range<usize>> {
        let encoded = |instruction: &Instruction<'_>| {
            let mut bytes = Vec::new();
            instruction.encode(&mut bytes);
            bytes
        };
        let code = Vec::from_iter(self.code.iter().map(|it| encoded(&it.instruction)));
        let wanted = Vec::from_iter(pattern.iter().map(encoded));
        let windows = code.windows(wanted.len()).enumerate();
        match Vec::from_iter(windows.filter(|(_, it)| *it == wanted))[..] {
            [(start, _)] => Ok(start..start + wanted.len()),
            _ => bail!("this is not exactly once in the function: {pattern:?}"),
        }
    }

    /// Returns whether an engine might inline this function.
    pub fn may_be_inlined(&self) -> bool {
        (1..UNINLINED_INSTRUCTIONS).contains(&self.code.len())
    }

    pub fn prevent_inlining(&mut self) {
        if self.may_be_inlined() {
            let padding = vec![Instruction::Nop.into(); UNINLINED_INSTRUCTIONS - self.code.len()];
            self.code.splice(..0, padding);
        }
    }
}

#[derive(Debug, Clone, Default)]
pub struct Module<'a> {
    sections: Vec<RawSection<'a>>,
    pub types: Vec<FuncType>,
    /// The module and name of each imported function.
    pub imports: Vec<(&'a str, &'a str)>,
    pub functions: Vec<Function<'a>>,
    tables: TableSection,
    globals: GlobalSection,
    /// The value of each global that is a constant `i32`.
    constants: Vec<Option<u32>>,
    pub exports: Vec<(&'a str, ExportKind, u32)>,
    /// The function in each slot of the first table, as the module initialises it.
    pub slots: BTreeMap<u32, u32>,
    /// The global from which a library's `slots` count.
    pub(crate) table_base: Option<u32>,
    pub memories: Vec<MemoryType>,
    /// The address and content of each data segment.
    pub data: Vec<(ConstExpr, &'a [u8])>,
}

impl<'a> Module<'a> {
    /// Returns the index of an exported function or global.
    pub fn exported(&self, name: &str) -> Result<u32> {
        let export = self.exports.iter().find(|(it, ..)| *it == name);
        Ok(export.with_context(|| format!("{name} is not exported"))?.2)
    }

    /// Returns the name and address of each exported piece of data.
    pub fn addresses(&self) -> impl Iterator<Item = (&'a str, u32)> {
        let globals = (self.exports.iter()).filter(|(_, kind, _)| *kind == ExportKind::Global);
        globals.filter_map(|(name, _, index)| Some((*name, self.constants[*index as usize]?)))
    }

    pub fn type_index(&self, wanted: &FuncType) -> Result<u32> {
        let index = self.types.iter().position(|it| it == wanted);
        Ok(index.with_context(|| format!("the module lacks {wanted:?}"))? as u32)
    }

    /// Returns the index of a type, which the module may have already.
    pub fn add_type(&mut self, wanted: &FuncType) -> u32 {
        self.type_index(wanted).unwrap_or_else(|_| {
            self.types.push(wanted.clone());
            self.types.len() as u32 - 1
        })
    }

    pub fn type_of(&self, function: u32) -> &FuncType {
        &self.types[self.functions[function as usize].type_index as usize]
    }

    pub fn add(&mut self, function: Function<'a>) -> u32 {
        self.functions.push(function);
        self.functions.len() as u32 - 1
    }

    /// Adds a function without local variables.
    pub fn add_code(&mut self, signature: &FuncType, code: Vec<Instruction<'a>>) -> u32 {
        let type_index = self.add_type(signature);
        self.add(Function {
            type_index,
            code: steps(code),
            ..Function::default()
        })
    }

    /// Moves a function's code to a new index. Its callers get the `wrapper` of that index instead, which has so many
    /// local variables of the type `i32`.
    pub fn wrap(
        &mut self,
        function: u32,
        locals: usize,
        wrapper: impl FnOnce(u32) -> Vec<Instruction<'a>>,
    ) {
        let inner = self.add(self.functions[function as usize].clone());
        let outer = &mut self.functions[function as usize];
        outer.locals = vec![ValType::I32; locals];
        outer.code = steps(wrapper(inner));
    }

    pub fn export(&mut self, name: &'a str, function: u32) {
        self.exports.push((name, ExportKind::Func, function));
    }

    /// Adds and exports a mutable `i32`.
    pub fn add_global(&mut self, name: &'a str, value: i32) -> u32 {
        let kind = GlobalType {
            val_type: ValType::I32,
            mutable: true,
            shared: false,
        };
        self.globals.global(kind, &ConstExpr::i32_const(value));
        let index = self.constants.len() as u32;
        self.constants.push(None);
        self.exports.push((name, ExportKind::Global, index));
        index
    }

    /// Adds and exports a table of functions. The module must import none.
    pub fn add_table(&mut self, name: &'a str, slots: u64) {
        (self.exports).push((name, ExportKind::Table, self.tables.len()));
        self.tables.table(TableType {
            element_type: RefType::FUNCREF,
            table64: false,
            minimum: slots,
            maximum: Some(slots),
            shared: false,
        });
    }
}
