//! Natural sort order for numbered and dated file names.

/// A component of a sort key. Numbers compare by value and sort before letters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SortKeyPart {
    /// A number without leading zeros. Its length comes first, so longer numbers are greater.
    Number(usize, String),
    Char(char),
}

/// Returns the case-insensitive sort key for a name: `orders-10` sorts after `orders-9`, and
/// `01.03.2025` after `28.02.2025`.
pub(super) fn sort_key(name: &str) -> Vec<SortKeyPart> {
    let mut parts = Vec::with_capacity(name.len());
    let mut rest = name;
    while let Some(first) = rest.chars().next() {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let length = if let Some(date) = parse_dotted_date(rest) {
            parts.push(number(&date));
            DATE_BYTES
        } else if digits > 0 {
            parts.push(number(&rest[..digits]));
            digits
        } else {
            parts.extend(first.to_lowercase().map(SortKeyPart::Char));
            first.len_utf8()
        };
        rest = &rest[length..];
    }
    parts
}

fn number(digits: &str) -> SortKeyPart {
    let digits = digits.trim_start_matches('0');
    SortKeyPart::Number(digits.len(), digits.to_owned())
}

const DATE_BYTES: usize = "31.12.2025".len();

/// Returns `YYYYMMDD` if `text` starts with a `DD.MM.YYYY` date. Only dots imply day-first order;
/// with other separators the month may come first.
fn parse_dotted_date(text: &str) -> Option<String> {
    let (day, rest) = text.get(..DATE_BYTES)?.split_once('.')?;
    let (month, year) = rest.split_once('.')?;
    let is_number = |text: &str, length| text.len() == length && text.parse::<u16>().is_ok();
    let is_delimited = !text[DATE_BYTES..].starts_with(|next: char| next.is_ascii_digit());
    let is_date = is_number(day, 2)
        && is_number(month, 2)
        && is_number(year, 4)
        && ("01"..="31").contains(&day)
        && ("01"..="12").contains(&month);
    (is_date && is_delimited).then(|| format!("{year}{month}{day}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sorts_numbers_and_dates_naturally() {
        for names in [
            &["orders-9.csv", "orders-10.csv", "orders-100.csv"][..],
            &["a.csv", "B.csv", "c.csv"],
            &["app.8.log", "app.009.log", "app.10.log"],
            &["28.02.2025.csv", "01.03.2025.csv", "01.01.2026.csv"],
            &["2025-02-28.csv", "2025-03-01.csv"],
            &["v1.2.2025", "v1.10.2025"],
            &["x", "x1", "x1a", "xa"],
            &[
                "1",
                "99999999999999999999999999",
                "100000000000000000000000000",
            ],
            &["ä", "ö1", "ö2"],
        ] {
            let keys: Vec<_> = names.iter().map(|name| sort_key(name)).collect();
            assert!(keys.is_sorted_by(|a, b| a < b), "{names:?}");
        }
        assert_eq!(sort_key("a01"), sort_key("A1"));
    }
}
