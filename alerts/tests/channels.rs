//! Notices over every channel: mail to a real server, the others to one that says what it was asked.
#![allow(clippy::unwrap_used, reason = "a failed set-up is a failed test")]

use hermod_alerts::{Channel, Notice, Notification, Sender};
use hermod_testkit::{Answer, Http, Smtp};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
async fn a_test_goes_over_all_channels_in_their_order() {
    let (smtp, http) = (Smtp::start(), Http::start());
    let url = http.url("");
    let settings = Notification::new(json!({
        "smtp_host": "127.0.0.1", "smtp_port": smtp.port(), "smtp_from": "Hermod <hermod@example.org>",
        "default_email": "ann@example.org; bob@example.org",
        "slack_webhook": format!("{url}/slack/secret"), "discord_webhook": format!("{url}/discord/secret"),
        "webhook_url": format!("{url}/hook"),
        "telegram_api_url": url, "telegram_token": "12:secret", "telegram_chat_id": "-100",
        "base_url": "https://hermod.example.org/",
    }));
    let sender = Sender::new().unwrap();
    let results = sender.test(1_000, &settings).await;
    let channels: Vec<_> = results.iter().map(|result| result.channel).collect();
    assert_eq!(channels, Channel::ALL);
    assert!(results.iter().all(|result| result.ok), "{results:?}");
    let mails = smtp.mails();
    let [mail] = &mails[..] else {
        panic!("{mails:?}")
    };
    for part in [
        "this is a test",
        "ann@example.org",
        "bob@example.org",
        "https://hermod.example.org/settings",
    ] {
        assert!(mail.contains(part), "{mail}");
    }
    let seen = http.seen();
    let paths: Vec<_> = seen.iter().map(|seen| &*seen.target).collect();
    assert_eq!(
        paths,
        [
            "/slack/secret",
            "/discord/secret",
            "/hook",
            "/bot12:secret/sendMessage"
        ]
    );
    let bodies: Vec<Value> = seen
        .iter()
        .map(|seen| serde_json::from_slice(&seen.body).unwrap())
        .collect();
    assert_eq!(bodies[1]["allowed_mentions"], json!({"parse": []}));
    assert_eq!(
        bodies[2]["alerts"][0]["url"],
        "https://hermod.example.org/settings"
    );
    assert_eq!(bodies[3]["chat_id"], "-100");
}

#[tokio::test(flavor = "multi_thread")]
async fn i10_a_refusal_says_why_and_names_no_secret() {
    let http = Http::start();
    http.script([Answer::status(404).with_body("no_team\nat all")]);
    let settings = Notification::new(json!({
        "slack_webhook": http.url("/services/hunter2"),
        "telegram_api_url": "http://127.0.0.1:1", "telegram_token": "hunter2", "telegram_chat_id": 1,
    }));
    let sender = Sender::new().unwrap();
    let notice = Notice::test(0);
    let refused = sender
        .send(Channel::Slack, &notice, &settings)
        .await
        .unwrap_err();
    assert!(
        refused.contains("404") && refused.contains("no_team at all"),
        "{refused}"
    );
    let away = sender
        .send(Channel::Telegram, &notice, &settings)
        .await
        .unwrap_err();
    assert!(away.starts_with("Connection refused"), "{away}");
    assert!(!format!("{refused}{away}").contains("hunter2"));
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_silent_servers_time_out_and_hold_up_no_other_channel() {
    // The kernel accepts connections for this listener, and nobody ever answers them.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let (port, http) = (silent.local_addr().unwrap().port(), Http::start());
    let settings = Notification::new(json!({
        "smtp_host": "127.0.0.1", "smtp_port": port, "smtp_from": "hermod@example.org", "default_email": "ann@example.org",
        "slack_webhook": format!("http://127.0.0.1:{port}/slack"), "webhook_url": http.url("/hook"),
    }));
    let sender = Sender::new().unwrap();
    let mut test = std::pin::pin!(sender.test(0, &settings));
    let delivered = async {
        while http.seen().is_empty() {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        results = &mut test => panic!("the webhook waited for the silent servers: {results:?}"),
        () = delivered => {}
    }
    let results = test.await;
    let error = |at: usize| results[at].error.clone().unwrap();
    assert!(error(0).contains("within 15 s"), "{results:?}");
    assert!(results[1].configured && !error(1).is_empty(), "{results:?}");
    assert!(results[3].ok, "{results:?}");
}
