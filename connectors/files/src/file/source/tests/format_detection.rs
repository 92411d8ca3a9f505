//! Format detection: the same records are read regardless of how the file was saved.

use encoding_rs::{UTF_8, WINDOWS_1252};
use hermod_formats::records::{
    detected::{Compression, JsonLayout},
    record::UTF8_BOM,
};
use proptest::{prelude::*, sample::select};

use super::*;
use crate::file::source::{
    checkpoints::FileCheckpoint, open_file::OpenSourceFile, window::FillOutcome,
};

/// The CSV dialect, encoding and compression that a table is saved with.
#[derive(Clone, Debug)]
struct SavedFormat {
    separator: char,
    line_end: &'static str,
    all_quoted: bool,
    encoding: &'static str,
    compression: Compression,
    preamble: &'static str,
    trailing_newline: bool,
}

fn saved_format() -> impl Strategy<Value = SavedFormat> {
    let text = (
        select(vec![',', ';', '\t', '|']),
        select(vec!["\n", "\r\n", "\r"]),
        any::<bool>(),
        select(vec![
            "utf-8",
            "utf-8 with a mark",
            "windows-1252",
            "utf-16le",
            "utf-16le with a mark",
            "utf-16be with a mark",
        ]),
    );
    let container = (
        select(vec![
            Compression::None,
            Compression::Gzip,
            Compression::Zstd,
            Compression::Bzip2,
            Compression::Xz,
        ]),
        select(vec![
            "",
            "Orders of March\n\n",
            "\n\n",
            "sep=;\n",
            "Orders of March\n",
        ]),
        any::<bool>(),
    );
    (text, container).prop_map(|((separator, line_end, all_quoted, encoding), container)| {
        SavedFormat {
            separator,
            line_end,
            all_quoted,
            encoding,
            compression: container.0,
            preamble: container.1,
            trailing_newline: container.2,
        }
    })
}

impl SavedFormat {
    fn write(&self, rows: &[Vec<String>]) -> Vec<u8> {
        let mut text = self.preamble.replace(';', &self.separator.to_string());
        for row in rows {
            let cells = row.iter().map(|cell| {
                let special = |ch| ch == self.separator || "\"\n".contains(ch);
                if self.all_quoted || cell.contains(special) {
                    format!("\"{}\"", cell.replace('"', "\"\""))
                } else {
                    cell.clone()
                }
            });
            text += &(cells.collect::<Vec<_>>().join(&self.separator.to_string()) + "\n");
        }
        if !self.trailing_newline {
            text.pop();
        }
        let bytes = encoded(&text.replace('\n', self.line_end), self.encoding);
        compress(&bytes, self.compression)
    }
}

fn encoded(text: &str, encoding: &str) -> Vec<u8> {
    let with_bom = format!("\u{feff}{text}");
    match encoding {
        "utf-8" => text.into(),
        "utf-8 with a mark" => with_bom.into(),
        "windows-1252" => WINDOWS_1252.encode(text).0.into_owned(),
        "utf-16le" => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        "utf-16le with a mark" => with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        _ => with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    }
}

/// The supported compression formats, with their file extensions.
pub(super) const COMPRESSIONS: [(Compression, &str); 4] = [
    (Compression::Gzip, "gz"),
    (Compression::Zstd, "zst"),
    (Compression::Bzip2, "bz2"),
    (Compression::Xz, "xz"),
];

