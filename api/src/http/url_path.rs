//! URL path normalization, so that extra slashes do not affect routing.

use std::borrow::Cow;

use hyper::{Uri, http::uri::PathAndQuery};

/// Removes repeated and trailing slashes from a path.
pub(crate) fn normalize(path: &str) -> Cow<'_, str> {
    if !path.contains("//") && (path.len() < 2 || !path.ends_with('/')) {
        return Cow::Borrowed(path);
    }
    let mut normalized = String::with_capacity(path.len());
    for segment in path.split('/').filter(|segment| !segment.is_empty()) {
        if !normalized.is_empty() || path.starts_with('/') {
            normalized.push('/');
        }
        normalized.push_str(segment);
    }
    if normalized.is_empty() {
        normalized.push('/');
    }
    Cow::Owned(normalized)
}

/// Returns `uri` with its path normalized, or `None` if it already is.
pub(crate) fn normalize_uri(uri: &Uri) -> Option<Uri> {
    let Cow::Owned(path) = normalize(uri.path()) else {
        return None;
    };
    let path_and_query = match uri.query() {
        Some(query) => format!("{path}?{query}"),
        None => path,
    };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(PathAndQuery::try_from(path_and_query).ok()?);
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extra_slashes_are_removed() {
        for (path, expected) in [
            ("/", "/"),
            ("//", "/"),
            ("/orders", "/orders"),
            ("/orders/", "/orders"),
            ("//api//webhooks/orders//", "/api/webhooks/orders"),
            ("shop//orders/", "shop/orders"),
        ] {
            assert_eq!(normalize(path), expected, "{path}");
        }
        let uri: Uri = "http://x//a/?b=//c/".parse().unwrap();
        assert_eq!(normalize_uri(&uri).unwrap(), "http://x/a?b=//c/");
        assert_eq!(normalize_uri(&"/a?b=c/".parse().unwrap()), None);
    }
}
