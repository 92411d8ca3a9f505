//! Administrative operations that both a running node and the CLI perform: the control socket,
//! local dead letters, audit logging and dataset discovery.

pub(crate) mod audit_log;
pub(crate) mod control;
pub(crate) mod dead_letters;
pub(crate) mod discovery;
