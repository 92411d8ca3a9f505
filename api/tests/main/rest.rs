//! The REST API over a store in memory, with a stand-in for the platform.

mod accounts;
mod bodies;
mod catalog;
mod desk;
mod drafts;
mod factor;
mod failed_logins;
mod headers;
mod labels;
mod letters;
mod looking;
mod oidc;
mod operations;
mod platform;
mod proxies;
mod refused;
mod roles;
mod schemas;
mod scopes;
mod setting_secrets;
mod setup;
mod workflows;
