"""Runs test binaries side by side, and reports failures and times.

Cargo runs one binary after another. nextest runs each test in its own process, which would start
every shared server once per test.
"""

import os
import re
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from workspace import CARGO, ROOT, TestBinary

LOGS = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "test-logs"
# With two, the cores stay busy while one suite waits for its last test or for a server.
CONCURRENT_SUITES = 2
# Well above the longest test. A suite in which none ends for this long is killed.
STALL_SECONDS = 12 * 60
PROGRESS_SECONDS = 60
TEST_COUNT = re.compile(r"^running (\d+) tests?$", re.MULTILINE)
TEST_OUTCOME = re.compile(r"^test .+ \.\.\. (ok|FAILED|ignored)", re.MULTILINE)
TEST_TIME = re.compile(r"^test (\S+) .*<([\d.]+)s>$", re.MULTILINE)
SLOW_TEST = re.compile(r"^test (\S+) has been running for over", re.MULTILINE)
FAILED_TEST = re.compile(r"^---- (.+?) stdout ----$", re.MULTILINE)
BACKTRACE_LINE = re.compile(r"\s+(\d+: |at )|stack backtrace:|note: .*RUST_BACKTRACE")
# Small enough for the causes of several failures to fit in the tail of a log.
EXCERPT_LINES = 12
EXCERPT_COLUMNS = 300


@dataclass(frozen=True)
class Suite:
    name: str
    command: list[str]
    directory: Path
    environment: dict[str, str]


@dataclass(frozen=True)
class SuiteResult:
    name: str
    passed: bool
    seconds: float
    # Includes the processes that the suite has waited for, but not the servers that its tests share.
    cpu_seconds: float
    output: str


def binary_suite(binary: TestBinary, arguments: list[str]) -> Suite:
    directory = ROOT / binary.directory
    return Suite(
        name=f"{directory.relative_to(ROOT) / binary.target}",
        command=[binary.executable, "-Zunstable-options", "--report-time", *arguments],
        directory=directory,
        # The test harness reports times only with RUSTC_BOOTSTRAP.
        environment={"CARGO_MANIFEST_DIR": str(directory), "RUSTC_BOOTSTRAP": "1"},
    )


def documentation_suite(packages: list[str]) -> Suite:
    command = [CARGO, "test", "--doc", "--no-fail-fast", *(f"--package={name}" for name in packages)]
    return Suite("documentation", command, ROOT, {"RUSTDOC": str(ROOT / ".ci/rustdoc")})


def list_tests(binary: TestBinary) -> list[str]:
    listing = subprocess.check_output([binary.executable, "--list", "--format=terse"], text=True)
    return [line.removesuffix(": test") for line in listing.splitlines()]


def supervise(suite: Suite, process: subprocess.Popen[bytes], log: Path, finished: threading.Event) -> None:
    """Prints the progress of a long suite, and kills one that hangs."""
    start = time.monotonic()
    progressed_at = start
    ended = 0
    while not finished.wait(PROGRESS_SECONDS):
        seconds = time.monotonic() - start
        output = log.read_text(errors="replace")
        outcomes = TEST_OUTCOME.findall(output)
        total = sum(map(int, TEST_COUNT.findall(output)))
        print(f"... {suite.name}: {len(outcomes)} of {total} tests after {seconds:.0f} s, {outcomes.count('FAILED')} failed", flush=True)

        if len(outcomes) > ended:
            ended = len(outcomes)
            progressed_at = time.monotonic()
        if time.monotonic() - progressed_at > STALL_SECONDS and "HERMOD_TEST_LONG" not in os.environ:
            hung = [name for name in SLOW_TEST.findall(output) if f"test {name} ... " not in output]
            with log.open("a") as file:
                file.write(f"\nfailures:\nthe suite was killed, because these tests do not end: {' '.join(hung)}\n")
            os.kill(process.pid, signal.SIGKILL)
            return


def run_suite(suite: Suite) -> SuiteResult:
    log = LOGS / f"{suite.name.replace('/', '-')}.log"
    start = time.monotonic()
    with log.open("w") as file:
        process = subprocess.Popen(
            suite.command,
            cwd=suite.directory,
            env=os.environ | suite.environment,
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
        )

    finished = threading.Event()
    threading.Thread(target=supervise, args=(suite, process, log, finished), daemon=True).start()
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    finished.set()

    result = SuiteResult(
        name=suite.name,
        passed=process.returncode == 0,
        seconds=time.monotonic() - start,
        cpu_seconds=usage.ru_utime + usage.ru_stime,
        output=log.read_text(errors="replace"),
    )
    print(f"--- {suite.name} ({result.seconds:.0f} s)\n{result.output}", flush=True)
    return result


def format_times(results: list[SuiteResult]) -> str:
    text = "=== Rust suites: elapsed and CPU seconds\n"
    for result in sorted(results, key=lambda result: result.seconds, reverse=True):
        text += f"{result.seconds:5.0f} s {result.cpu_seconds:5.0f} s  {result.name}\n"

    tests = [
        (float(seconds), f"{result.name} {name}")
        for result in results
        for name, seconds in TEST_TIME.findall(result.output)
    ]
    text += "=== slowest Rust tests\n"
    return text + "".join(f"{seconds:5.0f} s  {name}\n" for seconds, name in sorted(tests, reverse=True)[:10])


def excerpt(output: str) -> str:
    """Shortens a test's output to its first panic, which is usually the cause, and its end."""
    lines = [line[:EXCERPT_COLUMNS] for line in output.splitlines() if line and not BACKTRACE_LINE.match(line)]
    start = next((index for index, line in enumerate(lines) if " panicked at " in line), -EXCERPT_LINES)
    lines = lines[start:]
    if len(lines) > EXCERPT_LINES:
        half = EXCERPT_LINES // 2
        lines = [*lines[:half], "...", *lines[-half:]]
    return "".join(f"{line}\n" for line in lines)


def format_failures(result: SuiteResult) -> str:
    _, *sections = FAILED_TEST.split(result.output)
    if not sections:
        # The suite crashed or timed out.
        return f"=== FAILED: {result.name}\n{excerpt(result.output)}"

    text = ""
    for name, section in zip(sections[::2], sections[1::2], strict=True):
        output, _, _ = section.partition("\nfailures:\n")
        text += f"=== FAILED: {result.name} {name}\n{excerpt(output)}"
    return text


def run_suites(suites: list[Suite]) -> bool:
    """Starts the suites in order, and returns whether all passed."""
    LOGS.mkdir(parents=True, exist_ok=True)
    print(f"running {len(suites)} suites; follow their output in {LOGS}", flush=True)
    with ThreadPoolExecutor(CONCURRENT_SUITES) as pool:
        results = list(pool.map(run_suite, suites))

    times = format_times(results)
    (LOGS / "rust.times").write_text(times)
    print(times, end="")

    failed = [result for result in results if not result.passed]
    failures = "".join(map(format_failures, failed))
    (LOGS / "rust.failures").write_text(failures)
    print(failures, end="")
    return not failed
