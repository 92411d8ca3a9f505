//! Keeps former owners, and requests that reach the server late, from doing harm (I4, I5).
//!
//! | Threat | Defense |
//! |---|---|
//! | A former owner is still running | It reads the epoch in `hermod_tokens` before it writes |
//! | A request is still running | All writes of a stream have one query ID, which the server runs once at a time |
//! | An `ALTER TABLE` arrives late | It also drops a *ticket*, a constraint that was added for it. Whoever finds a ticket revokes it |
//! | An insert arrives late | It is labeled with its version epoch, and a constraint refuses the labels of earlier epochs |

use hermod_connectors_kit::offset::fenced;
use hermod_sdk::{ConnectorError, ErrorKind, SinkContext, fingerprint};
use uuid::Uuid;

use super::{
    client::parse_field,
    error::RequestError,
    syntax::{TableName, list, literal},
    table::TargetTable,
    token_table::{TokenRow, TokenTable},
};

/// The prefixes of the names of the sink's constraints.
pub(super) const TICKET_PREFIX: &str = "_hermod_ticket_";
pub(super) const FENCE_PREFIX: &str = "_hermod_fence_";

/// What `hermod_tokens` says about a writer that is still the owner.
#[derive(Clone, Copy)]
pub(super) struct FenceStatus {
    /// The highest version epoch of any writer.
    pub(super) version_epoch: u64,
    /// The last revision of the writer's own stream.
    revision: u128,
}

/// A writer's identity at one version epoch.
#[derive(Clone)]
pub(super) struct Fence {
    pub(super) tokens: TokenTable,
    pub(super) cx: SinkContext,
    pub(super) version_epoch: u64,
}

impl Fence {
    /// Fails if a later owner has taken over.
    pub(super) async fn check(&self) -> Result<FenceStatus, ConnectorError> {
        let sql = format!(
            "SELECT max(version_epoch), maxIf(epoch, {sink} AND kind = 'fence' AND name IN ('', {stream})), \
             maxIf(revision, {sink} AND kind = 'offset' AND name = {stream}) FROM {}",
            self.tokens.name.quoted(),
            sink = sink_filter(&self.cx),
            stream = literal(&self.cx.stream)
        );
        let [version_epoch, epoch, revision] = self.tokens.client.row(&sql).await?;

        let epoch: u64 = parse_field(&epoch)?;
        if epoch > self.cx.epoch {
            return Err(fenced("", epoch, self.cx.epoch));
        }
        Ok(FenceStatus {
            version_epoch: parse_field(&version_epoch)?,
            revision: parse_field(&revision)?,
        })
    }

    /// Like [`check`](Self::check), but also fails unless the stream's last revision is this one.
    pub(super) async fn check_revision(
        &self,
        revision: u128,
    ) -> Result<FenceStatus, ConnectorError> {
        let status = self.check().await?;
        if status.revision == revision {
            return Ok(status);
        }

        let message = format!(
            "table `{}` does not have the sink's last commit, so the server was restored or is another replica",
            self.tokens.name
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Returns a row of `hermod_tokens` that has this writer's identity.
    pub(super) fn row<'a>(&'a self, kind: &'a str, name: &'a str, revision: u128) -> TokenRow<'a> {
        TokenRow {
            kind,
            name,
            workflow: &self.cx.workflow,
            sink: &self.cx.sink,
            epoch: self.cx.epoch,
            version_epoch: self.version_epoch,
            revision,
            ..TokenRow::default()
        }
    }

    /// Fails unless the last write of one of the sink's streams has ended.
    pub(super) async fn wait_for_stream(&self, stream: &str) -> Result<(), RequestError> {
        let id = query_id(&self.tokens.name.database, &self.cx, stream);
        self.tokens
            .client
            .with_query_id(id)
            .execute("SELECT 1")
            .await
    }

    /// Runs an `ALTER TABLE` that has no effect if it arrives after the table was opened again.
    pub(super) async fn alter(
        &self,
        table: &TargetTable,
        clause: &str,
    ) -> Result<(), RequestError> {
        let client = &self.tokens.client;
        let alter = format!("ALTER TABLE {}", table.name.quoted());
        if !table.can_be_fenced() {
            return client.rewrite(&format!("{alter} {clause}")).await;
        }

        // A new owner raises the epoch and then looks for tickets. So either this writer stops, or
        // the new owner finds its ticket.
        let ticket = format!("{TICKET_PREFIX}{}", Uuid::new_v4().simple());
        client
            .execute(&format!("{alter} ADD CONSTRAINT {ticket} CHECK 1"))
            .await?;
        self.check().await?;

        let result = client
            .rewrite(&format!("{alter} DROP CONSTRAINT {ticket}, {clause}"))
            .await;
        if matches!(result, Err(RequestError::Server { .. })) {
            client
                .execute(&format!("{alter} {}", drop_constraint(&ticket)))
                .await?;
        }
        result
    }

