//! Rows of a table as JSON objects.

use std::collections::HashMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::{
    csv::{self, Field},
    formula,
    manner::Manner,
    told::Told,
};

/// The columns of a CSV file.
pub struct Columns {
    keys: Vec<Key>,
    // How many bytes an object has besides its values.
    frame: usize,
    // No name is missing where the operator named none: columns are numbered then.
    numbered: bool,
    // Fields beyond the names are left out where they are empty.
    unnamed: bool,
    // The mark in front of what a spreadsheet would run is taken off.
    guarded: bool,
}

/// The name of a column.
struct Key {
    name: String,
    // The name as JSON, with a colon.
    json: Vec<u8>,
}

impl Key {
    fn new(name: String) -> Self {
        let mut json = Vec::with_capacity(name.len() + 3);
        push_string(&mut json, &name);
        json.push(b':');
        Self { name, json }
    }
}

/// A row whose count of fields is not that of the columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// How many fields the columns ask for.
    pub expected: usize,
    /// How many the row has.
    pub found: usize,
}

impl Columns {
    /// Takes the names from a header record.
    pub fn of_header(
        record: &[u8],
        open_quote: Option<usize>,
        manner: &Manner,
        guarded: bool,
    ) -> Self {
        let fields = csv::fields_around(record, manner.dialect(), open_quote);
        let mut names: Vec<String> = fields
            .iter()
            .map(|field| {
                let name = String::from_utf8_lossy(&field.text);
                let name = if guarded {
                    formula::strip(&name)
                } else {
                    &name
                };
                name.to_owned()
            })
            .collect();
        if manner.unnamed {
            let last = names.iter().rposition(|name| !name.is_empty());
            names.truncate(last.map_or(0, |last| last + 1));
        }
        Self {
            unnamed: manner.unnamed,
            guarded,
            ..Self::named(names.into_iter())
        }
    }

    /// Takes the names that are told.
    pub fn told(told: &Told) -> Self {
        Self {
            numbered: told.columns.is_empty(),
            guarded: told.guarded_formulas,
            ..Self::named(told.columns.iter().cloned())
        }
    }

    /// Returns how many fields a row has, if that is known.
    pub fn width(&self) -> Option<usize> {
        (!self.numbered).then_some(self.keys.len())
    }

    /// An empty name becomes `column_N`, a repeated one gets a number, so that no value hides another.
    fn named(texts: impl Iterator<Item = String>) -> Self {
        let mut names: Vec<String> = Vec::new();
        // For every name that is taken, the suffix to try for its next repetition.
        let mut next_suffix: HashMap<String, usize> = HashMap::new();
        for (index, text) in texts.enumerate() {
            let wanted = if text.is_empty() {
                numbered(index)
            } else {
                text
            };
            let mut name = wanted.clone();
            if let Some(mut count) = next_suffix.get(&wanted).copied() {
                while next_suffix.contains_key(&name) {
                    name = format!("{wanted}_{count}");
                    count += 1;
                }
                next_suffix.insert(wanted, count);
            }
            next_suffix.insert(name.clone(), 2);
            names.push(name);
        }
        let keys: Vec<Key> = names.into_iter().map(Key::new).collect();
        Self {
            frame: keys.iter().map(|key| key.json.len() + 3).sum::<usize>() + 2,
            keys,
            numbered: false,
            unnamed: false,
            guarded: false,
        }
    }

    /// Turns the fields of a record of `length` bytes into a JSON object.
    pub fn object<'a>(
        &self,
        fields: impl Iterator<Item = Field<'a>>,
        length: usize,
        null_if_empty: bool,
    ) -> Object {
        let mut json = Vec::with_capacity(length + self.frame);
        let mut found = 0;
        let (mut is_blank, mut is_damaged) = (true, false);
        for (index, field) in fields.enumerate() {
            is_blank &= !field.quoted && field.text.iter().all(|&letter| letter == b' ');
            let key = self.keys.get(index);
            if key.is_none() && self.unnamed && field.text.is_empty() {
                continue;
            }
            found = index + 1;
            json.push(if json.is_empty() { b'{' } else { b',' });
            let form = (null_if_empty, self.guarded);
            is_damaged |= !match key {
                Some(key) => push_member(&mut json, key, &field, form),
                None => push_member(&mut json, &Key::new(numbered(index)), &field, form),
            };
        }
        json.push(b'}');
        let mismatch = Mismatch {
            expected: self.keys.len(),
            found,
        };
        let differs = !self.numbered && mismatch.expected != mismatch.found;
        Object {
            json,
            mismatch: differs.then_some(mismatch),
            is_blank,
            is_damaged,
        }
    }
}

/// A row as a JSON object.
pub struct Object {
    /// The object.
    pub json: Vec<u8>,
    /// The row has another count of fields than there are columns.
    pub mismatch: Option<Mismatch>,
    /// The row has nothing but spaces in any field, and no quotes.
    pub is_blank: bool,
    /// A field is not UTF-8.
    pub is_damaged: bool,
}

fn numbered(index: usize) -> String {
    format!("column_{}", index + 1)
}

/// Adds a field, and returns whether it is UTF-8: bytes of another encoding stay what they are.
fn push_member(
    object: &mut Vec<u8>,
    key: &Key,
    field: &Field<'_>,
    (null_if_empty, guarded): (bool, bool),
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
        push_string(object, if guarded { formula::strip(text) } else { text });
    }
    true
}

fn push_string(object: &mut Vec<u8>, text: &str) {
    let plain = |byte: u8| byte >= 0x20 && byte != b'"' && byte != b'\\';
    if text.bytes().all(plain) {
        object.push(b'"');
        object.extend_from_slice(text.as_bytes());
        object.push(b'"');
    } else {
        object.extend_from_slice(serde_json::Value::from(text).to_string().as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::csv::Fields;

    fn row(header: &str, record: &[u8]) -> (String, Option<Mismatch>) {
        let columns = Columns::of_header(header.as_bytes(), None, &Manner::default(), false);
        let object = columns.object(Fields::of(record, b','), record.len(), true);
        (String::from_utf8(object.json).unwrap(), object.mismatch)
    }

    #[test]
    fn names_that_are_empty_or_repeated_are_told_apart() {
        let (object, mismatch) = row("a,,a,column_2\n", b"1,2,3,4\n");
        assert_eq!(
            object,
            r#"{"a":"1","column_2":"2","a_2":"3","column_2_2":"4"}"#
        );
        assert_eq!(mismatch, None);
    }

    #[test]
    fn rows_with_other_counts_keep_every_field_and_say_so() {
        let mismatch = |expected, found| Some(Mismatch { expected, found });
        assert_eq!(
            row("a,b", b"1"),
            (r#"{"a":"1"}"#.to_owned(), mismatch(2, 1))
        );
        let (object, found) = row("a,b", b"1,2,3");
        assert_eq!(object, r#"{"a":"1","b":"2","column_3":"3"}"#);
        assert_eq!(found, mismatch(2, 3));
    }

    #[test]
    fn the_mark_of_a_guarded_formula_is_taken_off_again() {
        let texts = ["=1+1", "'=1+1", "it's", "-5", "'quoted'"];
        let record: Vec<_> = texts.iter().map(|text| formula::guard(text)).collect();
        let record = record.join(",");
        let columns = Columns::of_header(record.as_bytes(), None, &Manner::default(), true);
        let names: Vec<_> = columns.keys.iter().map(|key| key.name.as_str()).collect();
        assert_eq!(names, texts);
        let fields = Fields::of(record.as_bytes(), b',');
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
