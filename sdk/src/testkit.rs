//! The connector contract test suite, and test server fixtures.
//!
//! A connector provides a driver that can write to or read from the external system, and calls
//! [`check_source`] or [`check_sink`] once. The suite does the rest, and panics with a description
//! of any contract violation.
//!
//! The suite can only verify that the external system persists confirmed writes if the driver can
//! kill and restart it.

mod deadline;
pub mod server;
mod sink;
mod source;

#[doc(hidden)]
pub use crate::compat::testkit::*;
pub use sink::{SinkDriver, TargetEffect, check_sink};
pub use source::{SourceDriver, check_source};
