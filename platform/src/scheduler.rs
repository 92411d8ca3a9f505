//! Runs each workflow on the right node: the worker and its reconciliation loop, the workflow
//! statuses and backlogs that it reports, and the checks and cleanup that sources need.

mod awaited_owners;
pub(crate) mod backlogs;
pub(crate) mod buffer_choice;
pub(crate) mod cluster_status;
pub(crate) mod deletion;
mod discarded_buffers;
pub(crate) mod edits;
mod former_offsets;
pub(crate) mod former_owners;
pub(crate) mod grpc_sources;
pub(crate) mod handover;
pub(crate) mod ordering;
pub(crate) mod owner_outlook;
pub(crate) mod plans;
pub(crate) mod remote_buffers;
pub(crate) mod resend;
pub(crate) mod resend_job;
pub(crate) mod rotation;
mod source_orders;
pub(crate) mod source_resources;
pub(crate) mod stalled;
pub(crate) mod status;
pub(crate) mod stored_resend_job;
pub(crate) mod stored_tables;
pub(crate) mod unassigned;
pub(crate) mod worker;
