//! The columns, keys, partitions and files of the published tables.
//!
//! Much DDL changes a table's rows without emitting change events. Comparing two layouts reveals
//! it. A *version* is the `xmin` of a catalog row, that is, the transaction that last wrote it.

use std::collections::BTreeMap;

use hermod_sdk::{ConnectorError, ErrorKind, Text};
use serde::Deserialize;
use tokio::time::Instant;

use super::{
    PgCatalog, estimated_rows,
    generated::IS_COMPUTABLE,
    identity, key_index_join,
    visibility::{self, InvisibleXids},
};
use crate::{
    quote::literal,
    source::{
        codec::relation::{PgColumnEncoding, PgStreamColumn, PgTableSchema},
        scope::CaptureScope,
    },
};

/// Selects the OIDs of the user-defined types that make up type `t`, at any depth.
const TYPE_PARTS: &str = "SELECT CASE WHEN t.oid >= 16384 THEN ARRAY(WITH RECURSIVE part (id) AS (SELECT t.oid \
    UNION SELECT x.id FROM part JOIN pg_type v ON v.oid = part.id, LATERAL (VALUES (v.typelem), (v.typbasetype) \
    UNION ALL SELECT f.atttypid FROM pg_attribute f WHERE f.attrelid = v.typrelid \
    UNION ALL SELECT g.rngsubtype FROM pg_range g WHERE v.typtype IN ('r', 'm') \
    AND v.oid IN (g.rngtypid, (to_jsonb(g)->>'rngmultitypid')::oid)) x (id) WHERE x.id >= 16384) \
    SELECT id FROM part) END OFFSET 0";

/// A table under whose name the server publishes changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct TableLayout {
    pub(crate) id: u32,
    pub(crate) schema: String,
    pub(crate) name: String,
    /// The filenode; 0 for a partitioned table, which has no rows of its own.
    pub(crate) file: u32,
    pub(crate) version: u32,
    /// The version of its row type, which changes when the table is renamed.
    pub(crate) name_version: u32,
    /// The version of the row that adds it or its schema to the publication.
    pub(crate) membership: Option<u32>,
    pub(crate) has_full_identity: bool,
    /// Whether the publication lists the columns to publish.
    pub(crate) has_column_list: bool,
    /// The highest attribute number, counting dropped columns.
    pub(crate) width: u16,
    pub(crate) columns: Vec<ColumnLayout>,
    pub(crate) dropped_versions: Vec<u32>,
    /// The names of the generated columns that the settings select, but that cannot be captured.
    #[serde(skip)]
    pub(crate) omitted: Vec<String>,
    /// The attribute numbers of the key, in ascending order.
    pub(crate) key: Vec<u16>,
    pub(crate) key_version: Option<u32>,
    pub(crate) is_key_primary: bool,
    /// Its partitions at all levels, in OID order.
    pub(crate) partitions: Vec<PartitionLayout>,
}

/// A column that has not been dropped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct ColumnLayout {
    pub(crate) number: u16,
    pub(crate) name: String,
    pub(crate) type_id: u32,
    pub(crate) modifier: i32,
    pub(crate) version: u32,
    pub(crate) is_generated: bool,
    /// Whether it is both published or computed, and selected by the source's settings.
    pub(crate) is_captured: bool,
    /// The versions of whatever else determines its values' text: its composite type or its virtual
    /// expression, followed by its enum type's labels, oldest label first.
    pub(crate) dependencies: Vec<u32>,
}

/// A partition of a table that is published through its root.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct PartitionLayout {
    pub(crate) id: u32,
    /// Qualified and quoted.
    pub(crate) name: String,
    /// The filenode; 0 if it is partitioned itself. It equals the OID until the first rewrite.
    pub(crate) file: u32,
    pub(crate) version: u32,
    /// The transaction that made it a partition.
    pub(crate) link: u32,
    /// Whether it may have been a standalone table before.
    pub(crate) is_attached: bool,
    pub(crate) is_unlogged: bool,
}

impl ColumnLayout {
    pub(crate) fn describes(&self, encoding: &PgColumnEncoding) -> bool {
        self.name == encoding.name
            && (self.type_id, self.modifier) == (encoding.type_id, encoding.modifier)
    }
}

impl TableLayout {
    /// Returns the name by which users and sinks know the table.
    pub(crate) fn display_name(&self) -> Text {
        format!("{}.{}", self.schema, self.name).into()
    }

    pub(crate) fn is_partitioned(&self) -> bool {
        self.file == 0
    }

    pub(crate) fn captured(&self) -> impl Iterator<Item = &ColumnLayout> {
        self.columns.iter().filter(|column| column.is_captured)
    }

