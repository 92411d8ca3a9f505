//! Manages the publication, which selects the tables whose changes the server sends.

mod admission;
pub(crate) mod coverage;
pub(crate) mod first_start;
pub(crate) mod guard;
pub(crate) mod metadata;
mod missing_table;
pub(crate) mod operations;
mod removal;
mod selection;

use std::collections::HashSet;

use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind, Text};

use super::{
    catalog::{PgCatalog, identity},
    position::lsn::Lsn,
};
use crate::{
    quote::{literal, name, table},
    source::error::gap,
};
use metadata::{AddedTable, MANAGED_PREFIX, PublicationMetadata};
use selection::{check_new_names, describe_unmatched, literal_name, parse_table};

pub(crate) use admission::evict;
pub(crate) use removal::remove;
pub(crate) use selection::{find_tables, resolve_tables, selected_tables, with_children};

/// Advisory lock key that serializes publication changes: `hermod` in ASCII.
const ADVISORY_LOCK_KEY: u64 = 0x6865_726d_6f64;

/// I11: how long a publication change waits for a table lock. It holds locks on other tables
/// meanwhile, so it must give up before the server's deadlock detection aborts one of the
/// application's transactions.
const LOCK_TIMEOUT: &str = "200ms";

/// I11: the most tables that one transaction adds or removes. Each takes locks, of which a server with
/// default settings has about 6,400 for all its clients.
const GROUP_TABLES: usize = 250;

/// A table found in the catalog.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PgCatalogTable {
    pub(crate) schema: String,
    pub(crate) name: String,
    pub(crate) id: u32,
    /// OID of its partition root, or its own OID.
    pub(crate) root: u32,
}

impl PgCatalogTable {
    /// Returns the name by which users and sinks know the table.
    pub(crate) fn display_name(&self) -> Text {
        format!("{}.{}", self.schema, self.name).into()
    }
}

/// The publication that a source requires.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PublicationSpec<'a> {
    pub(crate) publication: &'a str,
    pub(crate) slot: &'a str,
    /// The configured table names. If empty, all tables in the publication are captured.
    pub(crate) tables: &'a [String],
    /// The LSN from which changes are needed, if CDC has already started.
    pub(crate) resume_lsn: Option<Lsn>,
}

