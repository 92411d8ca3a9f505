//! Compares the tables that a workflow reads with their copies while both are being written (I12).
//!
//! A table is compared in key ranges, by checksum. A row that does not match is only a *suspect*,
//! because a change may be in flight. It becomes a *difference* once the sink has repeatedly caught
//! up with the source, and one of its columns has not come to match. A row that can be neither
//! cleared nor shown to differ makes its table inconclusive.
//!
//! This crate depends on no connector: it reads through the traits of [`hermod_sdk::scan`].
//!
//! # Source layout
//!
//! Each module uses only those listed before it.
//!
//! | Module | Contents |
//! |---|---|
//! | `report` | A verification and its results, as stored and served |
//! | `interruption` | Why the comparison of a table stops early |
//! | `value` | The canonical form of values, which is the same for every database |
//! | `pace` | The size of key ranges, and throttling |
//! | `pipeline` | The running workflow, and waiting for a sink to catch up |
//! | `pair` | A source table with its target: columns, expected rows, and reading both |
//! | `settle` | Telling differences from changes in flight |
//! | `access` | Taking turns at the databases, so that the waits of tables overlap |
//! | `run` | Comparing and repairing the tables of a workflow, with checkpoints |

mod access;
mod interruption;
mod pace;
mod pair;
mod pipeline;
mod report;
mod run;
mod settle;
mod value;

pub use pipeline::{DeliveryStatus, Pipeline, PipelineStatus};
pub use report::{
    ColumnDifference, DifferenceKind, ResumePoint, RowDifference, SharedVerification,
    TableComparison, TableOutcome, UncheckedColumn, Verification, VerificationOptions,
    VerificationOutcome, VerificationState,
};
pub use run::verify;