    pub(crate) fn column(&self, number: u16) -> Option<&ColumnLayout> {
        self.columns.iter().find(|column| column.number == number)
    }

    pub(crate) fn captured_column(&self, number: u16) -> Option<&ColumnLayout> {
        self.column(number).filter(|column| column.is_captured)
    }

    pub(crate) fn partition(&self, id: u32) -> Option<&PartitionLayout> {
        let index = self.partitions.binary_search_by_key(&id, |it| it.id);
        self.partitions.get(index.ok()?)
    }

    /// Returns a key column that the server does not publish.
    pub(crate) fn unpublished_key(&self) -> Option<&ColumnLayout> {
        let mut columns = self.columns.iter();
        columns.find(|column| !column.is_captured && self.key.contains(&column.number))
    }

    /// Returns the OID and filenode of each table that holds some of its rows, in OID order.
    pub(crate) fn files(&self) -> impl Iterator<Item = (u32, u32)> {
        let partitions = self.partitions.iter().map(|it| (it.id, it.file));
        let tables = std::iter::once((self.id, self.file)).chain(partitions);
        tables.filter(|(_, file)| *file != 0)
    }

    /// Returns whether all of its files are still in use in a later layout.
    pub(crate) fn keeps_files_in(&self, later: &Self) -> bool {
        let is_kept = |old: &PartitionLayout| {
            let new = later.partition(old.id);
            new.is_some_and(|new| new.file == old.file)
        };
        self.file == later.file && self.partitions.iter().all(is_kept)
    }

    /// Returns whether rows of `table` have this layout's name, columns and key.
    pub(crate) fn describes(&self, table: &PgTableSchema) -> bool {
        let is_same =
            |(column, encoding): (&ColumnLayout, &PgColumnEncoding)| column.describes(encoding);
        let key = self.key.iter().filter_map(|number| self.column(*number));
        let streamed_key = table.key.iter().map(|index| &table.columns[*index].name);
        self.schema.as_str() == &*table.schema
            && self.name.as_str() == &*table.name
            && self.captured().count() == table.captured().count()
            && self.captured().zip(table.captured()).all(is_same)
            && (self.unpublished_key().is_some() || key.map(|it| &it.name).eq(streamed_key))
    }

    /// Builds the schema that the table's rows have.
    pub(crate) async fn to_schema(
        &self,
        catalog: &mut PgCatalog,
    ) -> Result<PgTableSchema, ConnectorError> {
        let to_stream_column = |column: &ColumnLayout| PgStreamColumn {
            name: column.name.clone(),
            type_id: column.type_id,
            modifier: column.modifier,
            is_identity: self.key.contains(&column.number),
        };
        let columns: Vec<_> = self.captured().map(to_stream_column).collect();
        catalog
            .build_table(self.id, &self.schema, &self.name, b'i', &columns)
            .await
    }

    /// Rejects settings that exclude a key column.
    pub(crate) fn check_key(&self, scope: &CaptureScope) -> Result<(), String> {
        let key = self.key.iter().filter_map(|number| self.column(*number));
        let key = key.map(|column| &*column.name);
        scope.columns.check_key(&self.schema, &self.name, key)
    }

    /// Applies the source's column settings.
    fn select_columns(&mut self, scope: &CaptureScope) {
        self.key.sort_unstable();
        if self.has_full_identity && self.unpublished_key().is_some() {
            // Whole rows identify it instead.
            self.key.clear();
        }
        for column in &mut self.columns {
            let is_selected = scope
                .columns
                .matches(&self.schema, &self.name, &column.name);
            if is_selected && !column.is_captured && !self.has_column_list {
                self.omitted.push(column.name.clone());
            }
            column.is_captured &= is_selected || self.key.contains(&column.number);
        }
    }

    /// Returns the value that an added column has in the rows that predate it, as text. The outer
    /// `None` means that it is not known: the table has since been rewritten, or the column altered.
    ///
    /// Source: PostgreSQL manual, `pg_attribute.attmissingval`.
    pub(crate) async fn value_of_added(
        &self,
        catalog: &mut PgCatalog,
        added: &ColumnLayout,
    ) -> Result<Option<Option<String>>, ConnectorError> {
        let (ids, files): (Vec<_>, Vec<_>) = self
            .files()
            .map(|(id, file)| (id.to_string(), file.to_string()))
            .unzip();
        if ids.is_empty() {
            return Ok(None);
        }
        let (table, number, type_id) = (self.id, added.number, added.type_id);
        let (count, ids, files) = (ids.len(), ids.join(","), files.join(","));
        let rows = catalog
            .query(&format!(
                "SELECT (SELECT array_to_string(a.attmissingval, '') FROM pg_attribute a \
                 WHERE a.attrelid = ANY ('{{{ids}}}'::oid[]) AND a.attname = o.attname AND a.atthasmissing LIMIT 1) \
                 FROM pg_attribute o WHERE o.attrelid = {table} AND o.attnum = {number} AND o.atttypid = {type_id} \
                 AND {count} = (SELECT count(*) FROM unnest('{{{ids}}}'::oid[], '{{{files}}}'::oid[]) f (id, file) \
                 JOIN pg_class c ON c.oid = f.id AND c.relfilenode = f.file)"
            ))
            .await?;
        Ok(rows.into_iter().flatten().next())
    }
}

