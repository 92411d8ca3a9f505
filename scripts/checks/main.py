"""Builds and lints the workspace, installs the servers that the tests need, and runs the Rust tests."""

import argparse
import os
import subprocess
import sys
from pathlib import PurePath

from changes import TestSelection, changed_files, select_tests
from suites import binary_suite, documentation_suite, list_tests, run_suites
from workspace import ROOT, TestBinary, build_tests, list_packages

# Each server from conda-forge, with the marker that the names of its tests contain.
CONDA_SERVERS = {
    "minio": "s3",
    "mongodb-8": "mongodb",
    "mysql-8.4": "mysql_8_4",
    "mysql-9": "mysql_9",
    "postgresql-18": "postgresql_18",
    "redis-8": "redis_8",
}
# These build earlier releases, and belong to `make mixed-cluster`.
MIXED_CLUSTER_TESTS = "cluster::versions::"


def run(*command: str) -> None:
    if status := subprocess.call(command, cwd=ROOT):
        sys.exit(status)


def check_other_files(files: list[PurePath]) -> None:
    """Runs the checks of whatever changed besides Rust code."""
    if any(file.suffix == ".py" for file in files):
        run("make", "lint-python")
    if any(file.name in ("Cargo.toml", "Cargo.lock") for file in files):
        run("lib/workspace-hack/generate.py", "--check")
    if any(file.is_relative_to("ui") for file in files):
        run("make", "ui")


def selected_tests(binary: TestBinary, selection: TestSelection) -> list[str]:
    modules = selection.modules.get(binary.directory, set())
    return [
        name
        for name in list_tests(binary)
        if binary.directory in selection.packages or name.split("::")[0] in modules
    ]


def install_conda_servers(test_names: list[str]) -> list[str]:
    """Installs the servers that the tests name, and returns those that are unavailable."""
    missing = [
        server
        for server, marker in CONDA_SERVERS.items()
        if any(marker in name for name in test_names)
        and subprocess.call([ROOT / "scripts/conda", server], stdout=subprocess.DEVNULL) != 0
    ]
    if missing and os.environ.get("REQUIRE_ALL_SERVERS"):
        sys.exit(f"cannot install {', '.join(missing)}")
    return missing


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/test", description=__doc__)
    parser.add_argument("--build-only", action="store_true", help="stop after the build")
    parser.add_argument("--long", action="store_true", help="add the long tests, seeds and combinations")
    parser.add_argument("--since", metavar="COMMIT", help="test only what changed since this commit")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    if options.build_only:
        build_tests()
        return

    packages = list_packages()
    selection = TestSelection(set(packages))
    if options.since:
        files = changed_files(options.since)
        check_other_files(files)
        selection = select_tests(files, packages)

    run("scripts/servers", "compilers", *selection.servers())
    run("scripts/ui")
    # The largest suites start first, so that none of them runs alone at the end.
    binaries = sorted(build_tests(), key=lambda binary: (binary.directory not in ("connectors", "node"), binary.directory))
    tests = {binary: selected_tests(binary, selection) for binary in binaries}
    missing = install_conda_servers([name for names in tests.values() for name in names])
    skipped = [MIXED_CLUSTER_TESTS, *(CONDA_SERVERS[server] for server in missing)]

    flags = ["--exact"]
    if options.long:
        os.environ["HERMOD_TEST_LONG"] = "1"
        flags.append("--include-ignored")

    suites = []
    for binary, names in tests.items():
        if runnable := [name for name in names if not any(marker in name for marker in skipped)]:
            suites.append(binary_suite(binary, flags + runnable))
    documented = [packages[directory].name for directory in selection.packages if packages[directory].has_doctests]
    # It is long and uses one core, so it must not run alone at the end either.
    suites.insert(len(suites) // 2, documentation_suite(documented))

    passed = run_suites(suites)
    if missing:
        print(f"NOT TESTED against: {' '.join(missing)}. These servers come from conda-forge; install micromamba to run their tests.")
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    main()
