//! The check that a JavaScript program reads each `--arg`.
//!
//! The server accepts spare arguments unless they look misspelt, because programs pass whole configurations. Nobody
//! types one for nothing.

use http_api::program_reads::{Use, arguments_use, is_in_word};
use shared::language::Language;

use crate::terminal::failure::Failure;

/// Refuses a `NAME=VALUE` of `pairs` that `code` never reads.
pub(super) fn check(code: &str, pairs: &[String]) -> Result<(), Failure> {
    let (Use::Fields, read) = arguments_use(code, Language::Javascript) else {
        return Ok(());
    };
    let names = Vec::from_iter(pairs.iter().filter_map(|it| Some(it.split_once('=')?.0)));
    let Some(name) = names.iter().find(|name| !read.contains(**name)) else {
        return Ok(());
    };
    let has_function = code.contains("function") || code.contains("=>");
    let advice = match read.is_empty() {
        // Reading `args` is not enough for `add(a, b)`, whose parameters would still be the item and the job.
        true if has_function && names.iter().all(|it| it.chars().all(is_in_word)) => format!(
            "it reads no argument, and parameters are not filled by name. Remove it, or write the function as \
             `export default (item, {{ args: {{ {} }} }}) => …`",
            names.join(", ")
        ),
        true => format!("it reads no argument, so remove it, or read args[{name:?}]"),
        false => format!("it reads {}", Vec::from_iter(read).join(", ")),
    };
    Err(Failure::usage(format!(
        "The program does not take --arg {name}; {advice}"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn takes(code: &str, name: &str) -> bool {
        check(code, &[format!("{name}=1")]).is_ok()
    }

    #[test]
    fn misspelt_argument_is_refused() {
        for code in [
            "return item * (args.rate ?? 0.25)",
            "return args?.rate + args['other']",
            "return args?.[\"rate\"]",
            "// Takes its args from --arg.\nconst { unit = 'kg', rate = 0.25 } = args",
            "export default (item, job) => { const { rate } = job.args; return rate }",
            "export default (item, { args, units }) => args.rate",
            "export default function (item, { args }) { return args.rate }",
            "export default (item, { args: { rate = 0.25 } }) => rate",
            "export default (item, job) => { const { args } = job; return args.rate }",
        ] {
            assert!(takes(code, "rate") && !takes(code, "rat"), "{code}");
        }
        assert!(!takes("const rate = 0.25; return rate", "rate"));
    }

    #[test]
    fn advice_for_a_function_has_its_whole_signature() {
        let pairs = ["a=2".to_owned(), "b=40".to_owned()];
        let advice = check("export default function add(a, b) { return a + b }", &pairs);
        let advised = "export default (item, { args: { a, b } }) =>";
        assert!(advice.unwrap_err().into_text().contains(advised));
        assert!(check(&format!("{advised} a + b"), &pairs).is_ok());
    }

    #[test]
    fn default_value_is_no_name() {
        let code = "const { rounded = false, unit = kilogram } = args";
        assert!(takes(code, "rounded") && takes(code, "unit"));
        assert!(!takes(code, "false") && !takes(code, "kilogram"));
    }

    #[test]
    fn private_field_is_no_comment() {
        assert!(takes("class Tax {\n  #rate = args.rate;\n}", "rate"));
    }

    #[test]
    fn program_that_passes_its_args_on_takes_any() {
        for code in [
            "return args",
            "return { args }",
            "return model({ ...args }) + args.rate",
            "return args[item.key]",
            "return args['r' + 'at']",
            "const { rate, ...rest } = args",
            "const { rat, box = {}, rate } = args",
            "const options = args",
            "const options = item ? args : {}",
            "export default (item, { args: options }) => options.rat",
        ] {
            assert!(takes(code, "rat"), "{code}");
        }
    }
}