/// The captured tables at one point in time.
#[derive(Debug)]
pub(crate) struct PublicationLayout {
    pub(crate) tables: BTreeMap<u32, TableLayout>,
    /// The planner's estimates of their numbers of rows.
    pub(crate) estimates: Vec<(u32, u64)>,
    /// The transaction that last altered the publication's options, owner or name.
    pub(crate) version: u64,
    /// The transactions whose DDL it does not reflect.
    pub(crate) invisible: InvisibleXids,
    pub(crate) started_at: Instant,
    pub(crate) finished_at: Instant,
}

impl PublicationLayout {
    /// Reads the layout of all tables, or of the one with the given OID.
    ///
    /// I11: reads the catalogs only, and locks no table.
    pub(crate) async fn read(
        catalog: &mut PgCatalog,
        publication: &str,
        only: Option<u32>,
    ) -> Result<Self, ConnectorError> {
        let mut sql = format!(
            "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; {}; \
             SELECT (SELECT xmin FROM pg_publication WHERE pubname = {}); {}",
            visibility::QUERY,
            crate::quote::literal(publication),
            tables_query(catalog, publication).await?
        );
        if let Some(id) = only {
            sql.push_str(&format!(" WHERE c.oid = {id}"));
        }
        let started_at = Instant::now();
        let mut rows = catalog.query(&sql).await?.into_iter();
        let unreadable = || {
            let message = "cannot read the published tables from PostgreSQL's catalog";
            ConnectorError::new(ErrorKind::Internal, message)
        };
        let invisible = InvisibleXids::parse(Vec::from_iter(rows.next()));
        let version = rows.next().into_iter().flatten().flatten().next();
        let mut layout = Self {
            version: version.and_then(|xid| xid.parse().ok()).unwrap_or(0),
            tables: BTreeMap::new(),
            estimates: Vec::new(),
            invisible: invisible.ok_or_else(unreadable)?,
            started_at,
            finished_at: Instant::now(),
        };
        for row in rows {
            let Ok([Some(text), estimate]) = <[_; 2]>::try_from(row) else {
                return Err(unreadable());
            };
            let table = serde_json::from_str::<TableLayout>(&text);
            let mut table = table.map_err(|error| unreadable().with_source(error))?;
            if !catalog.scope.tables.excludes(&table.schema, &table.name) {
                table.select_columns(&catalog.scope);
                if let Some(rows) = estimate.and_then(|rows| rows.parse().ok()) {
                    layout.estimates.push((table.id, rows));
                }
                layout.tables.insert(table.id, table);
            }
        }
        Ok(layout)
    }
}

