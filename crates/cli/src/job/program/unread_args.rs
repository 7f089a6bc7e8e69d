//! The check that a JavaScript program reads each `--arg`.
//!
//! The server accepts spare arguments unless they look misspelt, because programs pass whole configurations. Nobody
//! types one for nothing.

use http_api::program_reads::{Use, arguments_use};
use shared::language::Language;

use crate::terminal::failure::Failure;

/// Refuses a `NAME=VALUE` of `pairs` that `code` never reads.
pub(super) fn check(code: &str, pairs: &[String]) -> Result<(), Failure> {
    let (Use::Fields, read) = arguments_use(code, Language::Javascript) else {
        return Ok(());
    };
    let mut names = pairs.iter().filter_map(|it| Some(it.split_once('=')?.0));
    let Some(name) = names.find(|name| !read.contains(*name)) else {
        return Ok(());
    };
    let advice = match read.is_empty() {
        true => format!("it reads no argument, so remove it, or read args.{name}"),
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
