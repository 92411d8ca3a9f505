#!/usr/bin/env python3
"""Makes the archives of operator state and of a cluster that `node/tests/main/released` opens.

Usage: archives.py BINARY DIRECTORY. Archives that the directory already has are kept.
"""

import json
import re
import sys
import tarfile
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from processes import Installation, Node, WebService, wait_for

# The archive stores these ports.
PEERS = {"n1": "127.0.0.1:19471", "n2": "127.0.0.1:19472", "n3": "127.0.0.1:19473"}
SINK_PORTS = {"waiting": 19461, "refused": 19462}
# Cursors and the metrics history are saved periodically, without a sign outside the node.
SAVE_SECONDS = 12

STATEFUL_WORKFLOW = """
id: stateful
keep: { for: 365d, bytes: 64MiB }
source: { type: webhook, path: events }
steps:
  - deduplicate: { by: ["n"], within: 366d }
sinks:
  counted:
    type: file
    filename: counted.ndjson
    steps:
      - count: { by: [shop], to: nth, forget_after: 366d }
  sums:
    type: file
    filename: sums.ndjson
    steps:
      - aggregate: { by: [shop], size: 1d, time: at, idle: 0s, compute: [{ function: sum, field: total, to: total }] }
"""


def succeed(installation: Installation, line: str) -> None:
    wait_for(f"`hermod {line}` to succeed", lambda: installation.execute(*line.split()).returncode == 0)


def log_in(installation: Installation, node: Node, data_dir: str) -> None:
    address = node.address()
    installation.write("pw", "correct horse battery\n")
    succeed(installation, f"setup --password-file=pw --data-dir={data_dir}")
    succeed(installation, f"login --server=http://{address} --user=admin --password-file=pw")


def send(node: Node, webhook: str, bodies: list[str], key_prefix: str) -> None:
    for number, body in enumerate(bodies):
        if (status := node.post(webhook, body, {"Idempotency-Key": f"{key_prefix}-{number}"})) != 200:
            sys.exit(f"the webhook `{webhook}` answered {status}")


def make_state(installation: Installation) -> list[str]:
    installation.write("workflows/stateful.yaml", STATEFUL_WORKFLOW)
    events = [f'{{"n":{n},"shop":"a","total":0.10,"at":"2026-01-01T12:00:00Z"}}' for n in range(30)]
    with Node(installation, "--mode=standalone", "--workflows=workflows", "--node-name=golden") as node:
        log_in(installation, node, "data")
        send(node, "events", events, "e")
        wait_for("the counts", lambda: len(installation.lines("counted.ndjson")) == len(events))
        time.sleep(SAVE_SECONDS)
        succeed(installation, "backup backup --data-dir=data")

    login = (installation.directory / ".config/hermod/client.toml").read_text()
    [token] = re.findall(r'(?m)^token = "(.*)"', login)
    installation.write("expected.json", json.dumps({"token": token}))
    return ["data", "backup", "workflows", "expected.json"]


def make_cluster(installation: Installation) -> list[str]:
    installation.write("cluster.secret", "a made-up secret for this archive")
    for name, port in SINK_PORTS.items():
        workflow = {
            "id": name,
            "buffer": {"type": "cluster"},
            "source": {"type": "webhook", "path": name},
            "sink": {"type": "http", "url": f"http://127.0.0.1:{port}/in"},
        }
        installation.write(f"workflows/{name}.json", json.dumps(workflow))

    peers = ",".join(f"{name}={address}" for name, address in PEERS.items())
    with ExitStack() as stack:
        service = stack.enter_context(WebService(SINK_PORTS["refused"]))
        service.answer = lambda _: (422, {})
        nodes = []
        for name, address in PEERS.items():
            own = [f"--node-name={name}", f"--data-dir={name}", f"--cluster-listen={address}"]
            node = Node(installation, "--mode=standalone", f"--peers={peers}", "--cluster-secret-file=cluster.secret", *own)
            nodes.append(stack.enter_context(node))

        log_in(installation, nodes[0], "n1")
        succeed(installation, "apply -f workflows --start")
        send(nodes[0], "waiting", [json.dumps({"n": n, "text": "Zoë 李"}) for n in range(300)], "w")
        send(nodes[0], "refused", [json.dumps({"bad": n}) for n in range(10)], "r")
        wait_for("the rejections", lambda: len(service.requests) >= 10)
        time.sleep(SAVE_SECONDS)
    return [*PEERS, "pw", "cluster.secret"]


def main(binary: Path, release: Path) -> None:
    for file, make in [("state.tar.gz", make_state), ("cluster.tar.gz", make_cluster)]:
        if (release / file).exists():
            continue
        with tempfile.TemporaryDirectory() as directory:
            names = make(Installation(binary, Path(directory)))
            with tarfile.open(release / file, "w:gz") as archive:
                for name in names:
                    archive.add(Path(directory, name), name)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
