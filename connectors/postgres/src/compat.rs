//! Everything that exists only for programs written against released versions.

mod methods;
mod sink;

pub use sink::{PostgresSink, PostgresSinkConfig, PostgresSslMode};
