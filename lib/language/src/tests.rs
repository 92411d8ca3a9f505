//! Tests of running VRL programs on messages.

use hermod_sdk::{Message, Operation};

use crate::{Program, ProgramOutcome, ProgramPurpose};

mod vector_idioms;

fn program(text: &str) -> Program {
    Program::compile(text, ProgramPurpose::Change, "")
        .unwrap_or_else(|diagnostics| panic!("{text}\n{diagnostics}"))
}

/// Runs a program on a payload. Returns the resulting payload, or the error.
fn transform(text: &str, payload: &str) -> Result<String, String> {
    let mut message = Message::new("m", payload.to_owned());
    let outcome = program(text)
        .change(&mut message)
        .map_err(|error| error.to_string())?;
    if outcome == ProgramOutcome::Dropped {
        return Ok("dropped".to_owned());
    }
    Ok(String::from_utf8(message.payload.bytes().to_vec()).unwrap())
}

fn compile_errors(text: &str, purpose: ProgramPurpose) -> String {
    Program::compile(text, purpose, "").unwrap_err().to_string()
}

fn evaluate_condition(text: &str, message: &mut Message) -> Result<bool, String> {
    let program = Program::compile(text, ProgramPurpose::Condition, "");
    let program = program.unwrap_or_else(|diagnostics| panic!("{text}\n{diagnostics}"));
    program.matches(message).map_err(|error| error.to_string())
}

#[test]
fn numbers_in_parsed_json_are_numbers() {
    let payload = r#"{"raw":"{\"a\":1.5}"}"#;
    assert_eq!(
        transform(".x = parse_json!(.raw)", payload).unwrap(),
        r#"{"raw":"{\"a\":1.5}","x":{"a":1.5}}"#
    );
    assert_eq!(
        transform(".x = parse_json!(.raw).a * 2 ?? null", payload).unwrap(),
        r#"{"raw":"{\"a\":1.5}","x":3.0}"#
    );
}

