"""Writes a table of Iceberg and one of Delta Lake into a folder, each with a history: TestLakes reads them."""
import datetime as dt
import decimal
import sys

import deltalake
import pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.types import DoubleType, LongType, StringType

folder = sys.argv[1]


def rows(ids, wide=False):
    return pa.table({
        "id": pa.array(ids, pa.int64() if wide else pa.int32()),
        "day": pa.array([dt.date(2026, 5, 1 + i % 2) for i in ids]),
        "city": pa.array([None if i == 3 else f"c/{i % 2}" for i in ids], pa.string()),
        "price": pa.array([decimal.Decimal(i) / 4 for i in ids], pa.decimal128(9, 2)),
        "share": pa.array([i / 2 for i in ids], pa.float64() if wide else pa.float32()),
        "at": pa.array([dt.datetime(2026, 5, 1, i, tzinfo=dt.timezone.utc) for i in ids], pa.timestamp("us", "UTC")),
        "tags": pa.array([["a"] for _ in ids]),
    })


def noted(table):
    return table.append_column("note", pa.array(["new"] * len(table)))


catalog = SqlCatalog("c", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}")
catalog.create_namespace("n")
t = catalog.create_table("n.t", rows([1]).schema, location=f"file://{folder}/iceberg")
with t.update_spec() as spec:
    spec.add_identity("day")
t.append(rows([1, 2, 3, 4]))
first = t.current_snapshot().snapshot_id
t.delete("id == 2")
with t.update_schema() as schema:
    schema.update_column("id", LongType())
    schema.update_column("share", DoubleType())
    schema.add_column("note", StringType())
t.append(noted(rows([5], wide=True)))
with t.update_schema() as schema:
    schema.rename_column("city", "town")
with open(f"{folder}/iceberg.txt", "w") as out:
    print(t.metadata_location.removeprefix("file://"), first, file=out)

deltalake.write_deltalake(f"{folder}/delta", rows([1, 2, 3, 4]), partition_by=["day", "city"])
deltalake.DeltaTable(f"{folder}/delta").delete("id = 2")
deltalake.write_deltalake(f"{folder}/delta", noted(rows([5])), mode="append", schema_mode="merge")
