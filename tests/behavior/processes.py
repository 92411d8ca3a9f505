"""Runs a Hermod binary, and the web service that it talks to."""

import http.client
import json
import os
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Self

# Turns a hang into a failure. It is no bound on speed.
TIMEOUT_SECONDS = 120


def wait_for[T](description: str, probe: Callable[[], T | None]) -> T:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (result := probe()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"timed out waiting for {description}")
        time.sleep(0.1)
    return result


class Installation:
    """A binary with a working directory, apart from the user's own settings."""

    def __init__(self, binary: Path, directory: Path) -> None:
        self.binary = binary
        self.directory = directory
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(directory), "TZ": "UTC"}

    def write(self, name: str, content: str | bytes) -> None:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        path.chmod(0o600)

    def lines(self, name: str) -> list[str]:
        path = self.directory / name
        return path.read_text().splitlines() if path.exists() else []

    def execute(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.binary, *arguments],
            cwd=self.directory,
            env=self.environment,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )


class Node:
    """A running node, which is killed at the end of its `with` block."""

    def __init__(self, installation: Installation, *arguments: str) -> None:
        self.logs = tempfile.TemporaryDirectory()
        self.stdout = Path(self.logs.name, "stdout")
        self.stderr = Path(self.logs.name, "stderr")
        with self.stdout.open("w") as stdout, self.stderr.open("w") as stderr:
            self.process = subprocess.Popen(
                [installation.binary, *arguments, "--port=0", "--grpc-port=off", "--log-format=json"],
                cwd=installation.directory,
                env=installation.environment,
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        self.process.kill()
        self.process.wait()
        if error:
            error.add_note(self.stderr.read_text()[-2000:])
        self.logs.cleanup()

    def address(self) -> str:
        return wait_for("the node to be ready", self._logged_address)

    def _logged_address(self) -> str | None:
        if self.process.poll() is not None:
            raise ChildProcessError(f"the node exited with {self.process.returncode}")

        *complete_lines, _ = self.stderr.read_text().split("\n")
        entries = (json.loads(line) for line in complete_lines if line.startswith("{"))
        return next((entry["address"] for entry in entries if entry.get("message") == "ready"), None)

    def request(self, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection(self.address(), timeout=TIMEOUT_SECONDS)
        connection.request(
            "GET" if body is None else "POST",
            path,
            None if body is None else body.encode(),
            {"Content-Type": "application/json", "Connection": "close", **(headers or {})},
        )
        return connection.getresponse()

    def post(self, webhook: str, body: str, headers: dict[str, str] | None = None) -> int:
        """Posts to a webhook once its workflow runs, and returns the status."""

        def attempt() -> int | None:
            with self.request(f"/api/webhooks/{webhook}", body, headers) as response:
                return None if response.status == 503 else response.status

        return wait_for(f"the webhook `{webhook}`", attempt)


class WebService(ThreadingHTTPServer):
    """Records requests, and answers each with the status and document that `answer` gives for its path."""

    def __init__(self, port: int = 0) -> None:
        super().__init__(("127.0.0.1", port), _RequestHandler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests: list[dict[str, Any]] = []
        self.answer: Callable[[str], tuple[int, Any]] = lambda _: (200, {})
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()


class _RequestHandler(BaseHTTPRequestHandler):
    server: WebService

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        headers = {name.lower(): value for name, value in self.headers.items()}
        self.server.requests.append({"method": self.command, "path": self.path, "headers": headers, "body": body})

        status, document = self.server.answer(self.path)
        answer = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_PUT = do_PATCH = do_DELETE = do_POST

    def log_message(self, format: str, *args: object) -> None:
        pass
