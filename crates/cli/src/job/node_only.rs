//! Errors that mean that an npm package needs Node.js, reworded to name the package.

use super::stack_trace::{PackageFile, Stack};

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

/// Returns the explanation if the error with this `message` and `stack` comes from a package's use of Node.js.
pub(crate) fn explained(message: &str, stack: Option<&str>) -> Option<String> {
    let feature = node_feature(message)?;
    let stack = Stack::parse(message, stack?);
    let (thrower, imported) = (stack.thrown_in()?.package, stack.imported_package()?);
    let subject = match thrower == imported {
        true => "it".to_owned(),
        false => format!("its dependency {thrower}"),
    };
    let module = feature.split('.').next();
    let advice = match POLYFILLS.iter().find(|(name, _)| module == Some(name)) {
        Some((name, package)) => format!("`npm install {package}` provides {name} for browsers"),
        None => "Use a package that supports browsers, or a WASI build of the program".to_owned(),
    };
    Some(format!(
        "The package {imported} needs Node.js, and devices are browsers: {subject} uses `{feature}`{}. {advice}",
        place_in(&stack)
    ))
}

/// Names the package in whose code an error was thrown, and the file, which shows which of its builds was bundled.
pub(crate) fn origin(message: &str, stack: Option<&str>) -> String {
    place_in(&Stack::parse(message, stack.unwrap_or_default()))
}

fn place_in(stack: &Stack<'_>) -> String {
    stack
        .thrown_in()
        .map_or_default(|PackageFile { package, file }| {
            format!(" (in {file} of the package {package}, as resolved for browsers)")
        })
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
        assert!(origin("", Some(package)).starts_with(" (in a.js of the package a,"));
        assert_eq!(origin("", Some(own)), "");
    }
}
