//! Administrative operations that both a running node and the CLI perform: the control socket,
//! local dead letters, audit logging and dataset discovery.

pub mod audit_log;
pub mod control;
pub mod dead_letters;
pub mod discovery;
