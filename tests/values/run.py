"""Runs one table of edge values into every typed sink (I12).

Each value must be read back with the same meaning, or be refused with its field's name, and
`hermod verify` must agree. A route is SOURCE/TARGET/MODE. The servers must be disposable: every
route leaves its databases and its replication slot behind.
"""

import argparse
import itertools
import json
import re
import sys
import tempfile
import time
import traceback
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from targets import TARGETS
from trial import DEPTHS, MODES, Cell, Trial

SOURCES = ("postgres", "mysql", "file", "webhook")
SHORT_ROUTES = r"postgres/(\w+/fixed|(mongodb|parquet)/created)|(file|webhook)/postgres/fixed"


def routes() -> list[str]:
    found = []
    for source, target, mode in itertools.product(SOURCES, TARGETS, MODES):
        if TARGETS[target].columns:
            is_possible = source != "webhook" or mode not in ("created", "widened")
        else:
            is_possible = mode not in ("fixed", "widened")
        if is_possible:
            found.append(f"{source}/{target}/{mode}")
    return found


def run(arguments: argparse.Namespace, route: str) -> bool:
    """Runs a route, prints its faults, and returns whether it has none."""
    started = time.monotonic()
    urls = dict(server.split("=", 1) for server in arguments.server)
    with tempfile.TemporaryDirectory() as directory:
        try:
            cells = Trial(route, arguments.binary.resolve(), urls, Path(directory), arguments.depth).run()
        except AssertionError:
            print(f"{route}: {traceback.format_exc()}", flush=True)
            return False

    file_name = route.replace("/", "-") + ".json"
    if arguments.baseline and (arguments.baseline / file_name).exists():
        baseline = json.loads((arguments.baseline / file_name).read_text())
        for cell in cells:
            if baseline.get(label(cell), [""])[0] == "exact" != cell.outcome:
                cell.fault = f"{cell.outcome}, but exact in the baseline"
    if arguments.record:
        outcomes = {label(cell): [cell.outcome, cell.detail, cell.fault, cell.verify_fault] for cell in cells}
        arguments.record.mkdir(exist_ok=True)
        (arguments.record / file_name).write_text(json.dumps(outcomes))

    faults = describe_faults(cells)
    counts = ", ".join(f"{count} {outcome}" for outcome, count in Counter(cell.outcome for cell in cells).items())
    print("\n  ".join([f"{route}: {counts} in {time.monotonic() - started:.0f} s", *faults]), flush=True)
    return not faults


def label(cell: Cell) -> str:
    return f"{cell.column.name} | {cell.source_type.name} | {cell.value.text[:50]!r} | {cell.operation}"


def describe_faults(cells: list[Cell]) -> list[str]:
    operations = defaultdict(list)
    for cell in cells:
        subject = f"{cell.source_type.name} {cell.value.text[:50]!r} into {cell.column.name}"
        if cell.fault:
            operations[f"{subject}: {cell.fault}: {cell.detail[:200]}"].append(cell.operation)
        if cell.verify_fault:
            operations[f"{subject}: {cell.verify_fault}"].append(cell.operation)
    return [f"{fault} ({', '.join(names)})" for fault, names in operations.items()]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--server", action="append", default=[], metavar="TARGET=URL")
    parser.add_argument("--depth", choices=DEPTHS, default="short")
    parser.add_argument("--routes", metavar="PATTERN", help="the routes to run")
    parser.add_argument("--record", type=Path, metavar="DIR", help="where to write the outcome of each cell")
    parser.add_argument("--baseline", type=Path, metavar="DIR", help="a record whose exact cells must still be exact")
    arguments = parser.parse_args()

    pattern = arguments.routes or (SHORT_ROUTES if arguments.depth == "short" else "")
    with ThreadPoolExecutor(6) as pool:
        results = list(pool.map(partial(run, arguments), [route for route in routes() if re.search(pattern, route)]))
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
