//! Decides which target tables a copy may write, and keeps their [claims](super::claim) true.
//!
//! A table may be written if it is empty, or if its claim recognizes its rows. That is checked before
//! a run's first write to it and before every truncate. Other writes are checked too, as long as
//! that takes a small share of the time.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use hermod_engine::WorkflowPlan;
use hermod_sdk::{
    Column, ConnectorError, Message, Payload, Text,
    internal::{ClaimStore, TableSample},
};
use serde_json::json;

use super::{
    claim::{ClaimState, SampleVerdict, TableClaim, WITNESSES_MAX},
    table_write::TableWrite,
    target,
    witness_keys::WitnessKeys,
};

/// Optional checks take one part in this many of the time, after a burst of [`CHECK_BURST`].
const CHECK_SHARE: u32 = 40;
const CHECK_BURST: Duration = Duration::from_secs(1);

/// Minimum interval between the checks of a table that is being loaded.
const LOAD_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// After this long without a check, a table takes precedence over busier ones.
const CHECK_OVERDUE: Duration = Duration::from_secs(10);

/// An idle connection is replaced after this long, because the server may have closed it.
const IDLE_MAX: Duration = Duration::from_secs(20);

/// Why a table may not be written.
#[derive(Debug, thiserror::Error)]
pub(super) enum OwnershipError {
    #[error("`{table}` has rows that this copy did not write")]
    Foreign { table: String },
    #[error("{}", .0.report())]
    Target(#[from] ConnectorError),
}

/// What, besides a claim of this run, entitles a copy to a table that has rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Entitlement {
    Nothing,
    /// The claim of an earlier run.
    StoredClaim,
    /// The same, or else the sink's record of the table, which is all that version 0.3.0 left.
    RecordedOrigin,
    /// The user has passed `--append`.
    Append,
}

/// The target tables of one attempt.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct TableOwnership {
    plan: WorkflowPlan,
    entitlement: Entitlement,
    /// Whether any new row may replace another, as those of a file do in a table with a key.
    overwrites_rows: bool,
    /// The idle connection, and when it was last used.
    store: Option<(Box<dyn ClaimStore>, Instant)>,
    /// By the qualified name of the source table.
    tables: BTreeMap<Text, OwnedTable>,
    /// When the time spent on optional checks will have been earned.
    budget_spent_until: Instant,
    /// Whether the latest write may have cascaded, and so changed any table that references another.
    has_cascaded: bool,
    /// Whether the sink has opened, and so completed any write that a killed run had begun.
    pub(super) has_sink_opened: bool,
    /// Whether somebody else has emptied or dropped a table.
    pub(super) has_lost_rows: bool,
}

#[derive(Clone)]
struct OwnedTable {
    source: Message,
    claim: TableClaim,
    /// The claim that the target has.
    stored: TableClaim,
    witness_keys: WitnessKeys,
    /// The most witnesses that the copy may have changed.
    changed: usize,
    /// `None` until it has been checked for a write.
    checked_at: Option<Instant>,
    columns: Option<Vec<Column>>,
    cascades: bool,
    has_parents: bool,
    /// Whether a write may yet commit.
    is_being_written: bool,
}

impl OwnedTable {
    fn may_lack_witnesses(&self) -> bool {
        self.claim.state == ClaimState::Changing
            || self.changed >= self.claim.witnesses.len().max(1)
    }
}

impl TableOwnership {
    pub(super) fn new(plan: WorkflowPlan, entitlement: Entitlement, overwrites_rows: bool) -> Self {
        Self {
            plan,
            entitlement,
            overwrites_rows,
            store: None,
            tables: BTreeMap::new(),
            budget_spent_until: Instant::now(),
            has_cascaded: false,
            has_sink_opened: false,
            has_lost_rows: false,
        }
    }

    /// Fails unless the copy may write to a source table's target. Changes nothing in the target.
    pub(super) async fn check(&mut self, source: &Message) -> Result<(), OwnershipError> {
        let name = source.qualified_table();
        let mut store = self.connect().await?;
        let sample = store.sample(source, WITNESSES_MAX).await?;
        let mut table = match self.tables.get(&name) {
            Some(table) => table.clone(),
            None => self.load(&mut *store, source).await?,
        };
        self.store = Some((store, Instant::now()));

        if self.entitlement != Entitlement::Append && !table.may_lack_witnesses() {
            if !sample.rows.is_empty() {
                ensure_own(&self.plan, &table, &sample).await?;
            } else if !table.claim.witnesses.is_empty() {
                tracing::warn!("`{}` was emptied or dropped by another client", sample.name);
                self.has_lost_rows = true;
                table.claim.is_created = false;
            }
        }

        if self.has_sink_opened || table.claim.state != ClaimState::Changing {
            table.claim = table.claim.renewed(&sample);
        }
        table.claim.is_created |= sample.columns.is_none();
        table.witness_keys = WitnessKeys::of(&sample);
        table.changed = 0;
        table.checked_at = table.checked_at.map(|_| Instant::now());
        table.cascades = sample.cascades;
        table.has_parents = sample.has_parents;
        table.columns = sample.columns;
        self.tables.insert(name, table);
        Ok(())
    }

