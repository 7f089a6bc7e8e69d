//! The viewer for the verified program and arguments of a running job.

use std::rc::Rc;

use shared::ids::JobId;

use crate::page::language::{fill, tr};

/// The number of characters shown until the volunteer asks for the whole text.
const SHOWN: usize = 10_000;

#[derive(Debug)]
pub(super) struct Source {
    job: JobId,
    texts: Option<(Rc<str>, Rc<str>)>,
    is_cut: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SourceView {
    pub(super) title: String,
    pub(super) note: &'static str,
    pub(super) code: Rc<str>,
    pub(super) args: Rc<str>,
    pub(super) has_more: bool,
}

impl Source {
    /// Creates the viewer. `texts` are the code and args, or `None` if the job no longer runs here.
    pub(super) fn new(job: JobId, texts: Option<(String, String)>) -> Self {
        let texts = texts.map(|(code, args)| (code.into(), args.into()));
        Self {
            job,
            texts,
            is_cut: true,
        }
    }

    pub(super) const fn show_all(&mut self) {
        self.is_cut = false;
    }

    pub(super) fn view(&self) -> SourceView {
        let title = fill(tr("Job {}"), &[&self.job]);
        let Some((code, args)) = &self.texts else {
            return SourceView {
                title,
                note: tr("Nothing of this job runs here any more."),
                ..SourceView::default()
            };
        };
        let has_more = self.is_cut && [code, args].iter().any(|text| beginning(text).is_some());
        let shown = |text: &Rc<str>| match beginning(text).filter(|_| self.is_cut) {
            Some(beginning) => beginning.into(),
            None => Rc::clone(text),
        };
        SourceView {
            title,
            note: tr("Exactly as it was checked against the signature, and as it runs."),
            code: shown(code),
            args: shown(args),
            has_more,
        }
    }
}

/// Returns the first [`SHOWN`] characters; `None` if the text is no longer than that.
fn beginning(text: &str) -> Option<&str> {
    let (end, _) = text.char_indices().nth(SHOWN)?;
    text.get(..end)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(code: &str) -> Source {
        let texts = Some((code.to_owned(), "{}".to_owned()));
        Source::new(JobId::from_bytes([1; 16]), texts)
    }

    #[test]
    fn short_source_is_shown_in_full() {
        let view = of("return 1").view();
        assert_eq!((&*view.code, &*view.args), ("return 1", "{}"));
        assert!(!view.has_more);
    }

    #[test]
    fn long_source_is_truncated_until_expanded() {
        let long = "\u{e9}".repeat(SHOWN + 1);
        let mut source = of(&long);
        let view = source.view();
        assert!(view.has_more);
        assert_eq!(view.code.chars().count(), SHOWN);
        source.show_all();
        let view = source.view();
        assert!(!view.has_more);
        assert_eq!(&*view.code, long);
    }

    #[test]
    fn finished_job_shows_no_source() {
        let view = Source::new(JobId::from_bytes([1; 16]), None).view();
        assert!(view.note.contains("any more"));
        assert_eq!(&*view.code, "");
    }
}
