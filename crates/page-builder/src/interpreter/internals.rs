//! Exports of the private functions of CPython that `generations.rs` and `sums.rs` in `fast-loop` replace and call.

use anyhow::{Result, ensure};
use wasm_editor::module::Module;
use wasm_encoder::Instruction::Call;

use super::pinned::{COLLECT, SUM};

pub(super) fn export(module: &mut Module<'_>) -> Result<()> {
    module.export("_PyGC_Collect", COLLECT);
    module.export("builtin_sum", SUM);

    // This copy of `sum` goes on with an iterator, whose `__iter__` may be missing or may start it again.
    let get_iterator = module.exported("PyObject_GetIter")?;
    let mut sum = module.functions[SUM as usize].clone();
    let calls =
        Vec::from_iter((sum.code.iter_mut()).filter(|it| it.callee() == Some(get_iterator)));
    ensure!(
        calls.len() == 2,
        "`sum` does not have the two expected calls of PyObject_GetIter"
    );
    for call in calls {
        call.instruction = Call(module.exported("PyObject_SelfIter")?);
    }
    let sum = module.add(sum);
    module.export("sum_of_iterator", sum);
    Ok(())
}
