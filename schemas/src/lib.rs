//! Schemas: what messages have to look like, in JSON Schema, Avro or Protobuf.
//!
//! A [`Definition`] is what people write. [`Schema::compile`] reads it, and then says of a JSON document whether it fits, and where it
//! does not. A [`Compatibility`] says which change from one version to the next is allowed.
//!
//! What it is not: it fetches nothing. What a definition refers to comes with it.
//!
//! Limits: [`Definition::TEXT_BYTES_MAX`], [`Definition::REFERENCES_MAX`].
//!
//! ```
//! use hermod_schemas::{Definition, Schema, SchemaKind};
//!
//! let text = r#"{"type": "record", "name": "Order", "fields": [{"name": "total", "type": "double"}]}"#;
//! let schema = Schema::compile(&Definition::new(SchemaKind::Avro, text))?;
//! let misfit = schema.misfit(&serde_json::json!({"total": "much"})).unwrap();
//! assert_eq!(misfit.to_string(), "`/total` is text and not a number");
//! # Ok::<(), hermod_schemas::Flaw>(())
//! ```

mod avro;
mod budget;
mod change;
mod compatibility;
mod definition;
mod floating;
mod json;
mod misfit;
mod protobuf;
mod schema;

pub use change::Change;
pub use compatibility::{Compatibility, Incompatible};
pub use definition::{Definition, Flaw, Reference, SchemaKind};
pub use floating::spelled;
pub use misfit::Misfit;
pub use schema::Schema;
