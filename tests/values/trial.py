"""Sends the table from one source to one target, and judges each of its cells."""

import base64
import itertools
import re
import uuid
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from meaning import NUMERIC, TEXTUAL, Kind, Value, is_rounded, is_same
from sources import Cdc, CsvFiles, Row, Source, Webhook
from table import CREATED, SOURCE_TYPES, ColumnType, SourceType, kind_of
from targets import TARGETS, Mongodb, Mysql, Parquet, Postgres, SqlTarget
from workflow import Node

# A refusal can make a SQL sink write the rest of its batch again, so batches and transactions are small.
BATCH_ROWS = 16
TABLE_FIELDS = 28

# `short` sends every value to the related columns, and the operations take turns. `long` adds one value
# of each type for every other column. `exhaustive` has every value, column and operation.
DEPTHS = ("short", "long", "exhaustive")

# The sink's options in each mode. Except with `created`, a SQL target has its tables beforehand.
MODES = {
    "fixed": {"on_schema_change": "ignore"},
    "widened": {},
    "created": {},
    "set_null": {"on_schema_change": "ignore", "on_unsupported_value": "set_null"},
    "coerce": {"on_schema_change": "ignore", "on_unsupported_value": "coerce"},
}


@dataclass
class Cell:
    """One value on its way into one column."""

    row: Row
    source_type: SourceType
    value: Value
    column: ColumnType
    operation: str
    outcome: str = ""
    detail: str = ""
    fault: str = ""
    verify_fault: str = ""

    def plainly_fits(self) -> bool:
        if self.column == CREATED:
            return self.value.text in self.source_type.ordinary
        return self.column.holds(self.value) or (
            kind_of(self.column.name) == self.source_type.kind in (Kind.MOMENT, Kind.TIME, Kind.UUID)
            and self.column.holds(Value(self.source_type.kind, self.value.text))
        )


def is_related(source_type: SourceType, column: ColumnType) -> bool:
    """Returns whether the edges of a type are likely to matter to a column."""
    kind = kind_of(column.name)
    if source_type.name == "notation":
        return kind in (Kind.MOMENT, Kind.TIME, Kind.UUID, Kind.JSON)
    own = Kind.NUMBER if source_type.name == "digits" else source_type.kind
    families = (NUMERIC, (*TEXTUAL, Kind.BYTES), (Kind.JSON, Kind.ARRAY), (own,))
    return any(own in family and kind in family for family in families)


def has_retyped_elements(sent: Value, stored: Value | None) -> bool:
    """`hermod verify` compares arrays as JSON, in which `["7"]` is not `[7]`."""
    return stored is not None and stored.kind == Kind.ARRAY and ('"' in sent.text) != ('"' in stored.text)


