//! Validates a workflow definition, `{workflow, sources, sinks}`, and turns it into a plan.
//!
//! All errors are reported together, each with its JSON pointer. Go Hermod keys that do not affect
//! data are kept with a warning, keys for unimplemented features are rejected, and any other
//! unknown key is an error.
//!
//! A definition can also be tried without running it: with one message ([`dry_run`]), or with the
//! tests that it contains ([`workflow_tests`]).

pub(crate) mod connection;
pub(crate) mod connector;
mod definition;
mod delivery;
mod dry_run;
pub(crate) mod edition;
mod editor_schema;
mod graph;
mod group;
mod healing;
mod hidden_errors;
mod idempotency;
mod keys;
mod lanes;
mod lookup_source;
mod notes;
mod pitfalls;
mod preview;
pub(crate) mod queue;
pub(crate) mod retention;
mod row_steps;
mod schema;
pub(crate) mod short_form;
mod verification;
mod workflow;
mod workflow_tests;

pub use definition::check;
pub use dry_run::{DryRunOutput, DryRunStep, DryRunTrace, trace};
pub use editor_schema::{document_schema, workflow_schema};
pub use row_steps::RowSteps;
pub use verification::VerificationSchedule;
pub use workflow_tests::{TestOutcome, WorkflowTestResults, run_tests};

#[cfg(test)]
pub(crate) mod tests;
