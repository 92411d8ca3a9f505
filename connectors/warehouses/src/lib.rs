//! Connectors for analytical databases.
//!
//! This crate is internal; programs use `hermod-connectors`.

pub mod clickhouse;
