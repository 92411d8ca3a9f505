use std::fs;

use serde_json::json;

use crate::{
    documents::{directory_with, generator_to_file, webhook_to_file, write},
    process::{hermod, run, run_json, text},
};

#[test]
fn validate_reports_every_error_of_every_file_with_line_and_pointer() {
    let directory = tempfile::tempdir().unwrap();
    let yaml = "\
workflow:
  id: orders
  colour: blue
  nodes:
    - {id: in, type: source, ref_id: hook}
    - {id: out, type: sink, ref_id: nowhere}
  edges:
    - {id: e, source_id: in, target_id: out}
sources:
  - id: hook
    type: webhook
    config:
      paht: in
sinks: []
";
    fs::write(directory.path().join("bad.yaml"), yaml).unwrap();
    fs::write(directory.path().join("broken.json"), "{\n\"workflow\": {\n").unwrap();
    write(directory.path(), "good.json", &generator_to_file(1));
    let files = [
        "validate",
        "bad.yaml",
        "broken.json",
        "good.json",
        "missing.yaml",
    ];
    let output = run(directory.path(), &files);
    assert_eq!(output.status.code(), Some(2));
    let stdout = text(&output.stdout);
    for prefix in [
        "bad.yaml:3: /workflow/colour: ",
        "bad.yaml:13: /sources/0/config/paht: unknown key `paht`",
        "bad.yaml:6: /workflow/nodes/1/ref_id: ",
        "broken.json:",
        "good.json: workflow `orders` is valid",
        "missing.yaml: cannot read the file: ",
    ] {
        assert!(
            stdout.lines().any(|line| line.starts_with(prefix)),
            "{prefix} in {stdout}"
        );
    }

    let json = [&files[..], &["--output", "json"]].concat();
    let output = run(directory.path(), &json);
    assert_eq!(output.status.code(), Some(2));
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["valid"], false);
    let errors = report["errors"].as_array().unwrap();
    let colour = errors
        .iter()
        .find(|error| error["pointer"] == "/workflow/colour")
        .unwrap();
    assert_eq!(
        (&colour["file"], &colour["line"]),
        (&json!("bad.yaml"), &json!(3))
    );
    assert_eq!(report["workflows"][0]["workflow"], "orders");
}

#[test]
fn valid_document_passes_with_warnings() {
    let directory = directory_with(&webhook_to_file());
    let output = run(directory.path(), &["validate", "w.json"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stdout));
    assert!(
        text(&output.stdout).contains("warning"),
        "a webhook without a secret is open"
    );
    let report = run_json(
        directory.path(),
        &["validate", "w.json", "--output", "json"],
    );
    assert_eq!(
        (&report["valid"], &report["errors"]),
        (&json!(true), &json!([]))
    );
}

#[test]
fn accepts_go_hermod_export_and_warns_about_dropped_keys() {
    let mut document = webhook_to_file();
    document["sources"][0]["config"]["secret"] = json!("");
    document["sources"][0]["state"] = json!({"last": "1"});
    document["workflow"]["nodes"]
        .as_array_mut()
        .unwrap()
        .insert(0, json!({"id": "n", "type": "note"}));
    document["sinks"][0] = json!({"id": "file", "type": "http", "config": {
        "url": "http://127.0.0.1:1/", "headers": "X-Tenant:blue,Authorization:Bearer a:b",
    }});
    let directory = directory_with(&document);
    let arguments = ["validate", "w.json", "--output", "json"];
    let report = run_json(directory.path(), &arguments);
    let warnings = report["warnings"].as_array().unwrap();
    let pointers: Vec<_> = warnings
        .iter()
        .map(|warning| warning["pointer"].as_str().unwrap())
        .collect();
    for pointer in ["/sources/0/config", "/sources/0/state", "/workflow/nodes/0"] {
        assert!(pointers.contains(&pointer), "{pointer} in {pointers:?}");
    }
    assert!(
        report.to_string().contains("anyone who can reach it"),
        "an open webhook is reported"
    );

    document["sinks"][0]["config"]["headers"] = json!("X-Tenant:blue,hunter2");
    write(directory.path(), "w.json", &document);
    let output = run(directory.path(), &["validate", "w.json"]);
    let stdout = text(&output.stdout);
    assert_eq!(output.status.code(), Some(2), "{stdout}");
    assert!(
        stdout.contains("/sinks/0/config/headers: part 2 "),
        "{stdout}"
    );
    assert!(!stdout.contains("hunter2"), "{stdout}");
}

