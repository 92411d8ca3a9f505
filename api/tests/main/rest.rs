//! Tests of the REST API, with an in-memory store and a mock platform.

mod accounts;
mod bodies;
mod catalog;
mod dead_letters;
mod drafts;
mod failed_logins;
mod harness;
mod headers;
mod labels;
mod memory;
mod oidc;
mod operations;
mod platform;
mod proxies;
mod roles;
mod rollback;
mod schemas;
mod scopes;
mod security;
mod setting_secrets;
mod setup;
mod tap_and_trace;
mod two_factor;
mod workflows;
