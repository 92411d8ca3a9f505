//! TLS on the node, with the CLI as the client.

use std::{fs, path::Path, process::Command};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};

use crate::process::{NodeProcess, hermod, run, text};

const PASSWORD: &str = "correct horse battery staple";

type CertificateAuthority = CertifiedIssuer<'static, KeyPair>;

/// Creates a certificate authority and writes its certificate to `file`.
fn create_ca(directory: &Path, file: &str) -> CertificateAuthority {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let certificate = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    fs::write(directory.join(file), certificate.pem()).unwrap();
    certificate
}

/// Writes a certificate for `localhost` and its key.
fn issue_certificate(authority: &CertificateAuthority, directory: &Path, name: &str) {
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    let certificate = params.signed_by(&key, authority).unwrap();
    fs::write(directory.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    fs::write(directory.join(format!("{name}.pem")), certificate.pem()).unwrap();
}

fn start(directory: &Path, extra_args: &[&str]) -> NodeProcess {
    let base_args = [
        "--grpc-port=off",
        "--data-dir=data",
        "--tls-cert=node.pem",
        "--tls-key=node.key",
    ];
    let has_mode = extra_args
        .iter()
        .any(|argument| argument.starts_with("--mode"));
    let role = if has_mode {
        &[][..]
    } else {
        &["--mode=standalone"]
    };
    NodeProcess::start(directory, &[role, &base_args, extra_args].concat())
}

/// Returns a command that trusts only the given CA file.
fn command_with_ca(directory: &Path, authority: &str, arguments: &[&str]) -> Command {
    let mut command = hermod(directory);
    command
        .args(arguments)
        .env("SSL_CERT_FILE", directory.join(authority))
        .env_remove("SSL_CERT_DIR");
    command
}

/// Runs a command and returns whether it succeeded, along with its combined output.
fn run_and_capture(mut command: Command) -> (bool, String) {
    let output = command.output().unwrap();
    let printed = text(&output.stdout) + &text(&output.stderr);
    (output.status.success(), printed)
}

#[test]
#[ignore = "long: a rarer case"]
fn login_works_over_tls_and_certificate_renewal_needs_no_restart() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let (first, second) = (create_ca(path, "first.ca"), create_ca(path, "second.ca"));
    issue_certificate(&first, path, "node");
    let node = start(path, &["--listen-socket=api.sock"]);
    fs::write(path.join("password"), PASSWORD).unwrap();
    let setup = ["setup", "--password-file=password", "--data-dir=data"];
    assert!(run(path, &setup).status.success());

    let url = format!("https://localhost:{}", node.address.port());
    let login = |server: &str, authority: &str| {
        let credentials = ["--user=admin", "--password-file=password"];
        let arguments = [&["login", "--server", server], &credentials[..]].concat();
        run_and_capture(command_with_ca(path, authority, &arguments))
    };
    let (ok, printed) = login(&url, "first.ca");
    assert!(ok, "{printed}");
    let (ok, printed) = run_and_capture(command_with_ca(path, "first.ca", &["worker", "list"]));
    assert!(ok, "{printed}");
    let (ok, printed) = login(&url.replace("https", "http"), "first.ca");
    assert!(!ok && printed.contains("HMD-0113"), "{printed}");
    let socket = format!("unix:{}", path.join("api.sock").display());
    let (ok, printed) = login(&socket, "second.ca");
    assert!(ok, "{printed}");

    issue_certificate(&second, path, "node");
    node.wait_for_log("reloaded the changed TLS files");
    let (ok, printed) = login(&url, "first.ca");
    assert!(!ok && printed.contains("certificate"), "{printed}");
    let (ok, printed) = login(&url, "second.ca");
    assert!(ok, "{printed}");

    // Install a key that belongs to a different certificate.
    issue_certificate(&second, path, "other");
    fs::copy(path.join("other.key"), path.join("node.key")).unwrap();
    let line = node.wait_for_log(
        "cannot load the changed TLS files; the previous ones stay in use until this is fixed",
    );
    let error = line["error"].as_str().unwrap();
    assert!(error.contains("does not match the private key"), "{line}");
    let (ok, printed) = login(&url, "second.ca");
    assert!(ok, "{printed}");
    node.stop();

    // The node does not start with a mismatched certificate and key.
    let arguments = ["--tls-cert=node.pem", "--tls-key=node.key", "--port=0"];
    let output = run(path, &arguments);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(
        stderr.contains("does not match the private key"),
        "{stderr}"
    );
}

#[test]
fn cli_presents_client_certificate_when_required() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let server_ca = create_ca(path, "ours.ca");
    issue_certificate(&server_ca, path, "node");
    issue_certificate(&create_ca(path, "clients.ca"), path, "ann");
    let node = start(path, &["--tls-client-ca=clients.ca"]);
    let url = format!("https://localhost:{}", node.address.port());
    let list_workers = |certificate: &str| {
        let mut command = command_with_ca(path, "ours.ca", &["worker", "list", "--server", &url]);
        command.env("HERMOD_TOKEN", "hmd_unknown");
        if !certificate.is_empty() {
            command
                .env("HERMOD_CLIENT_CERT", format!("{certificate}.pem"))
                .env("HERMOD_CLIENT_KEY", format!("{certificate}.key"));
        }
        run_and_capture(command).1
    };
    // A client that passes the TLS handshake still needs a valid token.
    assert!(
        list_workers("ann").contains("HMD-0133"),
        "{}",
        list_workers("ann")
    );
    for untrusted in ["", "node"] {
        let text = list_workers(untrusted);
        assert!(text.contains("cannot reach"), "{untrusted}: {text}");
    }
    assert!(
        list_workers("nobody").contains("nobody.pem"),
        "{}",
        list_workers("nobody")
    );
    let mut cert_without_key =
        command_with_ca(path, "ours.ca", &["worker", "list", "--server", &url]);
    cert_without_key
        .env("HERMOD_TOKEN", "hmd_unknown")
        .env("HERMOD_CLIENT_CERT", "ann.pem");
    let (_, printed) = run_and_capture(cert_without_key);
    assert!(printed.contains("must be set together"), "{printed}");
    node.stop();
}

#[test]
fn worker_connects_to_platform_over_tls() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    issue_certificate(&create_ca(path, "first.ca"), path, "node");
    let node = start(path, &["--mode=api"]);
    let url = format!("https://localhost:{}", node.address.port());
    let arguments = [
        "--mode=worker",
        "--platform-url",
        &url,
        "--data-dir=worker",
        "--worker-port=0",
        "--grpc-port=off",
    ];
    let worker =
        NodeProcess::start_with_command(command_with_ca(path, "first.ca", &[]), path, &arguments);
    node.wait_for_log("worker connected");
    drop(worker);
}

#[test]
fn health_check_needs_no_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    issue_certificate(&create_ca(path, "ca.pem"), path, "node");
    let node = start(path, &["--tls-client-ca=ca.pem"]);
    assert!(
        run(path, &["health", "--ready", "--wait=120"])
            .status
            .success()
    );

    node.stop();
    assert_eq!(run(path, &["health"]).status.code(), Some(1));
}
