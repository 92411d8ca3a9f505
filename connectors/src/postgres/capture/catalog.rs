//! What the stream does not say: keys, types, and values that it left out. Asked by number, never by name, for names may
//! mean something else by now.

use std::{fmt::Write as _, time::Duration};

use hermod_sdk::{ConnectorError, Text};
use tokio::time::sleep;

use super::{
    anew::gap,
    change::LookedUp,
    connection::{Cells, Connection},
    dial::Origin,
    kind::{TypeFact, Types},
    login::Purpose,
    pgoutput::Relation,
    relation::{ColumnFact, Member, Named, Table, rename_back},
    today::Today,
    unseen::{self, Unseen},
};

/// Before a transaction that waits for a standby is looked for again.
const PAUSE: Duration = Duration::from_millis(50);

/// Looks things up in a session of its own.
pub(super) struct Catalog {
    origin: Origin,
    connection: Option<Connection>,
    database: Text,
    types: Types,
}

impl Catalog {
    pub(super) fn new(origin: Origin, database: Text) -> Self {
        Self {
            origin,
            connection: None,
            database,
            types: Types::new(),
        }
    }

    /// Returns one with a session of its own.
    pub(super) fn another(&self) -> Self {
        Self::new(self.origin.clone(), self.database.clone())
    }

    /// Runs a statement, in a new session if the last one is gone.
    ///
    /// # Cancel safety
    /// A session whose answer nobody waits for is given up.
    pub(super) async fn query(&mut self, sql: &str) -> Result<Vec<Cells>, ConnectorError> {
        if let Some(mut connection) = self.connection.take() {
            match connection.query(sql).await {
                Err(super::failure::Failure::Lost(_)) => {}
                answer => {
                    self.connection = Some(connection);
                    return Ok(answer?);
                }
            }
        }
        let mut connection = self.origin.connect(Purpose::Statements).await?;
        let answer = connection.query(sql).await;
        self.connection = Some(connection);
        Ok(answer?)
    }

    /// Returns the server's main version, such as 15.
    pub(super) async fn version(&mut self) -> Result<u32, ConnectorError> {
        if self.connection.is_none() {
            self.connection = Some(self.origin.connect(Purpose::Statements).await?);
        }
        Ok(self.connection.as_ref().map_or(0, Connection::version))
    }

    /// Makes a version of a table from what the stream says of it.
    pub(super) async fn table(&mut self, relation: &Relation<'_>) -> Result<Table, ConnectorError> {
        let attributes = relation.attributes().map_err(super::unreadable)?;
        let members: Vec<Member> = attributes
            .iter()
            .map(|attribute| Member {
                name: attribute.name.to_owned(),
                type_id: attribute.type_id,
                modifier: attribute.modifier,
                identifies: attribute.identifies,
            })
            .collect();
        let (schema, name) = (relation.schema.to_owned(), relation.name.to_owned());
        self.assemble(relation.id, &schema, &name, relation.identity, &members)
            .await
    }

    /// Makes a version of a table from its columns.
    pub(super) async fn assemble(
        &mut self,
        id: u32,
        schema: &str,
        name: &str,
        identity: u8,
        members: &[Member],
    ) -> Result<Table, ConnectorError> {
        let mut facts = self.facts(id).await?;
        rename_back(&mut facts, members);
        let natives = self.learn(members).await?;
        let named = Named {
            id,
            database: &self.database,
            schema,
            name,
        };
        Ok(Table::new(
            &named,
            identity,
            members,
            &natives,
            &facts,
            &self.types,
        ))
    }

    /// Lists all columns that a table has ever had and that the stream can have, in their order.
    async fn facts(&mut self, id: u32) -> Result<Vec<ColumnFact>, ConnectorError> {
        let has_generated = self.version().await? >= 18;
        let rows = self
            .query(&format!(
                "SELECT a.attname, a.attnum, a.attnotnull, coalesce(a.attnum = ANY (i.indkey), false), \
                 coalesce(NOT i.indimmediate, false) FROM pg_attribute a \
                 LEFT JOIN pg_index i ON i.indrelid = a.attrelid AND i.indisprimary \
                 WHERE a.attrelid = {id} AND a.attnum > 0 AND (a.attgenerated = '' OR {has_generated}) ORDER BY a.attnum"
            ))
            .await?;
        let fact = |row: Cells| {
            let [name, number, is_required, is_key, is_deferrable] = row.try_into().ok()?;
            Some(ColumnFact {
                name: name?,
                number: number?.parse().ok(),
                is_required: is_required? == "t",
                is_key: is_key? == "t",
                is_deferrable: is_deferrable? == "t",
            })
        };
        Ok(rows.into_iter().filter_map(fact).collect())
    }