class Trial:
    def __init__(self, route: str, binary: Path, urls: dict[str, str], directory: Path, depth: str) -> None:
        source, target, self.mode = route.split("/")
        name = f"values_{uuid.uuid4().hex[:12]}"
        self.replaces = "on_unsupported_value" in MODES[self.mode]
        self.ids = itertools.count(1)
        self.target = TARGETS[target](urls.get(target, ""), name, directory)

        self.source: Source
        if source in ("postgres", "mysql"):
            self.source = Cdc((Postgres if source == "postgres" else Mysql)(urls[source], f"{name}_in", directory))
        else:
            self.source = CsvFiles(directory) if source == "file" else Webhook()
        self.is_cdc = isinstance(self.source, Cdc)

        columns = [CREATED] if self.mode == "created" else self.target.columns or [CREATED]
        self.tables: dict[str, list[Cell]] = {}
        # The number of the field that leads from a type of the source to a column.
        self.fields: dict[tuple[str, ColumnType], int] = {}
        for source_type, (position, column) in itertools.product(SOURCE_TYPES, enumerate(columns)):
            self.add_cells(source_type, column, position, depth)
        self.create_tables()

        sink = self.target.sink(self.is_cdc)
        sink["config"] |= MODES[self.mode]
        if self.target.columns:
            sink.setdefault("batch", {"messages": BATCH_ROWS})
        else:
            sink["config"].pop("on_schema_change", None)
        self.node = Node(binary, directory, name, self.source.connectors(), sink)

    def add_cells(self, source_type: SourceType, column: ColumnType, position: int, depth: str) -> None:
        type_name = self.source.type_name(source_type)
        is_whole = depth == "exhaustive" or column == CREATED
        texts = source_type.ordinary + source_type.rare
        if not is_whole and not is_related(source_type, column):
            # Each further pair of types costs a typed source a field, and so more tables.
            texts = texts[:1] if depth == "long" or isinstance(self.source, Webhook) else ()
        if not type_name or not texts:
            return

        number = self.fields.setdefault((type_name, column), len(self.fields))
        table, field = divmod(number, TABLE_FIELDS)
        cells = self.tables.setdefault(f"table_{table}", [])
        operations = ["insert", "update"] + ["snapshot"] * self.is_cdc
        for turn, text in enumerate(texts, position):
            value = self.source.as_sent(Value(source_type.kind, text))
            for operation in operations if is_whole else [operations[turn % len(operations)]]:
                row = Row(next(self.ids), f"field_{field:02}", value, is_update=operation == "update")
                cells.append(Cell(row, source_type, value, column, operation))

    def create_tables(self) -> None:
        for table, cells in self.tables.items():
            self.source.create(table, {cell.row.field: str(self.source.type_name(cell.source_type)) for cell in cells})
            if isinstance(self.target, SqlTarget) and self.mode != "created":
                self.target.create(table, {cell.row.field: cell.column.name for cell in cells}, self.is_cdc)

    def run(self) -> list[Cell]:
        self.deliver()

        refusals = self.node.refusals()
        for table, cells in self.tables.items():
            rows = self.read(table)
            for cell in cells:
                self.judge(cell, rows.get(cell.row.id), refusals.get(cell.row.id))

        if self.is_cdc and not isinstance(self.target, Parquet):
            self.check_verify()
        return [cell for cells in self.tables.values() for cell in cells]

    def deliver(self) -> None:
        """Writes the rows that are to be updated or snapshotted and, once they have arrived, the changes."""
        first: dict[str, list[Row]] = {}
        second: dict[str, list[Row]] = {}
        for table, cells in self.tables.items():
            first[table] = [Row(cell.row.id, cell.row.field, None) for cell in cells if cell.row.is_update]
            first[table] += [cell.row for cell in cells if cell.operation == "snapshot"]
            second[table] = [cell.row for cell in cells if cell.operation != "snapshot"]

        if isinstance(self.source, Webhook):
            with self.node.running():
                self.node.wait_for(self.node.port)
                self.source.port = self.node.port()
                self.wait_for(self.send(first))
                self.wait_for(self.send(second))
            return

        # A file's types are inferred when the workflow starts.
        for rows in (first, second):
            markers = self.send(rows)
            with self.node.running():
                self.wait_for(markers)

    def send(self, tables: dict[str, list[Row]]) -> dict[str, int]:
        """Ends each table's rows with an empty one, and returns the IDs of those."""
        markers = {table: next(self.ids) for table in tables}
        for table, rows in tables.items():
            rows.append(Row(markers[table], "field_00", None))
            for start in range(0, len(rows), BATCH_ROWS):
                self.source.write(table, rows[start : start + BATCH_ROWS])
        return markers

    def wait_for(self, markers: dict[str, int]) -> None:
        for table, marker in markers.items():
            self.node.wait_for(partial(self.target.has_row, table, marker))

    def read(self, table: str) -> dict[int, dict[str, Value]]:
        # A target that only appends has an updated row twice, once without its value.
        rows: dict[int, dict[str, Value]] = {}
        for row_id, values in self.target.read(table):
            rows.setdefault(row_id, {}).update(values)
        return rows

    def judge(self, cell: Cell, row: dict[str, Value] | None, refusal: str | None) -> None:
        stored = (row or {}).get(cell.row.field)
        cell.detail = refusal or str(stored)

        if refusal and not stored:
            cell.outcome = "refused"
        elif refusal or row is None:
            cell.outcome = cell.fault = "refused but written" if refusal else "lost"
        elif stored and is_same(cell.value, stored):
            cell.outcome = "exact"
        elif self.may_replace(cell, stored):
            cell.outcome = "replaced"
        else:
            cell.outcome = cell.fault = "changed"

        if cell.outcome in ("refused", "replaced") and cell.plainly_fits():
            cell.fault = f"{cell.outcome} although it fits"
        elif refusal and cell.row.field not in refusal:
            cell.fault = "refused without the field's name"
        # Only the server knows which texts are amounts in its locale.
        elif refusal and self.replaces and (cell.column.name != "money" or cell.value.kind in NUMERIC):
            cell.fault = "refused instead of replaced"

    def may_replace(self, cell: Cell, stored: Value | None) -> bool:
        """Source: the manual, "Values that a column cannot hold"."""
        if stored is None:
            return self.replaces

        sent = cell.value
        is_untyped = isinstance(self.source, Webhook)
        if self.mode == "coerce":
            if is_untyped and stored.kind in (*NUMERIC, Kind.ARRAY):
                sent = Value(sent.kind, re.sub(r"^\+|(?<![\d.])0+(?=\d)", "", sent.text.strip()))
            return is_same(sent, stored) or is_rounded(sent, stored, cell.column.step)

        rounds_times = is_untyped or (isinstance(self.target, Mongodb) and not self.replaces)
        return rounds_times and stored.kind in (Kind.MOMENT, Kind.TIME) and is_rounded(sent, stored, cell.column.step)

    def check_verify(self) -> None:
        """Requires `hermod verify` to report exactly the rows that differ."""
        for table, cells in self.tables.items():
            self.force_refused(table, cells)
        verification = self.node.command("verify", "workflow.json")
        reports = {report["table"].split(".")[-1]: report for report in verification["tables"]}

        for table, cells in self.tables.items():
            report = reports[table]
            assert report["outcome"] in ("equal", "different") and "message" not in report, report
            differing = {int(difference["key"]["id"]) for difference in report["differences"]}
            unchecked = {column["column"] for column in report["unchecked_columns"]}
            rows = self.read(table)

            for cell in cells:
                stored = rows.get(cell.row.id, {}).get(cell.row.field)
                is_chosen = cell.outcome == "replaced" and self.replaces
                if cell.row.field in unchecked:
                    cell.verify_fault = "verify skips the column" if cell.plainly_fits() else ""
                elif cell.row.id in differing:
                    is_right = (cell.outcome == "exact" or is_chosen) and not has_retyped_elements(cell.value, stored)
                    cell.verify_fault = f"verify calls it different: {stored}" if is_right else ""
                elif not is_chosen and not (stored and is_same(cell.value, stored)):
                    cell.verify_fault = f"verify calls it equal: {stored}"

    def force_refused(self, table: str, cells: list[Cell]) -> None:
        """Writes the refused rows past Hermod, because a correct sink leaves no changed value to find."""
        values = []
        for cell in cells:
            text = cell.value.text
            if cell.value.kind == Kind.BYTES:
                text = base64.b64encode(bytes.fromhex(text)).decode()
            if cell.outcome == "refused" and not cell.row.is_update and "\0" not in text:
                values.append((cell.row.id, cell.row.field, cell.column.name, text))

        if values and isinstance(self.target, SqlTarget) and self.mode == "fixed":
            self.target.force(table, values)
