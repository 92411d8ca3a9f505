//! Building blocks shared by Hermod's connector families.
//!
//! This crate is internal; programs use `hermod-connectors`. It contains no connector.
//!
//! - [`connection`]: TLS, proxies, HTTP clients and background readers; [`http_status`]:
//!   classification of HTTP responses; [`disk`]: file access and its errors.
//! - [`text`]: lines, CSV, keys and templates; [`unreadable`]: payloads that cannot be decoded.
//! - [`offset`] and [`outcome`]: committed offsets and per-message outcomes of transactional sinks;
//!   [`idempotency`]: deduplication settings.
//! - [`value`]: whether a column holds a value; [`shared_targets`]: tables that overwrite each other.
//! - [`schedule`]: cron schedules; [`finding`]: errors as preflight findings.
//! - [`block`] and [`postgres_json`]: conversions of rows that the engine shares.
//! - [`registry`] and [`session`]: what a node needs of the connectors, without depending on them.

pub use hermod_connection as connection;
pub use hermod_formats::internal::{block, value_json as postgres_json};
pub use hermod_formats::value;

pub mod disk;
pub mod finding;
pub mod http_status;
pub mod idempotency;
pub mod offset;
pub mod outcome;
pub mod registry;
pub mod schedule;
pub mod session;
pub mod shared_targets;
pub mod text;
pub mod unreadable;