/// The state of the publication after [`ensure`].
#[derive(Debug, Default)]
pub(crate) struct PublicationState {
    /// Whether Hermod created it.
    pub(crate) is_managed: bool,
    /// Tables that were added later and still need a backfill. They stay in the comment until
    /// [`confirm_backfills`].
    pub(crate) backfills: Vec<AddedTable>,
    /// Configured tables that are excluded because of their replica identity.
    pub(crate) excluded: Vec<u32>,
    /// Every table that the settings selected, whether or not it could be published, except those
    /// with a misspelled exclusion and those in `unpublished`.
    pub(crate) selected: Vec<PgCatalogTable>,
    /// Selected tables that only the publication's owner can add. The guard reports them like new ones.
    unpublished: HashSet<u32>,
    /// The end of the WAL before they were listed.
    pub(crate) listed_at: Option<Lsn>,
    /// The names of the configured tables that no longer exist, each with the reason.
    pub(crate) uncaptured: Vec<(Text, &'static str)>,
    /// The names of the configured tables that cannot be published, each with the reason and the
    /// remedy.
    pub(crate) refused: Vec<(Text, String)>,
    /// The schema baseline of a slot for which no position was stored; see [`first_start`].
    pub(crate) baseline: Text,
    /// Describes which tables or operations are not captured, and why.
    pub(crate) warning: Option<String>,
}

/// Creates the publication, or updates it to contain exactly the configured tables.
pub(crate) async fn ensure(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
) -> Result<PublicationState, ConnectorError> {
    // Listed first, so that the guard notices a table that is created in the meantime.
    let listed_at = catalog.current_lsn().await?;
    let (mut selected, unmatched) = selected_tables(catalog, spec.tables).await?;
    admission::skip_misspelled(catalog, &mut selected).await?;
    loop {
        // Another source may change it concurrently. Each change is atomic, so retry.
        if let Some(mut state) = try_ensure(catalog, spec).await? {
            let omitted = operations::warning(catalog, spec.publication).await?;
            let missing = describe_unmatched(catalog, &unmatched).await?;
            selected.retain(|table| !state.unpublished.contains(&table.id));
            state.selected = selected;
            state.listed_at = listed_at;
            for (schema, name) in unmatched.iter().filter_map(|text| literal_name(text)) {
                let reason = "the table was dropped or renamed; its rows stay in the targets";
                state
                    .uncaptured
                    .push((format!("{schema}.{name}").into(), reason));
            }
            let warnings = state
                .warning
                .take()
                .into_iter()
                .chain(omitted)
                .chain(missing);
            state.warning = warnings.reduce(|first, second| format!("{first}; {second}"));
            return Ok(state);
        }
    }
}

/// Returns `None` if the publication was changed concurrently, or further groups of tables remain.
async fn try_ensure(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
) -> Result<Option<PublicationState>, ConnectorError> {
    let Some(comment) = comment(catalog, spec.publication).await? else {
        let is_created = create(catalog, spec).await?;
        return Ok(is_created.then(|| PublicationState {
            is_managed: true,
            ..PublicationState::default()
        }));
    };
    let Some(metadata) = PublicationMetadata::parse(&comment) else {
        return check_unmanaged(catalog, spec).await.map(Some);
    };
    // Evict first, so that the application's writes are unblocked even if the source then fails to
    // start.
    if evict(catalog, spec.publication).await? {
        return Ok(None);
    }
    if spec.resume_lsn.is_some() {
        check_new_names(catalog, spec, &metadata).await?;
    }
    update(catalog, spec, &comment, metadata).await
}

/// The difference between a publication's tables and the configured ones.
#[derive(Default)]
struct PublicationDiff {
    retained: Vec<PgCatalogTable>,
    missing: Vec<PgCatalogTable>,
    extra: Vec<PgCatalogTable>,
}

impl PublicationDiff {
    async fn compute(
        catalog: &mut PgCatalog,
        spec: &PublicationSpec<'_>,
        is_managed: bool,
    ) -> Result<Self, ConnectorError> {
        if spec.tables.is_empty() {
            return Ok(Self::default());
        }
        // I13: a table that was dropped or renamed must not stop the others.
        let named = match spec.resume_lsn {
            Some(_) => find_tables(catalog, spec.tables).await?.0,
            None => resolve_tables(catalog, spec.tables).await?,
        };
        let desired = with_children(catalog, &named).await?;
        let mut published = members(catalog, spec.publication, is_managed).await?;
        published.retain(|it| is_managed || !catalog.scope.tables.excludes(&it.schema, &it.name));

        // The owner of an unmanaged publication may omit child tables.
        let required = if is_managed { &desired } else { &named };
        let is_published = covered_by(&published);
        let is_desired = covered_by(&desired);
        let missing = required
            .iter()
            .filter(|candidate| !is_published(candidate))
            .cloned()
            .collect();
        let (retained, extra) = published.into_iter().partition(is_desired);
        Ok(Self {
            retained,
            missing,
            extra,
        })
    }

