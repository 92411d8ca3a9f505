//! `hermod import FILE…`: converts workflows from the Go version of Hermod.

use std::{
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_engine::{ImportRemarkKind, import};
use hermod_host::{
    bundle::{self, FileFindingSeverity},
    console::output,
    data_dir::create_private,
    error::{CommandError, ErrorDetail, ProcessExit},
};
use hermod_model::document::BundleRef;
use serde_json::Value;

const AFTER_HELP: &str = "FILE is output from the Go version of Hermod: a workflow export \
 (`GET /api/workflows/ID/export`), a backup\n\
 (`GET /api/backup/export`), an API response, or an array of these. Anything that is omitted or \
 behaves differently is\n\
 reported on standard error with its line number. A step with no equivalent becomes a step of \
 type `unfinished` that\n\
 describes what to do; the workflow is rejected until you replace it. No connections are made \
 and no secrets are shown.\n\n\
 Exit code: 0 if everything was imported, 1 if something was omitted, 2 if a file contains no \
 workflow or nothing could\n\
 be written.\n\n\
 Examples:\n  \
 hermod import exported.json -o orders.yaml\n  \
 hermod import backup.json -o workflows/\n  \
 hermod import exported.json | hermod validate -";

/// Convert workflows from the Go version of Hermod
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ImportArgs {
    /// Exported files (*.json, *.yaml, *.yml, `-` for standard input), or directories that contain
    /// them
    #[arg(value_name = "FILE|DIR", required = true)]
    files: Vec<PathBuf>,
    /// Output file (*.json, *.yaml, *.yml), or a directory for one file per workflow [default:
    /// standard output]
    #[arg(short, long, value_name = "OUT")]
    out: Option<PathBuf>,
}

pub(super) fn run(arguments: &ImportArgs) -> Result<ProcessExit, CommandError> {
    let (mut documents, mut is_complete) = (Vec::new(), true);
    for file in files(&arguments.files)? {
        let document = bundle::read(&file).map_err(|findings| {
            let lines: Vec<_> = findings.iter().map(ToString::to_string).collect();
            import_failure("cannot read a file", &lines.join("\n"))
        })?;
        // The short form is not from the Go version, so its settings need no translation.
        if document.was_expanded() {
            documents.push(document.value);
            continue;
        }
        let imported = import(&document.value, &bundle::catalog());
        for remark in &imported.remarks {
            let severity = match remark.kind {
                ImportRemarkKind::LeftOut => FileFindingSeverity::Error,
                _ => FileFindingSeverity::Warning,
            };
            output::error_line(
                document
                    .finding_at(severity, &remark.pointer, &remark.message)
                    .to_string(),
            );
        }
        if imported.documents.is_empty() {
            return Err(import_failure(
                "nothing was imported",
                &format!("{}: contains no workflow", file.display()),
            ));
        }
        is_complete &= imported.is_complete();
        documents.extend(imported.documents);
    }
    write(&documents, arguments.out.as_deref())?;
    Ok(ProcessExit::success_if(is_complete))
}

fn import_failure(message: &str, detail: &str) -> CommandError {
    let details = vec![ErrorDetail::at("", detail)];
    let failure = CommandError::new(ErrorCode::Document, message).with_details(details);
    failure.with_hint("see `hermod import --help` for the supported inputs")
}

fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, CommandError> {
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            let entries = bundle::files_in(path);
            files.extend(entries.map_err(|error| {
                import_failure(
                    "cannot read a directory",
                    &format!("{}: {error}", path.display()),
                )
            })?);
        } else {
            files.push(path.clone());
        }
    }
    Ok(files)
}

/// Writes one document to a file or standard output, or several to a directory.
fn write(documents: &[Value], out: Option<&Path>) -> Result<(), CommandError> {
    let is_directory =
        |path: &Path| path.is_dir() || path.as_os_str().as_encoded_bytes().ends_with(b"/");
    match (documents, out) {
        ([document], None) => output::line(bundle::yaml(document).trim_end()),
        ([document], Some(file)) if !is_directory(file) => save(document, file)?,
        (several, None) => {
            let message = format!(
                "{} workflows need one file each. Specify a directory, such as `-o workflows/`",
                several.len()
            );
            return Err(import_failure("nothing was written", &message));
        }
        (several, Some(directory)) => {
            fs::create_dir_all(directory).map_err(|error| write_failure(directory, &error))?;
            for document in several {
                let id = BundleRef::from(document)
                    .workflow()
                    .id()
                    .unwrap_or("workflow");
                save(document, &directory.join(format!("{id}.yaml")))?;
            }
        }
    }
    Ok(())
}

fn write_failure(path: &Path, error: &io::Error) -> CommandError {
    import_failure(
        "cannot write a file",
        &format!("{}: {error}", path.display()),
    )
}

/// Writes a document to a new file. Never overwrites, since the output of an earlier import may
/// have been edited.
fn save(document: &Value, file: &Path) -> Result<(), CommandError> {
    let text = match bundle::extension(file).as_deref() {
        Some("json") => format!("{document:#}\n"),
        Some("yaml" | "yml") => bundle::yaml(document),
        _ => {
            return Err(import_failure(
                "nothing was written",
                &format!(
                    "{}: the file name must end in `.json`, `.yaml` or `.yml`",
                    file.display()
                ),
            ));
        }
    };
    // Exports contain plaintext secrets.
    let written = create_private(file).and_then(|mut opened| opened.write_all(text.as_bytes()));
    written.map_err(|error| write_failure(file, &error))?;
    output::error_line(format!(
        "{}: workflow `{}`",
        file.display(),
        BundleRef::from(document)
            .workflow()
            .id()
            .unwrap_or_default()
    ));
    Ok(())
}
