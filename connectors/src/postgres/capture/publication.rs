//! The publication: which tables the server sends changes of.

mod admission;

use hermod_sdk::{ConnectorError, ErrorKind};

use super::{
    anew,
    catalog::Catalog,
    connection::Cells,
    identity,
    lsn::Lsn,
    note::{Late, Note, OURS},
    quote::{NotAName, TableName, literal, name, table},
};
pub(super) use admission::evict;

/// Schema of tables that are named without one.
const SCHEMA: &str = "public";

/// Number of the lock under which publications are changed: `hermod` in ASCII.
const LOCK: u64 = 0x6865_726d_6f64;

/// I11: how long a change of the publication waits for a table's lock. It holds those of other tables meanwhile, and must give up
/// before the server's deadlock detection picks one of the application's transactions.
const LOCK_TIMEOUT: &str = "200ms";

/// A table as the catalog knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Found {
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) id: u32,
    /// The partitioned table that it belongs to, or its own number.
    pub(super) root: u32,
}

/// What a capture needs of its publication.
#[derive(Clone, Copy, Debug)]
pub(super) struct Need<'a> {
    pub(super) publication: &'a str,
    pub(super) slot: &'a str,
    /// Tables as the configuration names them; none stands for all that the publication has.
    pub(super) tables: &'a [String],
    /// The place from which changes are needed, if the capture has begun.
    pub(super) since: Option<Lsn>,
}

/// The publication as [`ensure`] leaves it.
#[derive(Debug, Default)]
pub(super) struct PublicationState {
    /// Whether Hermod created it.
    pub(super) is_managed: bool,
    /// Tables that came to it later and whose rows were not read yet; its comment keeps them until [`settle`].
    pub(super) unread: Vec<Late>,
    /// Wanted tables that are kept out of it because of their replica identity.
    pub(super) excluded: Vec<u32>,
    /// What is not captured, and why.
    pub(super) warning: Option<String>,
}

/// Finds the tables that a configuration names.
pub(super) async fn find(
    catalog: &mut Catalog,
    tables: &[String],
) -> Result<Vec<Found>, ConnectorError> {
    let (mut all, mut missing) = (Vec::new(), Vec::new());
    for text in tables {
        let wrong = |error: NotAName| ConnectorError::new(ErrorKind::Auth, error.to_string());
        let wanted: TableName = text.parse().map_err(wrong)?;
        let schema = literal(wanted.schema.as_deref().unwrap_or(SCHEMA));
        let condition = match &*wanted.table {
            // Partitions are published with the table that they are parts of.
            "*" => "NOT c.relispartition".to_owned(),
            table => format!("c.relname = {}", literal(table)),
        };
        let rows = catalog
            .query(&format!(
                "SELECT n.nspname, c.relname, c.oid, coalesce(pg_partition_root(c.oid)::oid, c.oid) \
                 FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
                 WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND n.nspname = {schema} AND {condition}"
            ))
            .await?;
        if rows.is_empty() {
            missing.push(format!("`{text}`"));
        }
        all.extend(rows.into_iter().filter_map(found));
    }
    if !missing.is_empty() {
        let missing = missing.join(", ");
        let message = format!("there is no table {missing} whose changes could be captured");
        return Err(ConnectorError::new(ErrorKind::Auth, message));
    }
    all.sort();
    all.dedup();
    Ok(all)
}

