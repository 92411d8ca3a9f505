//! Turns messages into row changes, and those into write steps.

pub(crate) mod apply;
pub(crate) mod change;
pub(crate) mod coalesce;
pub(crate) mod documents;
pub(crate) mod identity;
pub(crate) mod inference;
pub(crate) mod key_change;
mod key_normalization;
pub(crate) mod mapping;
mod payload;
pub(crate) mod rewrite;
pub(crate) mod selection;
pub(crate) mod unmatched;
