//! A table as one version of it stands in the stream, with what the catalog adds.

use std::sync::Arc;

use hermod_sdk::{Column, Message, Metadata, Row, Shape, Text};

use super::{
    kind::{Types, value},
    text::{self, Form},
};

/// A column as the stream names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) type_id: u32,
    pub(super) modifier: i32,
    /// Whether it is part of the replica identity.
    pub(super) identifies: bool,
}

/// What the catalog says of a column, today.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ColumnFact {
    pub(super) name: String,
    /// Its number, which it keeps under another name.
    pub(super) number: Option<u16>,
    pub(super) is_required: bool,
    /// Whether it is part of the primary key.
    pub(super) is_key: bool,
    /// Whether that key is deferrable.
    pub(super) is_deferrable: bool,
}

/// Gives columns the names that they had when the stream spoke of them, where their order tells which is which: columns keep
/// their order, and a dropped one its place.
pub(super) fn rename_back(facts: &mut [ColumnFact], members: &[Member]) {
    let rename = |facts: &mut [ColumnFact], members: &[Member]| {
        // Where more of them are there, some came later or went before.
        if facts.len() == members.len() {
            for (fact, member) in facts.iter_mut().zip(members) {
                fact.name.clone_from(&member.name);
            }
            return true;
        }
        false
    };
    if rename(facts, members) {
        return;
    }
    let (mut fact, mut begin) = (0, 0);
    for (at, member) in members.iter().enumerate() {
        let found = facts[fact..]
            .iter()
            .position(|fact| fact.name == member.name);
        if let Some(length) = found {
            rename(&mut facts[fact..fact + length], &members[begin..at]);
            (fact, begin) = (fact + length + 1, at + 1);
        }
    }
    rename(&mut facts[fact..], &members[begin..]);
}

/// A version of a table.
#[derive(Clone, Debug)]
pub(super) struct Table {
    pub(super) id: u32,
    pub(super) database: Text,
    pub(super) schema: Text,
    pub(super) name: Text,
    pub(super) columns: Vec<Plan>,
    /// Indexes of the key's columns, ascending.
    pub(super) key: Vec<usize>,
    /// Whether two rows may have the same key for a part of a transaction.
    pub(super) has_deferrable_key: bool,
    pub(super) shape: Arc<Shape>,
    /// What every message of a whole row has beside its payload.
    pub(super) metadata: Metadata,
}

/// How a column is written.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) name: String,
    /// Its number, if the catalog knew the name.
    pub(super) number: Option<u16>,
    pub(super) type_id: u32,
    /// The name as JSON spells it, with its colon.
    pub(super) label: Box<[u8]>,
    pub(super) form: Form,
    pub(super) identifies: bool,
}

/// The name under which a table is known.
pub(super) struct Named<'a> {
    pub(super) id: u32,
    pub(super) database: &'a Text,
    pub(super) schema: &'a str,
    pub(super) name: &'a str,
}