/// Adds the tables that inherit from the given ones, as `CREATE PUBLICATION … FOR TABLE` does.
pub(super) async fn with_children(
    catalog: &mut Catalog,
    tables: &[Found],
) -> Result<Vec<Found>, ConnectorError> {
    let ids: Vec<_> = tables.iter().map(|found| found.id.to_string()).collect();
    let rows = catalog
        .query(&format!(
            "WITH RECURSIVE tree (id) AS (SELECT unnest('{{{}}}'::oid[]) UNION SELECT c.oid FROM tree \
             JOIN pg_inherits h ON h.inhparent = tree.id JOIN pg_class c ON c.oid = h.inhrelid AND NOT c.relispartition) \
             SELECT n.nspname, c.relname, c.oid, coalesce(pg_partition_root(c.oid)::oid, c.oid) FROM tree \
             JOIN pg_class c ON c.oid = tree.id JOIN pg_namespace n ON n.oid = c.relnamespace \
             WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p'",
            ids.join(",")
        ))
        .await?;
    let mut all: Vec<_> = rows.into_iter().filter_map(found).collect();
    all.sort();
    Ok(all)
}

fn found(row: Cells) -> Option<Found> {
    let [schema, name, id, root] = row.try_into().ok()?;
    Some(Found {
        schema: schema?,
        name: name?,
        id: id?.parse().ok()?,
        root: root?.parse().ok()?,
    })
}

/// Makes the publication, or has it name the tables that are wanted and no others.
pub(super) async fn ensure(
    catalog: &mut Catalog,
    need: &Need<'_>,
) -> Result<PublicationState, ConnectorError> {
    loop {
        // Another capture may change it at the same time, and each such change is whole.
        if let Some(state) = ensure_at_once(catalog, need).await? {
            return Ok(state);
        }
    }
}

/// Returns nothing where the publication has changed meanwhile.
async fn ensure_at_once(
    catalog: &mut Catalog,
    need: &Need<'_>,
) -> Result<Option<PublicationState>, ConnectorError> {
    let Some(comment) = comment(catalog, need.publication).await? else {
        let is_made = make(catalog, need).await?;
        return Ok(is_made.then(|| PublicationState {
            is_managed: true,
            ..PublicationState::default()
        }));
    };
    let Some(note) = Note::read(&comment) else {
        check_unmanaged(catalog, need).await?;
        return Ok(Some(PublicationState::default()));
    };
    // First of all, so that the application is freed even if the source then refuses to start.
    if evict(catalog, need.publication).await? {
        return Ok(None);
    }
    update(catalog, need, &comment, note).await
}

/// How a publication's tables differ from the wanted ones.
#[derive(Default)]
struct Difference {
    kept: Vec<Found>,
    missing: Vec<Found>,
    extra: Vec<Found>,
}

impl Difference {
    async fn find(
        catalog: &mut Catalog,
        need: &Need<'_>,
        is_managed: bool,
    ) -> Result<Self, ConnectorError> {
        if need.tables.is_empty() {
            return Ok(Self::default());
        }
        let named = find(catalog, need.tables).await?;
        let wanted = with_children(catalog, &named).await?;
        let there = members(catalog, need.publication, is_managed).await?;
        let has = |all: &[Found], one: &Found| {
            let mut all = all.iter();
            all.any(|other| other.id == one.id || other.id == one.root || other.root == one.id)
        };
        // The owner of a publication may leave children out.
        let required = if is_managed { &wanted } else { &named };
        let missing = required.iter().filter(|one| !has(&there, one));
        let missing = missing.cloned().collect();
        let (kept, extra) = there.into_iter().partition(|one| has(&wanted, one));
        Ok(Self {
            kept,
            missing,
            extra,
        })
    }

    fn statements(&self, publication: &str) -> Vec<String> {
        let changes = [("ADD", &self.missing), ("DROP", &self.extra)].into_iter();
        let changes = changes.filter(|(_, tables)| !tables.is_empty());
        let alter = format!("ALTER PUBLICATION {}", name(publication));
        let statements =
            changes.map(|(verb, tables)| format!("{alter} {verb} TABLE {}", list(tables)));
        statements.collect()
    }
}

