//! `hermod explain CODE`: shows the cause and fix of an error.

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    console::output,
    error::{CommandError, ProcessExit},
};

const AFTER_HELP: &str = "Examples:\n  \
 hermod explain              list all codes with their titles\n  \
 hermod explain HMD-0012\n  \
 hermod explain 12";

/// Explain an error code and how to fix it
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ExplainArgs {
    /// Error code; omit it to list all codes
    #[arg(value_name = "CODE")]
    code: Option<String>,
}

pub(super) fn run(arguments: &ExplainArgs) -> Result<ProcessExit, CommandError> {
    let Some(text) = &arguments.code else {
        let rows = ErrorCode::ALL.map(|code| [code.text().to_owned(), code.title().to_owned()]);
        output::table(["CODE", "ERROR"], rows);
        return Ok(ProcessExit::Success);
    };
    let code = ErrorCode::parse(text).ok_or_else(|| {
        let message = format!("unknown error code `{text}`");
        CommandError::new(ErrorCode::Configuration, message)
            .with_hint("`hermod explain` lists all codes; a newer version may have more")
    })?;
    output::line(expand_links(code.page()).trim_end());
    Ok(ProcessExit::Success)
}

/// Rewrites a page's links for the terminal: links to other codes become commands, and the rest
/// become paths in the repository.
fn expand_links(page: &str) -> String {
    let mut text = String::new();
    let mut rest = page;
    while let Some(link) = next_link(rest) {
        text += &rest[..link.start];
        text += link.text;
        let linked_code = ErrorCode::ALL
            .iter()
            .find(|code| link.target == format!("{}.md", code.text()));
        text += &match linked_code {
            Some(code) => format!(" (`hermod explain {}`)", code.text()),
            None if link.target.contains("://") => format!(" ({})", link.target),
            None => format!(" (docs/{})", link.target.trim_start_matches("../")),
        };
        rest = &rest[link.end..];
    }
    text + rest
}

/// A Markdown link and its position.
struct MarkdownLink<'a> {
    start: usize,
    text: &'a str,
    target: &'a str,
    end: usize,
}

fn next_link(page: &str) -> Option<MarkdownLink<'_>> {
    let middle = page.find("](")?;
    let start = page[..middle].rfind('[')?;
    let end = middle + page[middle..].find(')')? + 1;
    Some(MarkdownLink {
        start,
        text: &page[start + 1..middle],
        target: &page[middle + 2..end - 1],
        end,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expands_links_for_terminal() {
        let page =
            "See [that](HMD-0012.md), [the log](../log.md#after-damage) and [x](https://x.org/).\n";
        assert_eq!(
            expand_links(page),
            "See that (`hermod explain HMD-0012`), the log (docs/log.md#after-damage) and x (https://x.org/).\n"
        );
        for code in ErrorCode::ALL {
            crate::assets::supply();
            assert!(code.page().starts_with(&format!("# {}", code.text())));
            assert!(!expand_links(code.page()).contains("]("), "{}", code.text());
        }
    }
}
