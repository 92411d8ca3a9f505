//! The messages that have been fetched but not yet read, with their positions.

use std::{collections::VecDeque, sync::Arc};

use bson::{RawDocumentBuf, raw::RawBson};
use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, ErrorKind, Message, Position, ReadLimit, SourceBatch};

use super::position::{MongodbPosition, encode_id, encode_token};

/// How a message's position differs from one before it.
pub(super) enum PositionStep {
    None,
    /// The ID of a snapshot document.
    Document(RawBson),
    /// The resume token of an event.
    Event(RawDocumentBuf),
}

/// A position that is encoded only if it is needed.
pub(super) struct LazyPosition {
    pub(super) base: Arc<MongodbPosition>,
    pub(super) number: u64,
    pub(super) step: PositionStep,
}

impl LazyPosition {
    pub(super) fn resolve(&self) -> Result<MongodbPosition, ConnectorError> {
        let mut position = MongodbPosition::clone(&self.base);
        position.number = self.number;
        match (&self.step, &mut position.snapshot) {
            (PositionStep::Event(token), _) => {
                position.set_token(encode_token(token)?);
                position.record_change(token);
            }
            // An unreadable `_id` cannot be stored, so a restart resumes at an earlier document.
            (PositionStep::Document(id), Some(snapshot)) => {
                if let Ok(id) = encode_id(id.as_raw_bson_ref()) {
                    snapshot.id = Some(id);
                }
            }
            _ => {}
        }
        Ok(position)
    }
}

enum OutputItem {
    Messages(PositionedMessages<LazyPosition>),
    /// A position to store although no message leads to it.
    Position(Box<MongodbPosition>),
}

/// What the reader has produced, in order.
#[derive(Default)]
pub(super) struct SourceOutput(VecDeque<OutputItem>);

impl SourceOutput {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn push(&mut self, message: Message, position: LazyPosition) {
        if !matches!(self.0.back(), Some(OutputItem::Messages(_))) {
            let messages = PositionedMessages::default();
            self.0.push_back(OutputItem::Messages(messages));
        }
        if let Some(OutputItem::Messages(messages)) = self.0.back_mut() {
            messages.push(message, position);
        }
    }

    pub(super) fn push_position(&mut self, position: MongodbPosition) {
        self.0.push_back(OutputItem::Position(Box::new(position)));
    }

    /// Removes the next batch. With `marks_each`, every message gets its position if that is small.
    pub(super) fn take(
        &mut self,
        limit: ReadLimit,
        generation: u64,
        marks_each: bool,
    ) -> Result<Option<SourceBatch>, ConnectorError> {
        let encode = |position: &MongodbPosition| {
            Position::try_encode(generation, position).map_err(|error| {
                ConnectorError::new(ErrorKind::Internal, "cannot encode the source position")
                    .with_source(error)
            })
        };
        let mut queue = match self.0.pop_front() {
            None => return Ok(None),
            Some(OutputItem::Messages(queue)) => queue,
            Some(OutputItem::Position(position)) => {
                let (messages, position) = (Vec::new(), encode(&position)?);
                return Ok(Some(SourceBatch { messages, position }));
            }
        };
        let (mut messages, positions) = queue.take(limit);
        if !queue.is_empty() {
            self.0.push_front(OutputItem::Messages(queue));
        }
        let count = messages.len();
        for (index, (message, position)) in messages.iter_mut().zip(&positions).enumerate() {
            if index + 1 == count || (marks_each && position.base.is_compact()) {
                message.position = Some(encode(&position.resolve()?)?);
            }
        }
        let position = messages.last().and_then(|last| last.position.clone());
        Ok(position.map(|position| SourceBatch { messages, position }))
    }
}
