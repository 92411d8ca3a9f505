//! Black-box test harness that runs real nodes, kills them under load, and verifies their
//! guarantees.
//!
//! It uses only HTTP, SQL and files. It shares no types with the engine or the WAL, so a bug there
//! cannot mask itself here. Verdicts come from checking recorded histories, never from log output.
//!
//! This crate is not a load generator for performance measurements; see `benches/` for that.

mod clock;
pub mod cluster;
mod compat;
mod http;
mod machine;
pub mod prove;

pub use clock::rfc3339;
#[doc(hidden)]
pub use compat::*;
pub use machine::MachineInfo;
