//! Programs on messages.

use hermod_sdk::{Message, Operation};

use crate::{Fate, Program, Purpose};

fn program(text: &str) -> Program {
    Program::compile(text, Purpose::Change, "").unwrap_or_else(|flaws| panic!("{text}\n{flaws}"))
}

/// Runs a program on a payload; returns the payload after it, or why it failed.
fn change(text: &str, payload: &str) -> Result<String, String> {
    let mut message = Message::new("m", payload.to_owned());
    let fate = program(text)
        .change(&mut message)
        .map_err(|error| error.to_string())?;
    if fate == Fate::Dropped {
        return Ok("dropped".to_owned());
    }
    Ok(String::from_utf8(message.payload.bytes().to_vec()).unwrap())
}

fn flaws(text: &str, purpose: Purpose) -> String {
    Program::compile(text, purpose, "").unwrap_err().to_string()
}

fn holds(text: &str, message: &mut Message) -> Result<bool, String> {
    let program = Program::compile(text, Purpose::Condition, "");
    let program = program.unwrap_or_else(|flaws| panic!("{text}\n{flaws}"));
    program.holds(message).map_err(|error| error.to_string())
}

#[test]
fn w1_numbers_in_parsed_json_are_numbers() {
    let payload = r#"{"raw":"{\"a\":1.5}"}"#;
    assert_eq!(
        change(".x = parse_json!(.raw)", payload).unwrap(),
        r#"{"raw":"{\"a\":1.5}","x":{"a":1.5}}"#
    );
    assert_eq!(
        change(".x = parse_json!(.raw).a * 2 ?? null", payload).unwrap(),
        r#"{"raw":"{\"a\":1.5}","x":3.0}"#
    );
}

