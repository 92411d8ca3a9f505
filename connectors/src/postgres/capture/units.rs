//! What there is to copy: the tables of the publication, and the parts in which their rows lie.

use std::{collections::HashSet, sync::Arc};

use hermod_sdk::{ConnectorError, ErrorKind, Text};

use super::{
    catalog::Catalog,
    connection::Cells,
    quote::{literal, name, table},
    relation::{Member, Table},
};

/// A table whose rows lie in one place: an ordinary one, or a partition of one that is published as a whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Unit {
    /// Number of the place where the rows lie.
    pub(super) leaf: u32,
    /// Its name, quoted.
    pub(super) place: String,
    /// Pages that it has, about.
    pub(super) pages: u32,
    /// Number of the file in which they lie.
    pub(super) file: u32,
    /// The table as it is published.
    pub(super) published: Published,
}

/// A table as it is published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Published {
    pub(super) id: u32,
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) identity: u8,
}

/// A published table with its columns, ready to be read.
#[derive(Clone, Debug)]
pub(super) struct Readable {
    pub(super) table: Arc<Table>,
    /// Its columns, quoted, in the order in which the stream has them.
    pub(super) columns: String,
    /// Which of its rows are published.
    pub(super) filter: Option<String>,
}

/// Lists the places of all published tables, by their number.
pub(super) async fn units(
    catalog: &mut Catalog,
    publication: &str,
) -> Result<Vec<Unit>, ConnectorError> {
    let publication = literal(publication);
    // I11: `pg_partition_tree` would keep each partition locked while it waits for the next.
    let rows = catalog
        .query(&format!(
            "SELECT c.oid, n.nspname, c.relname, c.relreplident, l.oid, ln.nspname, l.relname, \
             pg_relation_size(l.oid) / current_setting('block_size')::int, pg_relation_filenode(l.oid) \
             FROM pg_publication_tables p JOIN pg_namespace n ON n.nspname = p.schemaname \
             JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = p.tablename, \
             LATERAL (WITH RECURSIVE tree (id) AS (SELECT c.oid UNION ALL SELECT h.inhrelid FROM tree \
             JOIN pg_inherits h ON h.inhparent = tree.id WHERE c.relkind = 'p') SELECT id FROM tree) leaf \
             JOIN pg_class l ON l.oid = leaf.id AND l.relkind <> 'p' JOIN pg_namespace ln ON ln.oid = l.relnamespace \
             WHERE p.pubname = {publication} ORDER BY l.oid::bigint"
        ))
        .await?;
    Ok(rows.into_iter().filter_map(unit).collect())
}

fn unit(row: Cells) -> Option<Unit> {
    let [
        id,
        schema,
        name,
        identity,
        leaf,
        leaf_schema,
        leaf_name,
        pages,
        file,
    ] = row.try_into().ok()?;
    Some(Unit {
        leaf: leaf?.parse().ok()?,
        place: table(&leaf_schema?, &leaf_name?),
        pages: pages?.parse().ok()?,
        file: file?.parse().ok()?,
        published: Published {
            id: id?.parse().ok()?,
            schema: schema?,
            name: name?,
            identity: *identity?.as_bytes().first()?,
        },
    })
}

/// Finds a table by its number; nothing if there is none.
pub(super) async fn published(
    catalog: &mut Catalog,
    id: u32,
) -> Result<Option<Published>, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "SELECT n.nspname, c.relname, c.relreplident FROM pg_class c \
             JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = {id}"
        ))
        .await?;
    let published = |row: Cells| {
        let [schema, name, identity] = row.try_into().ok()?;
        Some(Published {
            id,
            schema: schema?,
            name: name?,
            identity: *identity?.as_bytes().first()?,
        })
    };
    Ok(rows.into_iter().next().and_then(published))
}

