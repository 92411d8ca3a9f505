//! Converts the `db_lookup` and `api_lookup` transformations to `lookup` steps and their lookup
//! sources.

mod database;
mod service;

use std::time::Duration;

use hermod_sdk::parse_duration;
use serde_json::{Value, json};

use super::{codegen::target, context::ImportContext, settings::LegacyConfig};

pub(super) use database::database;
pub(super) use service::service;

/// Maximum time for which lookup results can be cached.
const TTL_MAX: (&str, Duration) = ("7d", Duration::from_hours(7 * 24));

/// A query template with numbered placeholders, and the fields that are bound to them.
#[derive(Default)]
struct ParameterizedTemplate {
    text: String,
    keys: Vec<String>,
}

impl ParameterizedTemplate {
    /// Extracts the placeholders from a template. `placeholder` formats the placeholder with a
    /// given number.
    fn parse(template: &str, placeholder: fn(usize) -> String) -> Result<Self, String> {
        let (mut rest, mut parsed) = (template, Self::default());
        while let Some((before, after)) = rest.split_once("{{") {
            let (token, after) = after.split_once("}}").ok_or("unclosed `{{` placeholder")?;
            parsed.text.push_str(before);
            let token = token.trim();
            let literal = ['\'', '"']
                .iter()
                .find_map(|quote| token.strip_prefix(*quote)?.strip_suffix(*quote));
            if let Some(literal) = literal {
                parsed
                    .text
                    .push_str(&format!("'{}'", literal.replace('\'', "''")));
            } else {
                let path = token.strip_prefix("source.").unwrap_or(token);
                let path = path.strip_prefix('.').unwrap_or(path);
                target(path).ok_or_else(|| format!("`{token}` is an expression, not a field. Compute it into a field in a preceding `mapping` step"))?;
                let existing = parsed.keys.iter().position(|key| key == path);
                let index = existing.unwrap_or_else(|| {
                    parsed.keys.push(path.to_owned());
                    parsed.keys.len() - 1
                });
                parsed.text.push_str(&placeholder(index + 1));
            }
            rest = after;
        }
        parsed.text.push_str(rest);
        Ok(parsed)
    }
}

/// Returns the settings shared by all lookups: miss handling and cache TTL.
fn base_config(
    settings: LegacyConfig<'_>,
    pointer: &str,
    context: &mut ImportContext<'_>,
) -> Value {
    let default = settings.text("defaultValue");
    let on_miss = match settings.text("onMiss").to_ascii_lowercase().as_str() {
        "fail" => "error",
        "default" => "default",
        "passthrough" => "keep",
        _ if default.is_empty() => "keep",
        _ => "default",
    };
    let mut config = json!({"to": settings.path("targetField"), "on_miss": on_miss});
    if on_miss == "default" {
        config["default"] = default.into();
    }
    let (max_ttl_text, max_ttl) = TTL_MAX;
    let ttl = settings.duration("ttl");
    if ttl
        .as_deref()
        .and_then(parse_duration)
        .is_some_and(|ttl| ttl <= max_ttl)
    {
        config["ttl"] = ttl.into();
    } else {
        config["ttl"] = ttl.map(|_| max_ttl_text).into();
        let message = format!(
            "lookup results are cached for 5 minutes unless `ttl` is set, and for at most \
             `{max_ttl_text}`; Go Hermod may cache them indefinitely"
        );
        context.remarks.differs(pointer, message);
    }
    if config["ttl"].is_null() {
        config
            .as_object_mut()
            .map(|config| config.shift_remove("ttl"));
    }
    config
}
