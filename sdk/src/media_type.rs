//! Classifies payloads by media type.

/// Returns whether a content type denotes JSON: `application/json`, `text/json`, or any type ending
/// in `+json`.
pub fn is_json_type(content_type: &str) -> bool {
    let essence = content_type.split(';').next().unwrap_or_default().trim();
    let is_type = |name: &str| essence.eq_ignore_ascii_case(name);
    let suffix = essence.rsplit_once('+').map_or("", |(_, suffix)| suffix);
    is_type("application/json") || is_type("text/json") || suffix.eq_ignore_ascii_case("json")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_json_content_types() {
        for json in [
            "application/json",
            "Application/JSON; charset=utf-8",
            "application/vnd.api+json",
            "text/json",
        ] {
            assert!(is_json_type(json), "{json}");
        }
        for other in [
            "",
            "text/plain",
            "application/x-ndjson",
            "application/json-seq",
            "image/svg+xml",
        ] {
            assert!(!is_json_type(other), "{other}");
        }
    }
}
