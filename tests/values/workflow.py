"""Runs the Hermod binary on one workflow."""

import json
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from targets import Json

# It only ends a run that hangs, and is no bound on speed.
TIMEOUT_SECONDS = 600
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("HERMOD_")}


class Node:
    def __init__(self, binary: Path, directory: Path, name: str, sources: list[Json], sink: Json) -> None:
        self.binary = binary
        self.directory = directory
        self.log = directory / "node.log"
        self.letters = directory / "letters.ndjson"
        self.letters.touch()

        sources = [{"id": f"in{index}", **source} for index, source in enumerate(sources)]
        steps = [{"id": source["id"], "type": "source", "ref_id": source["id"]} for source in sources]
        edges = [{"id": step["id"], "source_id": step["id"], "target_id": "out"} for step in steps]
        steps.append({"id": "out", "type": "sink", "ref_id": "out"})
        workflow = {"id": name, "nodes": steps, "edges": edges, "dead_letter_sink_id": "letters"}
        letters = {"id": "letters", "type": "file", "config": {"filename": str(self.letters), "format": "payload"}}
        document = {"workflow": workflow, "sources": sources, "sinks": [{"id": "out", **sink}, letters]}
        (directory / "workflow.json").write_text(json.dumps(document))

    @contextmanager
    def running(self) -> Iterator[None]:
        command = [str(self.binary), "run", "workflow.json", "--port=0", "--grpc-port=off", "--sync=os"]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, cwd=self.directory, env=ENVIRONMENT, stdout=log, stderr=log)
        try:
            yield
            self.wait_for(self.has_copied_letters)
            self.process.terminate()
            self.process.wait(TIMEOUT_SECONDS)
        finally:
            self.process.kill()
            self.process.wait()

    def wait_for(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not condition():
            is_alive = self.process.poll() is None and time.monotonic() < deadline
            assert is_alive, f"the workflow has stalled or ended:\n{self.log.read_text()[-1500:]}"
            time.sleep(0.2)

    def port(self) -> int:
        """Returns 0 until the webhook accepts requests."""
        match = re.search(r"127\.0\.0\.1:(\d+)/api/webhooks", self.log.read_text())
        return int(match[1]) if match else 0

    def command(self, *arguments: str) -> Any:
        command = [str(self.binary), *arguments, "--data-dir=data", "--output=json"]
        result = subprocess.run(
            command, cwd=self.directory, env=ENVIRONMENT, capture_output=True, timeout=TIMEOUT_SECONDS, check=False
        )
        assert result.stdout, result.stderr.decode()
        return json.loads(result.stdout)

    def has_copied_letters(self) -> bool:
        return bool(self.letters.read_bytes().count(b"\n") >= self.command("dlq", "list", "--limit=1")["open"])

    def refusals(self) -> dict[int, str]:
        """Returns the reason for each dead letter, by the ID of its row."""
        letters = map(json.loads, self.letters.read_bytes().splitlines())
        return {int(letter["message"]["payload"]["id"]): letter["reason"] for letter in letters}
