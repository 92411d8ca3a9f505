"""Independent clients of the databases and files that the sinks write."""

import http.client
import importlib
import json
import os
import re
import sqlite3
import uuid
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from decimal import Decimal
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from meaning import DAY, Kind, Value
from table import (
    CLICKHOUSE_COLUMNS,
    MYSQL_COLUMNS,
    POSTGRES_COLUMNS,
    SQLITE_COLUMNS,
    ColumnType,
    kind_of,
)

# The S3 client must not look for a cloud's metadata service.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

bson = importlib.import_module("bson")
pg8000 = importlib.import_module("pg8000.native")
pyarrow_fs = importlib.import_module("pyarrow.fs")
parquet = importlib.import_module("pyarrow.parquet")
pymongo = importlib.import_module("pymongo")
pymysql = importlib.import_module("pymysql")

Json = dict[str, Any]
# A row's ID, and those of its values that are not NULL.
StoredRow = tuple[int, dict[str, Value]]
# A row's ID, the name and type of a column, and a text to write to it.
ForcedValue = tuple[int, str, str, str]


class Target(ABC):
    """An empty database of its own, called `name`, on the server at `url`."""

    columns: Sequence[ColumnType] = ()

    def __init__(self, url: str, name: str, directory: Path) -> None:
        self.url = urlsplit(url)
        self.name = name
        self.directory = directory
        self.connect()

    @abstractmethod
    def connect(self) -> None: ...

    @abstractmethod
    def sink(self, is_cdc: bool) -> Json: ...

    @abstractmethod
    def read(self, table: str) -> Iterator[StoredRow]:
        """Yields nothing if the table does not exist."""

    def has_row(self, table: str, row_id: int) -> bool:
        return any(found == row_id for found, _ in self.read(table))


class SqlTarget(Target):
    @abstractmethod
    def sql(self, statement: str) -> list[Any]: ...

    @abstractmethod
    def force(self, table: str, values: list[ForcedValue]) -> None:
        """Writes rows as a careless client would: the database converts, rounds and cuts as it likes."""

    def create(self, table: str, columns: dict[str, str], is_cdc: bool) -> None:
        definitions = ", ".join(f"{name} {type_name}" for name, type_name in columns.items())
        self.sql(f"CREATE TABLE {table} (id bigint PRIMARY KEY, {definitions})")

    def has_row(self, table: str, row_id: int) -> bool:
        try:
            return bool(self.sql(f"SELECT 1 FROM {table} WHERE id = {row_id}"))
        except (AssertionError, pg8000.DatabaseError, pymysql.DatabaseError, sqlite3.OperationalError):
            # The sink has yet to create the table.
            return False

    def address(self) -> str:
        return self.url._replace(path=f"/{self.name}").geturl()

    def select(self, table: str, columns: list[tuple[str, Kind, str]]) -> Iterator[StoredRow]:
        """Reads columns, each given as its name, its kind and an expression for its text."""
        if not columns:
            return
        expressions = ", ".join(expression.format(name) for name, _, expression in columns)
        for row_id, *texts in self.sql(f"SELECT id, {expressions} FROM {table}"):
            pairs = zip(columns, texts, strict=True)
            yield int(row_id), {name: Value(kind, text) for (name, kind, _), text in pairs if text is not None}


