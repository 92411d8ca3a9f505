"""Scenarios for an empty string in a field that otherwise has dates, times, numbers or booleans."""

import sqlite3
from collections.abc import Callable
from contextlib import closing

from sandbox import Sandbox

RECORDS = [
    '{"id":1,"shipped":"2026-01-05","seen":"2026-01-05T10:00:00Z","total":9.5,"paid":true,"items":3}',
    '{"id":2,"shipped":"","seen":"","total":"","paid":"","items":""}',
    '{"id":3,"shipped":"2026-01-06","seen":null,"total":120.25,"paid":false,"items":null}',
]
CELLS = 'id,shipped,seen,total,paid,items\n1,2026-01-05,2026-01-05T10:00:00Z,9.5,true,3\n2,"","","","",""\n'
PREPARED = """CREATE TABLE {} (
    id integer PRIMARY KEY, shipped text NOT NULL, seen text, total varchar(9) NOT NULL, paid text NOT NULL, items integer
);"""
# Each file has the name of its table.
FILES = {"lines.ndjson": "\n".join(RECORDS), "list.json": f"[{','.join(RECORDS)}]", "cells.csv": CELLS}
TABLES = "".join(PREPARED.format(table) for table in ["lines", "list", "cells", "nulls"])


def copy_files(box: Sandbox, target: str) -> None:
    for name, content in FILES.items():
        box.write(name, content)
        box.command(name, f"copy {name} {target}")
    box.command("null_values", f"""copy lines.ndjson {target} --into nulls --from-option 'null_values=[""]'""")


def empty_strings_into_prepared_sqlite(box: Sandbox) -> None:
    with closing(sqlite3.connect(box.directory / "shop.db")) as database:
        database.executescript(TABLES)
        copy_files(box, "shop.db")

        for table in ["lines", "list", "cells", "nulls"]:
            observe_prepared_sqlite(box, database, table, table)


def observe_prepared_sqlite(box: Sandbox, database: sqlite3.Connection, table: str, label: str) -> None:
    required = database.execute('SELECT name FROM pragma_table_info(?) WHERE "notnull"', [table])
    rows = database.execute(f"SELECT * FROM {table} ORDER BY id")
    box.observe(label, {"not null": [name for (name,) in required], "values": [repr(row) for row in rows]})


def observe_prepared(box: Sandbox, sql: Callable[[str], str], table: str) -> None:
    required = f"SELECT attname FROM pg_attribute WHERE attrelid = '{table}'::regclass AND attnum > 1 AND attnotnull ORDER BY attnum"
    box.observe(table, {"not null": sql(required).split(), "values": sql(f"SELECT t FROM {table} t ORDER BY id").splitlines()})


def empty_strings_into_prepared_postgres(box: Sandbox) -> None:
    target = box.database("TARGET", TABLES)
    copy_files(box, "$TARGET")
    for table in ["lines", "list", "cells", "nulls"]:
        observe_prepared(box, target.sql, table)


def blank_cells_into_prepared_tables(box: Sandbox) -> None:
    tables = "".join(PREPARED.format(table) for table in ["blank", "explicit"])
    target = box.database("TARGET", tables)
    with closing(sqlite3.connect(box.directory / "shop.db")) as database:
        database.executescript(tables)

    box.write("blank.csv", CELLS.replace('""', "").replace("true", "paid in full"))
    for url in ["$TARGET", "shop.db"]:
        box.command(url, f"copy blank.csv {url}")
        box.command(f"{url} with NULL", f"copy blank.csv {url} --into explicit --from-option null_if_empty=true")

    with closing(sqlite3.connect(box.directory / "shop.db")) as database:
        for table in ["blank", "explicit"]:
            observe_prepared(box, target.sql, table)
            observe_prepared_sqlite(box, database, table, f"{table} in SQLite")


def empty_strings_into_new_tables(box: Sandbox) -> None:
    target = box.database("TARGET")
    box.write("orders.ndjson", "\n".join(RECORDS))
    box.write("more.ndjson", "\n".join(RECORDS))
    box.command("PostgreSQL", "copy orders.ndjson $TARGET")
    box.observe_postgres("in PostgreSQL", target)
    box.command("SQLite", "copy orders.ndjson shop.db")
    box.command("append", "copy more.ndjson shop.db --into orders --append")
    box.observe_sqlite("in SQLite", "shop.db")
    box.command("Parquet", "copy orders.ndjson orders.parquet")
    box.command("from Parquet", "copy orders.parquet typed.ndjson")
    box.observe_file("typed.ndjson")


def empty_strings_from_a_workflow(box: Sandbox) -> None:
    target = box.database("TARGET", TABLES)
    sink = {"type": "postgres", "connection_string": "${env:TARGET}", "mapping": "auto"}
    for name, file_format in [("lines.ndjson", "ndjson"), ("cells.csv", "csv")]:
        table = name.partition(".")[0]
        source = {"type": "file", "local_path": name, "format": file_format, "mode": "once", "infer_types": True}
        box.write(name, FILES[name])
        box.write_workflow(source=source, sink={**sink, "id": table, "table": table})
        box.command(name, f"run workflow.yaml --data-dir {table}")
        observe_prepared(box, target.sql, table)


def empty_strings_from_a_webhook(box: Sandbox) -> None:
    target = box.database("TARGET", PREPARED.format("prepared").replace("items integer", "items text"))
    sink = {"type": "postgres", "connection_string": "${env:TARGET}", "mapping": "auto", "infer_columns": True}
    box.write_workflow(
        source={"type": "webhook", "path": "orders"},
        sinks=[{**sink, "id": table, "table": table} for table in ["prepared", "created"]],
    )
    with box.running() as node:
        for count, record in enumerate(RECORDS, 1):
            node.post("orders", record)
            target.wait_for_rows("prepared", count)
            target.wait_for_rows("created", count)
    box.observe_postgres("target", target)


SCENARIOS: dict[str, Callable[[Sandbox], None]] = {
    scenario.__name__: scenario
    for scenario in [
        empty_strings_into_prepared_sqlite,
        empty_strings_into_prepared_postgres,
        blank_cells_into_prepared_tables,
        empty_strings_into_new_tables,
        empty_strings_from_a_workflow,
        empty_strings_from_a_webhook,
    ]
}
