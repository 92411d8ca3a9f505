//! Data that only a schema explains, as JSON and back.

use std::sync::Arc;

use hermod_schemas::{Definition, Misfit, Schema};
use hermod_sdk::{Message, Problems, TransformError};
use serde_json::Value;

use crate::{Decoded, Decoder, Encoder, format::label};

/// Reads and writes with one schema. What is wrong with that was said when its settings were checked.
pub(crate) struct Explained {
    schema: Result<Schema, String>,
    media_type: &'static str,
}

impl Explained {
    pub(crate) fn new(definition: &Definition, media_type: &'static str) -> Arc<Self> {
        let schema = Schema::compile(definition).map_err(|flaw| flaw.message);
        Arc::new(Self { schema, media_type })
    }

    fn schema(&self) -> Result<&Schema, TransformError> {
        let schema = self.schema.as_ref();
        schema.map_err(|flaw| TransformError::new(format!("the schema {flaw}")))
    }
}

/// Says what is wrong with a schema in settings.
pub(crate) fn check(definition: &Definition, problems: &mut Problems) {
    if let Err(flaw) = Schema::compile(definition) {
        problems.add("/schema", flaw.message);
    }
}

/// Says why data or a document does not go with its schema.
pub(crate) fn unfit(misfit: &Misfit) -> TransformError {
    if misfit.is_too_large() {
        return TransformError::new(misfit.to_string());
    }
    TransformError::new(format!("does not fit its schema: {misfit}"))
}

/// Puts a document in the place of the data that it was read from.
pub(crate) fn read(message: &Message, document: Value) -> Message {
    let mut read = message.clone();
    read.payload = document.into();
    label(&mut read, "application/json");
    read
}

impl Decoder for Explained {
    fn decode(&self, message: &Message, out: &mut Decoded) -> Result<(), TransformError> {
        let document = self.schema()?.decode(&message.payload.bytes());
        out.push(read(message, document.map_err(|misfit| unfit(&misfit))?))
    }

    fn is_packed(&self, message: &Message) -> bool {
        let schema = self.schema.as_ref();
        schema.is_ok_and(|schema| schema.expands(&message.payload.bytes()))
    }
}

impl Encoder for Explained {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let document = message.payload.value();
        let document = document.map_err(|error| TransformError::new(error.to_string()))?;
        let data = self.schema()?.encode(document);
        message.payload = data.map_err(|misfit| unfit(&misfit))?.into();
        label(&mut message, self.media_type);
        Ok(message)
    }
}
