//! Tracks the replicas whose histories conflict with this one's.

use std::{collections::BTreeSet, sync::Mutex};

use crate::{rpc::GroupClient, sync::lock, type_config::GroupMember};

/// The replicas that have reported a conflict, which may have been resolved since.
#[derive(Default)]
pub(crate) struct ConflictSuspects(Mutex<BTreeSet<GroupMember>>);

impl ConflictSuspects {
    pub(crate) fn insert(&self, member: GroupMember) {
        lock(&self.0).insert(member);
    }

    /// Asks each suspect again. Of two replicas that still conflict, returns the one that does not
    /// lead the group, provided that the other does.
    pub(crate) async fn confirm(&self, client: &GroupClient, is_leader: bool) -> Vec<GroupMember> {
        let suspects = lock(&self.0).clone();
        let mut replaced = Vec::new();
        for suspect in suspects {
            match client.probe(suspect).await {
                Ok(response) if response.is_conflicting => {
                    replaced.extend(is_leader.then_some(suspect));
                    replaced.extend(response.is_leader.then_some(client.local));
                }
                // It reports the conflict again on the next contact.
                Ok(_) | Err(_) => {
                    lock(&self.0).remove(&suspect);
                }
            }
        }
        replaced
    }
}
