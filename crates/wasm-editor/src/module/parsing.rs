//! The reading of a module from its bytes.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use flate2::Crc;
use wasm_encoder::RawSection;
use wasm_encoder::reencode::{Reencode, RoundtripReencoder};
use wasmparser::{
    DataKind, ElementItems, ElementKind, FunctionBody, Operator, Parser, Payload, TypeRef,
};

use super::{Function, Module};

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