#[test]
fn w2_fields_that_a_program_does_not_change_keep_order_and_spelling() {
    let payload = r#"{"z":1.10,"b":18446744073709551615,"a":1e3}"#;
    assert_eq!(
        change(".new = 1", payload).unwrap(),
        r#"{"z":1.10,"b":18446744073709551615,"a":1e3,"new":1}"#
    );
    // Also where the payload as a whole is replaced.
    assert_eq!(
        change(r#". = merge(., {"new": 1})"#, payload).unwrap(),
        r#"{"z":1.10,"b":18446744073709551615,"a":1e3,"new":1}"#
    );
}

#[test]
fn a_number_that_is_copied_keeps_its_digits() {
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
        assert_eq!(change(".b = .a", &payload).unwrap(), copied);
        // As text, a number has its digits and a normalized exponent.
        let number = hermod_sdk::parse_number(number).unwrap();
        let text = format!(r#"{{"a":"{number}"}}"#);
        assert_eq!(change(".a = to_string!(.a)", &payload).unwrap(), text);
        let inner = format!(r#"{{"a":"{{\"n\":{number}}}"}}"#);
        assert_eq!(
            change(r#".a = encode_json({"n": .a})"#, &payload).unwrap(),
            inner
        );
    }
    let payload = r#"{"a":18446744073709551615,"b":18446744073709551614}"#;
    let copied = change(".c = .a", payload).unwrap();
    assert!(copied.ends_with(r#""c":18446744073709551615}"#), "{copied}");
    // Where a program has read both, they are one to the language: better no answer than a wrong one.
    for text in [".c = .a\n.d = .b", "if .b != 1 { .c = .a }"] {
        let error = change(text, payload).unwrap_err();
        assert!(error.contains("`.c`"), "{error}");
    }
}

#[test]
fn w3_a_program_that_fails_leaves_the_message_as_it_was() {
    let mut message = Message::new("m", r#"{"raw":"x"}"#);
    let before = message.clone();
    let program = program(".foo = 2\n.bar = parse_json!(.raw)");
    let error = program.change(&mut message).unwrap_err().to_string();
    assert_eq!(message, before);
    assert!(
        error.starts_with("line 2, character 8: `parse_json`: "),
        "{error}"
    );
}

#[test]
fn w3_what_cannot_be_written_leaves_the_payload_as_it_came() {
    let text = r#"{ "raw" : "/w==",  "price":1.50 }"#;
    let mut message = Message::new("m", text);
    let program = program(".price = 2\n.made = decode_base64!(.raw)");
    let error = program.change(&mut message).unwrap_err().to_string();
    assert!(error.contains("`.made` holds bytes"), "{error}");
    assert_eq!(message.payload.bytes(), text);
}

#[test]
fn w4_a_list_does_not_grow_to_any_index() {
    let payload = r#"{"n":99999999999,"arr":[1]}"#;
    let error = change(".arr = set!(.arr, [.n], 1)", payload).unwrap_err();
    assert!(error.contains("99999999999 is too much"), "{error}");
    let flaws = flaws(".arr[99999999999] = 1", Purpose::Change);
    assert!(
        flaws.starts_with("line 1, character 1: an element beyond"),
        "{flaws}"
    );
}

#[test]
fn what_would_fill_the_memory_is_stopped() {
    let payload = r#"{"price":"a","amount":99999999999,"t":"tttttttt","list":[1,2,3]}"#;
    for (text, reason) in [
        (doubling("x = string!(.t)", "x = x + x", "x = x"), "MiB"),
        (doubling("x = [1, 2, 3]", "x = [x, x]", ".x = x"), "MiB"),
        (doubling("x = [1, 2, 3]", "x = append(x, x)", ".x = x"), "MiB"),
        (doubling("x = {\"a\": 1}", "x = {\"a\": x, \"b\": x}", ".x = x"), "MiB"),
        (doubling(".b = .list", ".b = [.b, .b]", "x = 1"), "MiB"),
        (doubling("x = string!(.t)", "x = replace(x, \"t\", x)", ".x = x"), "MiB"),
        (doubling("x = string!(.t)", "x = \"{{ x }}{{ x }}\"", ".x = x"), "MiB"),
        ("x = []\nfor_each(range!(0, 100000)) -> |_, _| { x = [x] }\n.x = x".to_owned(), "nests deeper"),
        ("for_each(range!(0, 100000)) -> |_, _| { for_each(range!(0, 100000)) -> |_, n| { .x = n } }".to_owned(), "MiB"),
    ] {
        let error = change(&text, payload).unwrap_err();
        // Whichever limit a slow machine comes to first.
        let is_stopped = error.contains(reason) || error.contains("seconds");
        assert!(is_stopped, "{text}: {error}");
    }
    assert_eq!(
        change(".total = .price * .amount ?? 0", payload).unwrap(),
        r#"{"price":"a","amount":99999999999,"t":"tttttttt","list":[1,2,3],"total":0}"#
    );
}

fn doubling(first: &str, step: &str, last: &str) -> String {
    format!("{first}\n{}{last}", format!("{step}\n").repeat(40))
}

#[test]
fn no_way_leads_text_into_a_multiplication() {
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
        match Program::compile(&text, Purpose::Change, "") {
            Ok(_) => {
                let changed = change(&text, payload).unwrap();
                assert!(changed.ends_with(r#""x":"refused"}"#), "{text}: {changed}");
            }
            Err(flaws) => assert!(flaws.to_string().contains("multiplied"), "{text}: {flaws}"),
        }
    }
    for text in [
        ".x = encode_json(.s) * int!(.n)",
        ".x = (y = string!(.s)) * int!(.n)",
        ".x = \"-\" * int!(.n)",
    ] {
        let flaws = flaws(text, Purpose::Change);
        assert!(flaws.contains("multiplied"), "{text}: {flaws}");
    }
}

#[test]
fn deletions_that_tell_a_key_alone_go_on() {
    let text = ".country = upcase(string!(.country))\n.mail = \"***\"";
    let mut delete = Message::new("m", "").with_operation(Operation::Delete);
    assert_eq!(program(text).change(&mut delete), Ok(Fate::GoesOn));
    delete.before = Some(r#"{"id":1,"mail":"open"}"#.into());
    assert_eq!(program(text).change(&mut delete), Ok(Fate::GoesOn));
    assert_eq!(delete.before.as_deref(), Some(&br#"{"id":1}"#[..]));
    // Where the program says which table it is, nobody can guess.
    let routed = program("%table = upcase(string!(.country))");
    assert!(routed.change(&mut delete).is_err());
    let mut update =
        Message::new("m", r#"{"id":2,"country":"de"}"#).with_operation(Operation::Update);
    update.before = Some(r#"{"id":1}"#.into());
    assert_eq!(routed.change(&mut update), Ok(Fate::GoesOn));
    assert_eq!(
        (&*update.table, update.before.as_deref()),
        ("DE", Some(&br#"{"id":1}"#[..]))
    );
}

#[test]
fn programs_that_nest_without_end_are_refused() {
    for text in [
        format!("x = {}1{}", "(".repeat(30_000), ")".repeat(30_000)),
        format!("x = {}true", "!".repeat(60_000)),
        format!("x = 1{}", " + 1".repeat(15_000)),
        format!("x = {}1{}", "[".repeat(30_000), "]".repeat(30_000)),
        format!(".x = {}.a{}", "to_string(".repeat(100), ")".repeat(100)),
        format!("if true {{ 1 }}{}", " else if true { 1 }".repeat(3_000)),
        "x".repeat(70_000),
    ] {
        let flaws = flaws(&text, Purpose::Change);
        assert!(flaws.len() < 1_000 && !flaws.is_empty(), "{flaws}");
    }
}

#[test]
fn programs_below_the_limits_are_read() {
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
fn flaws_stand_at_their_character() {
    for (text, purpose, starts) in [
        (
            ".a = 1\n.b = nofunc(.a)",
            Purpose::Change,
            "line 2, character 6: ",
        ),
        (
            ".a = parse_json(.b)",
            Purpose::Change,
            "line 1, character 6: ",
        ),
        (".ä = .b +", Purpose::Change, "line 1, character "),
        (
            ".a",
            Purpose::Condition,
            "line 1, character 1: a condition gives true or false",
        ),
        (".a = 1", Purpose::Condition, "line 1, character "),
        (
            "%tabel == \"x\"",
            Purpose::Condition,
            "line 1, character 1: there is no `%tabel`",
        ),
        ("%id = \"x\"", Purpose::Change, "line 1, character 1: "),
        (
            "get_env_var!(\"HOME\")",
            Purpose::Value,
            "line 1, character 1: ",
        ),
        (
            "",
            Purpose::Value,
            "line 1, character 1: there is no program",
        ),
    ] {
        let flaws = flaws(text, purpose);
        assert!(flaws.starts_with(starts), "{text}: {flaws}");
    }
}

#[test]
fn what_stands_beside_the_payload_can_be_read_and_partly_changed() {
    let mut message = Message::new("m", "{}").with_table("orders").with_key("7");
    message.metadata.set("b", "1");
    message.metadata.set("_hermod_x", "ours");
    message.metadata.set("a", "2");
    let program = program(
        "%table = upcase(%table) + \"_\" + %id\n%key = null\n%metadata.c = 3\ndel(%metadata.b)\n.op = %operation",
    );
    assert_eq!(program.change(&mut message), Ok(Fate::GoesOn));
    assert_eq!((&*message.table, &message.key), ("ORDERS_m", &None));
    let pairs: Vec<_> = message
        .metadata
        .iter()
        .map(|(n, v)| format!("{n}={v}"))
        .collect();
    assert_eq!(pairs, ["_hermod_x=ours", "a=2", "c=3"]);
    assert_eq!(message.payload.bytes(), r#"{"op":"event"}"#);
}

#[test]
fn what_is_no_json_can_be_taken_apart() {
    assert_eq!(
        change(". = parse_key_value!(%payload)", "a=1 b=2").unwrap(),
        r#"{"a":"1","b":"2"}"#
    );
    let error = change(".x = 1", "a=1 b=2").unwrap_err();
    assert!(error.contains("not JSON"), "{error}");
    let error = change(".x = 1", "[1]").unwrap_err();
    assert!(error.contains("a list and not a JSON object"), "{error}");
}

#[test]
fn a_message_run_again_gets_the_same_answers() {
    let text = ".a = uuid_v4()\n.b = uuid_v4()\n.c = uuid_v7()\n.d = now()";
    let mut message = Message::new("m", "{}");
    message.ingest_time_ms = 1_700_000_000_000;
    let mut again = message.clone();
    program(text).change(&mut message).unwrap();
    program(text).change(&mut again).unwrap();
    assert_eq!(message, again);
    let made = message.payload.value().unwrap();
    assert_ne!(made["a"], made["b"]);
    assert_eq!(made["d"], "2023-11-14T22:13:20Z");
    let mut other = Message::new("n", "{}");
    program(text).change(&mut other).unwrap();
    assert_ne!(other.payload.value().unwrap()["a"], made["a"]);
    let salted = Program::compile(text, Purpose::Change, "/nodes/3").unwrap();
    salted.change(&mut other).unwrap();
    assert_ne!(other.payload.value().unwrap()["a"], made["a"]);
}

#[test]
fn a_change_of_a_row_is_hidden_in_both_images() {
    let mut update =
        Message::new("m", r#"{"id":1,"mail":"new@x"}"#).with_operation(Operation::Update);
    update.before = Some(r#"{"id":1,"mail":"old@x"}"#.into());
    let program = program("if exists(.mail) { .mail = \"***\" }\n%table = \"people\"");
    assert_eq!(program.change(&mut update), Ok(Fate::GoesOn));
    assert_eq!(update.payload.bytes(), r#"{"id":1,"mail":"***"}"#);
    assert_eq!(
        update.before.as_deref(),
        Some(&br#"{"id":1,"mail":"***"}"#[..])
    );
    let mut delete = Message::new("m", "").with_operation(Operation::Delete);
    delete.before = Some(r#"{"id":1,"mail":"old@x"}"#.into());
    assert_eq!(program.change(&mut delete), Ok(Fate::GoesOn));
    assert_eq!(
        delete.before.as_deref(),
        Some(&br#"{"id":1,"mail":"***"}"#[..])
    );
    assert_eq!((&*delete.table, delete.payload.size()), ("people", 0));
    delete.before = Some(r#"{"id":1,"total":5}"#.into());
    assert_eq!(holds(".total == 5", &mut delete), Ok(true));
}

#[test]
fn abort_drops_a_message_and_with_a_text_refuses_it() {
    assert_eq!(
        change("if .a == 1 { abort }", r#"{"a":1}"#).unwrap(),
        "dropped"
    );
    assert_eq!(
        change("if .a == 1 { abort }", r#"{"a":2}"#).unwrap(),
        r#"{"a":2}"#
    );
    let error = change("abort \"no customer\"", "{}").unwrap_err();
    assert_eq!(error, "line 1, character 1: no customer");
}

#[test]
fn conditions_compare_and_change_nothing() {
    let mut message = Message::new("m", r#"{"total":12.50,"tags":["a","b"],"s":null}"#);
    for (text, expected) in [
        (".total > 10 ?? false", true),
        ("includes!(.tags, \"b\") && is_null(.s)", true),
        ("%operation == \"delete\"", false),
        ("exists(.nothing)", false),
    ] {
        assert_eq!(holds(text, &mut message), Ok(expected), "{text}");
    }
    assert_eq!(
        message.payload.bytes(),
        r#"{"total":12.50,"tags":["a","b"],"s":null}"#
    );
}

#[test]
fn what_is_packed_unpacks_up_to_a_limit() {
    for (way, mark) in [("gzip", ""), ("zlib", ""), ("zstd", ""), ("snappy", "!")] {
        let text = format!(".a = decode_{way}!(encode_{way}{mark}(string!(.a)))");
        assert_eq!(
            change(&text, r#"{"a":"hello"}"#).unwrap(),
            r#"{"a":"hello"}"#,
            "{way}"
        );
    }
}

#[test]
fn every_function_has_its_signature() {
    let all = crate::functions();
    assert!(all.len() > 150, "{}", all.len());
    assert!(
        all.iter()
            .all(|one| !one.category.is_empty() && !one.name.starts_with('_'))
    );
    let replace = all.iter().find(|one| one.name == "replace").unwrap();
    assert_eq!(replace.signature, "replace(value, pattern, with, [count])");
}

#[test]
fn i9_splitting_stops_at_the_memory_limit() {
    let program =
        r#". = [split!(.a, ","), split!(.a, r',', 2), split!(.a, ",", -1), chunks!(.a, 3)]"#;
    assert_eq!(
        change(program, r#"{"a":"x,y,z"}"#).unwrap(),
        r#"[["x","y","z"],["x","y,z"],[],["x,y",",z"]]"#
    );
    let commas = format!(r#"{{"a":"{}"}}"#, ",".repeat(3_000_000));
    for program in [r#".a = split!(.a, ",")"#, ".a = chunks!(.a, 1)"] {
        let error = change(program, &commas).unwrap_err();
        assert!(error.contains("more than 128 MiB"), "{error}");
    }
}

#[test]
fn i9_yaml_aliases_stop_at_the_memory_limit() {
    let program = ". = parse_yaml!(.y)";
    let small = r#"{"y":"a: &a [1, x]\nb: *a\n3: null"}"#;
    let parsed: serde_json::Value = serde_json::from_str(&change(program, small).unwrap()).unwrap();
    assert_eq!(parsed["b"].to_string(), r#"[1,"x"]"#);
    let (anchor, aliases) = ("x".repeat(200_000), vec!["*a"; 40_000].join(","));
    let bomb = format!(r#"{{"y":"a: &a {anchor}\nb: [{aliases}]"}}"#);
    let error = change(program, &bomb).unwrap_err();
    assert!(error.contains("more than 128 MiB"), "{error}");
}