pub(super) fn compress(bytes: &[u8], compression: Compression) -> Vec<u8> {
    match compression {
        Compression::Gzip => {
            // Two gzip members, as written by programs that append to a file.
            let (first, second) = bytes.split_at(bytes.len() / 2);
            [first, second].map(gzip).concat()
        }
        Compression::Zstd => zstd::encode_all(bytes, 1).unwrap(),
        Compression::Bzip2 => {
            let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
            encoder.write_all(bytes).unwrap();
            encoder.finish().unwrap()
        }
        Compression::Xz => {
            let mut encoder = liblzma::write::XzEncoder::new(Vec::new(), 1);
            encoder.write_all(bytes).unwrap();
            encoder.finish().unwrap()
        }
        _ => bytes.to_vec(),
    }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn table() -> impl Strategy<Value = Vec<Vec<String>>> {
    let name = select(vec![
        "Müller",
        "Größe",
        "Café",
        "naïve",
        "Señor",
        "plain",
        "x, y",
        "a;b",
        "a|b",
        "5\" pipe",
        "",
        "two words",
    ]);
    let price = (0..100_000_u32, any::<bool>());
    prop::collection::vec((name, price), 1..30).prop_map(|rows| {
        let header = ["id", "name", "price", "note"].map(str::to_owned).to_vec();
        let rows = rows
            .into_iter()
            .enumerate()
            .map(|(index, (name, (price, has_note)))| {
                let note = if has_note { "is noted" } else { "" };
                let price = format!("{},{:02}", price / 100, price % 100);
                vec![format!("N{index}"), name.to_owned(), price, note.to_owned()]
            });
        std::iter::once(header).chain(rows).collect()
    })
}

fn objects(rows: &[Vec<String>]) -> Vec<String> {
    let object = |row: &Vec<String>| {
        let members = rows[0].iter().zip(row);
        let members = members.map(|(name, value)| (name.clone(), Value::from(value.as_str())));
        Value::Object(members.collect()).to_string()
    };
    rows[1..].iter().map(object).collect()
}

/// Reads a single file, without looking for the next one.
struct SingleFileReader {
    current: OpenSourceFile,
    config: LocalFilesConfig,
}

impl SingleFileReader {
    fn open(path: &Path, config: LocalFilesConfig) -> Self {
        let (name, path) = ("file".into(), path.to_owned());
        Self {
            current: OpenSourceFile::open(&name, path, [].into(), &config).unwrap(),
            config,
        }
    }

    /// Resumes from the serialized position, as after a restart.
    fn restart(&mut self) {
        let stored = serde_json::to_string(&self.current.checkpoint().unwrap()).unwrap();
        let checkpoint: FileCheckpoint = serde_json::from_str(&stored).unwrap();
        let path = self.current.path.clone();
        self.current = OpenSourceFile::resume(&path, &checkpoint, &self.config).unwrap();
    }

    fn next_message(&mut self) -> Result<Option<Message>, ConnectorError> {
        loop {
            while let Some(record) = self.current.peek(&self.config)? {
                if let Some(message) = self.current.consume(record) {
                    return Ok(Some(message));
                }
            }
            match self.current.fill()? {
                FillOutcome::More => self.current.is_complete = false,
                FillOutcome::End
                    if self.current.is_complete || !self.current.has_partial_record() =>
                {
                    return Ok(None);
                }
                FillOutcome::End => self.current.is_complete = true,
                FillOutcome::Rewritten => panic!("the file was not rewritten"),
            }
        }
    }

    fn texts(&mut self) -> Vec<String> {
        std::iter::from_fn(|| self.next_message().unwrap())
            .map(|message| text(&message))
            .collect()
    }
}

pub(super) fn once(format: RecordFormat) -> LocalFilesConfig {
    LocalFilesConfig {
        format,
        mode: ReadMode::Once,
        ..LocalFilesConfig::new("file")
    }
}

fn temp_file(bytes: &[u8]) -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    fs::write(&path, bytes).unwrap();
    (directory, path)
}

pub(super) fn read(bytes: &[u8], config: LocalFilesConfig) -> Result<Vec<String>, ConnectorError> {
    let (_directory, path) = temp_file(bytes);
    let mut file = SingleFileReader::open(&path, config);
    let mut texts = Vec::new();
    while let Some(message) = file.next_message()? {
        texts.push(text(&message));
    }
    Ok(texts)
}

fn csv(text: &str) -> Vec<String> {
    read(text.as_bytes(), once(RecordFormat::Csv)).unwrap()
}

