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
mod containers;
mod control;
mod flow;
mod frames;
mod host;
mod imports;
mod inlining;
mod loops;
mod module;
mod names;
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

/// Translates the code object whose `Feedback` is at this address, and hands the module to the host, unless it would
/// gain too little. Tests set `is_probed`, which adds the calls that `host.rs` describes.
#[unsafe(no_mangle)]
extern "C" fn translate(feedback: usize, is_probed: bool) {
    let bytecode = Bytecode::read(feedback);
    let mut translator = Translator::run(&bytecode, Default::default(), is_probed);
    while translator.has_learnt {
        translator = Translator::run(&bytecode, translator.lessons, is_probed);
    }
    let total = translator.gain.max(0).cast_unsigned();
    // Only the paths without code have been observed since an earlier compilation, however rare they are.
    let gain =
        (total.div_ceil(bytecode.observed_ticks().max(1))).max(bytecode.feedback.gain.into());
    if bytecode.feedback.is_forced || gain > 0 {
        host::set_gain(feedback, gain);
        for (site, entry) in translator.flow.entries(&bytecode) {
            host::set_entry(site, entry.into());
        }
        host::install(&module::encode(&translator.code));
    }
}
