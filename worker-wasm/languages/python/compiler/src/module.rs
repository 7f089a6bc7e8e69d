//! The module around a compiled function. It needs no feature of WebAssembly but a mutable global, and engines that
//! do not know branch hints skip them.

use wasm_encoder::ValType::I32;
use wasm_encoder::{
    BranchHint, BranchHints, CodeSection, EntityType, ExportKind, ExportSection, Function,
    FunctionSection, GlobalType, ImportSection, MemoryType, Module, RefType, TableType,
    TypeSection,
};

use crate::assembler::{Assembler, PARAMETERS, local};
use crate::feedback::StackBudget;
use crate::imports::Import;

/// The index of the type of compiled functions.
pub(crate) const COMPILED: u32 = 0;

pub(crate) fn encode(body: &Assembler) -> Vec<u8> {
    let (mut types, mut imports) = (TypeSection::new(), ImportSection::new());
    types.ty().function([I32; PARAMETERS], [I32]);
    for import in Import::take_used() {
        let from = if import == Import::PROBE {
            "tests"
        } else {
            "python"
        };
        let name = format!("compiled_{}", import.name);
        imports.import(from, &name, EntityType::Function(types.len()));
        types
            .ty()
            .function(import.parameters.iter().copied(), [import.result]);
    }
    let index = imports.len();
    let table = TableType {
        element_type: RefType::FUNCREF,
        table64: false,
        minimum: 0,
        maximum: None,
        shared: false,
    };
    imports.import("python", "compiled_functions", table);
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

    let mut function = Function::new_with_locals_types(body.locals.iter().copied());
    let mut start = function.instructions();
    start
        .local_get(local::BUDGET)
        .i32_const(StackBudget::change(body.stack_bytes()));
    start.i32_add().local_set(local::BUDGET);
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
        .section(FunctionSection::new().function(COMPILED))
        .section(ExportSection::new().export("run", ExportKind::Func, index))
        .section(&hints)
        .section(CodeSection::new().function(&function));
    module.finish()
}
