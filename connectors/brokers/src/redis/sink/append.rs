//! Appends the entries of one batch, and follows a cluster's redirections.

use hermod_sdk::{ConnectorError, RecordOutcome, Text};

use super::{
    entries::{RedisEntryBatch, RedisEntryEncoder},
    placement::StreamPlacement,
};
use crate::redis::{
    entry::unexpected_reply,
    error::RedisErrorReply,
    nodes::{RedisNode, RedisNodes},
    protocol::RespValue,
    replication::WriteEffect,
    topology::REDIRECTS_MAX,
};

const OPERATION: &str = "appending to streams";

/// The state of one write.
pub(super) struct StreamAppender<'a> {
    pub(super) nodes: &'a mut RedisNodes,
    pub(super) encoder: &'a RedisEntryEncoder,
    /// Whether duplicates are looked up before the entries are added.
    pub(super) checks_first: bool,
    /// One for each message of the batch.
    pub(super) outcomes: &'a mut [RecordOutcome],
    pub(super) duplicates: &'a mut Vec<Text>,
}

impl StreamAppender<'_> {
    /// Appends entries whose streams are in one slot.
    pub(super) async fn append(
        &mut self,
        mut entries: RedisEntryBatch<'_>,
    ) -> Result<(), ConnectorError> {
        let mut route = self.nodes.route(entries.stream(0));
        let mut redirects = 0;
        while let Err(refusal) = self
            .try_at(&StreamPlacement::at(route), &mut entries)
            .await?
        {
            if matches!(&*refusal.code, "ASK" | "TRYAGAIN") {
                return self.append_in_migration(entries).await;
            }

            match self
                .nodes
                .follow(entries.stream(0), route, &refusal)
                .await?
            {
                Some(next) if redirects < REDIRECTS_MAX => route = next,
                _ => return Err(refusal.to_error(OPERATION)),
            }
            redirects += 1;
        }
        Ok(())
    }

    /// Appends to each stream separately, because some may have moved already.
    async fn append_in_migration(
        &mut self,
        entries: RedisEntryBatch<'_>,
    ) -> Result<(), ConnectorError> {
        for mut entries in entries.split_by(|stream| stream) {
            for redirects in 0..=REDIRECTS_MAX {
                let placement =
                    StreamPlacement::in_migration(self.nodes, self.encoder, entries.stream(0))
                        .await?;
                let Err(refusal) = self.try_at(&placement, &mut entries).await? else {
                    break;
                };

                let has_moved = matches!(&*refusal.code, "MOVED" | "ASK" | "TRYAGAIN");
                if !has_moved || redirects == REDIRECTS_MAX {
                    return Err(refusal.to_error(OPERATION));
                }
            }
        }
        Ok(())
    }

    /// Runs one transaction. The inner error is the reply of a node that has added nothing.
    async fn try_at(
        &mut self,
        placement: &StreamPlacement,
        entries: &mut RedisEntryBatch<'_>,
    ) -> Result<Result<(), RedisErrorReply>, ConnectorError> {
        let stream = entries.stream(0).to_owned();
        let node = self.nodes.node(placement.route);
        check_permissions(node, self.encoder, &stream).await?;

        if self.checks_first
            && let Some(query) = entries.duplicate_query(placement)
        {
            let repeated = match node
                .connection
                .try_query(query, "checking for duplicates")
                .await?
            {
                Ok(reply) => parse_indexes(&reply)?,
                Err(refusal) => return Ok(Err(refusal)),
            };
            self.duplicates.extend(entries.ids_at(&repeated));
            entries.remove_duplicates(&repeated);

            // I3: the replicas may lack the entries that an earlier attempt has added.
            if !repeated.is_empty() {
                let probe = self.encoder.permission_probe(&stream).unwrap_or_default();
                node.unconfirmed = Some(WriteEffect::Unchanged { probe });
            }
        }
        if entries.is_empty() {
            return Ok(Ok(()));
        }

        let mut replies = node
            .connection
            .pipeline(entries.transaction(placement), OPERATION)
            .await?;
        let results = match replies.pop().ok_or_else(unexpected_reply)? {
            Ok(RespValue::Array(results)) => results,
            Ok(_) => return Err(unexpected_reply()),
            // The transaction was aborted. The first command that failed to queue has the reason.
            Err(aborted) => {
                let first = replies.into_iter().find_map(Result::err);
                return Ok(Err(first.unwrap_or(aborted)));
            }
        };

        // `XADD` replies with the ID of its entry.
        if results
            .iter()
            .any(|result| matches!(result, RespValue::Text(_)))
        {
            node.unconfirmed = Some(WriteEffect::Changed);
        }
        self.record(entries, &results).map(Ok)
    }

    /// Takes the results of a transaction: one for each entry, and then that of the script.
    fn record(
        &mut self,
        entries: &RedisEntryBatch<'_>,
        results: &[RespValue],
    ) -> Result<(), ConnectorError> {
        match results.get(entries.len()) {
            Some(RespValue::Error(refusal)) => {
                tracing::warn!(%refusal, "entries were added but not recorded for deduplication, so duplicates of them \
                 will not be detected");
            }
            Some(reply @ RespValue::Array(_)) => {
                self.duplicates
                    .extend(entries.ids_at(&parse_indexes(reply)?));
            }
            _ => {}
        }

        for (entry, (message, result)) in entries.batch_indexes().zip(results).enumerate() {
            let RespValue::Error(refusal) = result else {
                continue;
            };
            let error = refusal.to_error(&format!("appending to `{}`", entries.stream(entry)));

            // With a templated stream name, a key of the wrong type affects only the messages
            // routed to it. Any other error also applies to all later messages.
            if refusal.code != "WRONGTYPE" || self.encoder.route.is_fixed() {
                return Err(error);
            }
            self.outcomes[message] = RecordOutcome::Rejected {
                reason: error.report(),
            };
        }
        Ok(())
    }
}

/// I3: checks permissions up front. Failing after the entries were added would duplicate them on
/// every retry.
pub(super) async fn check_permissions(
    node: &mut RedisNode,
    encoder: &RedisEntryEncoder,
    stream: &str,
) -> Result<(), ConnectorError> {
    const OPERATION: &str = "recording message IDs for deduplication";

    if !node.is_probed
        && let Some(commands) = encoder.permission_probe(stream)
    {
        let replies = node.connection.pipeline(commands, OPERATION).await?;
        match replies.into_iter().find_map(Result::err) {
            Some(reply) if reply.code == "NOPERM" => return Err(reply.to_error(OPERATION)),
            // The write reports any other problem.
            reply => node.is_probed = reply.is_none(),
        }
    }
    Ok(())
}

/// Parses a reply that is an array of indexes.
fn parse_indexes(reply: &RespValue) -> Result<Vec<usize>, ConnectorError> {
    let indexes = reply.as_array().ok_or_else(unexpected_reply)?;
    let index = |value: &RespValue| match value {
        RespValue::Int(index) => usize::try_from(*index).map_err(|_| unexpected_reply()),
        _ => Err(unexpected_reply()),
    };
    indexes.iter().map(index).collect()
}
