//! Restricts which host resources a workflow can access (I10).
//!
//! A node installs its [`ProtectedResources`] once. Every connector calls [`check_path`] before it
//! opens a file named in its configuration, and [`Secret::resolve`](crate::Secret::resolve) does
//! the same for secret references. An application that embeds the engine installs nothing and is
//! unrestricted.

mod network;
mod protected;
mod real_path;
mod resource;

pub use network::{AddressClass, allow_link_local_names, resolve_host};
#[expect(
    clippy::module_name_repetitions,
    reason = "plain `File` would be confused with `std::fs::File`"
)]
pub use protected::FileAccess;
pub use protected::{ProtectedResources, check_path, check_variable};
pub use real_path::real_path;
pub use resource::{ExternalResource, ResourceUse, embedded_resources};
