//! Dead letters across all nodes.

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_api::platform::{
    DeadLetterActionResult, DeadLetterJob, DeadLetterJobOptions, DeadLetterQuery,
    DeadLetterSelection, DeadLetterService, NodeResponseStatus, PlatformError, PlatformErrorKind,
    extended,
};
use hermod_host::admin::dead_letters::{
    self, LocalDeadLetterRequest, NodeCauseGroups, NodeDeadLetterPage,
};
use hermod_storage::AuditEntryDraft;
use serde::de::DeserializeOwned;

use super::ApiBackend;
use crate::{
    base::error::invalid,
    cluster::{
        dead_letter_holders::dispensable_nodes,
        rpc::{self, NodeRuntimeRequest},
    },
};

#[async_trait]
impl DeadLetterService for ApiBackend {
    async fn dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        contains: Option<&str>,
    ) -> Result<extended::ExtendedDeadLetterPage, PlatformError> {
        let request = LocalDeadLetterRequest::DeadLetters {
            workflow: workflow.to_owned(),
            query: query.clone(),
            contains: contains.map(str::to_owned),
        };
        let (responses, nodes) = self
            .query_holders::<NodeDeadLetterPage>(Some(workflow), query.node.as_deref(), request)
            .await?;
        let mut page = extended::ExtendedDeadLetterPage {
            nodes,
            ..extended::ExtendedDeadLetterPage::default()
        };
        for (_, node_page) in responses {
            page.total += node_page.total;
            page.data.extend(node_page.data);
        }
        Ok(page)
    }

    async fn dead_letter(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<extended::ExtendedDeadLetter>, PlatformError> {
        let request = LocalDeadLetterRequest::DeadLetter {
            workflow: workflow.to_owned(),
            seq,
        };
        let result = self
            .handler
            .broadcast::<Option<extended::ExtendedDeadLetter>>(Some(node), request)
            .await;
        match result {
            Ok((responses, _)) => Ok(responses
                .into_iter()
                .find_map(|(_, dead_letter)| dead_letter)),
            Err(error) if error.kind == PlatformErrorKind::Missing => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn dead_letter_groups(
        &self,
        workflow: Option<&str>,
    ) -> Result<extended::ExtendedDeadLetterGroups, PlatformError> {
        let request = LocalDeadLetterRequest::Groups {
            workflow: workflow.map(str::to_owned),
        };
        let (responses, nodes) = self
            .query_holders::<NodeCauseGroups>(workflow, None, request)
            .await?;
        let parts = responses.into_iter().map(|(_, groups)| groups);
        Ok(dead_letters::merge_node_groups(parts, nodes))
    }

    async fn replay(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        let request = LocalDeadLetterRequest::Replay {
            workflow: workflow.to_owned(),
            selection: selection.clone(),
            overwrite: false,
        };
        self.change_dead_letters(selection, request).await
    }

    async fn replay_one(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), PlatformError> {
        let request = LocalDeadLetterRequest::ReplayOne {
            workflow: workflow.to_owned(),
            seq,
            payload: payload.map(|payload| BASE64.encode(payload)),
        };
        self.handler.broadcast::<()>(Some(node), request).await?;
        Ok(())
    }

    async fn discard(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        let request = LocalDeadLetterRequest::Discard {
            workflow: workflow.to_owned(),
            selection: selection.clone(),
        };
        self.change_dead_letters(selection, request).await
    }

    async fn start_job(
        &self,
        job: &DeadLetterJob,
        options: &DeadLetterJobOptions,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        if let Some(program) = &options.correct {
            let compiled = hermod_engine::DeadLetterCorrection::compile(program);
            compiled.map_err(invalid)?;
        }
        self.handler.jobs.start(job, options, entry).await
    }

    async fn cancel_job(&self, job: &DeadLetterJob) -> Result<(), PlatformError> {
        let request = NodeRuntimeRequest::Job(rpc::job::NodeJobRequest::Cancel {
            job: job.id.clone(),
        });
        self.handler
            .broadcast::<()>(Some(&job.node), request)
            .await?;
        Ok(())
    }
}

impl ApiBackend {
    /// Asks the nodes for dead letters. One that does not respond is reported if it may hold any.
    async fn query_holders<T: DeserializeOwned>(
        &self,
        workflow: Option<&str>,
        only_node: Option<&str>,
        request: LocalDeadLetterRequest,
    ) -> Result<(Vec<(String, T)>, Vec<NodeResponseStatus>), PlatformError> {
        let dispensable = dispensable_nodes(&self.context, workflow)
            .await
            .unwrap_or_default();
        let (responses, mut nodes) = self.handler.broadcast(only_node, request).await?;
        nodes.retain(|node| node.answered || !dispensable.contains(&node.node));
        Ok((responses, nodes))
    }

    async fn change_dead_letters(
        &self,
        selection: &DeadLetterSelection,
        request: LocalDeadLetterRequest,
    ) -> Result<DeadLetterActionResult, PlatformError> {
        if selection.seqs.is_some() && selection.node.is_none() {
            let message = "dead-letter sequence numbers are per node. Specify the node";
            return Err(invalid(message));
        }
        let (responses, nodes) = self
            .handler
            .broadcast::<DeadLetterActionResult>(selection.node.as_deref(), request)
            .await?;
        let mut total = DeadLetterActionResult {
            nodes,
            ..DeadLetterActionResult::default()
        };
        for (_, part) in &responses {
            rpc::add_counts(&mut total, part);
        }
        Ok(total)
    }
}
