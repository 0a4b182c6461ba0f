"""What the table formats of the lake model test share. A row is [id, p, v, at], with at in Unix seconds."""

import datetime
import glob
import os
import shutil
import sys
from typing import Any

import duckdb
import pyarrow as pa

Row = list[Any]

duck = duckdb.connect(config={"threads": "1"})
for extension in ["avro", "httpfs", "iceberg", "delta"]:
    pattern = f"lib/python3*/site-packages/duckdb_extension_{extension}/extensions/*/{extension}.duckdb_extension"
    duck.load_extension(glob.glob(os.path.join(sys.prefix, pattern))[0])
duck.execute("SET enable_external_file_cache = false")  # A recreated table has new files under old names.


class Skipped(Exception):
    """The operation does not apply to the table as it is."""


def to_arrow(rows: list[Row], schema: pa.Schema) -> pa.Table:
    """Returns the rows with NULL in the columns that were added later."""
    values = [[*row[:3], datetime.datetime.fromtimestamp(row[3], datetime.UTC)] for row in rows]
    return pa.Table.from_pylist([dict(zip(schema.names, row)) for row in values], schema)


def from_arrow(table: pa.Table) -> list[Row]:
    return [[n, p, v, int(at.timestamp())] for n, p, v, at in zip(*(column.to_pylist() for column in table.columns[:4]))]


def by_duckdb(scan: str) -> list[Row]:
    return [list(row) for row in duck.execute(f"SELECT #1, #2, #3, epoch(#4)::bigint FROM {scan}").fetchall()]


class Table:
    """A table in a directory of its own."""

    conflicts: tuple[type[Exception], ...] = ()

    def __init__(self, directory: str) -> None:
        self.directory = directory
        self.path = directory + "/lake"

    def describe(self) -> dict[str, Any]:
        raise NotImplementedError

    def has_expired(self, described: dict[str, Any]) -> bool:
        """Reports whether the running writer has expired the version that was current in a description."""
        return False

    def remove_files(self) -> None:
        os.rename(self.path, self.path + ".dropped")
        shutil.rmtree(self.path + ".dropped")

    def back_up(self) -> None:
        shutil.rmtree(self.path + ".backup", ignore_errors=True)
        shutil.copytree(self.path, self.path + ".backup", ignore=shutil.ignore_patterns(".*"))

    def restore_backup(self) -> None:
        self.remove_files()
        os.rename(self.path + ".backup", self.path)
