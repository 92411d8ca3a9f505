//! Tags and favorites.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

/// The tags in use, with the number of objects that have each one.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Tags")]
pub struct TagCounts {
    /// The tags of workflows.
    pub workflows: BTreeMap<String, usize>,
    /// The tags of sources.
    pub sources: BTreeMap<String, usize>,
    /// The tags of sinks.
    pub sinks: BTreeMap<String, usize>,
}

/// IDs of the caller's favorites.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Favourites")]
pub struct FavoritesView {
    /// Favorite workflows.
    pub workflows: BTreeSet<String>,
    /// Favorite sources.
    pub sources: BTreeSet<String>,
    /// Favorite sinks.
    pub sinks: BTreeSet<String>,
}
