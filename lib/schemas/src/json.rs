//! JSON Schema.
//!
//! Source: draft 2020-12 and earlier. A schema declares its draft with `$schema`.

mod containment;
mod describe;

use std::{collections::HashMap, sync::Arc};

use jsonschema::{
    PatternOptions, Retrieve, Uri, ValidationError, Validator, error::ValidationErrorKind,
};
use serde_json::Value;

use crate::{
    BreakingChange, InvalidSchemaError, ReferencedSchema, SchemaDefinition, SchemaViolation,
};

/// Size limit for a compiled regex and for its lazy DFA, in bytes (I9).
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// Base URI for schemas that do not declare one.
const BASE_URI: &str = "schema:///";

/// A compiled JSON Schema.
#[derive(Debug)]
pub(crate) struct CompiledJsonSchema {
    document: Value,
    references: JsonSchemaReferences,
    validator: Validator,
}

impl CompiledJsonSchema {
    pub(crate) fn compile(definition: &SchemaDefinition) -> Result<Self, InvalidSchemaError> {
        let document = parse(&definition.text).map_err(InvalidSchemaError::new)?;
        let references = JsonSchemaReferences::parse(&definition.references)?;
        let options = jsonschema::options()
            .with_base_uri(BASE_URI)
            .with_retriever(references.clone())
            .should_validate_formats(true)
            .with_pattern_options(pattern_options());
        let validator = hermod_sdk::build_json_validator(&options, &document)
            .map_err(|error| InvalidSchemaError::new(describe::schema_error(&error)))?;
        Ok(Self {
            document,
            references,
            validator,
        })
    }

    pub(crate) fn find_violation(
        &self,
        document: &Value,
        omitted: &[&str],
    ) -> Option<SchemaViolation> {
        let error = if omitted.is_empty() {
            self.validator.validate(document).err()?
        } else {
            self.validator
                .iter_errors(document)
                .find(|error| !only_misses(error, omitted))?
        };
        let mut violation = SchemaViolation::new(describe::violation(&error));
        violation.pointer = error.instance_path().to_string();
        Some(violation)
    }

    pub(crate) fn breaking_changes_from(&self, writer: &Self) -> Vec<BreakingChange> {
        containment::breaking_change(self, writer)
            .into_iter()
            .collect()
    }
}

/// Returns whether an error is only about the absence of some top-level fields.
fn only_misses(error: &ValidationError<'_>, omitted: &[&str]) -> bool {
    match error.kind() {
        _ if !error.instance_path().as_str().is_empty() => false,
        ValidationErrorKind::Required { property } => omitted.iter().any(|name| property == name),
        ValidationErrorKind::AnyOf { context } | ValidationErrorKind::OneOfNotValid { context } => {
            context
                .iter()
                .any(|branch| branch.iter().all(|error| only_misses(error, omitted)))
        }
        _ => false,
    }
}

/// Returns regex options that guarantee linear-time matching. Patterns with lookaround are
/// rejected.
fn pattern_options() -> PatternOptions<jsonschema::Regex> {
    PatternOptions::regex()
        .size_limit(PATTERN_BYTES_MAX)
        .dfa_size_limit(PATTERN_BYTES_MAX)
}

fn parse(text: &str) -> Result<Value, String> {
    let value = hermod_sdk::parse_json(text.as_bytes());
    value.map_err(|error| {
        let (line, column) = (error.line(), error.column());
        format!("is not valid JSON (line {line}, column {column}): {error}")
    })
}

/// The schemas that a schema references. No other URI is ever resolved.
#[derive(Clone, Debug)]
struct JsonSchemaReferences(Arc<HashMap<String, Value>>);

impl JsonSchemaReferences {
    fn parse(references: &[ReferencedSchema]) -> Result<Self, InvalidSchemaError> {
        let parsed = references.iter().map(|reference| {
            let value = parse(&reference.text);
            let value = value.map_err(|error| {
                InvalidSchemaError::new(format!("reference `{}` {error}", reference.name))
            });
            Ok((reference.name.clone(), value?))
        });
        Ok(Self(Arc::new(
            parsed.collect::<Result<_, InvalidSchemaError>>()?,
        )))
    }
}

impl Retrieve for JsonSchemaReferences {
    fn retrieve(
        &self,
        uri: &Uri<String>,
    ) -> Result<Value, Box<dyn std::error::Error + Send + Sync>> {
        // A relative name has been resolved against the schema's base URI.
        let name = uri.as_str().strip_prefix(BASE_URI).unwrap_or(uri.as_str());
        let is_match = |reference_name: &str| {
            let rest = name.strip_suffix(reference_name);
            rest.is_some_and(|rest| rest.is_empty() || rest.ends_with('/'))
        };
        let found = self
            .0
            .iter()
            .find(|(reference_name, _)| is_match(reference_name));
        let found = found.map(|(_, schema)| schema);
        found.cloned().ok_or_else(|| {
            format!(
                "`{name}` is not one of the schema's references, and remote schemas are not fetched"
            )
            .into()
        })
    }
}

#[cfg(test)]
mod tests;
