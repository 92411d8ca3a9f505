//! Editions: the set of defaults that a workflow document is written against.
//!
//! The edition belongs to the workflow. A file states it at its top level, and the metadata store keeps
//! it in the workflow's own document. Its [`defaults`] are filled in whenever the plan is built and are
//! never stored, so they do not depend on when or where a source or sink was first saved.

pub(crate) mod defaults;
mod delivery;

use std::{fmt, str::FromStr};

use hermod_model::document::BundleRef;
use hermod_sdk::ConfigProblem;
use serde_json::{Map, Value};

use crate::plan::SafetyChecks;

/// The key that holds the edition, in a bundle and in a workflow.
pub(super) const KEY: &str = "edition";

const TOP_LEVEL_POINTER: &str = "/edition";
const WORKFLOW_POINTER: &str = "/workflow/edition";

/// The edition of a workflow document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Edition(u8);

/// A value that names no edition of this version.
#[derive(Debug, thiserror::Error)]
#[error(
    "must be a whole number from {} to {}; a later edition needs a newer version of Hermod",
    Edition::FIRST,
    Edition::LATEST
)]
pub struct UnknownEdition;

impl Edition {
    /// The edition of a document that states none.
    pub const FIRST: Self = Self(1);
    /// The edition that new documents are written in.
    pub const LATEST: Self = Self(3);

    /// Returns all editions, in order.
    pub fn all() -> impl DoubleEndedIterator<Item = Self> {
        (Self::FIRST.0..=Self::LATEST.0).map(Self)
    }

    /// Returns the number that documents state.
    pub fn number(self) -> u8 {
        self.0
    }

    /// Returns the edition of a `{workflow, sources, sinks}` bundle.
    ///
    /// # Errors
    /// Fails if the edition is unknown, or if the bundle and its workflow disagree.
    pub fn of(bundle: &Value) -> Result<Self, ConfigProblem> {
        Ok(Self::stated_in(bundle)?.unwrap_or(Self::FIRST))
    }

    /// Returns the edition of a stored workflow. One that this version does not know is a later one.
    pub fn of_workflow(workflow: &Map<String, Value>) -> Self {
        Self::read(workflow.get(KEY), WORKFLOW_POINTER)
            .map_or(Self::LATEST, |stated| stated.unwrap_or(Self::FIRST))
    }

    /// Returns whether sources that pull get the cluster buffer as push sources do, and are
    /// acknowledged from it.
    pub fn replicates_every_source(self) -> bool {
        self >= Self(3)
    }

    /// Returns whether a workflow with a queue acknowledges its source from the log, with any buffer.
    pub fn acknowledges_queues_from_log(self) -> bool {
        self >= Self(3)
    }

    /// Returns whether the sources and sinks that a workflow's file defines belong to that workflow.
    pub fn owns_inline_parts(self) -> bool {
        self >= Self(3)
    }

    /// Returns whether a SQL sink heals a target that has gone back, unless it is told not to.
    pub(super) fn heals_targets(self) -> bool {
        self >= Self(3)
    }

    /// Moves a bundle's edition into its workflow, where it is stored.
    ///
    /// # Errors
    /// Fails like [`of`](Self::of), and if the bundle has an edition but no workflow.
    pub fn move_into_workflow(bundle: &mut Value) -> Result<(), ConfigProblem> {
        if let Some(edition) = Self::stated_in(bundle)? {
            let Some(workflow) = BundleRef::workflow_mut(bundle) else {
                return Err(ConfigProblem {
                    pointer: TOP_LEVEL_POINTER.to_owned(),
                    message: "needs a workflow; sources and sinks take the edition of the workflow that uses them".to_owned(),
                });
            };
            workflow.insert(KEY.to_owned(), edition.0.into());
        }

        if let Value::Object(members) = bundle {
            members.shift_remove(KEY);
        }
        Ok(())
    }

    /// Moves a workflow's edition to the top of its bundle, where files have it.
    pub fn move_to_top_level(bundle: &mut Value) {
        if let Some(workflow) = BundleRef::workflow_mut(bundle)
            && let Some(edition) = workflow.shift_remove(KEY)
            && let Value::Object(members) = bundle
        {
            members.shift_insert(0, KEY.to_owned(), edition);
        }
    }

    /// Gives a workflow that states no edition the one of the version that it replaces.
    pub fn inherit(workflow: &mut Map<String, Value>, stored: &Map<String, Value>) {
        if workflow.get(KEY).is_none_or(Value::is_null)
            && let Some(edition) = stored.get(KEY)
        {
            workflow.insert(KEY.to_owned(), edition.clone());
        }
    }

    /// Returns whether sinks that make independent requests are ordered per key by default, and a
    /// message that keeps failing becomes a dead letter.
    pub(super) fn delivers_per_key(self) -> bool {
        self > Self::FIRST
    }

    /// Returns whether a failing key holds up as few others as possible.
    pub fn isolates_keys(self) -> bool {
        self >= Self(3)
    }

    pub(super) fn checks(self) -> SafetyChecks {
        if self > Self::FIRST {
            SafetyChecks::Strict
        } else {
            SafetyChecks::Lenient
        }
    }

    fn stated_in(bundle: &Value) -> Result<Option<Self>, ConfigProblem> {
        let top_level = Self::read(bundle.pointer(TOP_LEVEL_POINTER), TOP_LEVEL_POINTER)?;
        let nested = Self::read(bundle.pointer(WORKFLOW_POINTER), WORKFLOW_POINTER)?;
        match (top_level, nested) {
            (Some(top_level), Some(nested)) if top_level != nested => Err(ConfigProblem {
                pointer: WORKFLOW_POINTER.to_owned(),
                message: format!("conflicts with `edition: {top_level}` at the top level"),
            }),
            _ => Ok(top_level.or(nested)),
        }
    }

    fn read(stated: Option<&Value>, pointer: &str) -> Result<Option<Self>, ConfigProblem> {
        let edition: Result<Self, UnknownEdition> = match stated {
            None | Some(Value::Null) => return Ok(None),
            Some(Value::String(text)) => text.parse(),
            Some(other) => other.to_string().parse(),
        };
        edition.map(Some).map_err(|error| ConfigProblem {
            pointer: pointer.to_owned(),
            message: error.to_string(),
        })
    }
}

impl FromStr for Edition {
    type Err = UnknownEdition;

    fn from_str(text: &str) -> Result<Self, UnknownEdition> {
        text.trim()
            .parse()
            .ok()
            .map(Self)
            .filter(|edition| (Self::FIRST..=Self::LATEST).contains(edition))
            .ok_or(UnknownEdition)
    }
}

impl fmt::Display for Edition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