pub(super) fn read_error(bytes: &[u8], config: LocalFilesConfig) -> String {
    read(bytes, config).unwrap_err().to_string()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]
    #[test]
    fn csv_parses_identically_in_every_dialect_and_encoding(
        rows in table(), spelling in saved_format(), restart in 0..30_usize,
    ) {
        let bytes = spelling.write(&rows);
        let (_directory, path) = temp_file(&bytes);
        let mut file = SingleFileReader::open(&path, once(RecordFormat::Csv));
        let mut texts = Vec::new();
        let mut ids = std::collections::HashSet::new();
        loop {
            let message = match file.next_message() {
                Ok(Some(message)) => message,
                Ok(None) => break,
                // A few characters in a legacy encoding can be ambiguous. The source then asks for
                // `encoding` instead of guessing.
                Err(error) if spelling.encoding == "windows-1252" => {
                    prop_assert!(error.to_string().contains("`encoding`"), "{error}");
                    prop_assert!(texts.is_empty());
                    return Ok(());
                }
                Err(error) => panic!("{}", error.report()),
            };
            texts.push(text(&message));
            prop_assert!(ids.insert(message.id.clone()));
            if texts.len() == restart {
                file.restart();
            }
        }
        prop_assert_eq!(texts, objects(&rows));
    }

    #[test]
    fn json_parses_identically_in_every_layout_and_encoding(
        values in prop::collection::vec((0..1000_u32, "[a-zé\"{}\\[\\],\\\\]{0,9}"), 1..9),
        layout in 0..6_usize,
        encoding in select(vec!["utf-8", "utf-8 with a mark", "utf-16le with a mark", "utf-16be with a mark"]),
        restart in 0..9_usize,
    ) {
        let values: Vec<Value> = values.iter().map(|(n, t)| json!({"n": n, "t": [t, {"m": null}]})).collect();
        let each = |pretty: bool| -> Vec<String> {
            let write = if pretty { serde_json::to_string_pretty } else { serde_json::to_string };
            values.iter().map(|value| write(value).unwrap()).collect()
        };
        let text = match layout {
            0 => each(false).join("\n"),
            1 => each(true).join("\n") + "\n",
            2 => each(false).concat(),
            3 => serde_json::to_string(&values).unwrap(),
            4 => serde_json::to_string_pretty(&values).unwrap() + "\n",
            _ => format!("[{}\n]", each(false).join(",\n")),
        };
        let (_directory, path) = temp_file(&encoded(&text, encoding));
        let mut file = SingleFileReader::open(&path, once(RecordFormat::Ndjson));
        let mut found = Vec::new();
        while let Some(message) = file.next_message().unwrap() {
            found.push(serde_json::from_slice::<Value>(&message.payload.bytes()).unwrap());
            if found.len() == restart {
                file.restart();
            }
        }
        prop_assert_eq!(found, values);
    }
}

