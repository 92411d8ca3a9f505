//! Writes `assets.rs`, an expression with the web UI from `ui/dist` and the error code pages. If the UI
//! has not been built, the node serves a placeholder page instead.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

/// Content encodings of the precompressed files, smallest first, with their file extensions.
const ENCODINGS: [(&str, &str); 2] = [("br", ".br"), ("gzip", ".gz")];

pub(crate) fn write_assets() -> io::Result<()> {
    let manifest_dir = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let dist = manifest_dir.join("../ui/dist");
    // Cargo treats a missing path as changed on every build.
    fs::create_dir_all(&dist)?;
    println!("cargo::rerun-if-changed={}", dist.display());
    let mut files = Vec::new();
    collect_files(&dist, &dist, &mut files)?;
    files.sort();
    let mut source = String::from("assets::Assets { ui: &[\n");
    for (name, path) in &files {
        let is_compressed = |(_, extension): &(_, &str)| name.ends_with(extension);
        if ENCODINGS.iter().any(is_compressed) {
            continue;
        }
        source += &format!(
            "    assets::EmbeddedFile {{ path: {name:?}, bytes: include_bytes!({path:?}), packed: &["
        );
        for (encoding, extension) in ENCODINGS {
            let compressed = format!("{path}{extension}");
            if Path::new(&compressed).exists() {
                source += &format!("({encoding:?}, include_bytes!({compressed:?})), ");
            }
        }
        source += "] },\n";
    }
    source += &format!(
        "], error_pages: &[\n{}] }}",
        error_page_table(&manifest_dir.join("../docs/errors"))?
    );

    let out_dir = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    fs::write(out_dir.join("assets.rs"), source)
}

/// Generates the table of `HMD-nnnn.md` pages, sorted by code.
fn error_page_table(dir: &Path) -> io::Result<String> {
    println!("cargo::rerun-if-changed={}", dir.display());
    let mut files = Vec::new();
    collect_files(dir, dir, &mut files)?;
    files.sort();
    let mut source = String::new();
    for (name, path) in &files {
        if let Some(code) = name
            .strip_suffix(".md")
            .filter(|name| name.starts_with("HMD-"))
        {
            source += &format!("    ({code:?}, include_str!({path:?})),\n");
        }
    }
    Ok(source)
}

/// Recursively collects each file's path relative to `root` and its absolute path.
fn collect_files(root: &Path, dir: &Path, files: &mut Vec<(String, String)>) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            collect_files(root, &path, files)?;
        } else if let Ok(name) = path.strip_prefix(root) {
            let absolute = path.canonicalize()?.to_string_lossy().into_owned();
            files.push((name.to_string_lossy().into_owned(), absolute));
        }
    }
    Ok(())
}
