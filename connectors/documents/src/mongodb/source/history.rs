//! Checks that a deployment has the history that a position was taken from (I12).
//!
//! The server accepts any resume point if its oplog begins with the replica set's initiation, and
//! does not notice that it was set back to a backup. Three kinds of evidence show either, and none
//! of them is affected by a restart, an election, a new member or a new address:
//!
//! - The [identity](DeploymentIdentity) of the replica set and of its primary.
//! - The oplog at the position, if the user may read it.
//! - The last change that the source has read, which must still be in the change stream.
//!
//! Source: `CollectionScan::assertTsHasNotFallenOff` in the MongoDB server.

use bson::{RawDocument, RawDocumentBuf, Timestamp, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind};
use serde::{Deserialize, Serialize};

use crate::mongodb::{
    client::MongodbClient,
    error::{MongodbCommandError, get_number},
};

/// Why the changes after a position cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HistoryBreak {
    /// The oplog has dropped them.
    Expired,
    /// The deployment was restored, rebuilt or exchanged for another.
    Replaced,
}

/// What a replica set reveals about itself. A sharded cluster reveals neither part.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeploymentIdentity {
    /// The ID from its initiation, which only the `clusterMonitor` role may read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    set: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    primary: Option<ElectedPrimary>,
}

/// Terms only grow, and in each of them at most one server process is the primary.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ElectedPrimary {
    term: i64,
    process: String,
    /// The time of its latest write that a majority had, in seconds since the Unix epoch.
    committed: u32,
}

impl ElectedPrimary {
    fn from_hello(hello: &RawDocument) -> Option<Self> {
        let last_write = hello.get_document("lastWrite").ok()?;
        let term = get_number(last_write.get_document("opTime").ok()?, "t")?;
        let committed = last_write.get_document("majorityOpTime").ok()?;
        let version = hello.get_document("topologyVersion").ok()?;

        let primary = Self {
            term,
            process: version.get_object_id("processId").ok()?.to_hex(),
            committed: committed.get_timestamp("ts").ok()?.time,
        };
        (get_number(hello, "isWritablePrimary") == Some(1)).then_some(primary)
    }
}

impl DeploymentIdentity {
    pub(super) async fn read(client: &MongodbClient) -> Result<Self, ConnectorError> {
        let hello = ask(client, "admin", rawdoc! {"hello": 1}).await?;
        let config = ask(client, "admin", rawdoc! {"replSetGetConfig": 1}).await?;
        let set = config.and_then(|response| {
            let settings = response
                .get_document("config")
                .ok()?
                .get_document("settings")
                .ok()?;
            Some(settings.get_object_id("replicaSetId").ok()?.to_hex())
        });
        Ok(Self {
            set,
            primary: hello.and_then(|hello| ElectedPrimary::from_hello(&hello)),
        })
    }

    /// Returns whether this cannot be a later state of the same deployment.
    ///
    /// # Errors
    /// `Unavailable` for what may be a former primary that has yet to step down.
    pub(super) fn contradicts(&self, earlier: &Self) -> Result<bool, ConnectorError> {
        if self.set.is_some() && earlier.set.is_some() && self.set != earlier.set {
            return Ok(true);
        }
        let (Some(now), Some(then)) = (&self.primary, &earlier.primary) else {
            return Ok(false);
        };
        if now.term < then.term && now.committed <= then.committed {
            let message =
                "the server is the primary of an earlier election than the source has seen";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        Ok(now.term < then.term || (now.term == then.term && now.process != then.process))
    }

    /// Takes over what a later identity knows.
    pub(super) fn update(&mut self, later: Self) {
        self.set = later.set.or(self.set.take());
        self.primary = later.primary.or(self.primary.take());
    }
}

/// Looks for the time of a resume token in the oplog. Finds no break if the user may not read it.
pub(super) async fn check_oplog(
    client: &MongodbClient,
    time: Timestamp,
) -> Result<Option<HistoryBreak>, ConnectorError> {
    let is_later = |entry: &OplogEntry| entry.time > time;
    if let Some(oldest) = first_entry(client, RawDocumentBuf::new())
        .await?
        .filter(is_later)
    {
        return Ok(Some(match &*oldest.message {
            "initiating set" => HistoryBreak::Replaced,
            _ => HistoryBreak::Expired,
        }));
    }

    // A token has the time of an entry or, for a new stream, the tick after one. A server that was
    // set back lacks that entry, and continues with its own election.
    let tick_before = Timestamp {
        increment: time.increment.saturating_sub(1),
        ..time
    };
    let next = first_entry(client, rawdoc! {"ts": {"$gte": tick_before}}).await?;
    let is_set_back = next.is_some_and(|next| is_later(&next) && next.message == "new primary");
    Ok(is_set_back.then_some(HistoryBreak::Replaced))
}

struct OplogEntry {
    time: Timestamp,
    /// The text of a no-op entry. Empty for all others.
    message: String,
}

async fn first_entry(
    client: &MongodbClient,
    filter: RawDocumentBuf,
) -> Result<Option<OplogEntry>, ConnectorError> {
    let command = rawdoc! {
        "find": "oplog.rs",
        "filter": filter,
        "limit": 1,
        "singleBatch": true,
        "projection": {"ts": 1, "message": {"$cond": [{"$eq": ["$op", "n"]}, "$o.msg", ""]}},
    };
    let response = ask(client, "local", command).await?;
    Ok(response.and_then(|response| {
        let batch = response
            .get_document("cursor")
            .ok()?
            .get_array("firstBatch")
            .ok()?;
        let entry = batch.get_document(0).ok()?;
        Some(OplogEntry {
            time: entry.get_timestamp("ts").ok()?,
            message: entry.get_str("message").unwrap_or_default().to_owned(),
        })
    }))
}

/// Runs a command on a replica set. Returns `None` if the server or the user's roles do not allow it.
async fn ask(
    client: &MongodbClient,
    database: &str,
    command: RawDocumentBuf,
) -> Result<Option<RawDocumentBuf>, ConnectorError> {
    if client.server_info.replica_set.is_none() {
        return Ok(None);
    }
    match client.run_command_in(database, command).await {
        Ok(response) => Ok(Some(response)),
        Err(MongodbCommandError::Server(error)) if !error.is_transient() => Ok(None),
        Err(failure) => Err(failure.into_connector_error("checking the server's history")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn primary(term: i64, process: &str, committed: u32) -> DeploymentIdentity {
        DeploymentIdentity {
            set: None,
            primary: Some(ElectedPrimary {
                term,
                process: process.to_owned(),
                committed,
            }),
        }
    }

    #[test]
    fn i12_only_an_impossible_election_shows_another_deployment() {
        let earlier = primary(5, "a", 100);
        for (later, expected) in [
            (primary(5, "a", 200), Some(false)),
            (primary(6, "b", 200), Some(false)),
            (DeploymentIdentity::default(), Some(false)),
            (primary(5, "b", 200), Some(true)),
            (primary(1, "b", 200), Some(true)),
            (primary(4, "b", 90), None),
        ] {
            assert_eq!(later.contradicts(&earlier).ok(), expected, "{later:?}");
        }
    }
}
