//! The web UI's files and the error code pages.
//!
//! They are embedded in this crate, unless the feature `supplied-assets` is on. The `hermod` binary uses
//! that, so that an edit of them rebuilds no other crate.

use std::sync::OnceLock;

static SUPPLIED: OnceLock<Assets> = OnceLock::new();

#[cfg(feature = "supplied-assets")]
static EMBEDDED: Assets = Assets {
    ui: &[],
    error_pages: &[],
};

#[cfg(not(feature = "supplied-assets"))]
static EMBEDDED: Assets = {
    use crate::assets;
    include!(concat!(env!("OUT_DIR"), "/assets.rs"))
};

/// The files that a build has embedded.
pub struct Assets {
    /// The files of the web UI.
    pub ui: &'static [EmbeddedFile],
    /// Each error code with its page.
    pub error_pages: &'static [(&'static str, &'static str)],
}

/// A file of the web UI.
pub struct EmbeddedFile {
    /// Its path in a URL.
    pub path: &'static str,
    /// Its contents.
    pub bytes: &'static [u8],
    /// Precompressed variants by content coding, smallest first.
    pub packed: &'static [(&'static str, &'static [u8])],
}

impl Assets {
    /// Makes these the files of the process. Later calls have no effect.
    pub fn supply(self) {
        SUPPLIED.get_or_init(|| self);
    }

    pub(crate) fn current() -> &'static Self {
        SUPPLIED.get().unwrap_or(&EMBEDDED)
    }
}
