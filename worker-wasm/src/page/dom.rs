//! Rendering of a view into the DOM. Only changes are applied, so screen readers announce nothing twice.

use wasm_bindgen::JsCast;
use web_sys::{Document, Element, HtmlButtonElement, HtmlElement};

use super::language::tr;
use super::source::SourceView;
use super::state::view::{JobLine, View};

/// The `name` attributes of a job's buttons.
pub(super) const SHOW: &str = "show";
pub(super) const REFUSE: &str = "refuse";

/// The document, and the view that was last rendered into it.
pub(super) struct Dom {
    document: Document,
    shown: View,
}

impl Dom {
    pub(super) fn new(document: Document) -> Self {
        Self {
            document,
            shown: View::default(),
        }
    }

    pub(super) fn element(&self, id: &str) -> Option<Element> {
        self.document.get_element_by_id(id)
    }

    /// Moves the keyboard focus. Used when the focused element disappears.
    pub(super) fn focus(&self, id: &str) {
        if let Some(element) = self.element(id) {
            // A page that cannot move the focus still works.
            let _ = element.unchecked_into::<HtmlElement>().focus();
        }
    }

    pub(super) fn show(&mut self, view: View) {
        let old = std::mem::replace(&mut self.shown, view);
        let new = &self.shown;
        if let Some(body) = self.document.body() {
            for (name, old, new) in [
                ("data-state", old.state, new.state),
                ("data-cause", old.cause, new.cause),
            ] {
                if old != new {
                    set_attribute(&body, name, new);
                }
            }
        }
        if (&old.headline, &old.done) != (&new.headline, &new.done) {
            self.set_text(
                "dark-status",
                &format!("{} \u{b7} {}", new.headline, new.done),
            );
        }
        if old.title != new.title {
            self.document.set_title(&new.title);
        }
        if old.chart != new.chart
            && let Some(chart) = self.element("chart")
        {
            set_attribute(&chart, "points", &new.chart);
        }
        for (id, old, new) in [
            ("headline", old.headline.as_str(), new.headline.as_str()),
            ("explanation", &old.explanation, &new.explanation),
            ("countdown", &old.countdown, &new.countdown),
            ("dead-link", &old.dead_link, &new.dead_link),
            ("no-jit", old.no_jit, new.no_jit),
            ("abandoned-load", &old.abandoned_load, &new.abandoned_load),
            ("self-test", &old.self_test, &new.self_test),
            ("fingerprint", &old.fingerprint, &new.fingerprint),
            ("start", old.start_label, new.start_label),
            ("again", old.again_label, new.again_label),
            ("done-count", &old.done, &new.done),
            ("running-count", &old.running, &new.running),
            ("waiting-count", &old.waiting, &new.waiting),
            ("unconfirmed", &old.unconfirmed, &new.unconfirmed),
            ("slots", &old.slots, &new.slots),
            ("cores", &old.cores, &new.cores),
            ("thanks", &old.thanks, &new.thanks),
            ("given-name", &old.given_name, &new.given_name),
            ("uptime", &old.uptime, &new.uptime),
            ("traffic", &old.traffic, &new.traffic),
            ("chart-text", &old.chart_text, &new.chart_text),
            ("resume", old.resume_label, new.resume_label),
            ("computing-time", &old.computing_time, &new.computing_time),
            ("data-limit-text", &old.data_limit, &new.data_limit),
            ("device", &old.device, &new.device),
            ("ended-job", &old.ended_job, &new.ended_job),
            ("ended-text", old.ended, new.ended),
        ] {
            if old != new {
                self.set_text(id, new);
            }
        }
        self.set_hidden("consent", !new.is_consent_shown);
        self.set_hidden("work", !new.is_work_shown);
        self.set_hidden("invite", !new.is_invite_asked);
        self.set_hidden("again", new.again_label.is_empty());
        self.set_hidden("leave", !new.can_leave);
        self.set_hidden("finish", !new.can_finish);
        self.set_hidden("pause", !new.can_pause);
        self.set_hidden("resume", new.resume_label.is_empty());
        self.set_hidden("stop", !new.can_stop);
        self.set_hidden("name-choice", !new.given_name.is_empty());
        self.set_hidden("data-limit", new.data_limit.is_empty());
        self.set_hidden("haunted", !new.has_runaway_code);
        self.set_hidden("settings", !new.are_settings_shown);
        self.set_hidden("current", !new.can_leave);
        self.set_hidden("no-jobs", !new.jobs.is_empty());
        self.set_hidden("refused", new.rejections.is_empty());
        if let Some(start) = self.element("start") {
            let start: HtmlButtonElement = start.unchecked_into();
            if start.disabled() == new.can_start {
                start.set_disabled(!new.can_start);
            }
        }
        if old.rejections != new.rejections {
            self.set_lines("refusals", &new.rejections);
        }
        if old.jobs != new.jobs {
            self.show_jobs(&old.jobs, &new.jobs);
        }
        if old.source != new.source {
            self.show_source(new.source.as_ref());
        }
    }