    /// Describes a table once no `ALTER TABLE` that is still on its way can change it.
    pub(super) async fn describe(
        &self,
        name: &TableName,
    ) -> Result<Option<TargetTable>, RequestError> {
        let client = &self.tokens.client;
        let table = TargetTable::describe(client, name).await?;

        let revocations = list(
            table
                .iter()
                .flat_map(|table| &table.own_constraints)
                .filter(|constraint| constraint.starts_with(TICKET_PREFIX))
                .map(|ticket| drop_constraint(ticket)),
        );
        if revocations.is_empty() {
            return Ok(table);
        }

        client
            .rewrite(&format!("ALTER TABLE {} {revocations}", name.quoted()))
            .await?;
        TargetTable::describe(client, name).await
    }

    /// Returns the `log_comment` of this writer's inserts.
    pub(super) fn insert_label(&self) -> String {
        self.label(self.version_epoch)
    }

    /// Makes a table refuse the inserts that this sink has sent before it last connected. Those that
    /// the server has already started are not affected.
    pub(super) async fn refuse_earlier_inserts(
        &self,
        name: &TableName,
        constraints: &[String],
    ) -> Result<(), RequestError> {
        let add = format!(
            "ADD CONSTRAINT IF NOT EXISTS {}{} CHECK getSetting('log_comment') NOT BETWEEN '{}' AND '{}'",
            self.constraint_prefix(),
            self.version_epoch,
            self.label(0),
            self.label(self.version_epoch.saturating_sub(1))
        );
        let outdated = constraints
            .iter()
            .filter(|constraint| {
                self.epoch_of(constraint)
                    .is_some_and(|epoch| epoch < self.version_epoch)
            })
            .map(|constraint| drop_constraint(constraint));

        let clauses = list([add].into_iter().chain(outdated));
        self.tokens
            .client
            .rewrite(&format!("ALTER TABLE {} {clauses}", name.quoted()))
            .await
            .map_err(|error| error.during(&format!("cannot add a constraint to table `{name}`")))?;

        if self.tokens.copy_workflow.is_some() {
            tracing::warn!(
                "table `{name}` was altered to add constraint `{}{}`, which refuses this copy's late inserts",
                self.constraint_prefix(),
                self.version_epoch
            );
        }
        Ok(())
    }

    /// Returns the lowest version epoch with which this sink can insert into a table.
    pub(super) fn epoch_min(&self, table: &TargetTable) -> u64 {
        table
            .own_constraints
            .iter()
            .filter_map(|constraint| self.epoch_of(constraint))
            .fold(0, u64::max)
    }

    fn epoch_of(&self, constraint: &str) -> Option<u64> {
        constraint
            .strip_prefix(&self.constraint_prefix())?
            .parse()
            .ok()
    }

    fn constraint_prefix(&self) -> String {
        format!("{FENCE_PREFIX}{:016x}_", self.sink_hash())
    }

    /// The labels of one sink sort by their epoch.
    fn label(&self, version_epoch: u64) -> String {
        format!("hermod-{:016x}-{version_epoch:020}", self.sink_hash())
    }

    fn sink_hash(&self) -> u64 {
        fingerprint(format!("{}\0{}", self.cx.workflow, self.cx.sink).as_bytes())
    }
}

/// Returns the query ID of the writes of one of a sink's streams.
pub(super) fn query_id(database: &str, cx: &SinkContext, stream: &str) -> String {
    let writer = format!("{database}\0{}\0{}\0{stream}", cx.workflow, cx.sink);
    format!("hermod-{:016x}", fingerprint(writer.as_bytes()))
}

/// Returns a condition that selects a sink's rows in `hermod_tokens`.
pub(super) fn sink_filter(cx: &SinkContext) -> String {
    format!(
        "workflow = {} AND sink = {}",
        literal(&cx.workflow),
        literal(&cx.sink)
    )
}

fn drop_constraint(name: &str) -> String {
    format!("DROP CONSTRAINT IF EXISTS {name}")
}
