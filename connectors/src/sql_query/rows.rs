//! Messages from rows.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use hermod_sdk::{Column, Message, Operation, Row, Shape, Text, fingerprint};

use super::{position::Mark, reader::Answer};

/// A row that was read.
pub(crate) struct Line {
    pub(super) message: Message,
    /// What puts it in order.
    pub(super) after: Vec<Mark>,
}

/// Writes rows, value by value in the order of the columns.
pub(crate) struct Rows {
    /// The names of the columns as fields of an object, with their colon.
    labels: Vec<Box<[u8]>>,
    shape: Arc<Shape>,
    /// What all messages begin as.
    message: Message,
    order: Vec<usize>,
    key: Vec<usize>,
    /// Whether a row that changes keeps its place in the order, so that only its values tell one state from another.
    is_marked: bool,
    out: Vec<u8>,
    spots: Vec<Range<usize>>,
    json_nulls: Vec<u16>,
    after: Vec<Option<Mark>>,
    /// The first column of the current row that is not valid UTF-8.
    invalid: Option<Text>,
    lines: Vec<Line>,
    bytes: usize,
}

impl Rows {
    /// `key` and `order` are indexes of columns; rows are `marked` where nothing in their order tells that they changed.
    pub(super) fn new(
        answer: &Answer,
        key: Vec<usize>,
        order: Vec<usize>,
        is_marked: bool,
    ) -> Self {
        let mut columns = answer.columns.clone();
        for (at, column) in columns.iter_mut().enumerate() {
            column.key = key.contains(&at);
            column.nullable &= !column.key;
        }
        let shape = Shape::new(columns);
        let label = |column: &Column| {
            // Text is JSON whatever it holds.
            let name = serde_json::to_vec(&*column.name).unwrap_or_default();
            [&name, &b":"[..]].concat().into()
        };
        let mut message = Message::new(Text::new(), hermod_sdk::Payload::absent())
            .with_operation(Operation::Snapshot)
            .with_table(answer.table.clone())
            .with_row(Row::new(Arc::clone(&shape)));
        message.database = answer.database.clone();
        message.schema = answer.schema.clone();
        Self {
            labels: answer.columns.iter().map(label).collect(),
            after: vec![None; order.len()],
            shape,
            message,
            order,
            key,
            is_marked,
            out: Vec::new(),
            spots: Vec::new(),
            json_nulls: Vec::new(),
            invalid: None,
            lines: Vec::new(),
            bytes: 0,
        }
    }

    pub(crate) fn null(&mut self) {
        self.put(
            || None,
            |out| {
                out.extend_from_slice(b"null");
                false
            },
        );
    }

    /// Writes the next value as JSON; `write` says whether it is JSON's `null`, which is not NULL.
    pub(crate) fn value(
        &mut self,
        mark: impl FnOnce() -> Mark,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) {
        self.put(|| Some(mark()), write);
    }

    fn put(
        &mut self,
        mark: impl FnOnce() -> Option<Mark>,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) {
        let at = self.spots.len();
        self.out.push(if at == 0 { b'{' } else { b',' });
        if let Some(label) = self.labels.get(at) {
            self.out.extend_from_slice(label);
        }
        if let Some(place) = self.order.iter().position(|column| *column == at) {
            self.after[place] = mark();
        }
        let begin = self.out.len();
        if write(&mut self.out) {
            self.json_nulls.push(at as u16);
        }
        self.spots.push(begin..self.out.len());
    }

    /// Notes that the next value is not valid UTF-8, which makes the row a dead letter (I13). Returns false if the column orders the
    /// rows: no position could be stored after such a row.
    pub(crate) fn mark_invalid(&mut self, column: &Column) -> bool {
        self.invalid.get_or_insert_with(|| column.name.clone());
        !self.order.contains(&self.spots.len())
    }

    /// Ends a row.
    pub(crate) fn end(&mut self) {
        if self.spots.is_empty() {
            self.out.push(b'{');
        }
        self.out.push(b'}');
        let after: Vec<_> = self.after.iter_mut().filter_map(Option::take).collect();
        let mut message = self.message.clone();
        message.key = self.key();
        message.id = self.id(&after);
        if !self.json_nulls.is_empty() {
            let row = Row::new(Arc::clone(&self.shape));
            message.set_row(Some(row.with_json_nulls(self.json_nulls.drain(..))));
        }
        if let Some(column) = self.invalid.take() {
            let reason = format!(
                "row `{}` cannot be read: the column `{column}` is not valid UTF-8",
                message.id
            );
            message = message.with_unreadable(reason);
        }
        self.spots.clear();
        self.bytes += self.out.len();
        message.payload = std::mem::take(&mut self.out).into();
        self.lines.push(Line { message, after });
    }

    /// Returns the rows that were read since the last time, and how many bytes they have.
    pub(super) fn take(&mut self) -> (Vec<Line>, usize) {
        let bytes = std::mem::take(&mut self.bytes);
        (std::mem::take(&mut self.lines), bytes)
    }

    /// Returns the text of the key's column, or a list of several.
    fn key(&self) -> Option<Bytes> {
        let value = |at: &usize| &self.out[self.spots[*at].clone()];
        match &self.key[..] {
            [] => None,
            [only] => Some(match value(only) {
                // It was written as JSON a moment ago.
                quoted @ [b'"', ..] => {
                    let text: String = serde_json::from_slice(quoted).unwrap_or_default();
                    text.into()
                }
                plain => Bytes::copy_from_slice(plain),
            }),
            several => {
                let values: Vec<_> = several.iter().map(value).collect();
                Some([&b"["[..], &values.join(&b','), b"]"].concat().into())
            }
        }
    }

    /// Returns what is the same whenever the row is read again as it is: its place in the order, and a number that stands for
    /// its values where the place stays when they change.
    fn id(&self, after: &[Mark]) -> Text {
        let mut id = self.message.table.to_string();
        if !id.is_empty() {
            id.push(':');
        }
        match after {
            [only] => id.push_str(only.text()),
            several => {
                let texts: Vec<_> = several.iter().map(Mark::text).collect();
                id.push_str(&serde_json::to_string(&texts).unwrap_or_default());
            }
        }
        if self.is_marked {
            id.push_str(&format!(":{:016x}", fingerprint(&self.out)));
        }
        id.into()
    }
}
