//! Instructions that make functions. Each generator expression and each `lambda` makes one whenever it is evaluated.
//!
//! CPython also notes a function under its version, but only its own compiler reads that.

use core::ptr::null_mut;

use crate::collector::{check_can_track, track};
use crate::coverage::case;
use crate::cpython::unexported::{BUILTINS_NAME, CALL_FUNCTION, MODULE_NAME};
use crate::cpython::{
    Code, DICT, Dict, DictKeys, FUNCTION, Function, Links, MODULE, Module, NONE, Object, StackRef,
    StrEntry, interpreter,
};
use crate::creation::allocate;
use crate::hash_tables::{entries_of, find_index};
use crate::machine::Machine;
use crate::opcodes::SET_FUNCTION_ATTRIBUTE;
use crate::references::{exactly, require};

/// The arguments of `SET_FUNCTION_ATTRIBUTE`.
const DEFAULTS: usize = 1;
const CLOSURE: usize = 8;

/// Where the last globals have had these names. Most modules have them in the same places.
static mut MODULE_INDEX: usize = 0;
static mut BUILTINS_INDEX: usize = 0;

#[inline(always)]
unsafe fn special_global(
    globals: *mut Dict,
    name: *mut Object,
    index: *mut usize,
) -> Option<*mut Object> {
    let keys = (*globals).keys;
    require((*keys).kind == DictKeys::STRINGS)?;
    let entries = entries_of::<StrEntry>(keys);
    if *index >= (*keys).used_entries || (*entries.add(*index)).key != name {
        *index = case(find_index(globals, name)?);
    }
    Some((*entries.add(*index)).value)
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn make_function(&mut self) -> Option<()> {
        let code = self.top().object().cast::<Code>();
        require((*code).flags & Code::HAS_DOCSTRING == 0)?;
        require((*interpreter()).function_watchers == 0)?;
        let globals = exactly::<Dict>((*self.frame).globals.cast_mut().cast(), DICT)?;
        let (module, builtins) = (
            special_global(globals, MODULE_NAME, &raw mut MODULE_INDEX)?,
            special_global(globals, BUILTINS_NAME, &raw mut BUILTINS_INDEX)?,
        );
        let builtins = match exactly::<Module>(builtins, MODULE) {
            Some(module) => (*module).dict,
            None => exactly::<Dict>(builtins, DICT)?,
        };
        check_can_track(1)?;
        let function = allocate::<Links, Function>(FUNCTION, size_of::<Function>())?;

        let counted = |object: *mut Object| StackRef::new(object).object();
        function.write(Function {
            head: function.cast::<Object>().read(),
            globals: counted(globals.cast()).cast(),
            builtins: counted(builtins.cast_mut().cast()).cast(),
            name: counted((*code).name),
            qualified_name: counted((*code).qualified_name),
            code: self.top().into_object().cast(),
            defaults: null_mut(),
            keyword_defaults: null_mut(),
            closure: null_mut(),
            documentation: NONE,
            dict: null_mut(),
            weak_references: null_mut(),
            module: counted(module),
            annotations: [null_mut(); _],
            call: CALL_FUNCTION,
            version: (*code).version,
        });
        track(function.cast());
        self.replace::<1>(StackRef(function as usize));
        self.advance(1)?;
        self.then(
            SET_FUNCTION_ATTRIBUTE,
            #[inline(always)]
            |it| case(it.set_function_attribute()),
        )
    }

    #[inline(always)]
    pub(crate) unsafe fn set_function_attribute(&mut self) -> Option<()> {
        let [value, reference] = self.operands();
        let function = reference.object().cast::<Function>();
        match self.argument() {
            DEFAULTS => (*function).defaults = case(value.into_object().cast()),
            CLOSURE => (*function).closure = case(value.into_object().cast()),
            _ => return None,
        }
        self.replace::<2>(reference);
        self.advance(1)
    }
}
