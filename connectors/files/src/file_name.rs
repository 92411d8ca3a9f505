//! File name extensions.

/// Removes a suffix such as `.csv.gz`, ignoring ASCII case.
pub(crate) fn strip_extension<'a>(name: &'a str, extension: &str) -> Option<&'a str> {
    let (stem, end) = name.split_at_checked(name.len().checked_sub(extension.len())?)?;
    end.eq_ignore_ascii_case(extension).then_some(stem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extensions_match_in_any_case() {
        assert_eq!(strip_extension("A.CSV.Gz", ".csv.gz"), Some("A"));
        assert_eq!(strip_extension("a.tsv", ".csv"), None);
        assert_eq!(strip_extension("éé", ".gz"), None);
    }
}
