"""The ways in which values reach Hermod: CDC, typed CSV files and a webhook."""

import http.client
import json
import re
from abc import ABC, abstractmethod
from dataclasses import dataclass
from pathlib import Path

from meaning import JSON_NUMBER, NUMERIC, Kind, Value
from table import SourceType
from targets import Json, Mysql, Postgres, quoted


@dataclass(frozen=True)
class Row:
    """A row has at most one value, so that a refusal concerns nothing else."""

    id: int
    field: str
    value: Value | None
    is_update: bool = False


class Source(ABC):
    def __init__(self) -> None:
        # The type of each field of each table.
        self.tables: dict[str, dict[str, str]] = {}

    @abstractmethod
    def type_name(self, source_type: SourceType) -> str | None:
        """Returns `None` if the source lacks the type."""

    @abstractmethod
    def connectors(self) -> list[Json]: ...

    @abstractmethod
    def write(self, table: str, rows: list[Row]) -> None: ...

    def create(self, table: str, fields: dict[str, str]) -> None:
        self.tables[table] = fields

    def as_sent(self, value: Value) -> Value:
        """Returns what the source can express of a value."""
        return value


class Cdc(Source):
    def __init__(self, database: Postgres | Mysql) -> None:
        super().__init__()
        self.database = database
        self.is_postgres = isinstance(database, Postgres)

    def type_name(self, source_type: SourceType) -> str | None:
        return source_type.postgres if self.is_postgres else source_type.mysql

    def create(self, table: str, fields: dict[str, str]) -> None:
        super().create(table, fields)
        self.database.create(table, fields, is_cdc=True)

    def connectors(self) -> list[Json]:
        config = {"connection_string": self.database.address(), "tables": list(self.tables)}
        return [{"type": "postgres_cdc" if self.is_postgres else "mysql_cdc", "config": config}]

    def write(self, table: str, rows: list[Row]) -> None:
        statements = "".join(
            f"UPDATE {table} SET {row.field} = {self.literal(table, row)} WHERE id = {row.id};"
            if row.is_update
            else f"INSERT INTO {table} (id, {row.field}) VALUES ({row.id}, {self.literal(table, row)});"
            for row in rows
        )
        self.database.sql(f"BEGIN; {statements} COMMIT")

    def literal(self, table: str, row: Row) -> str:
        value = row.value
        if value is None:
            return "NULL"
        if value.kind == Kind.BYTES:
            return f"'\\x{value.text}'" if self.is_postgres else f"x'{value.text}'"
        if self.tables[table][row.field].endswith("[]"):
            return quoted(value.text.replace("[", "{").replace("]", "}"))
        return quoted(value.text)


class CsvFiles(Source):
    """One growing file for each table. A row updates an earlier one that has its ID."""

    def __init__(self, directory: Path) -> None:
        super().__init__()
        self.directory = directory

    def type_name(self, source_type: SourceType) -> str | None:
        return source_type.file

    def create(self, table: str, fields: dict[str, str]) -> None:
        super().create(table, fields)
        (self.directory / f"{table}.csv").write_text(",".join(["id", *fields]) + "\n")

    def connectors(self) -> list[Json]:
        dialect = {"delimiter": ",", "quote": "double", "header_line": 1, "encoding": "utf-8", "decimal_comma": False}
        shared = {"format": "csv", "infer_types": True, "null_if_empty": True, "line_end": "lf", **dialect}
        configs = (
            {"local_path": str(self.directory / f"{table}.csv"), "column_types": fields}
            for table, fields in self.tables.items()
        )
        return [{"type": "file", "config": {**shared, **config}} for config in configs]

    def write(self, table: str, rows: list[Row]) -> None:
        with (self.directory / f"{table}.csv").open("a", encoding="utf-8") as file:
            for row in rows:
                text = '"' + row.value.text.replace('"', '""') + '"' if row.value else ""
                file.write(",".join([str(row.id), *(text * (field == row.field) for field in self.tables[table])]) + "\n")


class Webhook(Source):
    """JSON without column types. A row updates an earlier one that has its ID."""

    port = 0

    def type_name(self, source_type: SourceType) -> str | None:
        return None if source_type.kind == Kind.BYTES else "any"

    def as_sent(self, value: Value) -> Value:
        if value.kind in (Kind.BOOLEAN, Kind.JSON):
            return value
        is_number = value.kind in NUMERIC and re.fullmatch(JSON_NUMBER, value.text)
        return Value(Kind.NUMBER if is_number else Kind.TEXT, value.text)

    def connectors(self) -> list[Json]:
        return [{"type": "webhook", "config": {"path": path}, "decode": {"format": "json_lines"}} for path in self.tables]

    def write(self, table: str, rows: list[Row]) -> None:
        lines = []
        for row in rows:
            value = row.value or Value(Kind.JSON, "null")
            text = json.dumps(value.text) if value.kind == Kind.TEXT else value.text
            members = ", ".join(f'"{field}": {text if field == row.field else "null"}' for field in self.tables[table])
            lines.append(f'{{"id": {row.id}, {members}}}\n')

        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        connection.request("POST", f"/api/webhooks/{table}", "".join(lines).encode())
        response = connection.getresponse()
        assert response.status in (200, 202), response.read()
        connection.close()
