//! Fetches the log lines of the other nodes, for as long as somebody reads them here.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use hermod_api::{LogLine, LogRing};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

use crate::{
    cluster::{
        peers::{self, PeerNode},
        rpc::{LogCursor, NodeRuntimeRequest, call_peer},
    },
    context::PlatformContext,
};

/// All readers share one round of requests in this time.
const COLLECTION_INTERVAL: Duration = Duration::from_millis(400);

/// How long a round waits for a node. Its remaining lines come with the next one.
const NODE_TIMEOUT: Duration = Duration::from_secs(1);

const PAGE_LINES: usize = 250;

pub(crate) struct ClusterLogs {
    ring: LogRing,
    process: u32,
    collected: Mutex<CollectedLogs>,
}

#[derive(Default)]
struct CollectedLogs {
    at: Option<Instant>,
    cursors: HashMap<String, LogCursor>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ExportedLines {
    lines: Vec<(LogLine, String)>,
    cursor: LogCursor,
}

impl ClusterLogs {
    pub(crate) fn new(ring: LogRing) -> Arc<Self> {
        Arc::new(Self {
            ring,
            process: rand::random(),
            collected: Mutex::default(),
        })
    }

    pub(crate) fn export(&self, cursor: LogCursor) -> ExportedLines {
        let from = if cursor.process == self.process {
            cursor.next
        } else {
            0
        };
        let lines = self.ring.export(from, PAGE_LINES);
        let next = lines.last().map_or(from, |(line, _)| line.sequence + 1);
        ExportedLines {
            lines,
            cursor: LogCursor {
                process: self.process,
                next,
            },
        }
    }

    /// Adds the other nodes' new lines to the ring.
    ///
    /// # Cancel safety
    /// No line is lost or added twice if the future is dropped.
    pub(crate) async fn collect(&self, context: &PlatformContext) {
        let mut collected = self.collected.lock().await;
        if collected
            .at
            .is_some_and(|at| at.elapsed() < COLLECTION_INTERVAL)
        {
            return;
        }

        let peers = peers::all(context).await;
        collected.cursors = peers
            .iter()
            .map(|peer| {
                (
                    peer.name.clone(),
                    collected
                        .cursors
                        .get(&peer.name)
                        .copied()
                        .unwrap_or_default(),
                )
            })
            .collect();
        join_all(collected.cursors.iter_mut().filter_map(|(name, cursor)| {
            let peer = peers.iter().find(|peer| peer.name == *name)?;
            Some(timeout(NODE_TIMEOUT, self.fetch(context, peer, cursor)))
        }))
        .await;
        collected.at = Some(Instant::now());
    }

    async fn fetch(&self, context: &PlatformContext, peer: &PeerNode, cursor: &mut LogCursor) {
        while let Ok(page) =
            call_peer::<ExportedLines>(context, peer, NodeRuntimeRequest::Logs(*cursor)).await
        {
            let is_last = page.lines.len() < PAGE_LINES;
            *cursor = page.cursor;
            self.ring.import(&peer.name, page.lines);
            if is_last {
                break;
            }
        }
    }
}
