//! Prints the error that a command ends with, as text or JSON.

use std::{path::Path, process::ExitCode};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use hermod_api::ErrorCode;
use hermod_host::{
    config::variable,
    console::output,
    error::{CommandError, hide_passwords},
};
use serde_json::json;

/// Returns whether the command line has `--output json`. It need not be valid otherwise.
pub(super) fn is_json_requested() -> bool {
    let words: Vec<_> = std::env::args_os()
        .take_while(|word| word != "--")
        .collect();
    words.iter().any(|word| word == "--output=json")
        || words.windows(2).any(|pair| pair == ["--output", "json"])
}

/// Prints an error to standard error, and returns its exit code.
pub(super) fn report(failure: &CommandError) -> ExitCode {
    if failure.logged {
        return failure.exit().into();
    }

    if is_json_requested() {
        let details: Vec<_> = failure.details.iter().map(|detail| &detail.value).collect();
        let document = json!({
            "code": failure.code.text(),
            "message": failure.message,
            "hint": failure.hint(),
            "details": details,
        });
        output::error_line(hide_passwords(&document.to_string()));
    } else {
        output::error_line(hide_passwords(&failure.to_string()));
    }
    failure.exit().into()
}

/// Prints why the command line was not accepted, or the help or version that it asks for.
pub(super) fn report_usage(error: &clap::Error) -> ExitCode {
    if error.use_stderr() && is_json_requested() {
        let text = error.to_string();
        let message = text.split("\n\n").next().unwrap_or_default();
        let failure = CommandError::new(
            ErrorCode::Configuration,
            message.trim_start_matches("error: "),
        );
        return report(&failure.with_hint("add `--help` for the command's usage"));
    }

    let text = error.to_string();
    let hidden = hide_passwords(&text);
    if error.use_stderr() && hidden != text {
        output::error_line(hidden.trim_end());
    } else {
        // There is nowhere to report a failure to print.
        drop(error.print());
    }

    if let Some(hint) = legacy_flag_hint(error).or_else(|| workflow_file_hint(error)) {
        output::error_line(hide_passwords(&hint));
    }
    ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(2))
}

/// Describes the replacement for a flag of the Go version of Hermod.
fn legacy_flag_hint(error: &clap::Error) -> Option<String> {
    if error.kind() != ErrorKind::UnknownArgument {
        return None;
    }
    let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg) else {
        return None;
    };
    let replacement = variable::legacy_hint(flag.trim_start_matches('-'))?;
    Some(format!("\n`{flag}`: {replacement}"))
}

/// Suggests the subcommand for a workflow document that was given without one.
fn workflow_file_hint(error: &clap::Error) -> Option<String> {
    let Some(ContextValue::String(file)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    hermod_host::bundle::has_document_extension(Path::new(file))
        .then(|| format!("\nTo run a workflow document, use `hermod run {file}`."))
}