impl Table {
    /// Puts a version together. `natives` are the types as the server spells them.
    pub(super) fn new(
        named: &Named<'_>,
        identity: u8,
        members: &[Member],
        natives: &[String],
        facts: &[ColumnFact],
        types: &Types,
    ) -> Self {
        let fact = |member: &Member| facts.iter().find(|fact| fact.name == member.name);
        let is_primary = |member: &Member| fact(member).is_some_and(|fact| fact.is_key);
        // Under FULL the server flags every column: that is the identity and says nothing of the key. With an index as
        // identity, a delete brings that index's columns and no others.
        let has_primary = identity != b'i' && members.iter().any(is_primary);
        let is_key = |member: &Member| {
            if has_primary {
                is_primary(member)
            } else {
                member.identifies && identity != b'f'
            }
        };
        let mut columns = Vec::with_capacity(members.len());
        let mut plans = Vec::with_capacity(members.len());
        for (at, member) in members.iter().enumerate() {
            let value = value(member.type_id, member.modifier, types);
            let mut column = Column::new(&*member.name, value.kind);
            column.list = value.form.delimiter.is_some();
            column.key = is_key(member);
            column.nullable = !column.key && !fact(member).is_some_and(|fact| fact.is_required);
            column.size = value.size;
            column.scale = value.scale;
            column.native = natives
                .get(at)
                .map(|name| Text::from(&**name))
                .unwrap_or_default();
            columns.push(column);
            let mut label = bytes::BytesMut::new();
            text::write_text(&mut label, member.name.as_bytes());
            label.extend_from_slice(b":");
            plans.push(Plan {
                name: member.name.clone(),
                number: fact(member).and_then(|fact| fact.number),
                type_id: member.type_id,
                label: label.to_vec().into(),
                form: value.form,
                identifies: member.identifies,
            });
        }
        let key = columns.iter().enumerate().filter(|(_, column)| column.key);
        let key = key.map(|(at, _)| at).collect();
        let shape = Shape::new(columns);
        Self {
            id: named.id,
            database: named.database.clone(),
            schema: named.schema.into(),
            name: named.name.into(),
            columns: plans,
            key,
            has_deferrable_key: has_primary && facts.iter().any(|fact| fact.is_deferrable),
            metadata: Message::new("", "")
                .with_row(Row::new(Arc::clone(&shape)))
                .metadata,
            shape,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(identity: u8, identifies: [bool; 2], facts: &[ColumnFact]) -> Table {
        let member = |name: &str, identifies| Member {
            name: name.to_owned(),
            type_id: 23,
            modifier: -1,
            identifies,
        };
        let named = Named {
            id: 1,
            database: &"d".into(),
            schema: "public",
            name: "t",
        };
        let members = [member("id", identifies[0]), member("b", identifies[1])];
        Table::new(&named, identity, &members, &[], facts, &Types::new())
    }

    fn facts() -> Vec<ColumnFact> {
        let fact = |name: &str, is_key| ColumnFact {
            name: name.to_owned(),
            number: None,
            is_required: is_key,
            is_key,
            is_deferrable: false,
        };
        vec![fact("id", true), fact("b", false)]
    }

    #[test]
    fn case_pg9_under_full_the_key_comes_from_the_catalog() {
        assert_eq!(table(b'f', [true, true], &facts()).key, [0]);
        // Without a primary key there is none, though every column is flagged.
        assert!(table(b'f', [true, true], &[]).key.is_empty());
    }

    #[test]
    fn a_column_that_has_another_name_by_now_is_known_by_its_place() {
        let renamed = |today: &[&str], then: &[&str]| {
            let fact = |name: &&str| ColumnFact {
                name: (*name).to_owned(),
                ..ColumnFact::default()
            };
            let member = |name: &&str| Member {
                name: (*name).to_owned(),
                type_id: 23,
                modifier: -1,
                identifies: false,
            };
            let mut facts: Vec<_> = today.iter().map(fact).collect();
            rename_back(&mut facts, &then.iter().map(member).collect::<Vec<_>>());
            facts
                .into_iter()
                .map(|fact| fact.name)
                .collect::<Vec<_>>()
                .join(" ")
        };
        assert_eq!(renamed(&["id", "b", "a"], &["id", "a", "b"]), "id a b");
        assert_eq!(
            renamed(&["id", "x", "b", "new"], &["id", "a", "b"]),
            "id a b new"
        );
        // One of the two was dropped before, or will be.
        assert_eq!(
            renamed(&["id", "-", "x", "b"], &["id", "a", "b"]),
            "id - x b"
        );
        assert_eq!(
            renamed(&["id", "b", "x", "new"], &["id", "b", "a"]),
            "id b x new"
        );
    }

    #[test]
    fn with_an_index_as_identity_its_columns_are_the_key() {
        assert_eq!(table(b'i', [false, true], &facts()).key, [1]);
    }

    #[test]
    fn a_table_that_the_catalog_forgot_keeps_the_key_that_the_stream_names() {
        assert_eq!(table(b'd', [true, false], &[]).key, [0]);
    }
}
