//! Components of the dashboard.

pub(crate) mod add_form;
pub(crate) mod audience;
pub(crate) mod busy;
pub(crate) mod code_field;
pub(crate) mod command_form;
pub(crate) mod elements;
pub(crate) mod envelope;
pub(crate) mod field;
pub(crate) mod file_form;
pub(crate) mod form_exports;
pub(crate) mod job_actions;
pub(crate) mod job_panel;
pub(crate) mod kept;
pub(crate) mod new_job;
pub(crate) mod outcome;
pub(crate) mod part;
pub(crate) mod polled;
pub(crate) mod script_form;
pub(crate) mod submission;
pub(crate) mod timeline;
