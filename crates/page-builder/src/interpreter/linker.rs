//! Static linking of the compiled crate `fast-loop` into Pyodide's module.
//!
//! The crate imports from four modules: `pyodide` has Pyodide's exports, `unexported` others of its functions, `replaced`
//! the former code of a function that the crate exports as `replacement_NAME`, and `linker` single instructions that
//! Rust cannot express. What it exports as `compiled_NAME` is for the compiler, and Pyodide exports that too.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context, Result, bail, ensure};
use wasm_editor::module::{Module, aligned, steps};
use wasm_encoder::Instruction::{self, *};
use wasm_encoder::{BlockType, ExportKind, FuncType, ValType};

use super::pinned::{self, locals};

/// `PARAMETERS` in the compiler's `assembler.rs`.
const COMPILED_PARAMETERS: usize = 5;
/// The opcode that fails for a null, and keeps an exception that is already set.
const GET_LEN: i32 = 18;

/// Indices of functions in the linked module.
pub(super) struct Linked<'a> {
    /// CPython's bytecode interpreter.
    pub(super) interpreter: u32,
    /// The crate's exports.
    exports: BTreeMap<&'a str, u32>,
}

impl Linked<'_> {
    pub(super) fn function(&self, name: &str) -> Result<u32> {
        let index = self.exports.get(name).copied();
        index.with_context(|| format!("fast-loop does not export {name}"))
    }
}

/// Links `library`, whose data must lie in `memory`, and makes the interpreter call its loop.
pub(super) fn link<'a>(
    module: &mut Module<'a>,
    library: &'a [u8],
    memory: Range<u32>,
) -> Result<Linked<'a>> {
    let library = Module::parse(library)?;
    let end = library.addresses().find(|(name, _)| *name == "__data_end");
    ensure!(
        end.is_some_and(|(_, end)| end <= memory.end),
        "the data of fast-loop does not fit into {memory:?}"
    );
    module.data.extend_from_slice(&library.data);
    let interpreter = interpreter(module)?;

    // What a call of each of the library's functions becomes.
    let mut calls = Vec::new();
    for (from, name) in &library.imports {
        calls.push(resolve(module, from, name)?);
    }
    let defined = &library.functions[library.imports.len()..];
    let first = module.functions.len() as u32;
    calls.extend((first..).take(defined.len()).map(Call));
    for function in defined {
        let mut function = function.clone();
        function.type_index = module.add_type(&library.types[function.type_index as usize]);
        for step in &mut function.code {
            step.instruction = relocate(&step.instruction, &calls, module)?;
        }
        module.add(function);
    }

    let mut exports = BTreeMap::new();
    for (name, kind, index) in &library.exports {
        if *kind == ExportKind::Func {
            let index = first + index - library.imports.len() as u32;
            if let Some(replaced) = name.strip_prefix("replacement_") {
                let replaced = replaceable(module, replaced)? as usize;
                module.functions[replaced] = module.functions[index as usize].clone();
            } else if name.starts_with("compiled_") {
                module.export(name, index);
            }
            exports.insert(*name, index);
        }
    }
    let linked = Linked {
        interpreter,
        exports,
    };
    let fast_loop = linked.function("fast_loop")?;
    // What runs apart from the loop must stay there.
    for callee in module.functions[fast_loop as usize].callees() {
        module.functions[callee as usize].prevent_inlining();
    }
    call_before_dispatch(module, linked.interpreter, fast_loop)?;
    Ok(linked)
}

fn replaceable(module: &Module<'_>, name: &str) -> Result<u32> {
    match name {
        "code_dealloc" => Ok(module.slots[&pinned::FREE_CODE_SLOT]),
        "gen_iternext" => Ok(module.slots[&pinned::NEXT_OF_GENERATOR_SLOT]),
        "_PyFunction_Vectorcall" => Ok(module.slots[&pinned::CALL_FUNCTION_SLOT]),
        _ => module.exported(name),
    }
}