/// Checks a publication that somebody else has created. Its tables are in it whether Hermod runs or not, so only the first start
/// is refused for them.
async fn check_unmanaged(catalog: &mut Catalog, need: &Need<'_>) -> Result<(), ConnectorError> {
    let difference = Difference::find(catalog, need, false).await?;
    // The advice to add a table must not be what breaks it.
    let missing = ids(&difference.missing);
    let assessment = identity::assess(catalog, need.publication, &missing).await?;
    let mut problems = assessment.problems;
    if need.since.is_none() {
        problems.extend(identity::audit(catalog, need.publication).await?);
    }
    if !problems.is_empty() {
        return Err(identity::refusal(&problems));
    }
    let statements = difference.statements(need.publication);
    if statements.is_empty() {
        return Ok(());
    }
    Err(differs(need, "was not made here", &statements))
}

/// Brings a managed publication in line with the wanted tables. Returns nothing where it has changed meanwhile.
async fn update(
    catalog: &mut Catalog,
    need: &Need<'_>,
    comment: &str,
    mut note: Note,
) -> Result<Option<PublicationState>, ConnectorError> {
    let mut difference = Difference::find(catalog, need, true).await?;
    for found in difference.kept.iter().chain(&difference.missing) {
        // The sinks have its predecessor's rows under its name, as they have those of a table that was left out for a while.
        if note.is_successor(&table(&found.schema, &found.name), found.id) {
            note.leave_out(found.id);
        }
    }
    let problems = admission::admit(catalog, need, &note, &mut difference.missing).await?;
    let mut statements = difference.statements(need.publication);
    let Difference {
        kept,
        missing,
        extra,
    } = &difference;
    let is_shared = note.slots.iter().any(|slot| slot != need.slot);
    if is_shared && !extra.is_empty() {
        return Err(differs(need, "serves other captures as well", &statements));
    }
    if !need.tables.is_empty() {
        note.name(names(kept).chain(names(missing)));
    }
    if !note.slots.iter().any(|slot| slot == need.slot) {
        note.slots.push(need.slot.to_owned());
    }
    admission::note_backfills(catalog, need, &mut note, (kept, missing)).await?;
    for found in extra {
        note.leave_out(found.id);
    }
    if need.since.is_none() {
        // The first copy has them all.
        note.settle(need.slot);
    }
    if note.text() != comment || !statements.is_empty() {
        statements.push(remark(need.publication, &note));
        wait_for_vacuum(catalog, [ids(missing), ids(extra)].concat()).await?;
        let texts = (Some(comment), Some(note.text()));
        if !change(catalog, need.publication, texts, &statements).await? {
            return Ok(None);
        }
    }
    let published = kept.iter().chain(missing);
    let incomplete = published.filter(|found| note.left.contains(&found.id));
    let incomplete: Vec<_> = incomplete.map(|it| table(&it.schema, &it.name)).collect();
    Ok(Some(PublicationState {
        is_managed: true,
        unread: note.unread_by(need.slot),
        excluded: problems.iter().map(|problem| problem.member).collect(),
        warning: admission::warning(&problems, &incomplete),
    }))
}

pub(super) fn ids(tables: &[Found]) -> Vec<u32> {
    tables.iter().map(|found| found.id).collect()
}

fn names(tables: &[Found]) -> impl Iterator<Item = (String, u32)> {
    let tables = tables.iter();
    tables.map(|found| (table(&found.schema, &found.name), found.id))
}

/// Makes autovacuum let go of tables, which it does only for somebody who has waited longer than [`LOCK_TIMEOUT`]. Each table is
/// waited for alone, so that no other lock is held meanwhile.
async fn wait_for_vacuum(catalog: &mut Catalog, tables: Vec<u32>) -> Result<(), ConnectorError> {
    let ids: Vec<_> = tables.into_iter().map(|id| id.to_string()).collect();
    let busy = catalog
        .query(&format!(
            "SELECT relation::regclass FROM pg_locks WHERE granted AND mode = 'ShareUpdateExclusiveLock' \
             AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relation = ANY ('{{{}}}'::oid[])",
            ids.join(",")
        ))
        .await?;
    for table in busy.into_iter().flatten().flatten() {
        let lock = format!(
            "SET LOCAL lock_timeout = '2s'; LOCK TABLE ONLY {table} IN SHARE UPDATE EXCLUSIVE MODE"
        );
        // If the table stays locked, the change that follows says so.
        catalog.query(&lock).await.ok();
    }
    Ok(())
}

