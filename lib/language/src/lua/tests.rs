use super::*;

fn message(payload: &str) -> Message {
    let mut message = Message::new("m", payload.to_owned()).with_table("orders");
    message.metadata.set("from", "here");
    message
}

fn run(script: &str, message: Message) -> Result<Vec<Message>, ProgramRunError> {
    let script = LuaScript::compile(script).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    script.run(message)
}

fn payloads(script: &str, payload: &str) -> Vec<String> {
    let outputs = run(script, message(payload)).unwrap_or_else(|error| panic!("{error}"));
    let text = |message: &Message| String::from_utf8(message.payload.bytes().to_vec()).unwrap();
    outputs.iter().map(text).collect()
}

fn run_error(script: &str, payload: &str) -> String {
    run(script, message(payload)).unwrap_err().0
}

#[test]
fn only_changed_values_are_rewritten() {
    let payload = r#"{ "z": 1.10, "big": 18446744073709551615, "a": [], "o": {}, "n": null, "whole": 5.00, "items": [1, 2.50] }"#;
    assert_eq!(payloads("local x = msg.z", payload), [payload]);
    assert_eq!(
        payloads(
            "msg.items[1] = msg.items[1] + 1; msg.n = nil; msg.copy = msg.big; msg.b = {}; msg.c = list({})",
            payload
        ),
        [
            r#"{"z":1.10,"big":18446744073709551615,"a":[],"o":{},"whole":5.00,"items":[2,2.50],"b":{},"c":[],"copy":18446744073709551615}"#
        ]
    );
    assert_eq!(
        payloads("msg = {null, true, 'x', 7}", "{}"),
        [r#"[null,true,"x",7]"#]
    );
}

#[test]
fn scripts_can_recurse_emit_and_drop() {
    let fold = "
        local total = 0
        local function add(item)
            total = total + item.price * (item.count or 1)
            for _, part in ipairs(item.parts or {}) do add(part) end
        end
        for _, item in ipairs(msg.items) do add(item) end
        msg.total = total";
    let payload = r#"{"items":[{"price":2,"parts":[{"price":3,"count":2}]},{"price":1}]}"#;
    assert!(payloads(fold, payload)[0].ends_with(r#","total":9}"#));
    let outputs = run(
        "for n = 1, msg.n do emit({n = n}) end",
        message(r#"{"n":2}"#),
    )
    .unwrap();
    let ids: Vec<&str> = outputs.iter().map(|message| &*message.id).collect();
    assert_eq!(ids, ["m/0", "m/1"]);
    assert_eq!(&*outputs[1].payload.bytes(), br#"{"n":2}"#);
    assert!(payloads("if msg.n == 1 then drop() end", r#"{"n":1}"#).is_empty());
    // A non-JSON payload is exposed as a string.
    assert_eq!(
        payloads("msg = {first = string.match(msg, '^%a+')}", "abc 12"),
        [r#"{"first":"abc"}"#]
    );
    assert_eq!(payloads("msg = string.upper(msg)", "abc 12"), ["ABC 12"]);
}

#[test]
fn scripts_can_read_and_set_envelope_and_metadata() {
    let script = "metadata.seen = message.id; message.table = 'big_' .. message.table; message.key = 7; metadata.from = nil";
    let outputs = run(script, message("{}")).unwrap();
    assert_eq!(&*outputs[0].table, "big_orders");
    assert_eq!(outputs[0].key.as_deref(), Some(&b"7"[..]));
    let pairs: Vec<_> = outputs[0]
        .metadata
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    assert_eq!(pairs, ["seen=m"]);
}

#[test]
fn script_masking_also_applies_to_before_image() {
    let mut update = message(r#"{"id":1,"card":"1234"}"#);
    update.before = Some(r#"{"id":1,"card":"9999"}"#.into());
    let outputs = run("msg.card = string.sub(msg.card, -1)", update.clone()).unwrap();
    assert_eq!(
        outputs[0].before.as_deref(),
        Some(&br#"{"id":1,"card":"9"}"#[..])
    );
    // A before image that contains only the key.
    update.before = Some(r#"{"id":1}"#.into());
    let outputs = run("msg.card = string.sub(msg.card, -1)", update.clone()).unwrap();
    assert_eq!(outputs[0].before, None);
    update.payload = Payload::absent();
    update.before = Some(r#"{"id":1,"card":"9999"}"#.into());
    let outputs = run("msg.card = nil", update).unwrap();
    assert!(outputs[0].payload.is_absent());
    assert_eq!(outputs[0].before.as_deref(), Some(&br#"{"id":1}"#[..]));
}

#[test]
fn errors_include_line_number() {
    let diagnostics = LuaScript::compile("local a = 1\nlocal b = = 2").unwrap_err();
    assert_eq!(
        (diagnostics.0[0].line, diagnostics.0[0].column),
        (2, 1),
        "{diagnostics}"
    );
    assert!(
        run_error("local a = 1\nmsg.x = msg.a.b", "{}").starts_with("line 2: attempt to index nil")
    );
    assert_eq!(run_error("error('too old')", "{}"), "line 1: too old");
    assert!(
        run_error("msg.f = print or drop", "{}").contains("function cannot be converted to JSON")
    );
    assert!(run_error("msg.t = msg", "{}").contains("nested more than"));
    assert!(run_error("msg.x = '\\255'", "{}").contains("not valid UTF-8"));
    assert!(run_error("msg.a = 2", r#"{"a":1,"b":2,"b":3}"#).contains("duplicated"));
}

#[test]
fn sandbox_exposes_only_the_message() {
    for name in [
        "os",
        "io",
        "require",
        "loadstring",
        "load",
        "print",
        "collectgarbage",
        "debug",
        "getfenv",
        "setfenv",
        "newproxy",
        "coroutine",
        "buffer",
        "package",
        "dofile",
        "getmetatable",
        "math.random",
    ] {
        assert_eq!(
            payloads(&format!("msg = type({name})"), "{}"),
            [r#""nil""#],
            "{name}"
        );
    }
    let script = LuaScript::compile(
        "count = (count or 0) + 1; msg = count; pcall(function() string.upper = nil end)",
    )
    .unwrap();
    for _ in 0..3 {
        let outputs = script.run(message("{}")).unwrap();
        assert_eq!(&*outputs[0].payload.bytes(), b"1");
    }
}

#[test]
#[ignore = "long: runs scripts up to their limits"]
fn i9_runaway_script_is_stopped() {
    for script in [
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "local s = string.rep('a', 100000) .. 'b'; string.find(s, '.-.-.-.-.-c')",
        "local t = {}; for i = 1, 40 do t = {t, t} end; msg = t",
        "local t = {}; while true do t[#t + 1] = string.rep('x', 100000) .. #t end",
        "local function f() return f() + 1 end; f()",
        "table.sort({3, 2, 1}, function() while true do end end)",
    ] {
        let error = run_error(script, "{}");
        assert!(
            [
                "2 seconds",
                "128 MiB",
                "nested more than",
                "overflow",
                "not enough memory"
            ]
            .iter()
            .any(|part| error.contains(part)),
            "{script}: {error}"
        );
    }
}
