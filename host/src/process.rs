//! Process-wide concerns: shutdown signals, configuration reloads, protected files and variables,
//! and telemetry export.

pub mod protection;
pub mod reload;
pub mod signals;
pub mod telemetry;