    fn statements(&self, publication: &str) -> Vec<String> {
        let changes = [("ADD", &self.missing), ("DROP", &self.extra)].into_iter();
        let changes = changes.filter(|(_, tables)| !tables.is_empty());
        let alter = format!("ALTER PUBLICATION {}", name(publication));
        let statements =
            changes.map(|(verb, tables)| format!("{alter} {verb} TABLE {}", table_list(tables)));
        statements.collect()
    }
}

/// Returns a test of whether a table, its partition root or one of its partitions is among these.
fn covered_by(tables: &[PgCatalogTable]) -> impl Fn(&PgCatalogTable) -> bool + use<> {
    let ids: HashSet<u32> = tables.iter().map(|table| table.id).collect();
    let roots: HashSet<u32> = tables.iter().map(|table| table.root).collect();
    move |table| ids.contains(&table.id) || ids.contains(&table.root) || roots.contains(&table.id)
}

/// Checks a publication that Hermod did not create. Its tables are published whether or not Hermod
/// runs, so their identity problems block only the first start.
async fn check_unmanaged(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
) -> Result<PublicationState, ConnectorError> {
    let mut diff = PublicationDiff::compute(catalog, spec, false).await?;

    // I13: once capture has begun, a table that is not published must not stop the others.
    let mut state = PublicationState::default();
    if spec.resume_lsn.is_some() {
        state.unpublished = diff.missing.drain(..).map(|table| table.id).collect();
    }

    // Do not suggest adding a table if publishing it would break its writes.
    let missing = ids(&diff.missing);
    let assessment = identity::assess(catalog, spec.publication, &missing).await?;
    let mut problems = assessment.problems;
    if spec.resume_lsn.is_none() {
        problems.extend(identity::audit(catalog, spec.publication).await?);
    }
    if !problems.is_empty() {
        return Err(identity::startup_error(&problems));
    }
    let statements = diff.statements(spec.publication);
    if statements.is_empty() {
        return Ok(state);
    }
    Err(mismatch_error(spec, "Hermod did not create", &statements))
}

/// Brings a managed publication in line with the configured tables. Returns `None` if it was
/// changed concurrently, or further groups of tables remain.
async fn update(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
    comment: &str,
    mut metadata: PublicationMetadata,
) -> Result<Option<PublicationState>, ConnectorError> {
    let mut diff = PublicationDiff::compute(catalog, spec, true).await?;
    admission::exclude_replacements(&mut metadata, &diff.retained, &diff.missing);
    admission::skip_misspelled(catalog, &mut diff.missing).await?;
    let mut uncaptured = diff.missing.clone();
    let not_owned = admission::skip_not_owned(catalog, spec, &mut diff.missing).await?;
    let problems = admission::admit(catalog, spec, &metadata, &mut diff.missing).await?;
    let admitted: HashSet<u32> = diff.missing.iter().map(|entry| entry.id).collect();
    uncaptured.retain(|entry| !admitted.contains(&entry.id));
    let is_shared = metadata.slots.iter().any(|slot| slot != spec.slot);
    if is_shared && !diff.extra.is_empty() {
        return Err(mismatch_error(
            spec,
            "other workflows also use",
            &diff.statements(spec.publication),
        ));
    }

    let is_last_group = diff.missing.len().max(diff.extra.len()) <= GROUP_TABLES;
    diff.missing.truncate(GROUP_TABLES);
    diff.extra.truncate(GROUP_TABLES);
    let mut statements = diff.statements(spec.publication);
    let PublicationDiff {
        retained,
        missing,
        extra,
    } = &diff;
    if !spec.tables.is_empty() {
        metadata.record_names(names(retained).chain(names(missing)));
    }
    if !metadata.slots.iter().any(|slot| slot == spec.slot) {
        metadata.slots.push(spec.slot.to_owned());
    }
    admission::record_backfills(&mut metadata, retained, missing);
    for entry in extra {
        metadata.exclude_table(entry.id);
    }
    if spec.resume_lsn.is_none() {
        // The initial snapshot covers them all.
        metadata.confirm(spec.slot);
    }
    if metadata.to_comment() != comment || !statements.is_empty() {
        statements.push(comment_statement(spec.publication, &metadata));
        wait_for_vacuum(catalog, [ids(missing), ids(extra)].concat()).await?;
        let comments = (Some(comment), Some(metadata.to_comment()));
        if !compare_and_alter(catalog, spec.publication, comments, &statements).await? {
            return Ok(None);
        }
    }
    Ok(is_last_group.then(|| PublicationState {
        is_managed: true,
        backfills: metadata.backfills_for(spec.slot),
        excluded: problems.iter().map(|problem| problem.member).collect(),
        warning: admission::warning(&problems, &not_owned),
        refused: admission::reasons(&uncaptured, &problems),
        ..PublicationState::default()
    }))
}

pub(crate) fn ids(tables: &[PgCatalogTable]) -> Vec<u32> {
    tables.iter().map(|entry| entry.id).collect()
}

/// Returns the tables' OIDs as an SQL array.
pub(crate) fn oid_array(tables: &[PgCatalogTable]) -> String {
    let ids: Vec<_> = tables.iter().map(|entry| entry.id.to_string()).collect();
    format!("'{{{}}}'::oid[]", ids.join(","))
}

fn names(tables: &[PgCatalogTable]) -> impl Iterator<Item = (String, u32)> {
    let tables = tables.iter();
    tables.map(|entry| (table(&entry.schema, &entry.name), entry.id))
}

/// Makes autovacuum release its locks on the tables, which it does only for a session that has
/// waited longer than [`LOCK_TIMEOUT`]. Waits for one table at a time, so that no other lock is
/// held meanwhile.
async fn wait_for_vacuum(catalog: &mut PgCatalog, tables: Vec<u32>) -> Result<(), ConnectorError> {
    let ids: Vec<_> = tables.into_iter().map(|id| id.to_string()).collect();
    let locked_tables = catalog
        .query(&format!(
            "SELECT relation::regclass FROM pg_locks WHERE granted AND mode = 'ShareUpdateExclusiveLock' \
             AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relation = ANY ('{{{}}}'::oid[])",
            ids.join(",")
        ))
        .await?;
    for table in locked_tables.into_iter().flatten().flatten() {
        let lock = format!(
            "SET LOCAL lock_timeout = '2s'; LOCK TABLE ONLY {table} IN SHARE UPDATE EXCLUSIVE MODE"
        );
        // If the table stays locked, the subsequent change reports the error.
        catalog.query(&lock).await.ok();
    }
    Ok(())
}

/// Atomically runs statements that change a publication, provided its comment is still the old one.
/// Returns false if the comment has changed since the statements were built.
async fn compare_and_alter(
    catalog: &mut PgCatalog,
    publication: &str,
    (old_comment, new_comment): (Option<&str>, Option<String>),
    statements: &[String],
) -> Result<bool, ConnectorError> {
    let query = comment_query(publication);
    let old_comment = old_comment.map_or("NULL".to_owned(), literal);
    let body = format!(
        "BEGIN PERFORM pg_advisory_xact_lock({ADVISORY_LOCK_KEY}); SET LOCAL lock_timeout = '{LOCK_TIMEOUT}'; \
         IF ({query}) IS NOT DISTINCT FROM {old_comment} THEN {}; END IF; EXCEPTION WHEN lock_not_available THEN \
         RAISE lock_not_available USING MESSAGE = 'the publication cannot be changed while DDL or VACUUM locks one of its tables', \
         HINT = 'Hermod does not queue for the lock, and tries again'; END",
        statements.join("; ")
    );
    // Statements sent in one query run in one transaction.
    let sql = format!("DO {}; {query}", literal(&body));
    let mut comments = catalog.query(&sql).await?.into_iter().flatten().flatten();
    Ok(comments.next() == new_comment)
}

/// Returns the query for a publication's comment.
fn comment_query(publication: &str) -> String {
    format!(
        "SELECT coalesce(obj_description(oid, 'pg_publication'), '') FROM pg_publication WHERE pubname = {}",
        literal(publication)
    )
}

/// Creates the publication for a source that is starting for the first time; for a resuming source
/// it would be too late. Returns false if another session has created it concurrently, or
/// further groups of tables remain.
async fn create(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
) -> Result<bool, ConnectorError> {
    let publication = spec.publication;
    if let Some(resume_lsn) = spec.resume_lsn {
        return Err(gap(format!(
            "the publication `{publication}` does not exist: it was dropped, or the source \
             previously used a different one; changes since `{resume_lsn}` are missing, because a new \
             publication cannot provide them"
        )));
    }
    if spec.tables.is_empty() {
        let message = format!(
            "the publication `{publication}` does not exist. List the tables in `tables` to \
             have Hermod create it"
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_cause(ErrorCause::MissingObject));
    }
    let named = resolve_tables(catalog, spec.tables).await?;
    let mut desired = with_children(catalog, &named).await?;
    if let Some(reason) = admission::skip_misspelled(catalog, &mut desired).await?
        && desired.is_empty()
    {
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason));
    }
    // I11: create nothing if that would break UPDATE and DELETE on any table.
    let assessment = identity::assess(catalog, publication, &ids(&desired)).await?;
    if !assessment.problems.is_empty() {
        return Err(identity::startup_error(&assessment.problems));
    }
    let mut metadata = PublicationMetadata {
        slots: vec![spec.slot.to_owned()],
        ..PublicationMetadata::default()
    };
    let group = &desired[..desired.len().min(GROUP_TABLES)];
    metadata.record_names(names(group));
    // Publish partitions under the root's name, which the snapshot also uses. I11: list tables
    // explicitly, because `FOR TABLES IN SCHEMA` would add future tables unchecked.
    let generated = if catalog.version().await? >= 18 {
        ", publish_generated_columns = stored"
    } else {
        ""
    };
    let create_sql = format!(
        "CREATE PUBLICATION {} FOR TABLE {} WITH (publish_via_partition_root = true{generated})",
        name(publication),
        table_list(group)
    );
    wait_for_vacuum(catalog, ids(group)).await?;
    let statements = [create_sql, comment_statement(publication, &metadata)];
    let comments = (None, Some(metadata.to_comment()));
    let is_created = compare_and_alter(catalog, publication, comments, &statements).await?;
    if is_created {
        tracing::info!(publication, tables = desired.len(), "created publication");
    }
    Ok(is_created && group.len() == desired.len())
}

