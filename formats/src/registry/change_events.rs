//! Decodes Debezium's change events in Avro, whose keys and values refer to a schema registry.

use hermod_schemas::SchemaKind;
use hermod_sdk::{Message, TransformError};
use serde_json::Value;

use super::{
    RegistryDecoder,
    frame::{RegistryFrame, SchemaId},
};
use crate::{
    Decoder, DecoderOutput, FormatPrepareFuture,
    debezium::{self, ChangeKey},
    schema_codec,
};

pub(super) struct ChangeEventDecoder(pub(super) RegistryDecoder);

impl ChangeEventDecoder {
    /// Returns the document in a frame, with the message that carries it.
    fn document(
        &self,
        message: &Message,
        frame: &RegistryFrame<'_>,
    ) -> Result<(Message, Value), TransformError> {
        let schema = self.0.0.schema(&frame.id).map_err(TransformError::new)?;
        if schema.kind() != SchemaKind::Avro {
            let reason = "`envelope: debezium` requires Avro, but the schema is of another type";
            return Err(TransformError::new(reason));
        }
        let (_, data) = frame.split_message_path(&schema)?;
        let mut decoded = schema_codec::decode(message, &schema, data)?;
        decoded.set_row(None);
        let document = decoded.payload.value_mut().map(Value::take);
        let document = document.map_err(|error| TransformError::new(error.to_string()))?;
        Ok((decoded, document))
    }

    /// Reads the key. One in Avro is replaced with its JSON, which sinks can use as an ID.
    fn take_key(&self, message: &mut Message) -> Result<Option<ChangeKey>, TransformError> {
        let bytes = message.key.clone().unwrap_or_default();
        let Ok(frame) = RegistryFrame::parse(&[], &bytes) else {
            return Ok(ChangeKey::from_json(message));
        };
        let (_, document) = self.document(message, &frame)?;
        message.key = Some(document.to_string().into());
        let Value::Object(fields) = document else {
            return Ok(None);
        };
        let row_type = self.0.0.row_type(&frame.id);
        Ok(Some(ChangeKey { fields, row_type }))
    }
}

impl Decoder for ChangeEventDecoder {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let mut message = message.clone();
        let key = self.take_key(&mut message)?;
        if message.payload.is_absent() {
            return out.push(debezium::tombstone(&message, key)?);
        }
        let data = message.payload.bytes();
        let frame = RegistryFrame::parse(message.headers(), &data)?;
        let (decoded, mut envelope) = self.document(&message, &frame)?;
        // I12: without the types, a date would pass as a number.
        let row_type = self.0.0.row_type(&frame.id).ok_or_else(|| {
            TransformError::new("the schema is too large or recursive to be a Debezium envelope")
        })?;
        let change = debezium::change(&decoded, &mut envelope, Some(&*row_type), key.as_ref());
        out.push(change?)
    }

    fn takes_changes(&self) -> bool {
        true
    }

    fn is_packed(&self, message: &Message) -> bool {
        self.0.is_packed(message)
    }

    fn prepare<'a>(&'a self, message: &'a Message) -> Option<FormatPrepareFuture<'a>> {
        let (client, data) = (&self.0.0, message.payload.bytes());
        let value = RegistryFrame::parse(message.headers(), &data);
        let key = RegistryFrame::parse(&[], message.key.as_deref().unwrap_or_default());
        let ids = [value, key].into_iter().flatten().map(|frame| frame.id);
        let missing: Vec<SchemaId> = ids.filter(|id| !client.is_cached(id)).collect();
        if missing.is_empty() {
            return None;
        }
        Some(Box::pin(async move {
            for id in missing {
                client.fetch(id).await?;
            }
            Ok(())
        }))
    }
}