    /// Makes the next view build the job list again.
    pub(super) fn clear_jobs(&mut self) {
        self.shown.jobs.clear();
        self.set_text("jobs", "");
    }

    /// Makes an element the first child of another.
    pub(super) fn move_into(&self, id: &str, parent: &str) {
        if let Some((element, parent)) = self.element(id).zip(self.element(parent)) {
            // If this fails, the element works where it is.
            let _ = parent.prepend_with_node_1(&element);
        }
    }

    /// Updates the job list in place, so that no button is replaced while it is being pressed or has the focus.
    fn show_jobs(&self, old: &[JobLine], new: &[JobLine]) {
        let is_gone = |line: &&JobLine| new.iter().all(|it| it.job != line.job);
        for line in old.iter().filter(is_gone) {
            if let Some(item) = self
                .element(&text_of(line))
                .and_then(|it| it.parent_element())
            {
                item.remove();
            }
        }
        for line in new {
            match old.iter().find(|it| it.job == line.job) {
                None => self.add_job(line),
                Some(old) if old.text != line.text => self.set_text(&text_of(line), &line.text),
                Some(_) => {}
            }
            self.set_text(&progress_of(line), &line.progress);
        }
    }

    fn add_job(&self, line: &JobLine) {
        let list = self.element("jobs");
        let Some(item) = list.and_then(|list| self.add(&list, "li", "")) else {
            return;
        };
        let text_id = text_of(line);
        if let Some(text) = self.add(&item, "span", &line.text) {
            set_attribute(&text, "id", &text_id);
            set_attribute(&text, "dir", "auto");
        }
        if let Some(progress) = self.add(&item, "span", "") {
            set_attribute(&progress, "id", &progress_of(line));
        }
        for (name, label) in [(SHOW, tr("View program")), (REFUSE, tr("Refuse this job"))] {
            if let Some(button) = self.add(&item, "button", label) {
                set_attribute(&button, "type", "button");
                set_attribute(&button, "name", name);
                set_attribute(&button, "value", &line.job.to_string());
                set_attribute(&button, "aria-describedby", &text_id);
            }
        }
    }

    fn show_source(&self, source: Option<&SourceView>) {
        self.set_hidden("source", source.is_none());
        let view = source.cloned().unwrap_or_default();
        self.set_text("source-title", &view.title);
        self.set_text("source-note", view.note);
        self.set_text("source-code", &view.code);
        self.set_text("source-args", &view.args);
        self.set_hidden("source-all", !view.has_more);
    }

    fn add(&self, parent: &Element, kind: &str, text: &str) -> Option<Element> {
        let element = self.document.create_element(kind).ok()?;
        element.set_text_content(Some(text));
        parent.append_child(&element).ok()?;
        Some(element)
    }

    pub(super) fn set_text(&self, id: &str, text: &str) {
        if let Some(element) = self.element(id) {
            element.set_text_content(Some(text));
        }
    }

    pub(super) fn set_hidden(&self, id: &str, is_hidden: bool) {
        if let Some(element) = self.element(id) {
            let element: HtmlElement = element.unchecked_into();
            if element.hidden() != is_hidden {
                element.set_hidden(is_hidden);
            }
        }
    }

    fn set_lines(&self, id: &str, lines: &[String]) {
        let Some(list) = self.element(id) else {
            return;
        };
        list.set_text_content(None);
        for line in lines {
            // A failure only loses this line.
            let _ = self.add(&list, "li", line);
        }
    }
}

/// Returns the id of the element with a job's text.
fn text_of(line: &JobLine) -> String {
    format!("job-{}", line.job)
}

fn progress_of(line: &JobLine) -> String {
    format!("progress-{}", line.job)
}

fn set_attribute(element: &Element, name: &str, value: &str) {
    // If this fails, the page still works.
    let _ = element.set_attribute(name, value);
}