def quoted(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


class Postgres(SqlTarget):
    columns = POSTGRES_COLUMNS

    def connect(self) -> None:
        url = self.url
        login = {"user": url.username, "password": url.password, "host": url.hostname, "port": url.port}
        with pg8000.Connection(database="postgres", ssl_context=False, **login) as server:
            server.run(f"CREATE DATABASE {self.name}")
        self.client = pg8000.Connection(database=self.name, ssl_context=False, **login)
        self.sql("""
            SET timezone = 'UTC';
            CREATE PROCEDURE attempt(statement text) LANGUAGE plpgsql
            AS 'BEGIN EXECUTE statement; EXCEPTION WHEN data_exception THEN END'
        """)

    def sql(self, statement: str) -> list[Any]:
        return list(self.client.run(statement) or [])

    def sink(self, is_cdc: bool) -> Json:
        return {"type": "postgres", "config": {"connection_string": self.address(), "table": "{table}"}}

    def read(self, table: str) -> Iterator[StoredRow]:
        texts = {Kind.BYTES: "encode({}, 'hex')", Kind.ARRAY: "to_json({})::text", Kind.NUMBER: "{}::numeric::text"}
        types = self.sql(f"""
            SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute
            WHERE attrelid = to_regclass('{table}') AND attname LIKE 'field%'
        """)
        return self.select(table, [(name, kind_of(of), texts.get(kind_of(of), "{}::text")) for name, of in types])

    def force(self, table: str, values: list[ForcedValue]) -> None:
        inserts = (
            f"INSERT INTO {table} (id, {name}) VALUES ({row_id}, {quoted(text)}::{type_name})"
            for row_id, name, type_name, text in values
        )
        self.sql(";".join(f"CALL attempt({quoted(insert)})" for insert in inserts))


class Mysql(SqlTarget):
    columns = MYSQL_COLUMNS

    def connect(self) -> None:
        self.client = pymysql.connect(
            host=self.url.hostname,
            port=self.url.port,
            user=self.url.username,
            password=self.url.password or "",
            autocommit=True,
            client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS,
        )
        self.sql(f"CREATE DATABASE {self.name} CHARACTER SET utf8mb4; USE {self.name}")
        self.sql("SET time_zone = '+00:00', sql_mode = 'NO_BACKSLASH_ESCAPES'")

    def sql(self, statement: str) -> list[Any]:
        with self.client.cursor() as cursor:
            cursor.execute(statement)
            return list(cursor.fetchall())

    def sink(self, is_cdc: bool) -> Json:
        return {"type": "mysql", "config": {"connection_string": self.address(), "table": "{table}"}}

    def read(self, table: str) -> Iterator[StoredRow]:
        # MySQL prints only six digits of a `float`.
        texts = {Kind.BYTES: "lower(hex({}))", Kind.SINGLE: "concat({} + 0e0)"}
        types = self.sql(f"""
            SELECT column_name, column_type FROM information_schema.columns
            WHERE table_schema = '{self.name}' AND table_name = '{table}' AND column_name LIKE 'field%'
        """)
        return self.select(table, [(name, kind_of(of), texts.get(kind_of(of), "concat({})")) for name, of in types])

    def force(self, table: str, values: list[ForcedValue]) -> None:
        inserts = "".join(
            f"INSERT IGNORE INTO {table} (id, {name}) VALUES ({row_id}, {quoted(text)});"
            for row_id, name, type_name, text in values
            if type_name != "json"
        )
        self.sql(f"BEGIN; {inserts} COMMIT")


class Sqlite(SqlTarget):
    columns = SQLITE_COLUMNS

    def connect(self) -> None:
        self.path = self.directory / "copy.db"
        self.client = sqlite3.connect(self.path, isolation_level=None, timeout=60)
        self.client.executescript("PRAGMA journal_mode = WAL")

    def sql(self, statement: str) -> list[Any]:
        return self.client.execute(statement).fetchall()

    def sink(self, is_cdc: bool) -> Json:
        return {"type": "sqlite", "config": {"path": str(self.path)}}

    def read(self, table: str) -> Iterator[StoredRow]:
        if self.sql(f"SELECT 1 FROM sqlite_master WHERE name = '{table}'"):
            rows = self.client.execute(f"SELECT * FROM {table}")
            names = [column[0] for column in rows.description]
            yield from (stored_row(dict(zip(names, row, strict=True))) for row in rows.fetchall())

    def force(self, table: str, values: list[ForcedValue]) -> None:
        for row_id, name, _, text in values:
            self.sql(f"INSERT INTO {table} (id, {name}) VALUES ({row_id}, {quoted(text)})")


class ClickHouse(SqlTarget):
    columns = CLICKHOUSE_COLUMNS

    def connect(self) -> None:
        self.is_versioned = False
        self.sql(f"CREATE DATABASE {self.name}")

    def sql(self, statement: str) -> list[Any]:
        is_query = statement.startswith("SELECT")
        connection = http.client.HTTPConnection(self.url.netloc)
        connection.request("POST", "/", (statement + " FORMAT JSONCompactEachRow" * is_query).encode())
        response = connection.getresponse()
        body = response.read()
        connection.close()

        assert response.status == 200, body
        return [json.loads(line) for line in body.splitlines()]

    def sink(self, is_cdc: bool) -> Json:
        self.is_versioned = is_cdc
        config = {"url": self.url.geturl(), "database": self.name}
        return {"type": "clickhouse", "config": config, "batch": {"wait": "100ms"}}

    def create(self, table: str, columns: dict[str, str], is_cdc: bool) -> None:
        definitions = ", ".join(f"{name} Nullable({type_name})" for name, type_name in columns.items())
        versions = ", version UInt128, deleted UInt8" if is_cdc else ""
        engine = "ReplacingMergeTree(version, deleted)" if is_cdc else "MergeTree"
        self.sql(f"CREATE TABLE {self.name}.{table} (id Int64, {definitions}{versions}) ENGINE {engine} ORDER BY id")

    def has_row(self, table: str, row_id: int) -> bool:
        return super().has_row(f"{self.name}.{table}", row_id)

    def read(self, table: str) -> Iterator[StoredRow]:
        columns = []
        condition = f"database = '{self.name}' AND table = '{table}' AND name LIKE 'field%'"
        for name, type_name in self.sql(f"SELECT name, type FROM system.columns WHERE {condition}"):
            kind = kind_of(type_name.removeprefix("Nullable("))
            columns.append((name, kind, "lower(hex({}))" if kind == Kind.BYTES else "toString({})"))
        return self.select(f"{self.name}.{table}" + " FINAL" * self.is_versioned, columns)

    def force(self, table: str, values: list[ForcedValue]) -> None:
        types = {name: type_name for _, name, type_name, _ in values if not type_name.startswith("Enum")}
        rows = ", ".join(f"({row_id}, '{name}', '{text.encode().hex()}')" for row_id, name, _, text in values)
        casts = [f"if(c2 = '{name}', accurateCastOrNull(unhex(c3), {quoted(of)}), NULL)" for name, of in types.items()]
        names = ", ".join(["id", *types])
        self.sql(f"INSERT INTO {self.name}.{table} ({names}) SELECT {', '.join(['c1', *casts])} FROM values({rows})")


class Mongodb(Target):
    def connect(self) -> None:
        client = pymongo.MongoClient(self.url.geturl(), datetime_conversion="DATETIME_MS", uuidRepresentation="standard")
        self.database = client[self.name]

    def sink(self, is_cdc: bool) -> Json:
        key = {} if is_cdc else {"id": "{payload.id}"}
        return {"type": "mongodb", "config": {"uri": self.url.geturl(), "database": self.name, **key}}

    def read(self, table: str) -> Iterator[StoredRow]:
        return (stored_row({"id": found["_id"], **found}) for found in self.database[table].find())


class Parquet(Target):
    """Objects in S3. The URL has the keys and the bucket."""

    def connect(self) -> None:
        self.endpoint = f"http://{self.url.hostname}:{self.url.port}"
        self.bucket = self.url.path.strip("/")
        self.login = {"access_key": self.url.username, "secret_key": self.url.password, "region": "us-east-1"}
        self.files = pyarrow_fs.S3FileSystem(endpoint_override=self.endpoint, **self.login)

    def sink(self, is_cdc: bool) -> Json:
        place = {"endpoint": self.endpoint, "bucket": self.bucket, "key_prefix": self.name + "/{table}/"}
        return {"type": "s3", "config": {"format": "parquet", "object_age_ms": 100, **place, **self.login}}

    def read(self, table: str) -> Iterator[StoredRow]:
        selector = pyarrow_fs.FileSelector(f"{self.bucket}/{self.name}/{table}", allow_not_found=True)
        for file in self.files.get_file_info(selector):
            content = parquet.ParquetFile(self.files.open_input_file(file.path), arrow_extensions_enabled=True).read()
            columns = [arrow_values(column) for column in content.columns]
            for row in zip(*columns, strict=True):
                yield stored_row(dict(zip(content.column_names, row, strict=True)))


def arrow_values(column: Any) -> list[Any]:
    if "json" in str(column.type):
        return [text and Value(Kind.JSON, text) for text in column.to_pylist()]
    unit = re.match(r"(?:date32|timestamp)\[(\w+)", str(column.type))
    if not unit:
        return list(column.to_pylist())

    # Python's dates lack the range. The largest value stands for infinity.
    bits = column.type.bit_width
    seconds = Decimal({"day": str(DAY), "ms": "1e-3", "us": "1e-6", "ns": "1e-9"}[unit[1]])
    return [
        None if ticks is None else Value(Kind.MOMENT, "infinity" if ticks == 2 ** (bits - 1) - 1 else f"@{ticks * seconds}")
        for ticks in column.cast(f"int{bits}").to_pylist()
    ]


def stored_row(row: Json) -> StoredRow:
    return int(row["id"]), {name: to_value(item) for name, item in row.items() if item is not None}


def to_value(item: Any) -> Value:
    match item:
        case Value():
            return item
        case bool():
            return Value(Kind.BOOLEAN, json.dumps(item))
        case int() | Decimal() | bson.Decimal128():
            return Value(Kind.NUMBER, str(item))
        case float():
            return Value(Kind.DOUBLE, repr(item))
        case str():
            return Value(Kind.TEXT, item)
        case bytes():
            return Value(Kind.BYTES, item.hex())
        case uuid.UUID():
            return Value(Kind.UUID, str(item))
        case bson.DatetimeMS():
            return Value(Kind.MOMENT, f"@{int(item)}e-3")

    # The `json` module writes decimals only as strings, so their quotes are removed afterward.
    marked = json.dumps(item, default=lambda number: f"<{number}>")
    return Value(Kind.JSON, re.sub(r'"<(.*?)>"', r"\1", marked))


TARGETS: dict[str, type[Target]] = {
    "postgres": Postgres,
    "mysql": Mysql,
    "sqlite": Sqlite,
    "clickhouse": ClickHouse,
    "mongodb": Mongodb,
    "parquet": Parquet,
}