#[test]
fn unchanged_fields_keep_order_and_number_format() {
    let payload = r#"{"z":1.10,"b":18446744073709551615,"a":1e3}"#;
    assert_eq!(
        transform(".new = 1", payload).unwrap(),
        r#"{"z":1.10,"b":18446744073709551615,"a":1e3,"new":1}"#
    );
    // This also holds when the whole payload is replaced.
    assert_eq!(
        transform(r#". = merge(., {"new": 1})"#, payload).unwrap(),
        r#"{"z":1.10,"b":18446744073709551615,"a":1e3,"new":1}"#
    );
}

#[test]
fn copied_number_keeps_its_digits() {
    for number in [
        "1.10",
        "18446744073709551615",
        "0.12345678901234567890123",
        "1e400",
        "-0",
        "1E5",
    ] {
        let payload = format!(r#"{{"a":{number}}}"#);
        let copied = format!(r#"{{"a":{number},"b":{number}}}"#);
        assert_eq!(transform(".b = .a", &payload).unwrap(), copied);
        // Converted to a string, a number keeps its digits and gets a normalized exponent.
        let number = hermod_sdk::parse_number(number).unwrap();
        let text = format!(r#"{{"a":"{number}"}}"#);
        assert_eq!(transform(".a = to_string!(.a)", &payload).unwrap(), text);
        let inner = format!(r#"{{"a":"{{\"n\":{number}}}"}}"#);
        assert_eq!(
            transform(r#".a = encode_json({"n": .a})"#, &payload).unwrap(),
            inner
        );
    }
    let payload = r#"{"a":18446744073709551615,"b":18446744073709551614}"#;
    let copied = transform(".c = .a", payload).unwrap();
    assert!(copied.ends_with(r#""c":18446744073709551615}"#), "{copied}");
    // If a program reads both numbers, VRL cannot tell them apart. Failing is better than writing
    // the wrong one.
    for text in [".c = .a\n.d = .b", "if .b != 1 { .c = .a }"] {
        let error = transform(text, payload).unwrap_err();
        assert!(error.contains("`.c`"), "{error}");
    }
}

#[test]
fn failed_program_leaves_message_unchanged() {
    let mut message = Message::new("m", r#"{"raw":"x"}"#);
    let before = message.clone();
    let program = program(".foo = 2\n.bar = parse_json!(.raw)");
    let error = program.change(&mut message).unwrap_err().to_string();
    assert_eq!(message, before);
    assert!(
        error.starts_with("line 2, column 8: `parse_json`: "),
        "{error}"
    );
}

#[test]
fn unserializable_result_leaves_payload_unchanged() {
    let text = r#"{ "raw" : "/w==",  "price":1.50 }"#;
    let mut message = Message::new("m", text);
    let program = program(".price = 2\n.made = decode_base64!(.raw)");
    let error = program.change(&mut message).unwrap_err().to_string();
    assert!(error.contains("`.made` is not valid UTF-8"), "{error}");
    assert_eq!(message.payload.bytes(), text);
}

#[test]
fn rejects_huge_array_index() {
    let payload = r#"{"n":99999999999,"arr":[1]}"#;
    let error = transform(".arr = set!(.arr, [.n], 1)", payload).unwrap_err();
    assert!(error.contains("99999999999 exceeds the limit"), "{error}");
    let diagnostics = compile_errors(".arr[99999999999] = 1", ProgramPurpose::Change);
    assert!(
        diagnostics.starts_with("line 1, column 1: cannot assign to an array index above"),
        "{diagnostics}"
    );
}

#[test]
fn parse_timestamp_takes_one_format() {
    let listed = r#".t = parse_timestamp!(.t, ["%s", "%+"])"#;
    let errors = compile_errors(listed, ProgramPurpose::Change);
    assert!(errors.contains("string"), "{errors}");

    let given = ".t = to_unix_timestamp(parse_timestamp!(.t, .f))";
    let parsed = transform(given, r#"{"t":"7","f":"%s"}"#);
    assert_eq!(parsed.unwrap(), r#"{"t":7,"f":"%s"}"#);
    let error = transform(given, r#"{"t":"7","f":["%s"]}"#).unwrap_err();
    assert!(error.contains("expected string, got array"), "{error}");
}

#[test]
fn stops_programs_that_would_exhaust_memory() {
    let payload = r#"{"price":"a","amount":99999999999,"t":"tttttttt","list":[1,2,3]}"#;
    for (text, reason) in [
        (doubling_program("x = string!(.t)", "x = x + x", "x = x"), "MiB"),
        (doubling_program("x = [1, 2, 3]", "x = [x, x]", ".x = x"), "MiB"),
        (doubling_program("x = [1, 2, 3]", "x = append(x, x)", ".x = x"), "MiB"),
        (doubling_program("x = {\"a\": 1}", "x = {\"a\": x, \"b\": x}", ".x = x"), "MiB"),
        (doubling_program(".b = .list", ".b = [.b, .b]", "x = 1"), "MiB"),
        (doubling_program("x = string!(.t)", "x = replace(x, \"t\", x)", ".x = x"), "MiB"),
        (doubling_program("x = string!(.t)", "x = \"{{ x }}{{ x }}\"", ".x = x"), "MiB"),
        ("x = []\nfor_each(range!(0, 100000)) -> |_, _| { x = [x] }\n.x = x".to_owned(), "nested more than"),
        ("for_each(range!(0, 100000)) -> |_, _| { for_each(range!(0, 100000)) -> |_, n| { .x = n } }".to_owned(), "MiB"),
    ] {
        let error = transform(&text, payload).unwrap_err();
        // A slow machine may hit the time limit first.
        let is_stopped = error.contains(reason) || error.contains("seconds");
        assert!(is_stopped, "{text}: {error}");
    }
    assert_eq!(
        transform(".total = .price * .amount ?? 0", payload).unwrap(),
        r#"{"price":"a","amount":99999999999,"t":"tttttttt","list":[1,2,3],"total":0}"#
    );
}

#[test]
fn i9_loops_that_allocate_nothing_stop_at_the_time_limit() {
    // A trillion iterations over one array, so no machine finishes or reaches the memory limit.
    let loops = "for_each(list) -> |_, _| { ".repeat(4);
    let program = format!("list = range!(0, 1000)\n{loops}null{}", " }".repeat(4));
    let error = transform(&program, "{}").unwrap_err();
    assert!(error.contains("2 seconds"), "{error}");
}

fn doubling_program(first: &str, step: &str, last: &str) -> String {
    format!("{first}\n{}{last}", format!("{step}\n").repeat(40))
}

#[test]
fn strings_can_never_be_multiplied() {
    let payload = r#"{"s":"aaaaaaaa","n":99999999999}"#;
    for text in [
        "(.s * .n) ?? \"refused\"",
        "((.s + \"b\") * .n) ?? \"refused\"",
        "((.s || 1) * .n) ?? \"refused\"",
        "(downcase!(.s) * .n) ?? \"refused\"",
        "({ .s } * .n) ?? \"refused\"",
        "([.s][0] * .n) ?? \"refused\"",
    ] {
        let text = format!(".x = {text}");
        match Program::compile(&text, ProgramPurpose::Change, "") {
            Ok(_) => {
                let changed = transform(&text, payload).unwrap();
                assert!(changed.ends_with(r#""x":"refused"}"#), "{text}: {changed}");
            }
            Err(diagnostics) => assert!(
                diagnostics.to_string().contains("multiplied"),
                "{text}: {diagnostics}"
            ),
        }
    }
    for text in [
        ".x = encode_json(.s) * int!(.n)",
        ".x = (y = string!(.s)) * int!(.n)",
        ".x = \"-\" * int!(.n)",
    ] {
        let diagnostics = compile_errors(text, ProgramPurpose::Change);
        assert!(diagnostics.contains("multiplied"), "{text}: {diagnostics}");
    }
}

#[test]
fn key_only_deletes_pass_through() {
    let text = ".country = upcase(string!(.country))\n.mail = \"***\"";
    let mut delete = Message::new("m", "").with_operation(Operation::Delete);
    assert_eq!(
        program(text).change(&mut delete),
        Ok(ProgramOutcome::GoesOn)
    );
    delete.before = Some(r#"{"id":1,"mail":"open"}"#.into());
    assert_eq!(
        program(text).change(&mut delete),
        Ok(ProgramOutcome::GoesOn)
    );
    assert_eq!(delete.before.as_deref(), Some(&br#"{"id":1}"#[..]));
    // If the program sets the table, the target cannot be guessed, so the delete fails.
    let routed = program("%table = upcase(string!(.country))");
    assert!(routed.change(&mut delete).is_err());
    let mut update =
        Message::new("m", r#"{"id":2,"country":"de"}"#).with_operation(Operation::Update);
    update.before = Some(r#"{"id":1}"#.into());
    assert_eq!(routed.change(&mut update), Ok(ProgramOutcome::GoesOn));
    assert_eq!(
        (&*update.table, update.before.as_deref()),
        ("DE", Some(&br#"{"id":1}"#[..]))
    );
}

#[test]
fn rejects_too_deeply_nested_programs() {
    for text in [
        format!("x = {}1{}", "(".repeat(30_000), ")".repeat(30_000)),
        format!("x = {}true", "!".repeat(60_000)),
        format!("x = 1{}", " + 1".repeat(15_000)),
        format!("x = {}1{}", "[".repeat(30_000), "]".repeat(30_000)),
        format!(".x = {}.a{}", "to_string(".repeat(100), ")".repeat(100)),
        format!("if true {{ 1 }}{}", " else if true { 1 }".repeat(3_000)),
        "x".repeat(70_000),
    ] {
        let diagnostics = compile_errors(&text, ProgramPurpose::Change);
        assert!(
            diagnostics.len() < 1_000 && !diagnostics.is_empty(),
            "{diagnostics}"
        );
    }
}

#[test]
fn compiles_programs_within_limits() {
    for text in [
        format!(".x = 1{}", " + 1".repeat(90)),
        format!(
            "if .a == 1 {{ .b = 1 }}{}",
            " else if .a == 1 { .b = 1 }".repeat(40)
        ),
        format!(".x = {}.a{}", "encode_json(".repeat(12), ")".repeat(12)),
        format!(".x = {}1{}", "[".repeat(90), "]".repeat(90)),
        ".x.y.z = {\"a\": .x, \"b\": [.x, .x]}\n".repeat(10),
        format!(".x{} = 1\n.y = .x", ".a".repeat(16)),
    ] {
        program(&text);
    }
}

#[test]
fn diagnostics_point_to_line_and_character() {
    for (text, purpose, prefix) in [
        (
            ".a = 1\n.b = nofunc(.a)",
            ProgramPurpose::Change,
            "line 2, column 6: ",
        ),
        (
            ".a = parse_json(.b)",
            ProgramPurpose::Change,
            "line 1, column 6: ",
        ),
        (".ä = .b +", ProgramPurpose::Change, "line 1, column "),
        (
            ".a",
            ProgramPurpose::Condition,
            "line 1, column 1: a condition must return a boolean",
        ),
        (".a = 1", ProgramPurpose::Condition, "line 1, column "),
        (
            "%tabel == \"x\"",
            ProgramPurpose::Condition,
            "line 1, column 1: unknown field `%tabel`",
        ),
        ("%id = \"x\"", ProgramPurpose::Change, "line 1, column 1: "),
        (
            "get_env_var!(\"HOME\")",
            ProgramPurpose::Value,
            "line 1, column 1: ",
        ),
        (
            "",
            ProgramPurpose::Value,
            "line 1, column 1: the program is empty",
        ),
    ] {
        let diagnostics = compile_errors(text, purpose);
        assert!(diagnostics.starts_with(prefix), "{text}: {diagnostics}");
    }
}

#[test]
fn envelope_and_metadata_are_readable_and_partly_writable() {
    let mut message = Message::new("m", "{}").with_table("orders").with_key("7");
    message.metadata.set("b", "1");
    message.metadata.set("_hermod_x", "ours");
    message.metadata.set("a", "2");
    let program = program(
        "%table = upcase(%table) + \"_\" + %id\n%key = null\n%metadata.c = 3\ndel(%metadata.b)\n.op = %operation",
    );
    assert_eq!(program.change(&mut message), Ok(ProgramOutcome::GoesOn));
    assert_eq!((&*message.table, &message.key), ("ORDERS_m", &None));
    let pairs: Vec<_> = message
        .metadata
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    assert_eq!(pairs, ["_hermod_x=ours", "a=2", "c=3"]);
    assert_eq!(message.payload.bytes(), r#"{"op":"event"}"#);
}

#[test]
fn non_json_payload_can_be_parsed() {
    assert_eq!(
        transform(". = parse_key_value!(%payload)", "a=1 b=2").unwrap(),
        r#"{"a":"1","b":"2"}"#
    );
    let error = transform(".x = 1", "a=1 b=2").unwrap_err();
    assert!(error.contains("not JSON"), "{error}");
    let error = transform(".x = 1", "[1]").unwrap_err();
    assert!(error.contains("an array, not a JSON object"), "{error}");
}

#[test]
fn rerunning_message_gives_same_uuids_and_time() {
    let text = ".a = uuid_v4()\n.b = uuid_v4()\n.c = uuid_v7()\n.d = now()";
    let mut message = Message::new("m", "{}");
    message.ingest_time_ms = 1_700_000_000_000;
    let mut rerun = message.clone();
    program(text).change(&mut message).unwrap();
    program(text).change(&mut rerun).unwrap();
    assert_eq!(message, rerun);
    let output = message.payload.value().unwrap();
    assert_ne!(output["a"], output["b"]);
    assert_eq!(output["d"], "2023-11-14T22:13:20Z");
    let mut other = Message::new("n", "{}");
    program(text).change(&mut other).unwrap();
    assert_ne!(other.payload.value().unwrap()["a"], output["a"]);
    let salted = Program::compile(text, ProgramPurpose::Change, "/nodes/3").unwrap();
    salted.change(&mut other).unwrap();
    assert_ne!(other.payload.value().unwrap()["a"], output["a"]);
}

#[test]
fn masking_applies_to_before_and_after_images() {
    let mut update =
        Message::new("m", r#"{"id":1,"mail":"new@x"}"#).with_operation(Operation::Update);
    update.before = Some(r#"{"id":1,"mail":"old@x"}"#.into());
    let program = program("if exists(.mail) { .mail = \"***\" }\n%table = \"people\"");
    assert_eq!(program.change(&mut update), Ok(ProgramOutcome::GoesOn));
    assert_eq!(update.payload.bytes(), r#"{"id":1,"mail":"***"}"#);
    assert_eq!(
        update.before.as_deref(),
        Some(&br#"{"id":1,"mail":"***"}"#[..])
    );
    let mut delete = Message::new("m", "").with_operation(Operation::Delete);
    delete.before = Some(r#"{"id":1,"mail":"old@x"}"#.into());
    assert_eq!(program.change(&mut delete), Ok(ProgramOutcome::GoesOn));
    assert_eq!(
        delete.before.as_deref(),
        Some(&br#"{"id":1,"mail":"***"}"#[..])
    );
    assert_eq!((&*delete.table, delete.payload.size()), ("people", 0));
    delete.before = Some(r#"{"id":1,"total":5}"#.into());
    assert_eq!(evaluate_condition(".total == 5", &mut delete), Ok(true));
}

#[test]
fn abort_drops_message_or_rejects_it_with_reason() {
    assert_eq!(
        transform("if .a == 1 { abort }", r#"{"a":1}"#).unwrap(),
        "dropped"
    );
    assert_eq!(
        transform("if .a == 1 { abort }", r#"{"a":2}"#).unwrap(),
        r#"{"a":2}"#
    );
    let error = transform("abort \"no customer\"", "{}").unwrap_err();
    assert_eq!(error, "line 1, column 1: no customer");
}

#[test]
fn conditions_evaluate_without_modifying_message() {
    let mut message = Message::new("m", r#"{"total":12.50,"tags":["a","b"],"s":null}"#);
    for (text, expected) in [
        (".total > 10 ?? false", true),
        ("includes!(.tags, \"b\") && is_null(.s)", true),
        ("%operation == \"delete\"", false),
        ("exists(.nothing)", false),
    ] {
        assert_eq!(
            evaluate_condition(text, &mut message),
            Ok(expected),
            "{text}"
        );
    }
    assert_eq!(
        message.payload.bytes(),
        r#"{"total":12.50,"tags":["a","b"],"s":null}"#
    );
}

#[test]
fn compression_functions_round_trip() {
    for (codec, bang) in [("gzip", ""), ("zlib", ""), ("zstd", ""), ("snappy", "!")] {
        let text = format!(".a = decode_{codec}!(encode_{codec}{bang}(string!(.a)))");
        assert_eq!(
            transform(&text, r#"{"a":"hello"}"#).unwrap(),
            r#"{"a":"hello"}"#,
            "{codec}"
        );
    }
}

#[test]
fn every_function_has_its_signature() {
    let functions = crate::functions();
    assert!(functions.len() > 150, "{}", functions.len());
    assert!(
        functions
            .iter()
            .all(|function| !function.category.is_empty() && !function.name.starts_with('_'))
    );
    let replace = functions
        .iter()
        .find(|function| function.name == "replace")
        .unwrap();
    assert_eq!(replace.signature, "replace(value, pattern, with, [count])");
}

#[test]
fn i9_splitting_stops_at_the_memory_limit() {
    let program =
        r#". = [split!(.a, ","), split!(.a, r',', 2), split!(.a, ",", -1), chunks!(.a, 3)]"#;
    assert_eq!(
        transform(program, r#"{"a":"x,y,z"}"#).unwrap(),
        r#"[["x","y","z"],["x","y,z"],[],["x,y",",z"]]"#
    );
    let commas = format!(r#"{{"a":"{}"}}"#, ",".repeat(3_000_000));
    for program in [r#".a = split!(.a, ",")"#, ".a = chunks!(.a, 1)"] {
        let error = transform(program, &commas).unwrap_err();
        assert!(error.contains("more than 128 MiB"), "{error}");
    }
}

#[test]
fn i9_yaml_aliases_stop_at_the_memory_limit() {
    let program = ". = parse_yaml!(.y)";
    let small = r#"{"y":"a: &a [1, x]\nb: *a\n3: null"}"#;
    let parsed: serde_json::Value =
        serde_json::from_str(&transform(program, small).unwrap()).unwrap();
    assert_eq!(parsed["b"].to_string(), r#"[1,"x"]"#);
    let (anchor, aliases) = ("x".repeat(200_000), vec!["*a"; 40_000].join(","));
    let bomb = format!(r#"{{"y":"a: &a {anchor}\nb: [{aliases}]"}}"#);
    let error = transform(program, &bomb).unwrap_err();
    assert!(error.contains("more than 128 MiB"), "{error}");
}

#[test]
fn unhandled_errors_suggest_a_fix_once() {
    for (text, fix) in [
        (".total > 1000", "`to_float!(.total)`"),
        (
            "if .order.total > 5 { .a = 1 }",
            "`to_float!(.order.total)`",
        ),
        (".a = .b + 1", "`to_float!(.b)`"),
        (".a = parse_json(.raw)", "`parse_json!(…)`"),
        (".a = upcase!(parse_json(.raw))", "`parse_json!(…)`"),
        (".a = to_int!(.b) / to_int!(.c)", "`(…) ?? DEFAULT`"),
    ] {
        let error = compile_errors(text, ProgramPurpose::Change);
        assert!(error.contains(fix), "{text}: {error}");
        assert_eq!(error.matches("can fail").count(), 1, "{text}: {error}");
        assert!(!error.contains("_counted"), "{text}: {error}");
    }
}
