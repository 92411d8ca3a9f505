"""Builds the workspace's tests, and lists its packages and test binaries."""

import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CARGO = os.environ.get("CARGO", "cargo")


@dataclass(frozen=True)
class Package:
    name: str
    has_doctests: bool


@dataclass(frozen=True)
class TestBinary:
    directory: str
    target: str
    executable: str


def package_directory(manifest: str) -> str:
    return str(Path(manifest).parent.relative_to(ROOT))


def list_packages() -> dict[str, Package]:
    """Returns the packages by their directory, which is `.` for the root package."""
    output = subprocess.check_output([CARGO, "metadata", "--format-version=1", "--no-deps"], cwd=ROOT)
    return {
        package_directory(package["manifest_path"]): Package(
            package["name"], any(target["doctest"] for target in package["targets"])
        )
        for package in json.loads(output)["packages"]
    }


def build_tests() -> list[TestBinary]:
    """Builds every test, and exits at the first warning or error.

    Clippy runs inside the build (see `.cargo/config.toml`), and Cargo repeats the warnings of
    crates that are up to date, so this lints the whole workspace.
    """
    command = [CARGO, "test", "--workspace", "--no-run", "--message-format=json"]
    binaries = []
    has_findings = False

    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as cargo:
        for event in map(json.loads, cargo.stdout or []):
            if event["reason"] == "compiler-message":
                print(event["message"]["rendered"], file=sys.stderr)
                has_findings = True
            elif has_findings:
                cargo.terminate()
                break
            elif event.get("executable") and event["profile"]["test"]:
                directory = package_directory(event["manifest_path"])
                binaries.append(TestBinary(directory, event["target"]["name"], event["executable"]))

    if has_findings or cargo.returncode != 0:
        sys.exit("the build has errors or warnings")
    return binaries
