//! The `SourceConnector` implementation of `postgres_cdc`: what it offers before it is opened.

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use hermod_connectors_sql::filter::TablePattern;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, GapRemedy, Message, Position, PreflightFinding, SinkDurability,
    SourceCapabilities, SourceConnector, SourceContext, Text, internal::InputLocator,
};

use super::{CaptureMode, PgChangeSource, PostgresCdcSource};
use crate::{
    config::address::PgConnectSettings,
    feedback,
    source::{
        PostgresCdcConfig, PostgresCdcPosition, PostgresSnapshot,
        client::{auth::PgSessionMode, connect::PgCdcEndpoint, session_mark::SessionMark},
        position::pages,
        scope::CaptureScope,
        setup, slot,
        snapshot::only,
        stream::replication::PgReplicationTask,
    },
};

/// Returns the default name of the slot and the publication: the workflow and source names,
/// restricted to the characters allowed in a slot name.
fn default_object_name(cx: &SourceContext) -> String {
    const BYTES_MAX: usize = 63;
    let full_name = format!("hermod_{}_{}", cx.workflow, cx.source);
    let sanitize = |c: char| {
        if c.is_ascii_lowercase() || c.is_ascii_digit() {
            c
        } else {
            '_'
        }
    };
    let name: String = full_name
        .to_ascii_lowercase()
        .chars()
        .map(sanitize)
        .collect();
    if name == full_name && name.len() <= BYTES_MAX {
        return name;
    }
    // Append a hash, so that names that differ only in replaced or truncated characters do not
    // collide.
    let hash = <sha2::Sha256 as sha2::Digest>::digest(full_name.as_bytes());
    let suffix = u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]);
    format!("{}_{suffix:08x}", &name[..name.len().min(BYTES_MAX - 9)])
}

impl PostgresCdcConfig {
    pub(crate) fn replication_task(
        &self,
        cx: &SourceContext,
    ) -> Result<PgReplicationTask, ConnectorError> {
        let default_name = || default_object_name(cx);
        let mut endpoint = PgCdcEndpoint::from_config(self)?;
        endpoint.mark = Some(SessionMark::new(cx));

        Ok(PgReplicationTask {
            endpoint,
            slot: self.slot_name.clone().unwrap_or_else(default_name),
            publication: self.publication_name.clone().unwrap_or_else(default_name),
            scope: Arc::new(CaptureScope::from_config(self)?),
            snapshot: self.snapshot,
            replaces: false,
            skips_gap: false,
            sessions: self.snapshot_connections.into(),
            is_failover: self.failover,
            idle_interval: Duration::from_millis(self.heartbeat_ms.max(100)),
            has_heartbeat: self.heartbeat_ms > 0,
            retained_bytes_max: self.retained_bytes_max,
            // Watermarks of earlier runs are also in the WAL, and are replayed after a restart.
            run_id: format!("{:016x}", RandomState::new().hash_one(&cx.workflow)),
        })
    }
}

impl PostgresCdcSource {
    async fn start(
        config: PostgresCdcConfig,
        position: Option<Position>,
        cx: SourceContext,
        remedy: Option<GapRemedy>,
    ) -> Result<Self, ConnectorError> {
        let stored = position.as_ref().map(pages::decode).transpose()?;
        let mode = if config.snapshot == PostgresSnapshot::Only {
            CaptureMode::SnapshotOnly(Box::new(only::open(&config, stored, cx.generation).await?))
        } else {
            match PgChangeSource::open(&config, stored, &cx, remedy).await {
                Ok(mut source) => {
                    source.pager = pages::PositionPager::new(cx.generation, position.as_ref());
                    CaptureMode::Changes(Box::new(source))
                }
                Err(error) => return Err(setup::with_remedies(&config, error).await),
            }
        };
        Ok(Self { mode })
    }
}

#[async_trait]
impl SourceConnector for PostgresCdcSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "postgres_cdc",
        title: "PostgreSQL CDC",
        summary: "Takes a snapshot of PostgreSQL tables, then streams their changes through logical replication.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("PostgreSQL 14, 15 and 18");
    type Config = PostgresCdcConfig;
    type At = PostgresCdcPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        Self::start(config, position, cx, None).await
    }

    async fn open_after_gap(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
        remedy: GapRemedy,
    ) -> Result<Self, ConnectorError> {
        Self::start(config, position, cx, Some(remedy)).await
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        let filter = CaptureScope::from_config(config).ok()?.tables;
        let has_pattern =
            filter.included.is_empty() || filter.included.iter().any(TablePattern::has_wildcard);
        // A snapshot alone sees no later writes.
        if !has_pattern || config.snapshot == PostgresSnapshot::Only {
            return None;
        }

        Some(InputLocator::new(
            "postgres",
            (config.clone(), filter),
            |(config, filter)| async move {
                let settings = PgConnectSettings::resolve(&config.connection_fields())?;
                feedback::input(&settings, filter, config.publication_name.as_deref()).await
            },
        ))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        if config.snapshot == PostgresSnapshot::Only {
            return PgCdcEndpoint::from_config(config)?
                .connect(PgSessionMode::Sql)
                .await
                .map(drop);
        }
        let result = async {
            let endpoint = PgCdcEndpoint::from_config(config)?;
            let mut connection = endpoint.connect(PgSessionMode::Replication).await?;
            slot::identify(&mut connection).await.map(|_| ())
        };
        match result.await {
            Err(error) => Err(setup::with_remedies(config, error).await),
            result => result,
        }
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        if config.snapshot == PostgresSnapshot::Only {
            return SourceCapabilities::of(&Self::SPEC).bounded(true);
        }
        SourceCapabilities::of(&Self::SPEC)
            .with_transactions()
            .with_gap_remedies(&[GapRemedy::Snapshot, GapRemedy::Accept])
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        if config.snapshot == PostgresSnapshot::Only {
            return only::listing::inspect(&mut setup::scoped_catalog(config)?, &config.tables)
                .await;
        }
        setup::inspect(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        setup::tables(config).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        setup::sample(config, dataset, messages).await
    }

    /// Returns only the slot. The address and publication may change while the slot stays in use,
    /// which must not make it look orphaned. Publications record the slot that they were created
    /// for.
    fn traces(config: &Self::Config, cx: &SourceContext) -> Option<Text> {
        if config.snapshot == PostgresSnapshot::Only {
            return None;
        }
        let slot = config
            .slot_name
            .clone()
            .unwrap_or_else(|| default_object_name(cx));
        Some(format!("slot `{slot}`").into())
    }

    async fn remove(config: &Self::Config, cx: &SourceContext) -> Result<(), ConnectorError> {
        setup::remove(config, cx).await
    }
}