/// Runs statements that change a publication from one comment to another, all or none of them. Returns false where it has
/// another one by now than that for which they were made.
async fn change(
    catalog: &mut Catalog,
    publication: &str,
    (from, to): (Option<&str>, Option<String>),
    statements: &[String],
) -> Result<bool, ConnectorError> {
    let look = look(publication);
    let from = from.map_or("NULL".to_owned(), literal);
    let body = format!(
        "BEGIN PERFORM pg_advisory_xact_lock({LOCK}); SET LOCAL lock_timeout = '{LOCK_TIMEOUT}'; \
         IF ({look}) IS NOT DISTINCT FROM {from} THEN {}; END IF; EXCEPTION WHEN lock_not_available THEN \
         RAISE lock_not_available USING MESSAGE = 'the publication cannot be changed while DDL or VACUUM locks one of its tables', \
         HINT = 'Hermod does not queue for the lock, and tries again'; END",
        statements.join("; ")
    );
    // Statements that are sent together are one transaction.
    let sql = format!("DO {}; {look}", literal(&body));
    let mut found = catalog.query(&sql).await?.into_iter().flatten().flatten();
    Ok(found.next() == to)
}

/// Asks for the comment of a publication.
fn look(publication: &str) -> String {
    format!(
        "SELECT coalesce(obj_description(oid, 'pg_publication'), '') FROM pg_publication WHERE pubname = {}",
        literal(publication)
    )
}

/// Makes the publication for a capture that begins. For one that has begun it would come too late. Returns false if somebody else
/// has made one meanwhile.
async fn make(catalog: &mut Catalog, need: &Need<'_>) -> Result<bool, ConnectorError> {
    let publication = need.publication;
    if let Some(since) = need.since {
        return Err(anew::gap(format!(
            "there is no publication `{publication}`: it was dropped, or another one was captured; changes from `{since}` on are \
             missing, for one that is made now does not tell of them"
        )));
    }
    if need.tables.is_empty() {
        let message =
            format!("there is no publication `{publication}`; name the tables, and it is made");
        return Err(ConnectorError::new(ErrorKind::Auth, message));
    }
    let named = find(catalog, need.tables).await?;
    let wanted = with_children(catalog, &named).await?;
    // I11: nothing is created while a table would lose its UPDATE and DELETE.
    let assessment = identity::assess(catalog, publication, &ids(&wanted)).await?;
    if !assessment.problems.is_empty() {
        return Err(identity::refusal(&assessment.problems));
    }
    let mut note = Note {
        slots: vec![need.slot.to_owned()],
        ..Note::default()
    };
    note.name(names(&wanted));
    // Partitions come under the name of the whole table, under which their rows are read as well. I11: tables are listed, for
    // `FOR TABLES IN SCHEMA` would take in those that are created later, unchecked.
    let generated = if assessment.needs_generated {
        ", publish_generated_columns = stored"
    } else {
        ""
    };
    let create = format!(
        "CREATE PUBLICATION {} FOR TABLE {} WITH (publish_via_partition_root = true{generated})",
        name(publication),
        list(&wanted)
    );
    wait_for_vacuum(catalog, ids(&wanted)).await?;
    let statements = [create, remark(publication, &note)];
    change(catalog, publication, (None, Some(note.text())), &statements).await
}

/// Returns the comment of a publication; nothing if there is no such publication.
pub(super) async fn comment(
    catalog: &mut Catalog,
    publication: &str,
) -> Result<Option<String>, ConnectorError> {
    let rows = catalog.query(&look(publication)).await?;
    Ok(rows.into_iter().flatten().flatten().next())
}

