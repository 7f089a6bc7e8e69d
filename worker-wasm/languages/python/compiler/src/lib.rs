//! The translator from a code object and its feedback to a WebAssembly module. `docs/dev/COMPILER.md` describes the
//! design, and the rules that each form of an instruction must follow.
//!
//! It is a module of its own, with its own memory, and keeps nothing between two translations. So it leaves no trace in
//! Python's heap, and a failed assertion only means that the code is interpreted.

mod arithmetic;
mod assembler;
mod attributes;
mod branches;
mod builtins;
mod bytecode;
mod control;
mod flow;
mod host;
mod imports;
mod module;
mod numbers;
mod sequences;
mod stack;
mod state;
mod steps;
mod translator;
mod variables;

#[expect(dead_code, reason = "the fast loop needs more of it")]
#[path = "../../fast-loop/src/cpython.rs"]
mod cpython;
#[expect(dead_code, reason = "the fast loop needs more of it")]
#[path = "../../fast-loop/src/feedback.rs"]
mod feedback;
#[expect(dead_code, reason = "the fast loop needs more of it")]
#[path = "../../fast-loop/src/opcodes.rs"]
mod opcodes;

use bytecode::Bytecode;
use translator::Translator;

/// Translates the code object at the address `code`, and hands the module to the host, unless it would gain too little.
/// Tests set `is_probed`, which compiles any code and adds the calls that `host.rs` describes.
#[unsafe(no_mangle)]
extern "C" fn translate(code: usize, sites: usize, is_recompiled: bool, is_probed: bool) {
    let bytecode = Bytecode::read(code, sites);
    let mut translator = Translator::run(&bytecode, Default::default(), is_probed);
    // The first pass has assumed that no variable is unboxed at the start of a loop.
    while translator.has_unboxed_more {
        translator = Translator::run(&bytecode, translator.unboxed, is_probed);
    }
    if is_probed || translator.estimate.is_worthwhile(is_recompiled) {
        for (site, entry) in translator.flow.entries(&bytecode) {
            host::set_entry(site, entry.into());
        }
        host::install(&module::encode(&translator.code, is_probed));
    }
}
