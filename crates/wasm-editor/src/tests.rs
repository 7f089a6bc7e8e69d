//! Tests on a small library. `dev/e2e/python/` runs the real ones after their edit.

use std::io::{Cursor, Read, Write};

use wasm_encoder::Instruction::*;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use crate::module::{Counts, Module};
use crate::profile::{ModuleProfile, Profile};

const LIBRARY: &str = "package/core.so";

/// A library as Emscripten links it. `run` calls `twice` through the second of its slots.
fn library(imports: &str, factor: u32) -> Vec<u8> {
    wat::parse_str(format!(
        r#"(module
            (type $unary (func (param i32) (result i32)))
            (import "env" "__table_base" (global $table i32))
            (import "env" "__memory_base" (global $memory i32))
            (import "env" "memory" (memory 0))
            (import "env" "__indirect_function_table" (table 0 funcref))
            {imports}
            (func $once (type $unary) (i32.mul (local.get 0) (i32.const 1)))
            (func $twice (type $unary) (i32.mul (local.get 0) (i32.const {factor})))
            (func (export "run") (param i32 i32) (result i32)
                (if (local.get 0) (then (return (i32.const 0))))
                (call_indirect (type $unary) (local.get 0) (local.get 1)))
            (elem (global.get $table) $once $twice)
            (data (global.get $memory) "text"))"#
    ))
    .unwrap()
}

fn profile() -> Profile {
    let library = library("", 2);
    let mut module = Module::parse(&library).unwrap();
    for step in module.functions.iter_mut().flat_map(|it| &mut it.code) {
        let (runs, target) = (100_000 * u32::from(step.is_site()), 1);
        let hits = runs * u32::from(step.is_indirect_call());
        step.counts = Counts { runs, hits, target };
    }
    let libraries = [(LIBRARY.into(), ModuleProfile::of(&module).unwrap())].into();
    let profile = Profile {
        libraries,
        ..Profile::default()
    };
    Profile::decode(&profile.encode().unwrap()).unwrap()
}

fn wheel(library: &[u8]) -> Vec<u8> {
    let record = format!("{LIBRARY},sha256=old,1\npackage/other.so,sha256=kept,5\n");
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (path, content) in [
        ("package-1.dist-info/RECORD", record.as_bytes()),
        (LIBRARY, library),
        ("package/other.so", b"other"),
    ] {
        zip.start_file(path, SimpleFileOptions::default()).unwrap();
        zip.write_all(content).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

fn member(wheel: &[u8], path: &str) -> Vec<u8> {
    let (mut zip, mut bytes) = (ZipArchive::new(Cursor::new(wheel)).unwrap(), Vec::new());
    zip.by_name(path).unwrap().read_to_end(&mut bytes).unwrap();
    bytes
}

#[test]
fn profile_fits_a_build_with_other_indices_and_constants() {
    let rebuilt = library(r#"(import "env" "added" (func))"#, 77);
    let edited = member(&profile().edit_wheel(&wheel(&rebuilt)).unwrap(), LIBRARY);
    let hints = b"metadata.code.branch_hint";
    assert!(edited.windows(hints.len()).any(|it| it == hints));

    let (before, after) = (Module::parse(&rebuilt), Module::parse(&edited));
    let (before, after) = (before.unwrap(), after.unwrap());
    assert_eq!(before.imports, after.imports);
    assert_eq!(before.exports, after.exports);
    let run = &after.functions[after.exported("run").unwrap() as usize];
    // The guess is relative to the library's first slot, and the function in that slot is inlined.
    let guess = [I32Const(1), GlobalGet(0), I32Add, I32Eq];
    run.find_once(&guess).unwrap();
    run.find_once(&[I32Const(77), I32Mul]).unwrap();
}

#[test]
fn edited_wheel_is_reproducible_and_records_its_files() {
    let original = wheel(&library("", 2));
    let edited = profile().edit_wheel(&original).unwrap();
    assert_eq!(edited, profile().edit_wheel(&original).unwrap());
    assert_eq!(member(&edited, "package/other.so"), b"other");
    let record = String::from_utf8(member(&edited, "package-1.dist-info/RECORD")).unwrap();
    let [first, second] = record.lines().collect::<Vec<_>>()[..] else {
        panic!("{record}");
    };
    let size = member(&edited, LIBRARY).len();
    assert!(first.ends_with(&format!(",{size}")) && !first.contains("=old"));
    assert_eq!(second, "package/other.so,sha256=kept,5");
}

#[test]
fn edit_that_an_engine_would_reject_is_an_error() {
    let library = library("", 2);
    let mut module = Module::parse(&library).unwrap();
    module.functions[0].code.insert(0, Drop.into());
    assert!(module.encode_and_validate().is_err());
    assert!(profile().edit_wheel(&wheel(b"not a module")).is_err());
}

#[test]
fn functions_with_handlers_or_tail_calls_are_not_inlined() {
    for body in ["(try_table (nop))", "try nop end", "(return_call $leaf)"] {
        let text = format!("(module (func $leaf) (func $f {body}) (func (call $f)))");
        let bytes = wat::parse_str(text).unwrap();
        let mut module = Module::parse(&bytes).unwrap();
        module.functions[2].code[0].counts.runs = u32::MAX;
        crate::optimise(&mut module);
        assert_eq!(module.functions[2].callees(), [1].into(), "{body}");
    }
}
