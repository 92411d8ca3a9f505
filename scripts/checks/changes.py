"""Selects the tests and servers for the files that changed since a commit."""

import subprocess
from collections.abc import Collection
from dataclasses import dataclass, field
from pathlib import PurePath

from workspace import ROOT

# What each package's tests need, as tasks of `scripts/servers`. A connector family's entry covers
# its integration tests too. Servers that Debian does not package are installed on first use.
SERVERS = {
    "lib/alerts": "test-python",
    "chaos": "test-tools",
    "lib/connection": "test-tools",
    "connectors": "test",
    "connectors/brokers": "test-brokers test-java test-tools",
    "connectors/documents": "test-java test-tools",
    "connectors/files": "test-tools",
    "connectors/mysql": "test-mysql test-tools",
    "connectors/postgres": "test-postgres test-tools",
    "connectors/sql": "test-mysql test-postgres test-tools",
    "connectors/warehouses": "test-clickhouse test-python test-tools",
    "connectors/web": "test-tools",
    "copy": "test",
    "copy/migration": "test",
    "engine/verify": "test",
    "engine": "test-postgres",
    "lib/formats": "test-java",
    "host": "test",
    "node": "test",
    "platform": "test",
    "storage": "test-mysql test-postgres test-tools",
    "lib/testkit": "test",
    "wal": "test-tools",
}

# Directories that are tested in another package: that package, and its test modules.
TESTED_ELSEWHERE = {
    "connectors/brokers": ("connectors", "kafka mqtt nats rabbitmq redis registry remote_buffer"),
    "connectors/documents": ("connectors", "elasticsearch mongodb registry"),
    "connectors/files": ("connectors", "contract registry s3"),
    "connectors/mysql": ("connectors", "mysql registry"),
    "connectors/postgres": ("connectors", "postgres registry"),
    "connectors/sql": ("connectors", "history reader registry replication schema_evolution schemaless sql_query sqlite"),
    "connectors/warehouses": ("connectors", "clickhouse registry"),
    "connectors/web": ("connectors", "http http_source registry sse websocket"),
    "copy": ("node", "copy verify"),
    "docs": ("node", "reference"),
    "host": ("node", "client copy dead_letters reference shutdown"),
    "lib/model": ("api", "rest"),
    "platform": ("node", "cluster history jobs operations platform released"),
    "tests/behavior": ("node", "released"),
    "tests/released": ("node", "released"),
    "tests/values": ("node", "values"),
}


@dataclass
class TestSelection:
    """Packages to test in full, and test modules of other packages, all by package directory."""

    packages: set[str]
    modules: dict[str, set[str]] = field(default_factory=dict)

    def servers(self) -> list[str]:
        return sorted({task for package in self.packages for task in SERVERS.get(package, "").split()})


def changed_files(commit: str) -> list[PurePath]:
    """Returns the files that differ from a commit, including untracked ones."""
    tracked = ["git", "diff", "--name-only", "--no-renames", "-z", commit, "--"]
    untracked = ["git", "ls-files", "--others", "--exclude-standard", "-z"]
    names = "".join(subprocess.check_output(command, cwd=ROOT, text=True) for command in (tracked, untracked))
    return [PurePath(name) for name in names.split("\0") if name]


def select_tests(files: list[PurePath], package_directories: Collection[str]) -> TestSelection:
    # The root package has the architecture tests, which any file can break.
    selection = TestSelection({"."})

    for file in files:
        parents = [str(parent) for parent in file.parents]
        selection.packages.add(next(parent for parent in parents if parent in package_directories))
        for parent in TESTED_ELSEWHERE.keys() & parents:
            package, modules = TESTED_ELSEWHERE[parent]
            selection.modules.setdefault(package, set()).update(modules.split())
    return selection
