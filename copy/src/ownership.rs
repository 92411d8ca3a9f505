//! Decides which target tables a copy may write, and keeps their [claims](super::claim) true.
//!
//! A table may be written if it is empty, or if its claim recognizes its rows. That is checked before
//! a run's first write to it and before every truncate. Other writes are checked too, as long as
//! that takes a small share of the time.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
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
    preload_mark::{PreloadMark, TablePreload},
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

/// I9: number of tables whose samples are read together.
const SAMPLED_TABLES_MAX: usize = 32;

/// An idle connection is replaced after this long, because the server may have closed it.
const IDLE_MAX: Duration = Duration::from_secs(20);

/// Why a table may not be written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OwnershipError {
    #[error("`{table}` has rows that this copy did not write")]
    Foreign { table: String },
    #[error("{}", .0.report())]
    Target(#[from] ConnectorError),
}

/// A target table with rows that the copy did not write.
pub(crate) struct ForeignTable {
    /// The qualified name of its source table.
    source: Text,
    pub(crate) name: String,
}

/// What, besides a claim of this run, entitles a copy to a table that has rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Entitlement {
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
pub(crate) struct TableOwnership {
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
    pub(crate) has_sink_opened: bool,
    /// Whether somebody else has emptied or dropped a table.
    pub(crate) has_lost_rows: bool,
}

#[derive(Clone)]
struct OwnedTable {
    source: Message,
    /// The name of its target at the last check, in lower case.
    target_name: String,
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
    preload: TablePreload,
}

impl OwnedTable {
    fn is_saved(&self) -> bool {
        self.claim == self.stored
    }

    fn may_lack_witnesses(&self) -> bool {
        self.claim.state == ClaimState::Changing
            || self.changed >= self.claim.witnesses.len().max(1)
    }
}

