//! The page that a browser returns to after signing in.

use percent_encoding::percent_decode_str;
use url::{Position, Url};

/// Maximum length of the path, in bytes. It must fit in a cookie.
const MAX_PATH_BYTES: usize = 2_000;

/// Returns `to` as a browser would resolve it if it is a path on this origin, and `/` otherwise.
pub(super) fn sanitize(to: &str) -> String {
    resolve(to).unwrap_or_else(|| "/".to_owned())
}

fn resolve(to: &str) -> Option<String> {
    if !is_plain_path(to) {
        return None;
    }
    let url = Url::parse("http://localhost").ok()?.join(to).ok()?;
    // Dot segments can hide a second slash, and a proxy may decode the path before it redirects.
    let decoded = percent_decode_str(url.path()).decode_utf8_lossy();
    let path = &url[Position::BeforePath..];
    (is_plain_path(&decoded) && path.len() <= MAX_PATH_BYTES).then(|| path.to_owned())
}

/// Browsers read `\` as `/` and drop tabs and line breaks. Source: WHATWG URL, basic URL parser
fn is_plain_path(text: &str) -> bool {
    text.starts_with('/')
        && !text.starts_with("//")
        && !text.contains(|c: char| c == '\\' || c.is_control())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_never_redirects_to_another_site() {
        for local_path in ["/", "/workflows/a?view=table#b", "/logs?q=a%5Cb&u=//c"] {
            assert_eq!(sanitize(local_path), local_path);
        }
        assert_eq!(sanitize("/logs?q=ä b"), "/logs?q=%C3%A4%20b");
        for unsafe_path in [
            "",
            "evil",
            "//evil",
            "///evil",
            " //evil",
            "https://evil",
            "javascript:alert(1)",
            "\\\\evil",
            "/\\evil",
            "/\t/evil",
            "/\n/evil",
            "/\0/evil",
            "/a\r\nx: y",
            "/.//evil",
            "/a/..//evil",
            "/%2e//evil",
            "/%2Fevil",
            "/%5cevil",
            "/%09/evil",
            &"/a".repeat(MAX_PATH_BYTES),
        ] {
            assert_eq!(sanitize(unsafe_path), "/", "{unsafe_path:?}");
        }
    }
}
