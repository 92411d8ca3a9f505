//! Converts CSV rows to JSON objects.

use std::collections::{HashMap, HashSet};

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::{
    csv::{self, CsvField},
    detected::DetectedFormat,
    formula,
    options::RecordOptions,
};
#[doc(hidden)]
pub use crate::compat::records_columns::*;

/// The columns of a CSV file.
pub struct CsvColumns {
    keys: Vec<ColumnKey>,
    names: HashSet<String>,
    // Size of an object in bytes, excluding its values.
    overhead_bytes: usize,
    // No column names were configured, so columns are numbered and any field count is valid.
    numbered: bool,
    // Number of fields in the header, including unnamed ones at its end.
    pub(crate) header_fields: usize,
    // Empty fields beyond the named columns are dropped up to this field count.
    padded_fields: usize,
    // Formula escape prefixes are stripped.
    unescape_formulas: bool,
}

/// The name of a column.
struct ColumnKey {
    name: String,
    // The name as a JSON string, followed by a colon.
    json: Vec<u8>,
}

impl ColumnKey {
    fn new(name: String) -> Self {
        let mut json = Vec::with_capacity(name.len() + 3);
        push_string(&mut json, &name);
        json.push(b':');
        Self { name, json }
    }
}

/// A row's field count differs from the number of columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldCountMismatch {
    /// Number of columns.
    pub expected: usize,
    /// Number of fields in the row.
    pub found: usize,
}

impl CsvColumns {
    /// Reads the column names from a header record.
    pub fn from_header(
        record: &[u8],
        open_quote: Option<usize>,
        detected: &DetectedFormat,
        unescape_formulas: bool,
    ) -> Self {
        let fields = csv::fields_with_open_quote(record, detected.dialect(), open_quote);
        let mut names: Vec<String> = fields
            .iter()
            .map(|field| {
                let name = String::from_utf8_lossy(&field.text);
                let name = if unescape_formulas {
                    formula::strip(&name)
                } else {
                    &name
                };
                name.to_owned()
            })
            .collect();
        let mut padded_fields = 0;
        if detected.unnamed {
            let last = names.iter().rposition(|name| !name.is_empty());
            names.truncate(last.map_or(0, |last| last + 1));
            padded_fields = fields.len().max(names.len() + 1);
        }
        Self {
            header_fields: fields.len(),
            padded_fields,
            unescape_formulas,
            ..Self::from_names(names.into_iter())
        }
    }

    /// Uses the configured column names.
    pub fn configured(options: &RecordOptions) -> Self {
        Self {
            numbered: options.columns.is_empty(),
            unescape_formulas: options.guarded_formulas,
            ..Self::from_names(options.columns.iter().cloned())
        }
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.keys.iter().map(|key| key.name.as_str())
    }

    /// Returns the expected number of fields per row, if known.
    pub fn width(&self) -> Option<usize> {
        (!self.numbered).then_some(self.keys.len())
    }

    /// Makes the names unique so that no value overwrites another: an empty name becomes
    /// `column_N`, and a duplicate gets a numeric suffix.
    fn from_names(texts: impl Iterator<Item = String>) -> Self {
        let mut names: Vec<String> = Vec::new();
        // Maps each name in use to the suffix to try for its next duplicate.
        let mut next_suffix: HashMap<String, usize> = HashMap::new();
        for (index, text) in texts.enumerate() {
            let base_name = if text.is_empty() {
                default_column_name(index)
            } else {
                text
            };
            let mut name = base_name.clone();
            if let Some(mut count) = next_suffix.get(&base_name).copied() {
                while next_suffix.contains_key(&name) {
                    name = format!("{base_name}_{count}");
                    count += 1;
                }
                next_suffix.insert(base_name, count);
            }
            next_suffix.insert(name.clone(), 2);
            names.push(name);
        }
        let keys: Vec<ColumnKey> = names.into_iter().map(ColumnKey::new).collect();
        Self {
            overhead_bytes: keys.iter().map(|key| key.json.len() + 3).sum::<usize>() + 2,
            header_fields: keys.len(),
            keys,
            names: next_suffix.into_keys().collect(),
            numbered: false,
            padded_fields: 0,
            unescape_formulas: false,
        }
    }

    /// Names a field beyond the last column so that it overwrites no other value.
    fn extra_key(&self, index: usize) -> ColumnKey {
        let mut name = default_column_name(index);
        while self.names.contains(&name) {
            name.push_str("_2");
        }
        ColumnKey::new(name)
    }

