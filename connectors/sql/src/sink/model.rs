//! Settings, and the descriptions of tables, values, statements and errors that all layers share.

pub mod alteration;
pub mod block;
pub mod config;
pub mod configured;
pub mod error;
pub mod history;
pub mod replica;
pub mod step;
pub mod table;
pub mod value;