#[test]
fn startup_fails_with_all_errors_from_all_files() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["a.json", "b.json"] {
        let mut document = webhook_to_file();
        document["sources"][0]["config"]["colour"] = json!(name);
        write(directory.path(), name, &document);
    }
    let arguments = ["--mode=standalone", "--workflows", ".", "--port", "0"];
    let output = run(directory.path(), &arguments);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    for fragment in [
        "HMD-0002",
        "a.json:1: /sources/0/config/colour",
        "b.json:1: /sources/0/config/colour",
    ] {
        assert!(stderr.contains(fragment), "{fragment} in {stderr}");
    }
    assert!(
        !directory.path().join("data").exists(),
        "nothing was opened"
    );
}

#[test]
fn unknown_mode_error_lists_valid_modes() {
    let directory = tempfile::tempdir().unwrap();
    for arguments in [&["--mode=cluster"][..], &["--mode="]] {
        let output = run(directory.path(), arguments);
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(
            stderr.contains("HMD-0008")
                && ["api", "standalone", "worker"]
                    .iter()
                    .all(|mode| stderr.contains(mode)),
            "{stderr}"
        );
    }
}

#[test]
fn config_precedence_is_flag_then_env_then_file_then_default() {
    let directory = tempfile::tempdir().unwrap();
    let file = "listen = \"::1\"\nport = 1\ndata_dir = \"from-file\"\n";
    fs::write(directory.path().join("hermod.toml"), file).unwrap();
    let output = hermod(directory.path())
        .args(["config", "--port", "3", "--output", "json"])
        .env("HERMOD_PORT", "2")
        .env("HERMOD_DATA_DIR", "from-environment")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    let config: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let key = |name: &str| {
        let key = &config["keys"][name];
        (
            key["value"].as_str().unwrap().to_owned(),
            key["origin"].clone(),
        )
    };
    assert_eq!(
        key("port"),
        ("3".to_owned(), json!({"from": "flag", "at": "--port"}))
    );
    let environment = json!({"from": "environment", "at": "HERMOD_DATA_DIR"});
    assert_eq!(
        key("data_dir"),
        ("from-environment".to_owned(), environment)
    );
    assert_eq!(
        key("listen"),
        (
            "::1".to_owned(),
            json!({"from": "file", "at": "hermod.toml:1"})
        )
    );
    assert_eq!(key("log"), ("info".to_owned(), json!({"from": "default"})));
}

#[test]
fn unknown_keys_and_bad_values_are_errors() {
    let directory = directory_with(&generator_to_file(1));
    fs::write(directory.path().join("hermod.toml"), "port = 0\nprot = 1\n").unwrap();
    let output = run(directory.path(), &["run", "w.json"]);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    for fragment in ["HMD-0001", "hermod.toml:2: unknown key `prot`", "`port`"] {
        assert!(stderr.contains(fragment), "{fragment} in {stderr}");
    }
    fs::write(directory.path().join("hermod.toml"), "port = 99999\n").unwrap();
    let output = hermod(directory.path())
        .args(["run", "w.json"])
        .env("HERMOD_DRAIN_TIMEOUT", "soon")
        .output()
        .unwrap();
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(
        stderr.contains("hermod.toml:1") && stderr.contains("HERMOD_DRAIN_TIMEOUT"),
        "{stderr}"
    );
    let output = run(directory.path(), &["run", "w.json", "--prot", "1"]);
    assert_eq!(output.status.code(), Some(2));
}

/// Parses stderr, which must be a single line, as JSON.
fn parse_single_log_line(output: &std::process::Output) -> serde_json::Value {
    let stderr = text(&output.stderr);
    let mut lines = stderr.lines();
    let line = lines.next().expect("stderr has a line");
    assert_eq!(lines.next(), None, "{stderr}");
    serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"))
}

