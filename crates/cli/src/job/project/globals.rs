//! Node's globals in a bundle: which of them its sources need, and the esbuild options that define those.
//!
//! Libraries test for these globals to detect Node, and then take paths that need an operating system. So a global is
//! defined only if a source uses it without such a test.

/// Stand for values that differ between the sources of a bundle, until [`with_locations`] fills them in.
const DIRNAME: &str = "__cluster_dirname";
const FILENAME: &str = "__cluster_filename";
const URL: &str = "__cluster_url";
/// The members of `process` that packages get, although `typeof process` stays `undefined` for them.
const PROCESS_MEMBERS: &str = "arch argv browser cwd emitWarning exit hrtime memoryUsage nextTick off on once pid platform \
    removeListener stderr stdout title uptime version versions";
/// The `@__PURE__` annotations let esbuild drop a definition that the bundle does not use.
const BUFFER: &str = "export const Buffer = /* @__PURE__ */ (() => require('buffer').Buffer)();\n";
const PROCESS: &str = "export const __process = /* @__PURE__ */ (() => require('process'))();\n";
const VARIABLES: &str = "export const __variables = /* @__PURE__ */ (() => globalThis.__clusterMisses?.variables({}) ?? {})();\n";
const IMMEDIATE: &str = "export const { setImmediate, clearImmediate } = require('timers');\n";

/// The globals that the sources of a bundle need.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Globals {
    pub(super) buffer: bool,
    own_process: bool,
    package_process: bool,
    immediate: bool,
    dirname: bool,
    filename: bool,
}

impl Globals {
    /// Adds the needs of a source file, which is the user's if `is_own`.
    pub(super) fn add(&mut self, code: &str, is_own: bool) {
        let needs = |name: &str, is_use: fn(&str) -> bool| {
            let in_name = |it: char| it.is_alphanumeric() || "_$.".contains(it);
            let mut uses = code.match_indices(name);
            uses.any(|(at, _)| !code[..at].ends_with(in_name) && is_use(&code[at + name.len()..]))
                && (is_own || !code.contains(&format!("typeof {name}")))
        };
        let is_member = |rest: &str| {
            let member = rest.strip_prefix('.').unwrap_or_default();
            (PROCESS_MEMBERS.split(' ')).any(|it| member.starts_with(it))
        };
        self.buffer |= needs("Buffer", |rest| {
            let member = rest.strip_prefix('.').unwrap_or_default();
            rest.starts_with('(') || member.starts_with(char::is_alphabetic)
        });
        self.own_process |= is_own && needs("process", is_member);
        self.package_process |= needs("process", is_member);
        self.immediate |= needs("setImmediate", |rest| rest.starts_with('('));
        self.dirname |= needs("__dirname", |_| true);
        self.filename |= needs("__filename", |_| true);
    }

    pub(super) const fn need_polyfills(&self) -> bool {
        self.buffer || self.package_process
    }

    /// Returns the module that esbuild injects.
    pub(super) fn module(&self) -> String {
        let parts = [
            (true, VARIABLES),
            (self.buffer, BUFFER),
            (self.package_process, PROCESS),
            (self.immediate, IMMEDIATE),
        ];
        String::from_iter(parts.iter().filter(|it| it.0).map(|it| it.1))
    }

    /// Returns the values of esbuild's `--define` for a function.
    pub(super) fn definitions(&self) -> Vec<String> {
        let mut all = location_definitions(self.dirname, self.filename);
        if self.own_process {
            all.push("process=__process".to_owned());
        } else if self.package_process {
            let members = PROCESS_MEMBERS.split(' ');
            all.extend(members.map(|it| format!("process.{it}=__process.{it}")));
        }
        all
    }

    /// The same for a script, whose other globals are real ones.
    pub(super) fn script_definitions(&self) -> Vec<String> {
        let mut all = location_definitions(self.dirname, self.filename);
        all.push(format!("import.meta.url={URL}"));
        all
    }
}

fn location_definitions(dirname: bool, filename: bool) -> Vec<String> {
    let names = [
        (true, "import.meta.dirname", DIRNAME),
        (true, "import.meta.filename", FILENAME),
        (dirname, "__dirname", DIRNAME),
        (filename, "__filename", FILENAME),
    ];
    let needed = names.iter().filter(|it| it.0);
    Vec::from_iter(needed.map(|(_, name, mark)| format!("{name}={mark}")))
}

/// Gives each source in the bundle `code` its own path. `directory` is that of the program on a device, and `name_of`
/// names the source that an esbuild comment announces.
pub(super) fn with_locations(
    code: &str,
    directory: &str,
    name_of: impl Fn(&str) -> Option<String>,
) -> String {
    let (mut filled, mut source) = (String::with_capacity(code.len()), String::new());
    for line in code.split_inclusive('\n') {
        if let Some(name) = line.trim().strip_prefix("// ").and_then(&name_of) {
            source = name;
        }
        if ![DIRNAME, FILENAME, URL].iter().any(|it| line.contains(it)) {
            filled.push_str(line);
            continue;
        }
        let package = source.find("node_modules/").map(|at| &source[at..]);
        let path = match package {
            Some(path) => format!("/{path}"),
            None => crate::job::device_path::resolve(directory, &source),
        };
        let quoted = |text: &str| serde_json::json!(text).to_string();
        let url = match package {
            Some(_) => "import.meta.url".to_owned(),
            None => format!("new URL({}, 'file:///').href", quoted(&path)),
        };
        let parent = crate::job::device_path::parent(&path);
        let line = line.replace(DIRNAME, &quoted(parent));
        filled.push_str(&line.replace(FILENAME, &quoted(&path)).replace(URL, &url));
    }
    filled
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_package_that_tests_for_a_global_does_not_get_it() {
        let needs = |code, is_own| {
            let mut globals = Globals::default();
            globals.add(code, is_own);
            globals != Globals::default()
        };
        for code in ["Buffer.from(a)", "new Buffer(3)", "process.nextTick(f)"] {
            assert!(needs(code, false), "{code}");
        }
        let tested = "typeof Buffer === 'function' && Buffer.from(a)";
        assert!(needs(tested, true) && !needs(tested, false));
        for code in ["ArrayBuffer.isView(a)", "process.env.A", "// a Buffer. It"] {
            assert!(!needs(code, true), "{code}");
        }
    }
}
