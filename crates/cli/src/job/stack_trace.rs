//! The stack of an error in a bundled JavaScript program, by the owners of its frames.

/// Parts of frames that belong to no one's code: stand-ins for Node's modules, the bundle's helpers, the engine's
/// built-ins, and WebAssembly.
const RUNTIME_MARKS: [&str; 4] = ["node:", ".cluster/", "(<anonymous>)", "wasm:"];
/// The bundle's helper that loads a module.
const LOADER: &str = "__require";

#[derive(Debug, Clone, Copy)]
pub(super) struct PackageFile<'a> {
    pub(super) package: &'a str,
    /// The path within the package, with the position if the frame has one.
    pub(super) file: &'a str,
}

#[derive(Debug)]
pub(super) struct Stack<'a> {
    /// The frames of packages, from the one that has thrown up to the program's own code.
    packages: Vec<PackageFile<'a>>,
    /// Whether the program has imported the last of them. Engines keep only about ten frames, so a stack may instead
    /// end in a helper that only calls back.
    ends_at_import: bool,
}

impl<'a> Stack<'a> {
    pub(super) fn parse(message: &str, text: &'a str) -> Self {
        // V8 repeats the message, and writes `at f (file)`. The other engines write `f@file`.
        let is_message = |line: &str| !message.is_empty() && line.contains(message);
        let is_frame = |line: &str| line.trim_start().starts_with("at ") || line.contains('@');
        let is_runtime = |line: &str| RUNTIME_MARKS.iter().any(|mark| line.contains(mark));
        let frames = text
            .lines()
            .filter(|it| is_frame(it) && !is_message(it) && !is_runtime(it));
        let owners = Vec::from_iter(frames.map(package_file));
        let packages = Vec::from_iter(owners.iter().copied().map_while(|it| it));
        let reaches_program = packages.len() < owners.len();
        Self {
            packages,
            // While modules load, each frame is an importer.
            ends_at_import: reaches_program || text.contains(LOADER),
        }
    }

    /// Returns `None` if the program's own code has thrown the error.
    pub(super) fn thrown_in(&self) -> Option<PackageFile<'a>> {
        self.packages.first().copied()
    }

    /// Returns the package through which the program has reached the error, as far as the stack shows that.
    pub(super) fn imported_package(&self) -> Option<&'a str> {
        let frame = match self.ends_at_import {
            true => self.packages.last(),
            false => self.packages.first(),
        };
        Some(frame?.package)
    }
}

fn package_file(frame: &str) -> Option<PackageFile<'_>> {
    let (_, path) = frame.trim_end_matches(')').rsplit_once("node_modules/")?;
    let scopes = usize::from(path.starts_with('@'));
    let (slash, _) = path.match_indices('/').nth(scopes)?;
    Some(PackageFile {
        package: &path[..slash],
        file: &path[slash + 1..],
    })
}
