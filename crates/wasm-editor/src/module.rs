//! A WebAssembly module whose functions can be changed and added to. Existing indices stay as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Context, Result, bail, ensure};
use flate2::Crc;
use wasm_encoder::reencode::{Reencode, RoundtripReencoder};
use wasm_encoder::{
    BranchHint, BranchHints, CodeSection, ConstExpr, DataCountSection, DataSection, Encode,
    ExportKind, ExportSection, FuncType, FunctionSection, GlobalSection, GlobalType, Instruction,
    MemArg, MemArgTarget, MemorySection, MemoryType, RawSection, RefType, SectionId, TableSection,
    TableType, TypeSection, ValType,
};
use wasmparser::{
    DataKind, ElementItems, ElementKind, FunctionBody, Operator, Parser, Payload, TypeRef,
    ValidPayload, Validator, WasmFeatures,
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
    pub fn parse(bytes: &'a [u8]) -> Result<Self> {
        Self::parse_where(bytes, |_| true)
    }

    /// Decodes only the functions whose keys are wanted. Decoded code takes about twenty times the memory.
    pub(crate) fn parse_where(bytes: &'a [u8], is_wanted: impl Fn(u32) -> bool) -> Result<Self> {
        let mut module = Self::default();
        let mut bodies = Vec::new();
        for payload in Parser::new(0).parse_all(bytes) {
            let payload = payload?;
            if let Some((id, range)) = payload.as_section() {
                let data = &bytes[range.start.try_into()?..range.end.try_into()?];
                module.sections.push(RawSection { id, data });
            }
            if let Payload::CodeSectionEntry(body) = payload {
                bodies.push(body);
            } else {
                module.read_section(payload)?;
            }
        }
        let defined = module.functions.iter_mut().skip(module.imports.len());
        let mut twins = BTreeMap::new();
        for (function, body) in defined.zip(bodies) {
            let opcodes = hash_of_opcodes(&body)?;
            let count = twins.entry(opcodes).or_insert(0);
            function.key = opcodes.wrapping_add(*count);
            *count += 1;
            match is_wanted(function.key) {
                true => read_body(function, &body)?,
                false => function.encoded = Some(body.as_bytes()),
            }
        }
        Ok(module)
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "other sections are copied")]
    fn read_section(&mut self, payload: Payload<'a>) -> Result<()> {
        let without_code = |type_index| Function {
            type_index,
            ..Function::default()
        };
        match payload {
            Payload::TypeSection(types) => {
                for it in types.into_iter_err_on_gc_types() {
                    self.types.push(RoundtripReencoder.func_type(it?)?);
                }
            }
            Payload::ImportSection(imports) => {
                for import in imports.into_imports() {
                    let import = import?;
                    if let TypeRef::Func(type_index) = import.ty {
                        self.imports.push((import.module, import.name));
                        self.functions.push(without_code(type_index));
                    } else if let TypeRef::Global(_) = import.ty {
                        self.constants.push(None);
                    }
                }
            }
            Payload::FunctionSection(types) => {
                for type_index in types {
                    self.functions.push(without_code(type_index?));
                }
            }
            Payload::MemorySection(memories) => {
                for memory in memories {
                    self.memories.push(RoundtripReencoder.memory_type(memory?)?);
                }
            }
            Payload::TableSection(tables) => {
                RoundtripReencoder.parse_table_section(&mut self.tables, tables)?;
            }
            Payload::GlobalSection(globals) => {
                RoundtripReencoder.parse_global_section(&mut self.globals, globals.clone())?;
                for global in globals {
                    let global = global?;
                    let value = constant(&global.init_expr).ok();
                    self.constants.push(value.filter(|_| !global.ty.mutable));
                }
            }
            Payload::ExportSection(exports) => {
                for export in exports {
                    let export = export?;
                    let kind = RoundtripReencoder.export_kind(export.kind)?;
                    self.exports.push((export.name, kind, export.index));
                }
            }
            Payload::ElementSection(elements) => {
                for element in elements {
                    let element = element?;
                    if let ElementKind::Active { offset_expr, .. } = element.kind
                        && let ElementItems::Functions(functions) = element.items
                    {
                        for (slot, function) in (self.first_slot(&offset_expr)?..).zip(functions) {
                            self.slots.insert(slot, function?);
                        }
                    }
                }
            }
            Payload::DataSection(segments) => {
                for segment in segments {
                    let segment = segment?;
                    let DataKind::Active { offset_expr, .. } = segment.kind else {
                        bail!("a passive data segment was not expected");
                    };
                    let address = RoundtripReencoder.const_expr(offset_expr)?;
                    self.data.push((address, segment.data));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// A library has one segment, which starts where the loader says.
    #[expect(clippy::wildcard_enum_match_arm, reason = "`constant` rejects them")]
    fn first_slot(&mut self, offset: &wasmparser::ConstExpr<'_>) -> Result<u32> {
        ensure!(self.table_base.is_none(), "one segment was expected");
        match offset.get_operators_reader().read()? {
            Operator::GlobalGet { global_index } if self.slots.is_empty() => {
                self.table_base = Some(global_index);
                Ok(0)
            }
            _ => constant(offset),
        }
    }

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

    pub fn encode(&self) -> Result<Vec<u8>> {
        let mut output = wasm_encoder::Module::new();
        for section in &self.sections {
            let is = |id: SectionId| section.id == id as u8;
            if is(SectionId::Type) {
                let mut types = TypeSection::new();
                for it in &self.types {
                    types.ty().func_type(it);
                }
                output.section(&types);
            } else if is(SectionId::Function) {
                let mut types = FunctionSection::new();
                for function in &self.functions[self.imports.len()..] {
                    types.function(function.type_index);
                }
                output.section(&types);
            } else if is(SectionId::Table) {
                output.section(&self.tables);
            } else if is(SectionId::Global) {
                output.section(&self.globals);
            } else if is(SectionId::Memory) {
                let mut memories = MemorySection::new();
                for memory in &self.memories {
                    memories.memory(*memory);
                }
                output.section(&memories);
            } else if is(SectionId::Export) {
                let mut exports = ExportSection::new();
                for (name, kind, index) in &self.exports {
                    exports.export(name, *kind, *index);
                }
                output.section(&exports);
            } else if is(SectionId::DataCount) {
                let count = self.data.len().try_into()?;
                output.section(&DataCountSection { count });
            } else if is(SectionId::Code) {
                let (hints, code) = self.encode_code()?;
                // Engines read only the first such section, and a later edit may add its own.
                if !hints.is_empty() {
                    output.section(&hints);
                }
                output.section(&code);
            } else if is(SectionId::Data) {
                let mut data = DataSection::new();
                for (address, bytes) in &self.data {
                    data.active(0, address, bytes.iter().copied());
                }
                output.section(&data);
            } else {
                output.section(section);
            }
        }
        Ok(output.finish())
    }

    /// Encodes the module, and fails where an engine would. Functions that were never decoded are not checked again.
    pub(crate) fn encode_and_validate(&self) -> Result<Vec<u8>> {
        let bytes = self.encode()?;
        let mut validator = Validator::new_with_features(WasmFeatures::all());
        for payload in Parser::new(0).parse_all(&bytes) {
            if let ValidPayload::Func(function, body) = validator.payload(&payload?)?
                && self.functions[function.index as usize].encoded.is_none()
            {
                let mut function = function.into_validator(Default::default());
                function.validate(&body)?;
            }
        }
        Ok(bytes)
    }

    fn encode_code(&self) -> Result<(BranchHints, CodeSection)> {
        let (mut all_hints, mut code) = (BranchHints::new(), CodeSection::new());
        for (index, function) in (0..).zip(&self.functions).skip(self.imports.len()) {
            if let Some(body) = function.encoded {
                code.raw(body);
                continue;
            }
            let locals = function.locals.iter().copied();
            let mut body = wasm_encoder::Function::new_with_locals_types(locals);
            let mut hints = Vec::new();
            for step in &function.code {
                if let Some(is_taken) = step.hint {
                    hints.push(BranchHint {
                        branch_func_offset: body.byte_len().try_into()?,
                        branch_hint_value: is_taken.into(),
                    });
                }
                body.instruction(&step.instruction);
            }
            if !hints.is_empty() {
                all_hints.function_hints(index, hints);
            }
            code.function(&body);
        }
        Ok((all_hints, code))
    }
}

/// Stops at an instruction that the parser does not know, such as one of SIMD.
fn hash_of_opcodes(body: &FunctionBody<'_>) -> Result<u32> {
    let operators = body.get_operators_reader()?.into_iter_with_offsets();
    let opcode = |(_, offset)| body.as_bytes()[(offset - body.range().start) as usize];
    let mut hash = Crc::new();
    hash.update(&Vec::from_iter(operators.map_while(Result::ok).map(opcode)));
    Ok(hash.sum())
}

fn read_body<'a>(function: &mut Function<'a>, body: &FunctionBody<'a>) -> Result<()> {
    for group in body.get_locals_reader()? {
        let (count, kind) = group?;
        let kind = RoundtripReencoder.val_type(kind)?;
        function.locals.extend((0..count).map(|_| kind));
    }
    for operator in body.get_operators_reader()? {
        let instruction = RoundtripReencoder.instruction(operator?)?;
        function.code.push(instruction.into());
    }
    Ok(())
}

fn constant(expression: &wasmparser::ConstExpr<'_>) -> Result<u32> {
    let Operator::I32Const { value } = expression.get_operators_reader().read()? else {
        bail!("a constant address was expected");
    };
    Ok(value.cast_unsigned())
}
