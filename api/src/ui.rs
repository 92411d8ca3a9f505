//! Serves the web UI from embedded files or a directory. Paths that match no other route fall back
//! to the single-page app.

use std::{
    borrow::Cow,
    path::{Component, Path, PathBuf},
};

use axum::body::Body;
use bytes::Bytes;
use hyper::{
    Method, Response, StatusCode,
    header::{CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, VARY},
};

use crate::{
    assets::{Assets, EmbeddedFile},
    http::compression::accepts_encoding,
};

/// The page served for every UI route.
const INDEX_PAGE: &str = "index.html";

/// Prefix of files that have a content hash in their name.
const HASHED_ASSETS_PREFIX: &str = "assets/";

/// Placeholder page served when the binary was built without the UI.
const PLACEHOLDER_PAGE: &str = include_str!("ui/absent.html");

/// Location of the web UI's files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Ui {
    /// Embedded in the binary, if it was built with the UI.
    #[default]
    BuiltIn,
    /// In a directory on disk, for UI development.
    Directory(PathBuf),
}

impl Ui {
    /// Returns whether the UI files are available.
    pub fn is_built(&self) -> bool {
        match self {
            Self::BuiltIn => Assets::current()
                .ui
                .iter()
                .any(|file| file.path == INDEX_PAGE),
            Self::Directory(directory) => directory.join(INDEX_PAGE).is_file(),
        }
    }

    /// Serves a page or an asset. Returns `None` if the request matches neither.
    pub(crate) async fn serve(
        &self,
        method: &Method,
        path: &str,
        headers: &HeaderMap,
    ) -> Option<Response<Body>> {
        if !matches!(*method, Method::GET | Method::HEAD) {
            return None;
        }
        let name = path.trim_start_matches('/');
        let is_page = !name.rsplit('/').next().unwrap_or_default().contains('.');
        let name = if is_page { INDEX_PAGE } else { name };
        let asset = match self {
            Self::BuiltIn => Assets::current()
                .ui
                .iter()
                .find(|file| file.path == name)
                .map(|file| file.select_encoding(headers)),
            Self::Directory(directory) => read_from_disk(directory, name).await,
        };
        let (bytes, coding) = match asset {
            Some(asset) => asset,
            None if is_page => (Cow::Borrowed(PLACEHOLDER_PAGE.as_bytes()), None),
            None => return None,
        };
        Some(response(name, bytes, coding))
    }
}

/// A response body and its content coding.
type EncodedAsset = (Cow<'static, [u8]>, Option<&'static str>);

impl EmbeddedFile {
    fn select_encoding(&self, headers: &HeaderMap) -> EncodedAsset {
        let mut compressed = self.packed.iter();
        match compressed.find(|(coding, _)| accepts_encoding(headers, coding)) {
            Some((coding, bytes)) => (Cow::Borrowed(*bytes), Some(*coding)),
            None => (Cow::Borrowed(self.bytes), None),
        }
    }
}

async fn read_from_disk(directory: &Path, name: &str) -> Option<EncodedAsset> {
    let name = Path::new(name);
    // Prevents path traversal out of the directory.
    let is_inside = name
        .components()
        .all(|component| matches!(component, Component::Normal(_)));
    if !is_inside {
        return None;
    }
    let bytes = tokio::fs::read(directory.join(name)).await.ok()?;
    Some((Cow::Owned(bytes), None))
}

fn response(name: &str, bytes: Cow<'static, [u8]>, coding: Option<&'static str>) -> Response<Body> {
    let bytes = match bytes {
        Cow::Borrowed(bytes) => Bytes::from_static(bytes),
        Cow::Owned(bytes) => Bytes::from(bytes),
    };
    let mut response = Response::new(Body::from(bytes));
    *response.status_mut() = StatusCode::OK;
    let cache_control = if name.starts_with(HASHED_ASSETS_PREFIX) {
        "public, max-age=31536000, immutable"
    } else {
        "no-cache"
    };
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type(name)));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static(cache_control));
    headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
    if let Some(coding) = coding {
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static(coding));
    }
    response
}

fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next().unwrap_or_default() {
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "json" | "map" => "application/json",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "woff2" => "font/woff2",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use hyper::header::ACCEPT_ENCODING;

    use super::*;

    async fn get(ui: &Ui, path: &str) -> Option<(HeaderMap, Bytes)> {
        let response = ui.serve(&Method::GET, path, &HeaderMap::new()).await?;
        let headers = response.headers().clone();
        let body = axum::body::to_bytes(response.into_body(), 1 << 20).await;
        Some((headers, body.unwrap()))
    }

    #[tokio::test]
    async fn routes_serve_index_page_and_assets_serve_files() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("assets")).unwrap();
        std::fs::write(directory.path().join(INDEX_PAGE), "page").unwrap();
        std::fs::write(directory.path().join("assets/a-1.js"), "code").unwrap();
        let ui = Ui::Directory(directory.path().to_owned());
        for path in ["/", "/workflows", "/workflows/a%20b"] {
            let (headers, body) = get(&ui, path).await.unwrap();
            assert_eq!(
                (&body[..], &headers[CACHE_CONTROL]),
                (&b"page"[..], &HeaderValue::from_static("no-cache")),
                "{path}"
            );
        }
        let (headers, body) = get(&ui, "/assets/a-1.js").await.unwrap();
        assert_eq!(&body[..], b"code");
        assert_eq!(headers[CONTENT_TYPE], "text/javascript; charset=utf-8");
        assert!(
            headers[CACHE_CONTROL]
                .to_str()
                .unwrap()
                .contains("immutable")
        );
        assert!(get(&ui, "/assets/b.js").await.is_none());
        assert!(
            ui.serve(&Method::POST, "/", &HeaderMap::new())
                .await
                .is_none()
        );
    }

    #[test]
    fn serves_smallest_accepted_encoding() {
        let file = EmbeddedFile {
            path: "assets/a-1.js",
            bytes: b"plain",
            packed: &[("br", b"brotli"), ("gzip", b"gzip")],
        };
        for (accepted, expected) in [
            ("gzip, deflate, br, zstd", Some("br")),
            ("gzip, deflate", Some("gzip")),
            ("GZIP;q=0.5, br; q=0", Some("gzip")),
            ("deflate", None),
            ("", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static(accepted));
            let (bytes, coding) = file.select_encoding(&headers);
            assert_eq!(coding, expected, "{accepted}");
            let compressed = file.packed.iter().find(|(name, _)| Some(*name) == coding);
            assert_eq!(*bytes, *compressed.map_or(file.bytes, |(_, bytes)| bytes));
        }
    }

    #[tokio::test]
    async fn rejects_paths_outside_directory() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("dist")).unwrap();
        std::fs::write(directory.path().join("secret.txt"), "secret").unwrap();
        let ui = Ui::Directory(directory.path().join("dist"));
        for path in [
            "/../secret.txt",
            "/..%2fsecret.txt",
            "//etc/ld.so.conf",
            "/./../secret.txt",
        ] {
            assert!(get(&ui, path).await.is_none(), "{path}");
        }
    }

    #[tokio::test]
    async fn missing_ui_serves_build_instructions() {
        let ui = Ui::Directory("/nowhere".into());
        let (headers, body) = get(&ui, "/workflows").await.unwrap();
        assert_eq!(headers[CONTENT_TYPE], "text/html; charset=utf-8");
        let page = String::from_utf8_lossy(&body);
        for command in [
            "make ui",
            "cargo install --locked --path node",
            "hermod setup",
        ] {
            assert!(page.contains(command), "{command}");
        }
        assert!(!ui.is_there());
    }
}