impl TableOwnership {
    pub(crate) fn new(plan: WorkflowPlan, entitlement: Entitlement, overwrites_rows: bool) -> Self {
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

    /// Returns the targets of these source tables that the copy may not write to. Changes nothing in
    /// the target.
    pub(crate) async fn find_foreign(
        &mut self,
        sources: &[&Message],
    ) -> Result<Vec<ForeignTable>, ConnectorError> {
        let mut foreign = Vec::new();
        for group in sources.chunks(SAMPLED_TABLES_MAX) {
            let mut store = self.connect().await?;
            let samples = store.sample_all(group, WITNESSES_MAX).await?;
            let mut tables = Vec::with_capacity(group.len());
            for source in group {
                tables.push(match self.tables.get(&source.qualified_table()) {
                    Some(table) => table.clone(),
                    None => self.load(&mut *store, source).await?,
                });
            }
            self.store = Some((store, Instant::now()));

            for (table, sample) in tables.into_iter().zip(samples) {
                foreign.extend(self.judge(table, sample).await?);
            }
        }
        Ok(foreign)
    }

    /// Fails unless the copy may write to the targets of these source tables.
    async fn check(&mut self, sources: &[&Message]) -> Result<(), OwnershipError> {
        ensure_none(self.find_foreign(sources).await?)
    }

    /// Takes a sample as a table's new witnesses, unless it shows that the table is somebody else's.
    async fn judge(
        &mut self,
        mut table: OwnedTable,
        sample: TableSample,
    ) -> Result<Option<ForeignTable>, ConnectorError> {
        let name = table.source.qualified_table();
        let takes_any_rows = self.entitlement == Entitlement::Append
            || (sample.belongs_to_extension && sample.is_ordered);
        if !takes_any_rows && !table.may_lack_witnesses() {
            if !sample.rows.is_empty() {
                if !is_own(&self.plan, &table, &sample).await? {
                    return Ok(Some(ForeignTable {
                        source: name,
                        name: sample.name,
                    }));
                }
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
        table.target_name = sample.name.to_lowercase();
        table.columns = sample.columns;
        self.tables.insert(name, table);
        Ok(None)
    }

    /// Returns how many of these source tables, from the first on, can share a write. That takes
    /// tables that the copy creates, since only they have no triggers that could delay the rest, and
    /// distinct names, since the sink would otherwise choose one that was not checked. A table that
    /// was never checked is assumed to qualify.
    pub(crate) fn count_combinable(&self, sources: &[&Message]) -> usize {
        let mut names = HashSet::new();
        sources
            .iter()
            .map(|source| self.tables.get(&source.qualified_table()))
            .take_while(|table| {
                table.is_none_or(|table| table.claim.is_created && names.insert(&table.target_name))
            })
            .count()
    }

    /// Fails unless the copy may write to a batch's tables, as far as a check is due.
    pub(crate) async fn check_before(
        &mut self,
        writes: &[TableWrite<'_>],
    ) -> Result<(), OwnershipError> {
        let mut required = Vec::new();
        let mut optional = Vec::new();
        for write in writes {
            let table = self.tables.get(&write.source.qualified_table());
            if table.is_some_and(|table| table.preload.locks_table()) {
                continue;
            }

            // Anybody may have filled a table that was empty.
            let checked_at = table
                .filter(|table| {
                    !write.affects_all_rows
                        && (!table.claim.witnesses.is_empty() || table.may_lack_witnesses())
                })
                .and_then(|table| table.checked_at);
            match checked_at {
                None => required.push(write.source),
                Some(time) if write.is_load() && time.elapsed() < LOAD_CHECK_INTERVAL => {}
                Some(_) => optional.push(write.source),
            }
        }

        self.check_within_budget(&optional).await?;
        self.check(&required).await
    }

    /// Checks a table whose blocks are about to be loaded, but not committed. Returns `None` if they have to wait.
    pub(crate) async fn begin_preload(
        &mut self,
        writes: &[TableWrite<'_>],
    ) -> Result<Option<Arc<PreloadMark>>, OwnershipError> {
        let [write] = writes else {
            return Ok(None);
        };
        let name = write.source.qualified_table();

        if self
            .tables
            .get(&name)
            .is_some_and(|table| table.preload.exists())
        {
            return Ok(None);
        }

        self.check_before(writes).await?;
        self.save().await?;
        Ok(self
            .tables
            .get_mut(&name)
            .map(|table| table.preload.begin()))
    }

    /// Stores the claims that will hold during a write, whose tables have just been checked.
    pub(crate) async fn begin_write(
        &mut self,
        writes: &[TableWrite<'_>],
    ) -> Result<(), OwnershipError> {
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

    /// Closes the idle connection, so that the next check opens a new one.
    pub(crate) fn disconnect(&mut self) {
        self.store = None;
    }

    /// Records that a write has failed for certain, although it may have committed some rows.
    pub(crate) fn abandon_write(&mut self) {
        for table in self.tables.values_mut() {
            table.is_being_written = false;
        }
    }

    /// Records that a batch was written, and replaces the witnesses that it may have changed.
    pub(crate) async fn end_write(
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

        self.check(&filled).await?;
        self.renew().await
    }

    /// Records that a table was altered, after which its values may read differently. Returns
    /// whether the copy created the table.
    pub(crate) fn record_alteration(&mut self, name: &Text) -> bool {
        self.tables.get_mut(name).is_some_and(|table| {
            if !table.claim.witnesses.is_empty() {
                table.changed += WITNESSES_MAX;
            }
            table.claim.is_created
        })
    }

    /// Reads new witnesses for the tables that may have none left, as far as there is time.
    pub(crate) async fn renew(&mut self) -> Result<(), OwnershipError> {
        if !self.has_sink_opened {
            return Ok(());
        }

        let has_cascaded = self.has_cascaded;
        let due = self.idle_tables(|table| {
            table.may_lack_witnesses() && !(has_cascaded && table.has_parents)
        });
        self.check_within_budget(&Vec::from_iter(&due)).await?;
        Ok(self.save().await?)
    }

    /// Returns whether the copy has written to a table that it did not create.
    pub(crate) fn has_prepared_tables(&self) -> bool {
        self.tables.values().any(|table| !table.claim.is_created)
    }

    /// Checks every table that is not being written.
    pub(crate) async fn check_all(&mut self) -> Result<(), OwnershipError> {
        // The target may have been restarted.
        self.disconnect();
        let sources = self.idle_tables(|_| true);
        self.check(&Vec::from_iter(&sources)).await
    }

    /// Records the state in which a run leaves its tables. The sink must have stopped.
    pub(crate) async fn close(&mut self) -> Result<(), OwnershipError> {
        if !self.has_sink_opened {
            return Ok(());
        }

        self.disconnect();
        self.has_cascaded &= self.tables.values().any(|table| table.is_being_written);

        // Group by group, because the caller may not wait for all of them.
        let mut foreign = Vec::new();
        for group in self.idle_tables(|_| true).chunks(SAMPLED_TABLES_MAX) {
            foreign.extend(self.find_foreign(&Vec::from_iter(group)).await?);
            for name in group.iter().map(Message::qualified_table) {
                if foreign.iter().all(|table| table.source != name)
                    && let Some(table) = self.tables.get_mut(&name)
                {
                    table.claim.state = ClaimState::Closed;
                }
            }
            self.save().await?;
        }
        ensure_none(foreign)
    }

    /// Adds the indexes and defaults that the sink has left. It must have stopped.
    pub(crate) async fn finish_tables(&mut self) -> Result<(), ConnectorError> {
        self.connect().await?.finish_tables().await
    }

    /// Stores the claims that have changed.
    pub(crate) async fn save(&mut self) -> Result<(), ConnectorError> {
        for table in self.tables.values_mut() {
            if self.has_cascaded && table.has_parents && !table.claim.witnesses.is_empty() {
                table.claim.state = ClaimState::Changing;
            }
        }
        if self.tables.values().all(OwnedTable::is_saved) {
            return Ok(());
        }

        let mut store = self.connect().await?;
        let claims: Vec<_> = self
            .tables
            .values()
            .filter(|table| !table.is_saved())
            .map(|table| (&table.source, json!(table.claim).to_string()))
            .collect();
        store.save_all(&claims).await?;
        self.store = Some((store, Instant::now()));

        for table in self.tables.values_mut().filter(|table| !table.is_saved()) {
            table.stored.clone_from(&table.claim);
        }
        Ok(())
    }

    fn idle_tables(&self, is_wanted: impl Fn(&OwnedTable) -> bool) -> Vec<Message> {
        self.tables
            .values()
            .filter(|table| !table.is_being_written && !table.preload.exists() && is_wanted(table))
            .map(|table| table.source.clone())
            .collect()
    }

    async fn check_within_budget(&mut self, sources: &[&Message]) -> Result<(), OwnershipError> {
        for group in sources.chunks(SAMPLED_TABLES_MAX) {
            let start = Instant::now();
            let affordable: Vec<_> = group
                .iter()
                .copied()
                .filter(|source| {
                    self.budget_spent_until <= start + self.burst(source) * CHECK_SHARE
                })
                .collect();
            if affordable.is_empty() {
                continue;
            }

            self.check(&affordable).await?;
            self.budget_spent_until =
                self.budget_spent_until.max(start) + start.elapsed() * CHECK_SHARE;
        }
        Ok(())
    }

    fn burst(&self, source: &Message) -> Duration {
        let is_overdue = self
            .tables
            .get(&source.qualified_table())
            .and_then(|table| table.checked_at)
            .is_none_or(|time| time.elapsed() >= CHECK_OVERDUE);
        if is_overdue {
            2 * CHECK_BURST
        } else {
            CHECK_BURST
        }
    }

    /// Takes the connection, which is put back only after a call that has succeeded.
    async fn connect(&mut self) -> Result<Box<dyn ClaimStore>, ConnectorError> {
        match self.store.take() {
            Some((store, used_at)) if used_at.elapsed() < IDLE_MAX => Ok(store),
            _ => target::claim_store(&self.plan).await,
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
            target_name: String::new(),
            claim,
            stored,
            witness_keys: WitnessKeys::default(),
            changed: 0,
            checked_at: None,
            columns: None,
            cascades: false,
            has_parents: false,
            is_being_written: false,
            preload: TablePreload::default(),
        })
    }
}

fn ensure_none(foreign: Vec<ForeignTable>) -> Result<(), OwnershipError> {
    match foreign.into_iter().next() {
        Some(table) => Err(OwnershipError::Foreign { table: table.name }),
        None => Ok(()),
    }
}

async fn is_own(
    plan: &WorkflowPlan,
    table: &OwnedTable,
    sample: &TableSample,
) -> Result<bool, ConnectorError> {
    match table.claim.judge(sample) {
        SampleVerdict::Own => Ok(true),
        SampleVerdict::Foreign => Ok(false),
        SampleVerdict::Undecided => {
            target::has_claimed_row(plan, &table.source, &table.claim).await
        }
    }
}
