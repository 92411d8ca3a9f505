//! Records which source tables are copied to each target, so that none is merged or emptied by
//! accident (I12).

use std::collections::HashSet;

use hermod_connectors_sql::sink::origins::COPY_SINK_ID;
use hermod_sdk::{ConnectorError, ErrorKind, Message, MessageMetadata, Text, fingerprint};
use serde::{Deserialize, Serialize};

use super::{
    client::parse_field,
    config::ClickHouseSinkConfig,
    error::{RequestError, ServerFault},
    syntax::{TableName, literal},
    table::{TargetTable, captured_schema},
    token_table::{TokenRow, TokenTable},
};

/// A source table. All events share the default origin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Origin {
    /// Empty for the first source of a workflow.
    source: Text,
    /// Database, schema and table.
    name: [Text; 3],
}

impl Origin {
    pub(super) fn of(message: &Message) -> Self {
        Self {
            source: message
                .metadata
                .get(MessageMetadata::SOURCE)
                .cloned()
                .unwrap_or_default(),
            name: [&message.database, &message.schema, &message.table].map(Text::clone),
        }
    }

    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("an origin has only strings")
    }
}

/// A record that a workflow copies an origin to the target.
pub(super) struct Claim {
    pub(super) workflow: String,
    /// Whether the workflow is that of `hermod copy`.
    pub(super) is_copy: bool,
    pub(super) origin: Origin,
    /// The stream that wrote it last. Stored as empty once the claim is released.
    pub(super) stream: String,
}

/// The claims on one target.
pub(super) struct TargetClaims {
    target: String,
    pub(super) claims: Vec<Claim>,
    revision: u128,
}

impl TargetClaims {
    pub(super) async fn read(
        tokens: &TokenTable,
        target: &TableName,
    ) -> Result<Self, RequestError> {
        let mut found = Self {
            target: target.to_string(),
            claims: Vec::new(),
            revision: 0,
        };
        let sql = format!(
            "SELECT workflow, sink, origin, state, revision FROM {} FINAL WHERE kind = 'origin' AND name = {}",
            tokens.name.quoted(),
            literal(&found.target)
        );
        let rows = match tokens.client.rows(&sql).await {
            Err(error) if error.fault() == Some(ServerFault::MissingTable) => Vec::new(),
            rows => rows?,
        };

        for [workflow, sink, origin, stream, revision] in rows {
            found.revision = found.revision.max(parse_field(&revision)?);

            let is_copy = sink == COPY_SINK_ID;
            let is_taken_over = is_copy
                && tokens
                    .copy_workflow
                    .as_ref()
                    .is_some_and(|own| *own != workflow);
            if !stream.is_empty() && !is_taken_over {
                let origin = serde_json::from_str(&origin).map_err(|_| RequestError::Malformed)?;
                found.claims.push(Claim {
                    workflow,
                    is_copy,
                    origin,
                    stream,
                });
            }
        }
        Ok(found)
    }

    pub(super) async fn store(
        &mut self,
        tokens: &TokenTable,
        claim: &Claim,
    ) -> Result<(), RequestError> {
        self.revision += 1;

        let origin = claim.origin.to_json();
        let row = TokenRow {
            kind: "origin",
            workflow: &claim.workflow,
            sink: if claim.is_copy { COPY_SINK_ID } else { "" },
            name: &self.target,
            origin: &origin,
            state: &claim.stream,
            revision: self.revision,
            ..TokenRow::default()
        };
        tokens.put(row).await
    }

    /// Releases all claims, because the target no longer exists.
    pub(super) async fn release(&mut self, tokens: &TokenTable) -> Result<(), RequestError> {
        for mut claim in std::mem::take(&mut self.claims) {
            claim.stream.clear();
            self.store(tokens, &claim).await?;
        }
        Ok(())
    }

    /// Returns whether the target also has the rows of another source table. Unless tables are
    /// merged, a workflow that copies a table of the same name is taken for a predecessor.
    pub(super) fn is_shared(&self, workflow: &str, origin: &Origin, merges_tables: bool) -> bool {
        self.of_tables()
            .any(|claim| claim.origin != *origin || (merges_tables && claim.workflow != workflow))
    }

    /// Returns the number of source tables, by the rule of [`is_shared`](Self::is_shared).
    pub(super) fn origin_count(&self, merges_tables: bool) -> usize {
        self.of_tables()
            .map(|claim| (&claim.origin, merges_tables.then_some(&claim.workflow)))
            .collect::<HashSet<_>>()
            .len()
    }

    fn of_tables(&self) -> impl Iterator<Item = &Claim> {
        self.claims
            .iter()
            .filter(|claim| claim.origin != Origin::default())
    }
}

/// Returns the name that `table` gives a message's target.
pub(super) fn render(
    config: &ClickHouseSinkConfig,
    message: &Message,
) -> Result<TableName, ConnectorError> {
    let name = config
        .route()?
        .render(message)
        .map_err(|reason| ConnectorError::new(ErrorKind::Invalid, reason))?;
    Ok(TableName::new(
        name.schema.unwrap_or_else(|| config.database_name()),
        name.table,
    ))
}

/// Returns the target of a source table, which has a prefix if another one already has its name.
pub(super) async fn locate(
    tokens: &TokenTable,
    config: &ClickHouseSinkConfig,
    message: &Message,
) -> Result<TableName, ConnectorError> {
    let name = render(config, message)?;
    let is_qualified = !message.database.is_empty() || !message.schema.is_empty();
    if !config.separates_tables() || !is_qualified {
        return Ok(name);
    }

    let origin = Origin::of(message);
    let qualifier = if message.schema.is_empty() {
        &message.database
    } else {
        &message.schema
    };
    let hash = fingerprint(format!("{}\0{}", message.database, message.schema).as_bytes()) as u32;
    let [plain, prefixed, unique] = [
        name.table.clone(),
        format!("{qualifier}_{}", name.table),
        format!("{qualifier}_{}_{hash:08x}", name.table),
    ]
    .map(|table| TableName::new(&name.database, table));

    let mut vacant = None;
    for candidate in [plain, prefixed, unique.clone()] {
        let claims = TargetClaims::read(tokens, &candidate).await?;
        if claims
            .of_tables()
            .any(|claim| claim.origin.name == origin.name)
        {
            return Ok(candidate);
        }

        let is_claimed = claims.of_tables().next().is_some();
        if vacant.is_none()
            && (!is_claimed
                || TargetTable::describe(&tokens.client, &candidate)
                    .await?
                    .is_none())
        {
            vacant = Some(candidate);
        }
    }
    Ok(vacant.unwrap_or(unique))
}

/// Returns the origin under which a message's target is claimed.
pub(super) fn claimed_origin(message: &Message) -> Origin {
    captured_schema(message).map_or_default(|_| Origin::of(message))
}
