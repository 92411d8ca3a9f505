//! Operations on dead letters.

use std::{fmt, str::FromStr};

use hermod_api::ErrorCode;
use hermod_host::error::CommandError;

/// Selects one page of a workflow's dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DlqPageRequest {
    /// The first sequence number.
    pub(super) from: u64,
    /// Maximum number to list.
    pub(super) limit: u64,
    /// Whether to include replayed and discarded dead letters.
    pub(super) closed: bool,
}

/// An operation requested on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DlqOperation {
    /// Lists dead letters.
    List(DlqPageRequest),
    /// Counts open dead letters by cause.
    Groups,
    /// Shows one dead letter with its message.
    Show {
        /// The sequence number.
        seq: u64,
    },
    /// Replays dead letters.
    Replay {
        /// The dead letters to replay.
        selection: DlqSelection,
        /// Whether to overwrite newer rows.
        overwrite: bool,
    },
    /// Discards dead letters.
    Discard {
        /// The dead letters to discard.
        selection: DlqSelection,
    },
}

impl DlqOperation {
    /// Returns the equivalent command line, without the workflow.
    pub(super) fn command(&self) -> String {
        let format_selection = |selection: &DlqSelection| match selection {
            DlqSelection::AllOpen => "--all".to_owned(),
            DlqSelection::Ranges(ranges) => format_ranges(ranges),
        };
        match self {
            Self::List(_) => "hermod dlq list".to_owned(),
            Self::Groups => "hermod dlq groups".to_owned(),
            Self::Show { seq } => format!("hermod dlq show {seq}"),
            Self::Replay {
                selection,
                overwrite,
            } => {
                let option = if *overwrite { " --overwrite" } else { "" };
                format!("hermod dlq replay {}{option}", format_selection(selection))
            }
            Self::Discard { selection } => {
                format!("hermod dlq discard {}", format_selection(selection))
            }
        }
    }
}

/// Formats ranges in command-line syntax.
fn format_ranges(ranges: &[DlqSeqRange]) -> String {
    let ranges: Vec<_> = ranges.iter().map(ToString::to_string).collect();
    ranges.join(" ")
}

/// A selection of dead letters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DlqSelection {
    /// All dead letters that are open when the request starts.
    AllOpen,
    /// Specific sequence numbers. The request is rejected if one of them is not open.
    Ranges(Vec<DlqSeqRange>),
}

/// An inclusive range of sequence numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DlqSeqRange {
    first: u64,
    last: u64,
}

impl DlqSeqRange {
    /// Returns the sequence numbers.
    pub(super) fn numbers(self) -> std::ops::RangeInclusive<u64> {
        self.first..=self.last
    }
}

impl fmt::Display for DlqSeqRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last {
            write!(f, "{}", self.first)
        } else {
            write!(f, "{}-{}", self.first, self.last)
        }
    }
}

impl FromStr for DlqSeqRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let number = |text: &str| {
            text.parse()
                .map_err(|_| "expected a number or a range such as 20-35".to_owned())
        };
        let range = Self {
            first: number(first)?,
            last: number(last)?,
        };
        if range.first > range.last {
            return Err("the start of a range must not exceed its end".to_owned());
        }
        Ok(range)
    }
}

/// Expands ranges into sorted, unique sequence numbers.
pub(super) fn expand_ranges(ranges: &[DlqSeqRange], max: usize) -> Result<Vec<u64>, CommandError> {
    let mut seqs = Vec::new();
    for range in ranges {
        let remaining = max + 1 - seqs.len();
        seqs.extend(range.numbers().take(remaining));
        if seqs.len() > max {
            let message = format!("more than {max} sequence numbers were specified");
            return Err(CommandError::new(ErrorCode::Configuration, message)
                .with_hint("specify fewer at a time, or use `--all`"));
        }
    }
    seqs.sort_unstable();
    seqs.dedup();
    Ok(seqs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operation_formats_as_command_line() {
        let selection =
            DlqSelection::Ranges(["17", "20-35"].map(|range| range.parse().unwrap()).to_vec());
        let operation = DlqOperation::Replay {
            selection,
            overwrite: false,
        };
        assert_eq!(operation.command(), "hermod dlq replay 17 20-35");
        let selection = DlqSelection::AllOpen;
        assert_eq!(
            DlqOperation::Discard { selection }.command(),
            "hermod dlq discard --all"
        );
    }

    #[test]
    fn parses_valid_ranges_and_rejects_others() {
        assert_eq!("7".parse(), Ok(DlqSeqRange { first: 7, last: 7 }));
        assert_eq!(
            "20-35".parse(),
            Ok(DlqSeqRange {
                first: 20,
                last: 35
            })
        );
        for bad in ["", "a", "3-", "-3", "5-4", "1-2-3"] {
            assert!(bad.parse::<DlqSeqRange>().is_err(), "{bad}");
        }
    }

    #[test]
    fn expands_ranges_without_duplicates_up_to_limit() {
        let ranges = |texts: &[&str]| -> Vec<DlqSeqRange> {
            texts.iter().map(|text| text.parse().unwrap()).collect()
        };
        assert_eq!(
            expand_ranges(&ranges(&["7", "5-8"]), 10).unwrap(),
            [5, 6, 7, 8]
        );
        assert_eq!(
            expand_ranges(&ranges(&["1-10000"]), 10_000).unwrap().len(),
            10_000
        );
        let failure = expand_ranges(&ranges(&["0-18446744073709551615"]), 10_000).unwrap_err();
        assert_eq!(failure.code, ErrorCode::Configuration);
    }
}
