//! What the members of a cluster read: while one of them is still to be upgraded, nothing is written that it would trip over.
//!
//! Whatever is stored for all has a level. Each member says in the store which one it reads, and the lowest holds for all.
//! A member that says nothing is of the first release.
//!
//! | level | what it brings | first written by |
//! |---|---|---|
//! | 1 | | `8c10f7e` |
//! | 2 | keys of sources, sinks and conditions that level 1 lacks, formats of messages, a place in each file of a pattern | 0.2.0 |
//! | 3 | schemas | 0.2.0 |
//! | 4 | programs, branches for errors, tests of workflows, `rate_limit`, lanes of sinks, and every type of node beside `condition`, `filter` and `mapping` | 0.2.0 |
//! | 5 | `keep` | 0.2.0 |
//! | 6 | `allowed_domains` and `ignore_unverified_email` in the setting `oidc`; the buffer type `file_buffer` | the release after `f3fb254` |

mod known;

use std::sync::{PoisonError, RwLock};

/// The level of this program.
pub(super) const NEWEST: u32 = 6;

/// From which level on a member knows today's keys of sources, sinks and conditions.
pub(super) const CONNECTORS: u32 = 2;

/// From which level on a member knows schemas.
const SCHEMAS: u32 = 3;

/// From which level on a member knows programs, and more nodes than `condition`, `filter` and `mapping`.
const NODES: u32 = 4;

/// From which level on a member knows that messages may stay after they were delivered, tags of sources and sinks, and notes.
const KEEPS: u32 = 5;

/// From which level on a member knows the email restrictions of OpenID Connect.
const OIDC_EMAIL_RULES: u32 = 6;

/// From which level on a member knows `file_buffer` as a name of the buffer type `file`.
const FILE_BUFFER_ALIAS: u32 = 6;

/// The level of a member that does not say any.
pub(super) const FIRST: u32 = 1;

/// A member that does not read all that this program writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Behind {
    pub(super) name: String,
    pub(super) level: u32,
    pub(super) version: Option<String>,
}

/// What all members read, as far as is known here.
#[derive(Debug, Default)]
pub(super) struct Reads {
    /// Nothing until the first look.
    behind: RwLock<Option<Vec<Behind>>>,
}

impl Reads {
    /// Returns whether all members are known to read what a level brings.
    pub(super) fn all_read(&self, level: u32) -> bool {
        let behind = self.behind.read().unwrap_or_else(PoisonError::into_inner);
        let behind = behind.as_ref().map(|behind| behind.iter());
        behind.is_some_and(|mut behind| behind.all(|member| member.level >= level))
    }

    /// Returns the member that reads least, if it is known not to read what a level brings.
    fn short_of(&self, level: u32) -> Option<Behind> {
        let behind = self.behind.read().unwrap_or_else(PoisonError::into_inner);
        let behind = behind.as_ref()?.iter();
        let least = behind.min_by_key(|behind| behind.level);
        least.filter(|behind| behind.level < level).cloned()
    }

    /// Notes who is behind, and says so where that has changed.
    pub(super) fn note(&self, found: Vec<Behind>) {
        let mut behind = self.behind.write().unwrap_or_else(PoisonError::into_inner);
        if behind.as_ref() == Some(&found) {
            return;
        }
        if let Some(first) = found.first() {
            tracing::info!(
                member = first.name,
                version = first.version,
                members = found.len(),
                "a member is of an earlier version: what it does not read is not written until it is upgraded"
            );
        } else if behind.is_some() {
            tracing::info!("all members read what this version writes");
        }
        *behind = Some(found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_new_is_written_before_the_members_are_known() {
        let reads = Reads::default();
        assert!(!reads.all_read(FIRST));
        reads.note(Vec::new());
        assert!(reads.all_read(NEWEST));
    }
}
