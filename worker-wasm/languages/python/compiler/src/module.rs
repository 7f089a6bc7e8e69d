//! The module around a compiled function. It needs no feature of WebAssembly but a mutable global, and engines that
//! do not know branch hints skip them.

use wasm_encoder::ValType::I32;
use wasm_encoder::{
    BranchHint, BranchHints, CodeSection, EntityType, ExportKind, ExportSection, Function,
    FunctionSection, GlobalType, ImportSection, MemoryType, Module, TypeSection,
};

use crate::assembler::{Assembler, PARAMETERS};
use crate::imports::IMPORTS;

pub(crate) fn encode(body: &Assembler, is_probed: bool) -> Vec<u8> {
    let (mut types, mut imports) = (TypeSection::new(), ImportSection::new());
    let runtime = IMPORTS.into_iter().map(|it| ("python", it));
    let probe = is_probed.then_some(("tests", ("probe", &[I32][..], I32)));
    for (from, (name, parameters, result)) in runtime.chain(probe) {
        imports.import(from, name, EntityType::Function(types.len()));
        types.ty().function(parameters.iter().copied(), [result]);
    }
    let memory = MemoryType {
        minimum: 0,
        maximum: None,
        memory64: false,
        shared: false,
        page_size_log2: None,
    };
    let countdown = GlobalType {
        val_type: I32,
        mutable: true,
        shared: false,
    };
    imports.import("python", "memory", memory);
    imports.import("python", "pause_countdown", countdown);

    // Each function has the type with its own index.
    let index = types.len();
    types.ty().function([I32; PARAMETERS], [I32]);
    let mut function = Function::new_with_locals_types(body.locals.iter().copied());
    let code_offset = function.byte_len() as u32;
    function.raw(body.bytes.iter().copied());
    let mut hints = BranchHints::new();
    let moved = |hint: &BranchHint| BranchHint {
        branch_func_offset: code_offset + hint.branch_func_offset,
        ..*hint
    };
    hints.function_hints(index, body.hints.iter().map(moved));

    let mut module = Module::new();
    module
        .section(&types)
        .section(&imports)
        .section(FunctionSection::new().function(index))
        .section(ExportSection::new().export("run", ExportKind::Func, index))
        .section(&hints)
        .section(CodeSection::new().function(&function));
    module.finish()
}