    /// Learns the types of columns and all that stand below them, and returns how the server spells them.
    async fn learn(&mut self, members: &[Member]) -> Result<Vec<String>, ConnectorError> {
        let (mut ids, mut modifiers) = (String::new(), String::new());
        for member in members {
            // Writing to text cannot fail.
            write!(ids, "{},", member.type_id).ok();
            write!(modifiers, "{},", member.modifier).ok();
        }
        let (ids, modifiers) = (ids.trim_end_matches(','), modifiers.trim_end_matches(','));
        let rows = self
            .query(&format!(
                "WITH RECURSIVE needed (id) AS (SELECT unnest('{{{ids}}}'::oid[]) UNION \
                 SELECT below.id FROM needed JOIN pg_type t ON t.oid = needed.id, LATERAL (VALUES (t.typbasetype), \
                 (CASE WHEN t.typoutput = 'array_out'::regproc THEN t.typelem END)) below (id) \
                 WHERE below.id <> 0) \
                 SELECT t.oid, t.typtype, t.typbasetype, t.typtypmod, \
                 CASE WHEN t.typoutput = 'array_out'::regproc THEN t.typelem END, t.typdelim, \
                 t.typname = 'citext' FROM pg_type t JOIN needed ON needed.id = t.oid"
            ))
            .await?;
        self.types.extend(rows.into_iter().filter_map(type_fact));
        let rows = self
            .query(&format!(
                "SELECT format_type(id, modifier) FROM unnest('{{{ids}}}'::oid[], '{{{modifiers}}}'::int[]) \
                 WITH ORDINALITY AS t (id, modifier, at) ORDER BY at"
            ))
            .await?;
        let native = |mut row: Cells| row.pop().flatten().unwrap_or_default();
        Ok(rows.into_iter().map(native).collect())
    }

    /// Reads columns of the row that has a key now, by their index; nothing if there is no such row. Columns that are gone are
    /// left out.
    ///
    /// The transaction that made the row is waited for: while it waits for a standby, others see the row as it was, or another
    /// one that had the key before.
    pub(super) async fn row(
        &mut self,
        table: &Table,
        key: &[(usize, String)],
        columns: &[usize],
        transaction: u32,
    ) -> Result<LookedUp, ConnectorError> {
        while Unseen::read(self.query(unseen::ASK).await?)
            .is_none_or(|unseen| unseen.has(transaction))
        {
            sleep(PAUSE).await;
        }
        let mut tried = None;
        loop {
            let Some(today) = Today::of(self, table.id).await? else {
                return Ok(LookedUp::new());
            };
            let lost = columns.iter().map(|at| &table.columns[*at]).find(|plan| {
                today.column(plan).is_none() && today.may_rename(plan, &table.columns)
            });
            if let Some(plan) = lost {
                return Err(gap(format!(
                    "a row of {} got another key, and its large value `{}`, which the stream leaves out, cannot be found: the column \
                     has another name by now; with `REPLICA IDENTITY FULL` the stream has such values",
                    today.place, plan.name
                )));
            }
            let known = |at: &usize| Some((*at, &*today.column(&table.columns[*at])?.name));
            let (columns, names): (Vec<_>, Vec<_>) = columns.iter().filter_map(known).unzip();
            let is = |(at, value): &(usize, String)| {
                Some(today.column(&table.columns[*at])?.is("=", value))
            };
            let condition: Option<Vec<_>> = key.iter().map(is).collect();
            let Some(condition) = condition.filter(|_| !columns.is_empty()) else {
                return Ok(LookedUp::new());
            };
            let (names, condition) = (names.join(", "), condition.join(" AND "));
            let statement = format!("SELECT {names} FROM {} WHERE {condition}", today.place);
            match self.query(&statement).await {
                Ok(rows) => {
                    let row = rows.into_iter().next().unwrap_or_default();
                    return Ok(columns.into_iter().zip(row).collect());
                }
                // Names may have changed in between.
                Err(_) if tried.as_ref() != Some(&statement) => tried = Some(statement),
                Err(error) => return Err(error),
            }
        }
    }
}

fn type_fact(row: Cells) -> Option<(u32, TypeFact)> {
    let [id, sort, base, modifier, element, delimiter, is_text] = row.try_into().ok()?;
    let base = base?.parse().ok().filter(|id| *id != 0);
    let modifier = modifier?.parse().ok()?;
    let fact = TypeFact {
        sort: *sort?.as_bytes().first()?,
        base: base.map(|id| (id, modifier)),
        element: element.and_then(|id| id.parse().ok()),
        delimiter: *delimiter?.as_bytes().first()?,
        is_text: is_text? == "t",
    };
    Some((id?.parse().ok()?, fact))
}