/// Looks up the columns that the stream would bring, and the condition under which it brings a row. Without a publication
/// that is all of them; a table that the publication does not have has none.
pub(super) async fn readable(
    catalog: &mut Catalog,
    published: &Published,
    publication: Option<&str>,
) -> Result<Readable, ConnectorError> {
    let Published {
        id,
        schema,
        name: table,
        identity,
    } = published;
    let version = catalog.version().await?;
    let (is_sent, filter) = match publication {
        Some(publication) => sent(catalog, published, publication, version).await?,
        None => ("a.attgenerated = ''".to_owned(), None),
    };
    let identifies = match identity {
        b'f' => "true",
        b'n' => "false",
        b'i' => "coalesce(a.attnum = ANY (i.indkey) AND i.indisreplident, false)",
        _ => "coalesce(a.attnum = ANY (i.indkey) AND i.indisprimary, false)",
    };
    let index = if *identity == b'i' {
        "i.indisreplident"
    } else {
        "i.indisprimary"
    };
    let rows = catalog
        .query(&format!(
            "SELECT a.attname, a.atttypid, a.atttypmod, {identifies} FROM pg_attribute a \
             LEFT JOIN pg_index i ON i.indrelid = a.attrelid AND {index} \
             WHERE a.attrelid = {id} AND a.attnum > 0 AND NOT a.attisdropped AND {is_sent} ORDER BY a.attnum"
        ))
        .await?;
    let member = |row: Cells| {
        let [name, type_id, modifier, identifies] = row.try_into().ok()?;
        Some(Member {
            name: name?,
            type_id: type_id?.parse().ok()?,
            modifier: modifier?.parse().ok()?,
            identifies: identifies? == "t",
        })
    };
    let members: Vec<Member> = rows.into_iter().filter_map(member).collect();
    let columns: Vec<_> = members.iter().map(|member| name(&member.name)).collect();
    let table = catalog
        .assemble(*id, schema, table, *identity, &members)
        .await?;
    Ok(Readable {
        table: Arc::new(table),
        columns: columns.join(", "),
        filter,
    })
}

/// Returns the condition for the columns that a publication sends of a table, and the one for its rows.
///
/// The server lists all tables for each such question, which takes long where there are thousands: so there is one only.
async fn sent(
    catalog: &mut Catalog,
    published: &Published,
    publication: &str,
    version: u32,
) -> Result<(String, Option<String>), ConnectorError> {
    // Lists of columns and conditions on rows came with 15, generated columns with 18.
    let limits = match version {
        ..15 => "NULL, NULL",
        _ => "attnames::text, rowfilter",
    };
    let rows = catalog
        .query(&format!(
            "SELECT {limits} FROM pg_publication_tables WHERE pubname = {} AND schemaname = {} AND tablename = {}",
            literal(publication),
            literal(&published.schema),
            literal(&published.name)
        ))
        .await?;
    let Some(Ok([names, filter])) = rows.into_iter().next().map(<[_; 2]>::try_from) else {
        return Ok(("false".to_owned(), None));
    };
    let mut is_sent = match version {
        ..18 => "a.attgenerated = ''",
        _ => "true",
    }
    .to_owned();
    if let Some(names) = names {
        is_sent = format!(
            "{is_sent} AND a.attname = ANY ({}::name[])",
            literal(&names)
        );
    }
    Ok((is_sent, filter))
}

/// Finds published tables that are to be read again: those that are named, or all. One that has no key cannot be.
pub(super) async fn again(
    catalog: &mut Catalog,
    publication: &str,
    tables: &[Text],
) -> Result<Vec<u32>, ConnectorError> {
    let mut all: Vec<_> = units(catalog, publication).await?;
    // Partitions of one table need not stand beside each other.
    all.sort_by_key(|unit| unit.published.id);
    all.dedup_by_key(|unit| unit.published.id);
    let mut wanted: Vec<Published> = Vec::new();
    for name in tables {
        let found = all.iter().find(|unit| {
            let Published {
                schema,
                name: table,
                ..
            } = &unit.published;
            **name == format!("{schema}.{table}")
        });
        let Some(found) = found else {
            let message = format!("`{name}` is not among the captured tables");
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        };
        wanted.push(found.published.clone());
    }
    if tables.is_empty() {
        wanted = all.into_iter().map(|unit| unit.published).collect();
    }
    let ids: Vec<_> = wanted.iter().map(|published| published.id).collect();
    let keyless = without_key(catalog, &ids).await?;
    for published in &wanted {
        if keyless.contains(&published.id) {
            let Published { schema, name, .. } = published;
            let message =
                format!("`{schema}.{name}` has no key by which it could be read again in parts");
            let mend = format!("ALTER TABLE {} ADD PRIMARY KEY (…)", table(schema, name));
            return Err(ConnectorError::new(ErrorKind::Invalid, message).with_mend(mend));
        }
    }
    Ok(ids)
}

/// Returns those of some tables that have nothing by which their rows could be told apart.
pub(super) async fn without_key(
    catalog: &mut Catalog,
    tables: &[u32],
) -> Result<HashSet<u32>, ConnectorError> {
    let ids: Vec<_> = tables.iter().map(u32::to_string).collect();
    let rows = catalog
        .query(&format!(
            "SELECT c.oid FROM pg_class c WHERE c.oid = ANY ('{{{}}}'::oid[]) AND NOT EXISTS \
             (SELECT 1 FROM pg_index i WHERE i.indrelid = c.oid AND (i.indisprimary OR c.relreplident = 'i' AND i.indisreplident))",
            ids.join(",")
        ))
        .await?;
    let ids = rows.into_iter().flatten().flatten();
    Ok(ids.filter_map(|id| id.parse().ok()).collect())
}