    /// Fails unless the copy may write a batch, and stores the claims that will hold meanwhile.
    pub(super) async fn begin_write(
        &mut self,
        writes: &[TableWrite<'_>],
    ) -> Result<(), OwnershipError> {
        for write in writes {
            self.check_if_due(write).await?;
        }

        for write in writes {
            let Some(table) = self.tables.get_mut(&write.source.qualified_table()) else {
                continue;
            };
            let is_empty = table.claim.witnesses.is_empty() && !table.may_lack_witnesses();
            let changes = match (is_empty, write.affects_all_rows) {
                (false, true) => WITNESSES_MAX,
                (false, false) if self.overwrites_rows => write.rows.len(),
                (false, false) => write
                    .changes
                    .iter()
                    .filter(|change| table.witness_keys.may_match(change))
                    .take(WITNESSES_MAX)
                    .count(),
                (true, _) => write.changes.len(),
            };
            table.changed += changes;
            table.is_being_written = true;
            table.checked_at.get_or_insert_with(Instant::now);
            self.has_cascaded |= table.cascades && (changes > 0 || !write.changes.is_empty());

            if table.may_lack_witnesses() {
                table.claim.state = ClaimState::Changing;
            } else if is_empty && !write.rows.is_empty() {
                table.claim.state =
                    ClaimState::Filling(write.expected_rows(table.columns.as_deref()));
            }
        }
        Ok(self.save().await?)
    }

    /// Records that a write has failed for certain, although it may have committed some rows.
    pub(super) fn abandon_write(&mut self) {
        for table in self.tables.values_mut() {
            table.is_being_written = false;
        }
    }

    /// Records that a batch was written, and replaces the witnesses that it may have changed.
    pub(super) async fn end_write(
        &mut self,
        writes: &[TableWrite<'_>],
    ) -> Result<(), OwnershipError> {
        self.abandon_write();
        // The claims of the referencing tables now say so, until they are renewed.
        self.has_cascaded = false;

        let mut filled = Vec::new();
        for write in writes {
            let Some(table) = self.tables.get_mut(&write.source.qualified_table()) else {
                continue;
            };
            // Where a snapshot and the change log overlap, even an insert replaces a row. Only in a
            // small table can that happen to every witness.
            if table.claim.witnesses.len() < WITNESSES_MAX {
                table.changed += write.rows.len() - write.changes.len();
            }
            if matches!(table.claim.state, ClaimState::Filling(_)) {
                // The rows are known to be ours, even if a trigger has altered them.
                table.changed += WITNESSES_MAX;
                filled.push(write.source);
            }
        }

        for source in filled {
            self.check(source).await?;
        }
        self.renew().await
    }

    /// Records that a table was altered, after which its values may read differently. Returns
    /// whether the copy created the table.
    pub(super) fn record_alteration(&mut self, name: &Text) -> bool {
        self.tables.get_mut(name).is_some_and(|table| {
            if !table.claim.witnesses.is_empty() {
                table.changed += WITNESSES_MAX;
            }
            table.claim.is_created
        })
    }

    /// Reads new witnesses for the tables that may have none left, as far as there is time.
    pub(super) async fn renew(&mut self) -> Result<(), OwnershipError> {
        if !self.has_sink_opened {
            return Ok(());
        }

        let has_cascaded = self.has_cascaded;
        for source in self
            .idle_tables(|table| table.may_lack_witnesses() && !(has_cascaded && table.has_parents))
        {
            self.check_within_budget(&source).await?;
        }
        Ok(self.save().await?)
    }

    /// Returns whether the copy has written to a table that it did not create.
    pub(super) fn has_prepared_tables(&self) -> bool {
        self.tables.values().any(|table| !table.claim.is_created)
    }

    /// Checks every table that is not being written.
    pub(super) async fn check_all(&mut self) -> Result<(), OwnershipError> {
        // The target may have been restarted.
        self.store = None;
        for source in self.idle_tables(|_| true) {
            self.check(&source).await?;
        }
        Ok(())
    }

    /// Records the state in which a run leaves its tables. The sink must have stopped.
    pub(super) async fn close(&mut self) -> Result<(), OwnershipError> {
        if !self.has_sink_opened {
            return Ok(());
        }

        self.store = None;
        self.has_cascaded &= self.tables.values().any(|table| table.is_being_written);

        let mut result = Ok(());
        for source in self.idle_tables(|_| true) {
            match self.check(&source).await {
                Ok(()) => {
                    if let Some(table) = self.tables.get_mut(&source.qualified_table()) {
                        table.claim.state = ClaimState::Closed;
                    }
                    self.save().await?;
                }
                Err(error @ OwnershipError::Foreign { .. }) => result = Err(error),
                Err(error) => return Err(error),
            }
        }
        result
    }

    /// Stores the claims that have changed.
    pub(super) async fn save(&mut self) -> Result<(), ConnectorError> {
        let mut unsaved = Vec::new();
        for (name, table) in &mut self.tables {
            if self.has_cascaded && table.has_parents && !table.claim.witnesses.is_empty() {
                table.claim.state = ClaimState::Changing;
            }
            if table.claim != table.stored {
                unsaved.push(name.clone());
            }
        }

        for name in unsaved {
            let mut store = self.connect().await?;
            if let Some(table) = self.tables.get_mut(&name) {
                store
                    .save(&table.source, &json!(table.claim).to_string())
                    .await?;
                table.stored.clone_from(&table.claim);
            }
            self.store = Some((store, Instant::now()));
        }
        Ok(())
    }

    fn idle_tables(&self, is_wanted: impl Fn(&OwnedTable) -> bool) -> Vec<Message> {
        self.tables
            .values()
            .filter(|table| !table.is_being_written && is_wanted(table))
            .map(|table| table.source.clone())
            .collect()
    }

    async fn check_if_due(&mut self, write: &TableWrite<'_>) -> Result<(), OwnershipError> {
        // Anybody may have filled a table that was empty.
        let checked_at = self
            .tables
            .get(&write.source.qualified_table())
            .filter(|table| {
                !write.affects_all_rows
                    && (!table.claim.witnesses.is_empty() || table.may_lack_witnesses())
            })
            .and_then(|table| table.checked_at);
        match checked_at {
            None => self.check(write.source).await,
            Some(time) if write.is_load() && time.elapsed() < LOAD_CHECK_INTERVAL => Ok(()),
            Some(_) => self.check_within_budget(write.source).await,
        }
    }

    async fn check_within_budget(&mut self, source: &Message) -> Result<(), OwnershipError> {
        let is_overdue = self
            .tables
            .get(&source.qualified_table())
            .and_then(|table| table.checked_at)
            .is_none_or(|time| time.elapsed() >= CHECK_OVERDUE);
        let burst = if is_overdue {
            2 * CHECK_BURST
        } else {
            CHECK_BURST
        };
        let start = Instant::now();
        if self.budget_spent_until > start + burst * CHECK_SHARE {
            return Ok(());
        }

        self.check(source).await?;
        self.budget_spent_until =
            self.budget_spent_until.max(start) + start.elapsed() * CHECK_SHARE;
        Ok(())
    }

    /// Takes the connection, which is put back only after a call that has succeeded.
    async fn connect(&mut self) -> Result<Box<dyn ClaimStore>, ConnectorError> {
        match self.store.take() {
            Some((store, used_at)) if used_at.elapsed() < IDLE_MAX => Ok(store),
            _ => {
                target::tables_of(&self.plan)?
                    .claim_store(&self.plan.id, &self.plan.sinks[0].id)
                    .await
            }
        }
    }

    async fn load(
        &mut self,
        store: &mut dyn ClaimStore,
        message: &Message,
    ) -> Result<OwnedTable, ConnectorError> {
        let mut source =
            Message::new("table", Payload::absent()).with_table(message.table.to_string());
        source.database = message.database.to_string().into();
        source.schema = message.schema.to_string().into();

        let text = match self.entitlement {
            Entitlement::Nothing => String::new(),
            _ => store.load(&source).await?,
        };
        // A claim that cannot be read proves nothing.
        let stored: TableClaim = serde_json::from_str(&text).unwrap_or_default();
        let mut claim = stored.clone();
        if self.entitlement == Entitlement::RecordedOrigin
            && !self.has_sink_opened
            && text.is_empty()
            && store.has_origin(&source).await?
        {
            claim.state = ClaimState::Changing;
        }

        Ok(OwnedTable {
            source,
            claim,
            stored,
            witness_keys: WitnessKeys::default(),
            changed: 0,
            checked_at: None,
            columns: None,
            cascades: false,
            has_parents: false,
            is_being_written: false,
        })
    }
}

async fn ensure_own(
    plan: &WorkflowPlan,
    table: &OwnedTable,
    sample: &TableSample,
) -> Result<(), OwnershipError> {
    let is_own = match table.claim.judge(sample) {
        SampleVerdict::Own => true,
        SampleVerdict::Foreign => false,
        SampleVerdict::Undecided => {
            target::has_claimed_row(plan, &table.source, &table.claim).await?
        }
    };
    if is_own {
        return Ok(());
    }
    Err(OwnershipError::Foreign {
        table: sample.name.clone(),
    })
}
