//! Assembles the other modules into running workflows.
//!
//! The [`engine`] starts a workflow by recording a [`takeover`] in the log and building a
//! [`pipeline`], which owns the workflow's tasks until it has shut down. [`browse`] and [`totals`]
//! inspect workflows.

pub(crate) mod browse;
pub(crate) mod cluster_log;
pub(crate) mod engine;
pub(crate) mod options;
pub(crate) mod outcomes;
pub(crate) mod pipeline;
pub(crate) mod resend_job;
mod resend_target;
pub(crate) mod takeover;
pub(crate) mod totals;
pub(crate) mod transition;