#[test]
fn startup_failure_is_one_json_line_when_log_format_is_json() {
    let directory = directory_with(&generator_to_file(1));
    let directory = directory.path();
    fs::write(directory.join("hermod.toml"), "port = 99999\n").unwrap();
    for arguments in [&["run", "w.json"][..], &["--mode=standalone"]] {
        let output = run(directory, arguments);
        assert_eq!(output.status.code(), Some(2));
        let line = parse_single_log_line(&output);
        assert_eq!(
            (&line["level"], &line["code"]),
            (&json!("ERROR"), &json!("HMD-0001"))
        );
        assert_eq!(line["message"], "invalid configuration");
        assert_eq!(line["pointer"], "/port");
        assert!(
            line["hint"].is_string() && line["timestamp"].is_string(),
            "{line}"
        );
        let detail = line["details"][0]["message"].as_str().unwrap();
        assert!(detail.contains("hermod.toml:1"), "{line}");
    }
    // The error is also reported when the file is unusable and when logging is turned off.
    fs::write(directory.join("hermod.toml"), "prot = 1\nlog = \"off\"\n").unwrap();
    assert_eq!(
        parse_single_log_line(&run(directory, &["run", "w.json"]))["pointer"],
        "/prot"
    );
    fs::write(directory.join("hermod.toml"), "log = \"off\"\n").unwrap();
    assert_eq!(
        parse_single_log_line(&run(directory, &["--mode=cluster"]))["code"],
        "HMD-0008"
    );
    let mut document = generator_to_file(1);
    document["sources"][0]["config"]["colour"] = json!("red");
    write(directory, "w.json", &document);
    let line = parse_single_log_line(&run(directory, &["run", "w.json"]));
    let detail = &line["details"][0];
    assert_eq!(line["pointer"], "/sources/0/config/colour");
    assert_eq!(
        (&detail["file"], &detail["line"]),
        (&json!("w.json"), &json!(1))
    );

    // With the text log format, and for commands that do not start a node, the error is plain text.
    fs::write(directory.join("hermod.toml"), "port = 99999\n").unwrap();
    for arguments in [
        &["run", "w.json", "--log-format", "text"][..],
        &["dlq", "list"],
    ] {
        let output = run(directory, arguments);
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr.starts_with("error HMD-0001: "), "{stderr}");
    }
}

#[test]
fn connectors_are_listed_with_schema_and_example() {
    let directory = tempfile::tempdir().unwrap();
    let connectors = run_json(directory.path(), &["connectors", "--output", "json"]);
    let kinds: Vec<_> = connectors
        .as_array()
        .unwrap()
        .iter()
        .map(|c| (&c["side"], &c["kind"]))
        .collect();
    assert!(kinds.contains(&(&json!("source"), &json!("webhook"))));
    assert!(kinds.contains(&(&json!("sink"), &json!("file"))));
    let file = run_json(
        directory.path(),
        &["connectors", "file", "--output", "json"],
    );
    for connector in file.as_array().unwrap() {
        assert!(connector["schema"]["properties"].is_object(), "{connector}");
        assert!(connector["example"].is_object(), "{connector}");
        let is_sink = connector["side"] == "sink";
        for (key, sink_only) in [
            ("confirms", true),
            ("repeats", true),
            ("partial", true),
            ("rereadable", false),
        ] {
            assert_eq!(connector.get(key).is_some(), sink_only == is_sink, "{key}");
        }
    }
    let output = run(directory.path(), &["connectors", "wehbook"]);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2));
    assert!(
        stderr.contains("did you mean `webhook`?")
            && stderr.contains("hint: `hermod connectors` lists all"),
        "{stderr}"
    );
    for arguments in [
        &["connectors"][..],
        &["connectors", "file"],
        &["connectors", "--markdown"],
    ] {
        let output = run(directory.path(), arguments);
        assert!(output.status.success() && text(&output.stdout).contains("file"));
    }
    let output = run(directory.path(), &["connectors", "carrier-pigeon"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("webhook"));
}

#[test]
fn misspelled_env_var_is_reported_instead_of_starting_empty_node() {
    let directory = directory_with(&generator_to_file(1));
    let run_with_env = |variables: &[(&str, &str)]| {
        let mut command = hermod(directory.path());
        command.args(["run", "w.json", "--port", "0", "--log-format", "text"]);
        command.envs(variables.iter().copied()).output().unwrap()
    };
    let rejected = run_with_env(&[("HERMOD_DATADIR", "/srv/hermod")]);
    assert_eq!(rejected.status.code(), Some(2));
    let stderr = text(&rejected.stderr);
    for fragment in [
        "HMD-0001",
        "`HERMOD_DATADIR`",
        "Did you mean `HERMOD_DATA_DIR`?",
    ] {
        assert!(stderr.contains(fragment), "{fragment} in {stderr}");
    }
    assert!(!directory.path().join("data").exists());

    let started = run_with_env(&[
        ("HERMOD_PROT", "1"),
        ("HERMOD_MASTER_KEY", "hunter2"),
        ("HERMOD_PORT", "tcp://10.0.0.1:8080"),
        ("HERMOD_SERVICE_HOST", "10.0.0.1"),
    ]);
    let stderr = text(&started.stderr);
    assert_eq!(started.status.code(), Some(0), "{stderr}");
    for fragment in [
        "`HERMOD_PORT`?",
        "HERMOD_STORE_KEY",
        "`HERMOD_PORT`, `HERMOD_SERVICE_HOST`",
    ] {
        assert!(stderr.contains(fragment), "{fragment} in {stderr}");
    }
    assert!(!stderr.contains("hunter2"), "{stderr}");
}