/// Lists the tables of a publication: those that were added to it, or all that it stands for.
async fn members(
    catalog: &mut Catalog,
    publication: &str,
    is_ours: bool,
) -> Result<Vec<Found>, ConnectorError> {
    let known = literal(publication);
    let from = if is_ours {
        format!(
            "pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid AND p.pubname = {known} \
             JOIN pg_class c ON c.oid = r.prrelid JOIN pg_namespace n ON n.oid = c.relnamespace"
        )
    } else {
        format!(
            "pg_publication_tables t JOIN pg_namespace n ON n.nspname = t.schemaname AND t.pubname = {known} \
             JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename"
        )
    };
    let sql = format!(
        "SELECT n.nspname, c.relname, c.oid, coalesce(pg_partition_root(c.oid)::oid, c.oid) FROM {from}"
    );
    let rows = catalog.query(&sql).await?;
    Ok(rows.into_iter().filter_map(found).collect())
}

fn differs(need: &Need<'_>, reason: &str, statements: &[String]) -> ConnectorError {
    let publication = need.publication;
    let message = format!(
        "the publication `{publication}`, which {reason}, has other tables than `tables` names; without any in `tables`, what it has \
         is captured"
    );
    ConnectorError::new(ErrorKind::Auth, message).with_mend(statements.join("; "))
}

/// Notes that the place that is stored for a slot knows of all tables that came later.
pub(super) async fn settle(
    catalog: &mut Catalog,
    publication: &str,
    slot: &str,
) -> Result<(), ConnectorError> {
    while let Some(comment) = comment(catalog, publication).await? {
        let Some(mut note) = Note::read(&comment) else {
            return Ok(());
        };
        note.settle(slot);
        let texts = (Some(&*comment), Some(note.text()));
        if change(catalog, publication, texts, &[remark(publication, &note)]).await? {
            return Ok(());
        }
    }
    Ok(())
}

fn list(tables: &[Found]) -> String {
    let only = |found: &Found| format!("ONLY {}", table(&found.schema, &found.name));
    let quoted = tables.iter().map(only);
    quoted.collect::<Vec<_>>().join(", ")
}

fn remark(publication: &str, note: &Note) -> String {
    let (publication, text) = (name(publication), literal(&note.text()));
    format!("COMMENT ON PUBLICATION {publication} IS {text}")
}

/// Drops every publication that was made here for a slot and that no other slot needs, whatever its name: a capture may have
/// had several, one after the other.
pub(super) async fn remove(catalog: &mut Catalog, slot: &str) -> Result<(), ConnectorError> {
    while !remove_at_once(catalog, slot).await? {}
    Ok(())
}

/// Returns false where a publication has changed meanwhile.
async fn remove_at_once(catalog: &mut Catalog, slot: &str) -> Result<bool, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "SELECT pubname, obj_description(oid, 'pg_publication') FROM pg_publication \
             WHERE starts_with(obj_description(oid, 'pg_publication'), '{OURS}')"
        ))
        .await?;
    let mut is_done = true;
    for row in rows {
        let Ok([Some(publication), Some(comment)]) = <[_; 2]>::try_from(row) else {
            continue;
        };
        let Some(mut note) =
            Note::read(&comment).filter(|note| note.slots.iter().any(|own| own == slot))
        else {
            continue;
        };
        note.slots.retain(|other| other != slot);
        let (statement, left) = if note.slots.is_empty() {
            let drop = format!("DROP PUBLICATION {}", name(&publication));
            (drop, None)
        } else {
            (remark(&publication, &note), Some(note.text()))
        };
        let texts = (Some(&*comment), left);
        is_done &= change(catalog, &publication, texts, &[statement]).await?;
    }
    Ok(is_done)
}
