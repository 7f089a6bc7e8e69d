//! The writing of a module as bytes.

use anyhow::Result;
use wasm_encoder::{
    BranchHint, BranchHints, CodeSection, DataCountSection, DataSection, ExportSection,
    FunctionSection, MemorySection, SectionId, TypeSection,
};
use wasmparser::{Parser, ValidPayload, Validator, WasmFeatures};

use super::Module;

impl Module<'_> {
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