/// Returns the query for each published table `c`, as a [`TableLayout`] and a row estimate.
async fn tables_query(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<String, ConnectorError> {
    let members = identity::members_query(catalog).await?;
    // Column lists and schemas require version 15, generated columns version 18.
    let version = catalog.version().await?;
    let column_list = if version < 15 {
        "NULL::int2[]"
    } else {
        "r.prattrs"
    };
    let is_published = match version {
        ..18 => "a.attgenerated = ''",
        _ => "a.attgenerated = '' OR a.attgenerated = 's' AND p.pubgencols = 's'",
    };
    let schema_membership = match version {
        ..15 => "NULL",
        _ => {
            "(SELECT xmin FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = c.relnamespace)"
        }
    };
    let (publication, key_index) = (literal(publication), key_index_join());
    let table_rows = estimated_rows("c");
    let partition_rows = estimated_rows("l");
    // ATTACH PARTITION updates the row of every column, but not that of `ctid`. A table that was
    // created as a partition has both from the same command.
    Ok(format!(
        "WITH RECURSIVE p AS (SELECT * FROM pg_publication WHERE pubname = {publication}), members (id) AS ({members}), \
         tree (root, id, link) AS (SELECT id, id, 0::bigint FROM members UNION ALL \
         SELECT t.root, h.inhrelid, h.xmin::text::bigint FROM tree t JOIN pg_inherits h ON h.inhparent = t.id \
         JOIN pg_class c ON c.oid = h.inhrelid AND c.relispartition), \
         published (id, member) AS (SELECT t.id, min(t.root) FROM tree t JOIN pg_class c ON c.oid = t.id, p \
         GROUP BY t.id, c.relkind, p.pubviaroot \
         HAVING CASE WHEN p.pubviaroot THEN bool_and(t.root = t.id) ELSE c.relkind = 'r' END), \
         partitions (root, list, estimate) AS (SELECT t.root, json_agg(json_build_object('id', l.oid::bigint, \
         'name', format('%I.%I', n.nspname, l.relname), 'file', l.relfilenode::bigint, 'version', l.xmin::text::bigint, \
         'link', t.link, 'is_unlogged', l.relpersistence = 'u', 'is_attached', NOT EXISTS (SELECT FROM pg_attribute a \
         JOIN pg_attribute s ON s.attrelid = a.attrelid AND s.attnum = -1 \
         WHERE a.attrelid = l.oid AND a.attnum > 0 AND a.xmin = s.xmin AND a.cmin = s.cmin)) ORDER BY l.oid), \
         sum({partition_rows}) FILTER (WHERE l.relkind = 'r') \
         FROM tree t JOIN pg_class l ON l.oid = t.id AND t.id <> t.root JOIN pg_namespace n ON n.oid = l.relnamespace \
         GROUP BY t.root) \
         SELECT json_build_object('id', c.oid::bigint, 'schema', n.nspname, 'name', c.relname, \
         'file', c.relfilenode::bigint, 'version', c.xmin::text::bigint, 'name_version', y.xmin::text::bigint, \
         'width', c.relnatts, 'membership', coalesce(m.xmin, {schema_membership})::text::bigint, \
         'has_full_identity', c.relreplident = 'f', 'key', coalesce(k.columns, '{{}}'), 'key_version', k.version, \
         'is_key_primary', coalesce(k.is_primary, false), 'has_column_list', {column_list} IS NOT NULL, \
         'partitions', coalesce(ps.list, '[]'), \
         'dropped_versions', ARRAY(SELECT a.xmin::text::bigint FROM pg_attribute a \
         WHERE a.attrelid = c.oid AND a.attisdropped ORDER BY a.attnum), \
         'columns', ARRAY(SELECT json_build_object('number', a.attnum, 'name', a.attname, 'type_id', a.atttypid::bigint, \
         'modifier', a.atttypmod, 'version', a.xmin::text::bigint, 'is_generated', a.attgenerated <> '', \
         'is_captured', coalesce(a.attnum = ANY ({column_list}), {is_published} OR {IS_COMPUTABLE}), \
         'dependencies', ARRAY(SELECT d.xmin::text::bigint FROM pg_attrdef d WHERE a.attgenerated = 'v' \
         AND d.adrelid = a.attrelid AND d.adnum = a.attnum) || ARRAY(SELECT max(f.xmin::text::bigint) FROM pg_type u \
         JOIN pg_attribute f ON f.attrelid = u.typrelid WHERE t.oid >= 16384 AND u.oid = ANY (parts.ids) \
         HAVING count(*) > 0) || ARRAY(SELECT e.xmin::text::bigint FROM pg_enum e \
         WHERE e.enumtypid = ANY (parts.ids) ORDER BY e.oid)) \
         FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid, LATERAL ({TYPE_PARTS}) parts (ids) \
         WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum)), \
         coalesce(ps.estimate, {table_rows})::bigint \
         FROM published JOIN pg_class c ON c.oid = published.id AND c.relpersistence = 'p' \
         JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_type y ON y.oid = c.reltype CROSS JOIN p \
         LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = c.oid \
         LEFT JOIN pg_publication_rel m ON m.prpubid = p.oid AND m.prrelid = published.member \
         LEFT JOIN partitions ps ON ps.root = c.oid {key_index}"
    ))
}

#[cfg(test)]
impl TableLayout {
    /// Creates the table `public.t` with integer columns, of which the first is the key. `-` stands
    /// for a dropped column.
    pub(crate) fn with_columns(names: &str) -> Self {
        let columns = names.split(' ').zip(1..).filter(|(name, _)| *name != "-");
        let columns = columns.map(|(name, number)| ColumnLayout {
            number,
            name: name.to_owned(),
            type_id: 23,
            modifier: -1,
            is_captured: true,
            ..ColumnLayout::default()
        });
        Self {
            id: 100,
            schema: "public".to_owned(),
            name: "t".to_owned(),
            file: 100,
            width: names.split(' ').count() as u16,
            columns: columns.collect(),
            key: vec![1],
            is_key_primary: true,
            ..Self::default()
        }
    }
}