#[test]
fn single_column_file_is_read_immediately() {
    let (_directory, path) = temp_file(b"a\n1\n");
    let config = LocalFilesConfig {
        format: RecordFormat::Csv,
        ..LocalFilesConfig::new("file")
    };
    let mut file = SingleFileReader::open(&path, config);
    assert_eq!(file.texts(), [r#"{"a":"1"}"#]);
    append(&path, b"2\n");
    assert_eq!(file.texts(), [r#"{"a":"2"}"#]);
    assert_eq!(csv("a\n1"), [r#"{"a":"1"}"#]);
    assert_eq!(
        csv("price\n1,5\n2,75\n"),
        [r#"{"price":"1,5"}"#, r#"{"price":"2,75"}"#]
    );
}

#[test]
fn ambiguous_decimal_separator_is_recorded_in_metadata() {
    let undecided = format!("id;total\n{}", "1;1.000\n".repeat(10_000));
    let late_comma = format!("{undecided}2;2,5\n");
    let late_point = format!("{undecided}2;2.5\n3;1,2\n");
    for (text, expected) in [
        (late_comma.as_str(), Some("true")),
        (late_point.as_str(), None),
        ("id;total\n1;2,5\n2;1.234\n", Some("true")),
        ("id,total\n1,\"1,234\"\n2,2.5\n", Some("false")),
        ("id,total\n1,1234\n2,2.5\n", None),
    ] {
        let (_directory, path) = temp_file(text.as_bytes());
        let mut file = SingleFileReader::open(&path, once(RecordFormat::Csv));
        let message = file.next_message().unwrap().unwrap();
        let actual = message.metadata.get("decimal_comma");
        assert_eq!(actual.map(|value| &**value), expected, "{text}");
    }
}

#[test]
fn header_is_detected_after_preamble_and_with_empty_columns() {
    for text in [
        "id;name;total\n1;x;2\n",
        "# Exported: today\n# Source: Berlin\nid;name;total\n1;x;2\n",
        "Orders;;\n;;\nid;name;total\n1;x;2\n",
        "id;name;total;;\n1;x;2;;\n;;;;\n",
        "\"sep=;\"\nid;name;total\n1;x;2\n",
        "'id';'name';'total'\n'1';'x';'2'\n",
        "id, name, total\n1, \"x\", 2\n",
        "#TYPE Shop.Order\r\n\"id\",\"name\",\"total\"\r\n\"1\",\"x\",\"2\"\r\n",
        "\"EXTF\";700;21;\"Buchungsstapel\"\r\nid;name;total\r\n1;x;2\r\n",
    ] {
        assert_eq!(
            csv(text),
            [r#"{"id":"1","name":"x","total":"2"}"#],
            "{text}"
        );
    }
    let notes = "# Exported: today\n# Source: Berlin\nname;stock\nBolt;4\n";
    assert_eq!(csv(notes), [r#"{"name":"Bolt","stock":"4"}"#]);
    let total = csv("id,name,total\n1,x,2\nTotal,,2\n");
    assert_eq!(total[1], r#"{"id":"Total","name":"","total":"2"}"#);
}

#[test]
fn ambiguous_file_is_rejected_with_key_to_set() {
    let two_delimiters = b"a,b;c\n1,2;3\n";
    let message = read_error(two_delimiters, once(RecordFormat::Csv));
    assert!(
        message.contains("line 1")
            && message.contains("`;`")
            && message.contains("Set `delimiter`"),
        "{message}"
    );
    let explicit = LocalFilesConfig {
        delimiter: Some(";".to_owned()),
        ..once(RecordFormat::Csv)
    };
    assert_eq!(
        read(two_delimiters, explicit).unwrap(),
        [r#"{"a,b":"1,2","c":"3"}"#]
    );
    let with_title = b"Informe, enero\nFecha;Importe\n1/1;1,50\n2/1;2,50\n";
    let message = read_error(with_title, once(RecordFormat::Csv));
    assert!(
        message.contains("separated by `;`. Set `delimiter`"),
        "{message}"
    );
    let message = read_error(b"a~b~c\n1~2~3\n", once(RecordFormat::Csv));
    assert!(
        message.contains("3 fields with `~`. Set `delimiter`"),
        "{message}"
    );
    assert_eq!(csv("time\n10:15\n").len(), 1);
    let mixed = "name\nGröße\n".as_bytes();
    let message = read_error(&[mixed, b"Caf\xe9\n"].concat(), once(RecordFormat::Csv));
    assert!(
        message.contains("line 3") && message.contains("`encoding`"),
        "{message}"
    );
}

#[test]
fn separators_in_list_field_do_not_create_columns() {
    for list in ["x;y;z", "x;y;z;p;q;r;s", "x|y"] {
        let texts = csv(&format!("name,tags\nA,{list}\nB,{list}\n"));
        assert_eq!(texts[0], format!(r#"{{"name":"A","tags":"{list}"}}"#));
    }
}

#[test]
fn delimiter_accepts_escapes_and_spaces() {
    for (delimiter, text) in [
        ("\\t", "a\tb\n1\t2\n"),
        (" ", "a b\n1 2\n"),
        (", ", "a, b\n1, 2\n"),
    ] {
        let explicit = LocalFilesConfig {
            delimiter: Some(delimiter.to_owned()),
            ..once(RecordFormat::Csv)
        };
        let mut problems = ConfigProblems::default();
        explicit.check(&mut problems);
        assert!(problems.is_empty(), "{delimiter:?}");
        assert_eq!(
            read(text.as_bytes(), explicit).unwrap(),
            [r#"{"a":"1","b":"2"}"#]
        );
    }
}

#[test]
fn non_csv_content_is_rejected_with_detected_format() {
    for (text, cause) in [
        (
            "<html><table><tr><td>id</td></tr></table></html>",
            "is HTML",
        ),
        ("<?xml version=\"1.0\"?>\n<Workbook/>\n", "XML"),
        (
            "[{\"a\":1,\"b\":2},\n{\"a\":3,\"b\":4}]\n",
            "`format: ndjson`",
        ),
        (
            "List\n\n------------\n|id|name|\n------------\n|1 |x   |\n",
            "formatted text table",
        ),
        ("a,b\r1,2\r3,4\n5,6\n", "line 1: mixed CR and LF"),
        ("a,b\n1,2\n3,4\r5,6\r", "line 3: mixed CR and LF"),
    ] {
        let message = read_error(text.as_bytes(), once(RecordFormat::Csv));
        assert!(message.contains(cause), "{text}: {message}");
    }
    let quoted = csv("a,b\n\"x\ry\",2\n");
    assert_eq!(quoted, [r#"{"a":"x\ry","b":"2"}"#]);
    let binary: Vec<u8> = (0..=255).cycle().take(4096).collect();
    for format in [RecordFormat::Csv, RecordFormat::Ndjson] {
        assert!(read_error(&binary, once(format)).contains("not text"));
    }
    let (_directory, path) = temp_file(&binary);
    let mut file = SingleFileReader::open(&path, once(RecordFormat::Raw));
    assert!(file.next_message().unwrap().is_some());
}

fn ndjson(text: &str) -> Result<Vec<String>, ConnectorError> {
    read(text.as_bytes(), once(RecordFormat::Ndjson))
}

#[test]
fn invalid_multiline_json_is_rejected_with_line_number() {
    for (text, cause) in [
        ("[\n {\"a\":1},\n {\"a\":NaN}\n]\n", "line 3: `{\"a\":NaN}`"),
        ("[{\"a\":NaN},\n{\"a\":2}]\n", "line 1"),
        (
            "{\n \"a\": 1,\n}\n",
            "line 3: `}`: invalid JSON: trailing comma",
        ),
    ] {
        let message = ndjson(text).unwrap_err().to_string();
        assert!(message.contains(cause), "{text}: {message}");
    }
    // An invalid value on a single line is delivered unchanged.
    for text in [
        "{\"a\":1,}\n{\"a\":2}\n",
        "[info] started\n[info] done\n",
        "{\"a\":1\n{\"a\":2}\n",
    ] {
        assert_eq!(ndjson(text).unwrap(), text.lines().collect::<Vec<_>>());
    }
    let explicit = LocalFilesConfig {
        json_layout: Some(JsonLayout::Array),
        ..once(RecordFormat::Ndjson)
    };
    let items = read(b"[\n{\"a\":NaN},\n{\"a\":2}\n]", explicit).unwrap();
    assert_eq!(items, [r#"{"a":NaN}"#, r#"{"a":2}"#]);
}

#[test]
fn json_arrays_and_sequences_are_split_into_values() {
    assert!(ndjson("[]\n").unwrap().is_empty());
    assert_eq!(
        ndjson("\u{1e}{\"a\":1}\n\u{1e}{\"a\":2}\n").unwrap(),
        [r#"{"a":1}"#, r#"{"a":2}"#]
    );
    // The end of an array needs no trailing newline, even in follow mode.
    let (_directory, path) = temp_file(br#"[{"a":1},{"a":2}]"#);
    let mut file = SingleFileReader::open(&path, LocalFilesConfig::new("file"));
    assert_eq!(file.texts(), [r#"{"a":1}"#, r#"{"a":2}"#]);
}

#[test]
fn nul_padding_is_not_part_of_records() {
    let hole = vec![0; 3 << 20];
    for (format, text, expected) in [
        (RecordFormat::Ndjson, "{\"a\":1}\n", r#"{"a":1}"#),
        (RecordFormat::Raw, "started\n", "started"),
        (RecordFormat::Csv, "a\n1\n", r#"{"a":"1"}"#),
    ] {
        let texts = read(&[&hole, text.as_bytes()].concat(), once(format)).unwrap();
        assert_eq!(texts, [expected]);
        let texts = read(&[text.as_bytes(), &hole[..9000]].concat(), once(format)).unwrap();
        assert_eq!(texts, [expected]);
    }
}

#[test]
fn detects_legacy_encoding_after_long_ascii_prefix() {
    let text = format!("name\n{}Müller\n", "plain\n".repeat(20_000));
    let bytes = WINDOWS_1252.encode(&text).0;
    let texts = read(&bytes, once(RecordFormat::Csv)).unwrap();
    assert_eq!(texts.last().unwrap(), r#"{"name":"Müller"}"#);
    assert_eq!(UTF_8.encode(&text).0.len(), bytes.len() + 1);
}

#[test]
fn unclosed_quote_affects_only_its_own_line() {
    for rest in [
        "2,def,y\n3,ghi,z\n",
        "2,\"def\",y\n3,\"ghi\",z\n",
        "2,\"\",y\n3,ghi,z",
    ] {
        let texts = csv(&format!("a,b,c\n1,\"abc,x\n{rest}"));
        assert_eq!(texts.len(), 3, "{texts:?}");
        assert_eq!(texts[0], r#"{"a":"1","b":"\"abc","c":"x"}"#);
    }
    let lines = "a line, or two\n".repeat(300);
    let texts = csv(&format!("a,b,c\n1,\"{lines}\",x\n2,def,y\n"));
    assert_eq!(texts.len(), 2, "a multiline string is one field");
    let (_directory, path) = temp_file(format!("a,b,c\n{}", "0,\"x\ny\",0\n".repeat(3)).as_bytes());
    append(&path, b"1,\"abc,x\n2,d,y\n");
    let mut file = SingleFileReader::open(&path, once(RecordFormat::Csv));
    let messages: Vec<_> = std::iter::from_fn(|| file.next_message().unwrap()).collect();
    assert_eq!(messages.len(), 5);
    assert_eq!(
        messages[3].metadata.get("csv_open_quote_line").unwrap(),
        "8"
    );
}

#[test]
fn truncated_compressed_file_fails_after_delivering_readable_records() {
    let lines: Vec<String> = (0..20_000).map(|n| format!("line {n}")).collect();
    let full_text = lines.join("\n");
    for (compression, _) in COMPRESSIONS {
        let mut bytes = compress(full_text.as_bytes(), compression);
        bytes.truncate(bytes.len() - 100);
        let (_directory, path) = temp_file(&bytes);
        let mut file = SingleFileReader::open(&path, once(RecordFormat::Raw));
        let mut count = 0;
        let error = loop {
            match file.next_message() {
                Ok(Some(message)) => assert_eq!(text(&message), format!("line {count}")),
                Ok(None) => panic!("{compression:?} is truncated"),
                Err(error) => break error.to_string(),
            }
            count += 1;
        };
        assert!(count > 1000, "{count}");
        assert!(error.contains(&format!("byte {}", bytes.len())), "{error}");
    }
}

#[test]
fn waits_for_growing_compressed_file() {
    let bytes = gzip(b"1\n2\n3\n");
    let (_directory, path) = temp_file(&bytes[..bytes.len() - 6]);
    let mut file = SingleFileReader::open(&path, LocalFilesConfig::new("file"));
    let mut texts = Vec::new();
    for piece in [&bytes[bytes.len() - 6..], &gzip(b"4\n")] {
        loop {
            while let Some(record) = file.current.peek(&file.config).unwrap() {
                texts.extend(file.current.consume(record).map(|message| text(&message)));
            }
            if file.current.fill().unwrap() == FillOutcome::End {
                break;
            }
        }
        append(&path, piece);
    }
    texts.extend(file.texts());
    assert_eq!(texts, ["1", "2", "3", "4"]);
}

#[test]
fn bom_is_not_part_of_records() {
    let concatenated = "\u{feff}{\"a\":1}\n\u{feff}{\"a\":2}\n";
    assert_eq!(ndjson(concatenated).unwrap(), [r#"{"a":1}"#, r#"{"a":2}"#]);
    assert!(read(UTF8_BOM, once(RecordFormat::Csv)).unwrap().is_empty());
    assert!(read(b"", once(RecordFormat::Ndjson)).unwrap().is_empty());
}