/// Returns a publication's comment, or `None` if the publication does not exist.
pub(crate) async fn comment(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<Option<String>, ConnectorError> {
    let rows = catalog.query(&comment_query(publication)).await?;
    Ok(rows.into_iter().flatten().flatten().next())
}

/// Lists a publication's tables: its explicit members if it is managed, otherwise all tables that
/// it covers.
async fn members(
    catalog: &mut PgCatalog,
    publication: &str,
    is_managed: bool,
) -> Result<Vec<PgCatalogTable>, ConnectorError> {
    let quoted = literal(publication);
    let from = if is_managed {
        format!(
            "pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid AND p.pubname = {quoted} \
             JOIN pg_class c ON c.oid = r.prrelid JOIN pg_namespace n ON n.oid = c.relnamespace"
        )
    } else {
        format!(
            "pg_publication_tables t JOIN pg_namespace n ON n.nspname = t.schemaname AND t.pubname = {quoted} \
             JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename"
        )
    };
    let sql = format!(
        "SELECT n.nspname, c.relname, c.oid, coalesce(pg_partition_root(c.oid)::oid, c.oid) FROM {from}"
    );
    let rows = catalog.query(&sql).await?;
    Ok(rows.into_iter().filter_map(parse_table).collect())
}

fn mismatch_error(
    spec: &PublicationSpec<'_>,
    reason: &str,
    statements: &[String],
) -> ConnectorError {
    let publication = spec.publication;
    let message = format!(
        "the publication `{publication}`, which {reason}, does not match `tables`. Leave \
         `tables` empty to capture the publication as it is"
    );
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(statements.join("; "))
}

/// Records that a slot's stored position includes all tables that were added later.
pub(crate) async fn confirm_backfills(
    catalog: &mut PgCatalog,
    publication: &str,
    slot: &str,
) -> Result<(), ConnectorError> {
    while !update_metadata(catalog, publication, |it| it.confirm(slot)).await? {}
    Ok(())
}

/// Records the published tables' current names. Returns false if the publication was changed
/// concurrently.
async fn record_names(
    catalog: &mut PgCatalog,
    publication: &str,
    names: &[(String, u32)],
) -> Result<bool, ConnectorError> {
    let record = |metadata: &mut PublicationMetadata| metadata.record_names(names.iter().cloned());
    update_metadata(catalog, publication, record).await
}

/// I12: records a name that a table may have had too briefly for the guard to see. A later table
/// of that name then replaces the rows that were streamed under it.
pub(crate) async fn remember_name(
    catalog: &mut PgCatalog,
    publication: &str,
    (name, id): (&str, u32),
) -> Result<(), ConnectorError> {
    while !update_metadata(catalog, publication, |it| it.remember_name(name, id)).await? {}
    Ok(())
}

/// Changes the comment of a managed publication. Returns false if it was changed concurrently.
async fn update_metadata(
    catalog: &mut PgCatalog,
    publication: &str,
    change: impl FnOnce(&mut PublicationMetadata),
) -> Result<bool, ConnectorError> {
    let comment = comment(catalog, publication).await?.unwrap_or_default();
    let Some(mut metadata) = PublicationMetadata::parse(&comment) else {
        return Ok(true);
    };
    change(&mut metadata);
    if metadata.to_comment() == comment {
        return Ok(true);
    }
    let comments = (Some(&*comment), Some(metadata.to_comment()));
    let statement = comment_statement(publication, &metadata);
    compare_and_alter(catalog, publication, comments, &[statement]).await
}

fn table_list(tables: &[PgCatalogTable]) -> String {
    let only = |entry: &PgCatalogTable| format!("ONLY {}", table(&entry.schema, &entry.name));
    let quoted = tables.iter().map(only);
    quoted.collect::<Vec<_>>().join(", ")
}

fn comment_statement(publication: &str, metadata: &PublicationMetadata) -> String {
    let (publication, text) = (name(publication), literal(&metadata.to_comment()));
    format!("COMMENT ON PUBLICATION {publication} IS {text}")
}