#[test]
fn unknown_flag_error_suggests_alternative() {
    let directory = tempfile::tempdir().unwrap();
    for (flag, fragment) in [
        ("--datadir=x", "--data-dir"),
        ("--master-key=x", "HERMOD_STORE_KEY"),
    ] {
        let output = run(directory.path(), &[flag]);
        assert_eq!(output.status.code(), Some(2));
        let stderr = text(&output.stderr);
        assert!(stderr.contains(fragment), "{stderr}");
    }
}

#[test]
fn explain_describes_error_codes_offline() {
    let directory = tempfile::tempdir().unwrap();
    let page = text(&run(directory.path(), &["explain", "HMD-0012"]).stdout);
    assert!(
        page.starts_with("# HMD-0012: ") && page.contains("## What to do"),
        "{page}"
    );
    assert_eq!(
        text(&run(directory.path(), &["explain", "12"]).stdout),
        page
    );
    let index = text(&run(directory.path(), &["explain"]).stdout);
    assert!(
        index.contains("HMD-0001") && index.contains("HMD-0134"),
        "{index}"
    );
    let unknown = run(directory.path(), &["explain", "HMD-9999"]);
    assert_eq!(unknown.status.code(), Some(2));
    assert!(text(&unknown.stderr).contains("more: hermod explain HMD-0001"));
}

#[test]
fn reads_config_with_bom_crlf_or_utf16() {
    let directory = tempfile::tempdir().unwrap();
    let file = "log = \"warn\"\r\nport = 9001\r\n";
    let utf16: Vec<u8> = "\u{feff}"
        .encode_utf16()
        .chain(file.encode_utf16())
        .flat_map(u16::to_le_bytes)
        .collect();
    for bytes in [format!("\u{feff}{file}").into_bytes(), utf16] {
        fs::write(directory.path().join("hermod.toml"), bytes).unwrap();
        let config = run_json(directory.path(), &["config", "--output", "json"]);
        assert_eq!(config["keys"]["port"]["value"], "9001");
    }
    fs::write(directory.path().join("hermod.toml"), b"log = \"\xe4\"\n").unwrap();
    let output = run(directory.path(), &["config"]);
    assert!(text(&output.stderr).contains("Save the file as UTF-8"));
}

#[test]
fn prints_help_and_version() {
    let directory = tempfile::tempdir().unwrap();
    for arguments in [
        &["--help"][..],
        &["run", "--help"],
        &["validate", "--help"],
        &["connectors", "--help"],
        &["dlq", "--help"],
        &["wal", "--help"],
        &["config", "--help"],
    ] {
        let output = run(directory.path(), arguments);
        assert!(
            output.status.success() && text(&output.stdout).contains("xamples:"),
            "{arguments:?}"
        );
    }
    let version = text(&run(directory.path(), &["--version"]).stdout);
    assert_eq!(
        version.trim(),
        concat!("hermod ", env!("CARGO_PKG_VERSION"))
    );
    assert!(text(&run(directory.path(), &["--help"]).stdout).contains("Exit codes:"));
}

#[test]
fn startup_prints_address_and_curl_command() {
    use std::{
        io::{BufRead, BufReader},
        process::Stdio,
    };

    let directory = directory_with(&webhook_to_file());
    let mut child = hermod(directory.path())
        .args(["run", "w.json", "--port", "0"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut out = BufReader::new(child.stdout.take().unwrap()).lines();
    let first = out.next().unwrap().unwrap();
    let curl_command = out.next().unwrap().unwrap();
    let address = first
        .split(' ')
        .find_map(|word| word.strip_prefix("http://"))
        .unwrap()
        .to_owned();
    assert!(
        curl_command.starts_with(&format!("curl -i 'http://{address}/api/webhooks/in'")),
        "{curl_command}"
    );
    let curl_output = std::process::Command::new("sh")
        .args(["-c", &curl_command])
        .output()
        .unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    // If curl is installed, the printed command works unmodified.
    if curl_output.status.code() != Some(127) {
        assert!(
            text(&curl_output.stdout).starts_with("HTTP/1.1 200"),
            "{}",
            text(&curl_output.stderr)
        );
    }
}

#[test]
fn build_ui_flag_is_rejected_for_non_node_commands() {
    let directory = tempfile::tempdir().unwrap();
    let output = run(directory.path(), &["--build-ui", "connectors"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("`--build-ui` applies only when running a node"));
}
