//! Nodes, and what waits on their disks.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The cluster as one node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Cluster {
    /// The node that says so.
    pub node: String,
    /// The leader's name, if one is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The term, where the store has terms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// Whether a write would be taken now.
    pub writable: bool,
    /// How many more nodes may be lost.
    pub survives: u32,
    /// Its members.
    pub members: Vec<Member>,
}

impl Cluster {
    /// A voter that has been silent for this long does not count towards the quorum.
    pub const HEARD_MAX: Duration = Duration::from_millis(1_500);

    /// Returns whether a majority of the voters was heard lately.
    pub fn hears_majority(&self) -> bool {
        self.reachable_voters() > self.voters() / 2
    }

    /// Returns whether the store is a Raft group that accepts no change because too few of its voters are reachable.
    pub fn is_quorum_lost(&self) -> bool {
        self.term.is_some() && !self.writable && !self.hears_majority()
    }

    /// Says in words how many losses the cluster survives, or that its quorum is lost.
    pub fn outlook(&self) -> String {
        if self.is_quorum_lost() {
            let cause = match self.voters() {
                0 => "this node has not joined a cluster yet".to_owned(),
                voters => format!(
                    "this node reaches {} of {voters} voters, and {} are needed",
                    self.reachable_voters(),
                    voters / 2 + 1
                ),
            };
            return format!(
                "Quorum lost: {cause}. Nothing can be changed, and workflows stop when their leases expire."
            );
        }
        match (self.voters(), self.survives) {
            (0, _) => "The nodes share a database: how many losses it survives is the database's affair.".to_owned(),
            (1, _) => "Survives no loss: one node alone decides, and nothing can be changed while it is away.".to_owned(),
            (voters, 0) => format!(
                "Survives no further loss: if one of the {voters} voters is lost, nothing can be changed until it is back."
            ),
            (voters, 1) => format!("Survives 1 more loss of {voters} voters."),
            (voters, more) => format!("Survives {more} more losses of {voters} voters."),
        }
    }

    /// Says what would make it survive more, or as much with less.
    pub fn advice(&self) -> Option<String> {
        if self.is_quorum_lost() {
            return Some(
                "Start the missing voters, or restore the network to them. If they are gone for good, stop this node and run `hermod cluster recover`.".to_owned(),
            );
        }
        let voters = self.voters();
        if voters == 0 || !voters.is_multiple_of(2) {
            return None;
        }
        let learner = self.members.iter().find(|member| !member.voter);
        let more = learner.map_or_else(
            || "let a node join".to_owned(),
            |learner| {
                format!(
                    "give one more a vote (`hermod cluster promote {}`)",
                    learner.name
                )
            },
        );
        Some(format!(
            "{voters} voters survive no more losses than {} would: {more}, or remove one.",
            voters - 1
        ))
    }

    fn reachable_voters(&self) -> usize {
        let is_recent = |ago: u64| Duration::from_millis(ago) < Self::HEARD_MAX;
        let is_reachable =
            |member: &&Member| member.voter && member.heard_ms_ago.is_some_and(is_recent);
        self.members.iter().filter(is_reachable).count()
    }

    fn voters(&self) -> usize {
        self.members.iter().filter(|member| member.voter).count()
    }
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Member {
    /// Its name.
    pub name: String,
    /// Its id, as sixteen hexadecimal digits.
    pub id: String,
    /// Where other nodes reach it.
    pub address: String,
    /// `leader`, `follower`, `learner`, `candidate` or `client`.
    pub role: String,
    /// Whether it has a vote.
    pub voter: bool,
    /// How long ago it was last heard of; absent where nobody knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_ms_ago: Option<u64>,
    /// Version of its program; absent where nobody knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The disk that holds its log; absent where nobody knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskSpace>,
}

/// Room of a disk, as its node last said.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DiskSpace {
    /// Size of the file system, in bytes.
    pub total_bytes: u64,
    /// What is free for Hermod, in bytes.
    pub free_bytes: u64,
}

/// A stream of level `durable` on a disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Backlog {
    /// Of which workflow.
    pub workflow: String,
    /// Its name.
    pub stream: String,
    /// The node whose disk holds it.
    pub node: String,
    /// Messages in it as last reported; absent where nobody knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    /// When that was reported, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_ms: Option<u64>,
    /// Whether its node is away or has been overtaken.
    pub stranded: bool,
    /// Whether it was declared lost.
    pub barred: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(voters: usize, learners: usize, survives: u32) -> Cluster {
        let member = |at: usize| Member {
            name: format!("n{at}"),
            id: format!("{at:016x}"),
            address: String::new(),
            role: String::new(),
            voter: at < voters,
            heard_ms_ago: None,
            version: None,
            disk: None,
        };
        Cluster {
            node: "n0".to_owned(),
            leader: None,
            term: None,
            writable: true,
            survives,
            members: (0..voters + learners).map(member).collect(),
        }
    }

    #[test]
    fn a_lost_quorum_is_told_from_an_election() {
        let mut cluster = cluster(3, 1, 0);
        (cluster.term, cluster.writable) = (Some(2), false);
        for (member, ago) in cluster.members.iter_mut().zip([0, 9_000, 9_000, 0]) {
            member.heard_ms_ago = Some(ago);
        }
        let outlook = cluster.outlook();
        assert!(
            outlook.starts_with("Quorum lost: this node reaches 1 of 3 voters"),
            "{outlook}"
        );
        assert!(cluster.advice().unwrap().contains("hermod cluster recover"));
        cluster.members[1].heard_ms_ago = Some(0);
        assert!(!cluster.is_quorum_lost());
    }

    #[test]
    fn it_is_said_how_many_losses_are_survived_and_that_an_even_number_of_voters_is_none_the_better()
     {
        for (voters, survives, outlook, has_advice) in [
            (0, 0, "the database's affair", false),
            (1, 0, "Survives no loss", false),
            (2, 0, "Survives no further loss", true),
            (3, 1, "Survives 1 more loss of 3 voters.", false),
            (4, 1, "Survives 1 more loss of 4 voters.", true),
            (5, 2, "Survives 2 more losses of 5 voters.", false),
        ] {
            let cluster = cluster(voters, 0, survives);
            assert!(cluster.outlook().contains(outlook), "{}", cluster.outlook());
            assert_eq!(cluster.advice().is_some(), has_advice, "{voters}");
        }
        let advice = cluster(2, 1, 0).advice().unwrap();
        assert!(advice.contains("hermod cluster promote n2"), "{advice}");
    }
}
