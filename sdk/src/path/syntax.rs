//! Alternative path syntaxes.
//!
//! The path prefixes of the Go version of Hermod (`after.`) and `JSONPath` brackets
//! (`$.items[0].sku`) are supported unless the document has a field with that literal name.

use serde_json::Value;

/// Path prefixes used by the Go version of Hermod.
const PREFIXES: [&str; 3] = ["payload", "after", "source"];

/// Splits a path into a prefix used by the Go version of Hermod and the rest.
pub fn path_prefix(path: &str) -> Option<(&str, &str)> {
    let parts = path.split_once('.');
    parts.filter(|(prefix, _)| PREFIXES.contains(prefix))
}

/// Strips a path's prefix, unless the document has an object or array of that name.
pub(super) fn strip_legacy_prefix<'a>(root: &Value, path: &'a str) -> Option<&'a str> {
    let (prefix, unprefixed) = path_prefix(path)?;
    let exists = root
        .get(prefix)
        .is_some_and(|field| field.is_object() || field.is_array());
    (!exists).then_some(unprefixed)
}

/// Returns a path's canonical form for comparison: lowercase, without a prefix or brackets.
pub(super) fn comparison_key(path: &str) -> String {
    let normalized = normalize(path);
    let path = normalized.as_deref().unwrap_or(path);
    let unprefixed = path_prefix(path).map_or(path, |(_, unprefixed)| unprefixed);
    unprefixed.to_lowercase()
}

/// Converts `JSONPath` syntax to a dotted path: `$.items[*]['sku']` becomes `items.*.sku`.
///
/// Returns `None` if there is nothing to convert or the brackets are not `JSONPath`, as in the form
/// field `user[mail]`.
pub(super) fn normalize(raw: &str) -> Option<String> {
    // Pasted paths often include whitespace.
    let path = raw.trim();
    let below_root = path.strip_prefix("$.");
    let bracketed = || path.strip_prefix('$').filter(|rest| rest.starts_with('['));
    let below_root = below_root.or_else(bracketed);
    let mut names: Vec<&str> = Vec::new();
    let mut remaining = below_root.unwrap_or(path);
    while let Some((before, after)) = remaining.split_once('[') {
        let (inner, behind) = after.split_once(']')?;
        let quoted = |quote: char| inner.strip_prefix(quote)?.strip_suffix(quote);
        let is_index = !inner.is_empty() && inner.bytes().all(|byte| byte.is_ascii_digit());
        let name = match inner {
            "" | "*" => "*",
            _ if is_index => inner,
            _ => quoted('\'').or_else(|| quoted('"'))?,
        };
        names.extend(Some(before).filter(|before| !before.is_empty()));
        names.push(name);
        remaining = behind.strip_prefix('.').unwrap_or(behind);
    }
    if names.is_empty() && below_root.is_none() && path.len() == raw.len() {
        return None;
    }
    names.extend(Some(remaining).filter(|remaining| !remaining.is_empty()));
    Some(names.join("."))
}
