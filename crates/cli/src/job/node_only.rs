//! Errors that mean that an npm package needs Node.js, reworded to name the package.

/// Globals that only Node.js has.
const GLOBALS: [&str; 5] = ["process", "Buffer", "require", "__dirname", "__filename"];
/// The text after the name of a built-in module's member, in the errors of `project/node_builtin.js`.
const BUILTIN: &str = " is part of Node.js";
/// Built-in modules, and what to install so that a browser version takes their place.
const POLYFILLS: [(&str, &str); 11] = [
    ("assert", "assert"),
    ("buffer", "buffer"),
    ("crypto", "crypto@npm:crypto-browserify"),
    ("events", "events"),
    ("os", "os@npm:os-browserify"),
    ("path", "path@npm:path-browserify"),
    ("querystring", "querystring@npm:querystring-es3"),
    ("stream", "stream@npm:stream-browserify"),
    ("string_decoder", "string_decoder"),
    ("url", "url"),
    ("util", "util"),
];
const NODE_MODULES: &str = "node_modules/";

/// Returns the explanation if the error with this `message` and `stack` comes from a package's use of Node.js.
pub(crate) fn explained(message: &str, stack: Option<&str>) -> Option<String> {
    let used = node_feature(message)?;
    // The stand-ins for built-in modules are frames of their own, and a bundle's helpers are between those of packages.
    let is_generated = |frame: &&str| frame.contains("node:") || frame.contains(".cluster/");
    let frames = stack?.lines().filter(|line| !line.contains(message));
    let frames = Vec::from_iter(frames.filter(|it| !is_generated(it)));
    let packages = Vec::from_iter(frames.iter().copied().map_while(package_of));
    let (inner, last) = (packages.first()?, packages.last()?);
    // A stack that is cut off may end in a helper that only calls back. While modules load, each frame is an importer.
    let is_outermost = packages.len() < frames.len() || stack?.contains("__require");
    let outer = if is_outermost { last } else { inner };
    let subject = match inner == outer {
        true => "it".to_owned(),
        false => format!("its dependency {inner}"),
    };
    let module = used.split('.').next();
    let advice = match POLYFILLS.iter().find(|(name, _)| module == Some(name)) {
        Some((name, package)) => format!("`npm install {package}` provides {name} for browsers"),
        None => "Use a package that supports browsers, or a WASI build of the program".to_owned(),
    };
    Some(format!(
        "The package {outer} needs Node.js, and devices are browsers: {subject} uses `{used}`{}. {advice}",
        origin(stack)
    ))
}

/// Names the package in whose code an error was thrown, and the file, which shows which of its builds was bundled.
pub(crate) fn origin(stack: Option<&str>) -> String {
    let is_frame = |line: &&str| line.trim_start().starts_with("at ") || line.contains('@');
    let mut frames = stack.unwrap_or_default().lines().filter(is_frame);
    let frame = frames.find(|it| {
        !["node:", ".cluster/", "<anonymous>)", "wasm:"]
            .iter()
            .any(|part| it.contains(part))
    });
    let text = frame.and_then(|frame| {
        let (package, file) = (package_of(frame)?, frame.rsplit_once(NODE_MODULES)?.1);
        let file = file[package.len() + 1..].trim_end_matches(')');
        Some(format!(
            " (in {file} of the package {package}, as resolved for browsers)"
        ))
    });
    text.unwrap_or_default()
}

fn node_feature(message: &str) -> Option<&str> {
    // The second form is WebKit's.
    let is_missing = |name: &&str| {
        message.starts_with(&format!("{name} is not defined"))
            || message.starts_with(&format!("Can't find variable: {name}"))
    };
    let builtin = || Some(message.split_once(BUILTIN)?.0);
    let dynamic = || {
        message
            .starts_with("Dynamic require of ")
            .then_some("require")
    };
    GLOBALS
        .into_iter()
        .find(is_missing)
        .or_else(builtin)
        .or_else(dynamic)
}

fn package_of(frame: &str) -> Option<&str> {
    let (_, path) = frame.rsplit_once(NODE_MODULES)?;
    let (end, _) = (path.match_indices('/')).nth(usize::from(path.starts_with('@')))?;
    Some(&path[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_that_uses_node_is_named() {
        let stack = "ReferenceError: process is not defined
            at family (node_modules/sharp/node_modules/@os/libc/index.js)
            at __require2 (.cluster/bundle-1.mjs:23:52)
            at eval (node_modules/sharp/dist/sharp.mjs)
            at main (p.js:2:1)
            at each (node_modules/lodash/each.js)";
        let text = explained("process is not defined", Some(stack)).unwrap();
        assert!(
            text.starts_with("The package sharp needs Node.js"),
            "{text}"
        );
        assert!(
            text.contains("dependency @os/libc uses `process`"),
            "{text}"
        );

        let message = "fs.readFileSync is part of Node.js, and jobs run in browsers";
        let stack = "unavailable@node:node_builtin.js\nread@node_modules/a/a.js";
        let text = explained(message, Some(stack)).unwrap();
        assert!(text.contains("it uses `fs.readFileSync`"), "{text}");
    }

    #[test]
    fn helper_at_the_end_of_a_short_stack_is_not_blamed() {
        let message = "events.once is part of Node.js, and jobs run in browsers";
        let stack = "at load (node_modules/a/a.js)\nat each (node_modules/async/async.js)";
        let text = explained(message, Some(stack)).unwrap();
        assert!(text.starts_with("The package a needs"), "{text}");
        assert!(text.contains("`npm install events`"), "{text}");
    }

    #[test]
    fn other_errors_are_left_alone() {
        let own = "at main (p.js:1:1)\nat each (node_modules/lodash/each.js)";
        assert_eq!(explained("process is not defined", Some(own)), None);
        let package = "at f (node_modules/a/a.js)";
        assert_eq!(explained("window is not defined", Some(package)), None);
        assert!(origin(Some(package)).starts_with(" (in a.js of the package a,"));
        assert_eq!(origin(Some(own)), "");
    }
}