    /// Turns the fields of a record of `length` bytes into a JSON object.
    pub fn object<'a>(
        &self,
        fields: impl Iterator<Item = CsvField<'a>>,
        length: usize,
        null_if_empty: bool,
    ) -> JsonRow {
        let mut json = Vec::with_capacity(length + self.overhead_bytes);
        let mut found = 0;
        let (mut is_blank, mut is_damaged) = (true, false);
        for (index, field) in fields.enumerate() {
            is_blank &= !field.quoted && field.text.iter().all(|&byte| byte == b' ');
            let key = self.keys.get(index);
            if key.is_none() && index < self.padded_fields && field.text.is_empty() {
                continue;
            }
            found = index + 1;
            json.push(if json.is_empty() { b'{' } else { b',' });
            let flags = (null_if_empty, self.unescape_formulas);
            is_damaged |= !match key {
                Some(key) => push_member(&mut json, key, &field, flags),
                None => push_member(&mut json, &self.extra_key(index), &field, flags),
            };
        }
        json.push(b'}');
        let mismatch = FieldCountMismatch {
            expected: self.keys.len(),
            found,
        };
        let is_mismatch = !self.numbered && mismatch.expected != mismatch.found;
        JsonRow {
            json,
            mismatch: is_mismatch.then_some(mismatch),
            is_blank,
            is_damaged,
        }
    }
}

/// A row as a JSON object.
pub struct JsonRow {
    /// The serialized object.
    pub json: Vec<u8>,
    /// Set if the row's field count differs from the number of columns.
    pub mismatch: Option<FieldCountMismatch>,
    /// Whether all fields are unquoted and contain only spaces.
    pub is_blank: bool,
    /// Whether a field contains invalid UTF-8.
    pub is_damaged: bool,
}

fn default_column_name(index: usize) -> String {
    format!("column_{}", index + 1)
}

/// Appends a field and returns whether it is valid UTF-8. Invalid fields are preserved as Base64.
fn push_member(
    object: &mut Vec<u8>,
    key: &ColumnKey,
    field: &CsvField<'_>,
    (null_if_empty, unescape_formulas): (bool, bool),
) -> bool {
    let Ok(text) = str::from_utf8(&field.text) else {
        push_string(object, &format!("{}_base64", key.name));
        object.push(b':');
        push_string(object, &STANDARD.encode(&field.text));
        return false;
    };
    object.extend_from_slice(&key.json);
    if text.is_empty() && null_if_empty && !field.quoted {
        object.extend_from_slice(b"null");
    } else {
        push_string(
            object,
            if unescape_formulas {
                formula::strip(text)
            } else {
                text
            },
        );
    }
    true
}

fn push_string(object: &mut Vec<u8>, text: &str) {
    // Without an early exit, the compiler can vectorize the loop.
    let needs_escape = text.bytes().fold(false, |found, byte| {
        found | matches!(byte, ..0x20 | b'"' | b'\\')
    });
    if needs_escape {
        serde_json::to_writer(object, text).expect("writing a string to memory cannot fail");
    } else {
        object.push(b'"');
        object.extend_from_slice(text.as_bytes());
        object.push(b'"');
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::csv::CsvFields;

    fn row(header: &str, record: &[u8]) -> (String, Option<FieldCountMismatch>) {
        let columns =
            CsvColumns::from_header(header.as_bytes(), None, &DetectedFormat::default(), false);
        let object = columns.object(CsvFields::of(record, b','), record.len(), true);
        (String::from_utf8(object.json).unwrap(), object.mismatch)
    }

    #[test]
    fn deduplicates_empty_and_repeated_names() {
        let (object, mismatch) = row("a,,a,column_2\n", b"1,2,3,4\n");
        assert_eq!(
            object,
            r#"{"a":"1","column_2":"2","a_2":"3","column_2_2":"4"}"#
        );
        assert_eq!(mismatch, None);
    }

    #[test]
    fn ragged_rows_keep_all_fields_and_report_mismatch() {
        let mismatch = |expected, found| Some(FieldCountMismatch { expected, found });
        assert_eq!(
            row("a,b", b"1"),
            (r#"{"a":"1"}"#.to_owned(), mismatch(2, 1))
        );
        let (object, found) = row("a,b", b"1,2,3");
        assert_eq!(object, r#"{"a":"1","b":"2","column_3":"3"}"#);
        assert_eq!(found, mismatch(2, 3));
    }

    #[test]
    fn strips_formula_escape_prefix() {
        let texts = ["=1+1", "'=1+1", "it's", "-5", "'quoted'"];
        let record: Vec<_> = texts.iter().map(|text| formula::guard(text)).collect();
        let record = record.join(",");
        let columns =
            CsvColumns::from_header(record.as_bytes(), None, &DetectedFormat::default(), true);
        let names: Vec<_> = columns.keys.iter().map(|key| key.name.as_str()).collect();
        assert_eq!(names, texts);
        let fields = CsvFields::of(record.as_bytes(), b',');
        let row = columns.object(fields, record.len(), false).json;
        let row: serde_json::Map<_, _> = serde_json::from_slice(&row).unwrap();
        assert!(row.iter().all(|(name, value)| value == name), "{row:?}");
    }

    #[test]
    fn values_are_text_null_or_base64() {
        let (object, _) = row("a,b,c,d", b",\"\",\"x\"\"\n\\\",\xff\n");
        assert_eq!(
            object,
            r#"{"a":null,"b":"","c":"x\"\n\\","d_base64":"/w=="}"#
        );
    }
}
