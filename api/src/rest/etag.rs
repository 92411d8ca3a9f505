//! Entity tags.

use hermod_storage::Revision;

/// Formats a version as an entity tag.
pub(crate) fn etag(version: Revision) -> String {
    format!("\"{version}\"")
}