fn resolve<'a>(module: &mut Module<'a>, from: &str, name: &str) -> Result<Instruction<'a>> {
    Ok(match (from, name) {
        ("pyodide", _) => Call(module.exported(name)?),
        ("unexported", "genrand_uint32") => Call(pinned::NEXT_RANDOM_WORD),
        ("unexported", "call_through_trampoline") => Call(pinned::TRAMPOLINE),
        ("replaced", _) => {
            let former = module.functions[replaceable(module, name)? as usize].clone();
            Call(module.add(former))
        }
        ("linker", "get_pause_countdown") => GlobalGet(module.exported("pause_countdown")?),
        ("linker", "set_pause_countdown") => GlobalSet(module.exported("pause_countdown")?),
        ("linker", "get_evaluation_boundary") => GlobalGet(module.exported("stack_evalBoundary")?),
        ("linker", "f64_sqrt") => F64Sqrt,
        ("linker", "get_stack_pointer") => GlobalGet(module.exported("__stack_pointer")?),
        ("linker", "set_stack_pointer") => GlobalSet(module.exported("__stack_pointer")?),
        ("linker", "call_compiled") => {
            let table = module.exported("compiled_functions")?;
            indirect_call(module, COMPILED_PARAMETERS, table)
        }
        ("linker", _) if let Some(count) = name.strip_prefix("call_slot_") => {
            indirect_call(module, count.parse()?, 0)
        }
        _ => bail!("fast-loop imports {from}.{name}, which is unknown"),
    })
}

/// Returns a call of a function that takes so many words, and returns one.
fn indirect_call<'a>(module: &mut Module<'a>, words: usize, table_index: u32) -> Instruction<'a> {
    let signature = FuncType::new(vec![ValType::I32; words], [ValType::I32]);
    CallIndirect {
        type_index: module.add_type(&signature),
        table_index,
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "few instructions have an index"
)]
fn relocate<'a>(
    instruction: &Instruction<'a>,
    calls: &[Instruction<'a>],
    module: &Module<'_>,
) -> Result<Instruction<'a>> {
    Ok(match instruction {
        Call(index) => calls[*index as usize].clone(),
        // Its only mutable global is the stack pointer.
        GlobalGet(_) => GlobalGet(module.exported("__stack_pointer")?),
        GlobalSet(_) => GlobalSet(module.exported("__stack_pointer")?),
        CallIndirect { .. }
        | Block(BlockType::FunctionType(_))
        | Loop(BlockType::FunctionType(_))
        | If(BlockType::FunctionType(_)) => bail!("fast-loop must not use {instruction:?}"),
        other => other.clone(),
    })
}

/// Finds the function behind the wrapper of `pauses.rs`.
fn interpreter(module: &Module<'_>) -> Result<u32> {
    let wrapper = &module.functions[module.exported(pinned::EVALUATE)? as usize];
    let callee = wrapper.code.iter().find_map(|step| step.callee());
    callee.context("the interpreter has no pauses")
}

/// Makes the interpreter run the loop before it dispatches on an opcode.
fn call_before_dispatch(module: &mut Module<'_>, interpreter: u32, fast_loop: u32) -> Result<()> {
    let code = &mut module.functions[interpreter as usize].code;
    let is_dispatch = |it: &Instruction<'_>| matches!(it, BrTable(cases, _) if cases.len() > 200);
    let table = code.iter().position(|step| is_dispatch(&step.instruction));
    let start = table.context("the interpreter has no dispatch")? - pinned::INDEX_INSTRUCTIONS;
    let at = |offset| aligned(offset, 1);
    #[rustfmt::skip]
    let call = steps([
        // After `EXTENDED_ARG`, and under a tracer, the variables differ from the instruction in memory.
        LocalGet(locals::OPCODE), I32Const(0xff), I32And,
        LocalGet(locals::ARGUMENT), I32Const(8), I32Shl, I32Or,
        LocalGet(locals::NEXT_INSTRUCTION), I32Load16U(at(0)), I32Eq,
        If(BlockType::Empty),
        LocalGet(locals::THREAD), LocalGet(locals::FRAME), LocalGet(locals::NEXT_INSTRUCTION), LocalGet(locals::STACK_END),
        Call(fast_loop), LocalTee(locals::NEXT_INSTRUCTION),
        // An odd address says that compiled code has raised at the instruction before it.
        I32Const(1), I32And, If(BlockType::Result(ValType::I32)),
        LocalGet(locals::NEXT_INSTRUCTION), I32Const(1), I32Sub, LocalSet(locals::NEXT_INSTRUCTION), I32Const(GET_LEN),
        Else, LocalGet(locals::NEXT_INSTRUCTION), I32Load16U(at(0)), End,
        LocalTee(locals::OPCODE),
        I32Const(8), I32ShrU, LocalSet(locals::ARGUMENT),
        LocalGet(locals::THREAD), I32Load(at(pinned::CURRENT_FRAME)), LocalTee(locals::FRAME),
        I32Load(at(pinned::STACK_END)), LocalSet(locals::STACK_END),
        End,
    ]);
    code.splice(start..start, call);
    Ok(())
}
