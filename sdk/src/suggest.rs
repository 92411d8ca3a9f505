//! "Did you mean" suggestions for misspelled words.

/// Maximum length of a word to match. No known name is longer, and the cost is quadratic.
const LENGTH_MAX: usize = 40;

/// Names that connectors and other products use for the same option. Earlier groups, and earlier
/// names in a group, are suggested first.
const OPTION_SYNONYMS: &[&[&str]] = &[
    &[
        "connection_string",
        "url",
        "uri",
        "brokers",
        "addr",
        "endpoint",
        "dsn",
        "database_url",
        "address",
        "broker",
        "servers",
        "bootstrap_servers",
    ],
    &[
        "local_path",
        "filename",
        "path",
        "file",
        "file_path",
        "paths",
        "include",
    ],
    &["dbname", "database", "db"],
    &["path", "connection_string", "url", "database", "db"],
    &["user", "username"],
    &["table", "tables", "collection", "index", "table_name"],
    &[
        "topic",
        "topics",
        "subject",
        "queue_name",
        "stream_name",
        "stream",
        "queue",
    ],
    &["key_prefix", "prefix"],
    &["delimiter", "separator"],
    &["has_header", "header"],
    &["group_id", "group", "consumer_group"],
    &["poll_interval_ms", "interval"],
];

/// Returns the option that an unknown key probably means: a synonym, the key with its unit, or a
/// similar spelling.
pub(crate) fn intended_option<'a>(key: &str, options: &[&'a str]) -> Option<&'a str> {
    let with_unit = format!("{key}_ms");
    OPTION_SYNONYMS
        .iter()
        .filter(|group| group.contains(&key))
        .flat_map(|group| group.iter().copied())
        .chain([with_unit.as_str()])
        .find_map(|name| options.iter().copied().find(|option| *option == name))
        .or_else(|| nearest(key, options.iter().copied()))
}

/// Returns the candidate closest to `word`, if it is close enough to be a likely typo.
pub fn nearest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if word.len() > LENGTH_MAX {
        return None;
    }
    let distance_to = |candidate: &&str| distance(word, candidate);
    let closest = candidates.into_iter().min_by_key(distance_to)?;
    // Up to a third of the characters may be wrong, but no more than two.
    let allowed = (word.chars().count().max(closest.chars().count()) / 3).min(2);
    (distance(word, closest) <= allowed).then_some(closest)
}

/// Returns the edit distance, counting insertions, deletions, substitutions and adjacent
/// transpositions.
///
/// Source: optimal string alignment distance, a restricted form of Damerau (1964).
fn distance(a: &str, b: &str) -> usize {
    let (a, b): (Vec<char>, Vec<char>) = (a.chars().collect(), b.chars().collect());
    let mut rows: Vec<Vec<usize>> = vec![(0..=b.len()).collect()];
    for i in 1..=a.len() {
        let mut row = vec![i];
        for j in 1..=b.len() {
            let substitution_cost = usize::from(a[i - 1] != b[j - 1]);
            let mut min_cost = (rows[i - 1][j] + 1)
                .min(row[j - 1] + 1)
                .min(rows[i - 1][j - 1] + substitution_cost);
            if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                min_cost = min_cost.min(rows[i - 2][j - 2] + 1);
            }
            row.push(min_cost);
        }
        rows.push(row);
    }
    rows[a.len()][b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_for_typos_but_not_for_unrelated_words() {
        let candidates = ["acknowledge", "buffer", "nodes", "id"];
        for (word, expected) in [
            ("aknowledge", Some("acknowledge")),
            ("bufefr", Some("buffer")),
            ("node", Some("nodes")),
            ("Nodes", Some("nodes")),
            ("colour", None),
            ("di", None),
            ("", None),
        ] {
            assert_eq!(nearest(word, candidates), expected, "{word}");
        }
        assert_eq!(nearest(&"x".repeat(1 << 20), candidates), None);
    }
}
