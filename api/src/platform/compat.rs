//! The part of `platform` that exists only for programs written against released versions: the
//! [`Platform`] trait, its adapter to the service traits, and former names of public items. New
//! code does not use this module.

mod adapter;
pub(super) mod aliases;
mod released;

pub use released::Platform;
