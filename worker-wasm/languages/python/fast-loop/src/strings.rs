//! Instructions on strings of ASCII characters.

use crate::coverage::case;
use crate::cpython::{Character, Object, RUNTIME, STR, StackRef, Str};
use crate::creation::new_ascii;
use crate::machine::Machine;
use crate::numbers::index;
use crate::opcodes::units;
use crate::references::{exactly, require};

/// Returns the text of a string that has only ASCII characters.
#[inline(always)]
pub(crate) unsafe fn ascii<'a>(object: *mut Object) -> Option<&'a [u8]> {
    let string = exactly::<Str>(object, STR)?;
    require((*string).state & Str::COMPACT_ASCII == Str::COMPACT_ASCII)?;
    let text = (&raw const (*string).ascii).cast();
    Some(core::slice::from_raw_parts(text, (*string).length))
}

/// Returns the shared string of one ASCII character.
#[inline(always)]
pub(crate) unsafe fn character(code: u8) -> *mut Object {
    let first = (&raw mut (*RUNTIME).characters).cast::<Character>();
    first.add(code.into()).cast()
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn load_character(&mut self) -> Option<()> {
        let [string, at] = self.operands();
        let code = ascii(string.object())?.get(index(at.object())?)?;
        self.load_item(character(*code))
    }

    #[inline(always)]
    pub(crate) unsafe fn concatenate(&mut self) -> Option<()> {
        let [left, right] = self.operands();
        let parts = [ascii(left.object())?, ascii(right.object())?];
        // CPython would return the other string itself.
        require(!parts[0].is_empty() && !parts[1].is_empty())?;
        self.check_release_of_both()?;
        let result = case(new_ascii(parts)?);
        self.release_both();
        self.replace::<2>(StackRef(result as usize));
        self.advance(units::BINARY_OP)
    }
}
