"""Writes an Iceberg and a Delta table whose nested columns evolve: lake_nested.py write|rename|check FOLDER.

check reads the tables that TestNestedLakeColumnsWritten has written.
"""
import datetime
import decimal
import glob
import os
import pathlib
import sys

import deltalake
import pyarrow as pa
import pyarrow.compute as pc
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.table import StaticTable
from pyiceberg.types import LongType, StringType

action, folder = sys.argv[1:]
catalog = SqlCatalog("c", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}")


def rows(fields: dict[str, pa.DataType], values: dict[int, dict | None]) -> pa.Table:
    """Returns each value as a struct, in a list and in a map."""
    struct = pa.struct(fields)
    return pa.table({
        "id": list(values),
        "r": pa.array(values.values(), struct),
        "l": pa.array([[v] for v in values.values()], pa.list_(struct)),
        "m": pa.array([[("k", v)] for v in values.values()], pa.map_(pa.string(), struct)),
    })


def iceberg(name: str) -> StaticTable:
    return StaticTable.from_metadata(max(glob.glob(f"{folder}/{name}/metadata/*.metadata.json"), key=os.path.getmtime))


def read(connector: str, name: str) -> list[dict]:
    if connector == "delta":
        table = deltalake.DeltaTable(f"{folder}/{name}").to_pyarrow_table()
    else:
        table = iceberg(name).scan().to_arrow()
    return sorted(table.to_pylist(), key=lambda row: row["id"])


if action == "check":
    for connector in ["iceberg", "delta"]:
        appended = read(connector, connector.replace("iceberg", "own-iceberg"))[3:5]
        if connector == "iceberg":  # pyiceberg turns a null list or map of structs into an empty one.
            appended[1] = {name: value or None for name, value in appended[1].items()}
        assert appended == [
            {"id": 4, "r": {"n": 4, "b": "x"}, "l": [{"n": 5, "b": None}, None], "m": [("k", {"n": None, "b": "y"})]},
            {"id": 5, "r": None, "l": None, "m": None},
        ], appended
        created = read(connector, f"new-{connector}")
        assert [(row["small"], row["deep"]) for row in created[:2]] == [
            ([1, None], {"at": datetime.datetime(2026, 5, 6, 7), "tags": [(7, [decimal.Decimal("1.50")])]}),
            (None, {"at": None, "tags": None}),
        ], created
    for name, files in {"own-iceberg": 1, "new-iceberg": 1, "upserted": 2}.items():
        tasks = list(iceberg(name).scan().plan_files())
        assert len(tasks) == files and not any(task.delete_files for task in tasks), (name, len(tasks))
    merged = read("iceberg", "own-iceberg")[0]
    assert merged["r"] == merged["l"][0] == merged["m"][0][1] == {"n": 1, "b": None}, merged
    first, second = read("iceberg", "upserted")
    assert first["v"] == second["v"] and first["v"][0]["x"] == decimal.Decimal("5.5"), (first, second)
    assert [row["added"] for row in read("iceberg", "new-iceberg")] == [None, None, {"x": 3}]
    assert deltalake.DeltaTable(f"{folder}/delta").to_pyarrow_dataset().count_rows(pc.field("r", "n") == 4) == 1
elif action == "write":
    old = rows({"a": pa.int32(), "b": pa.string()}, {1: {"a": 1, "b": "old"}, 2: None})
    catalog.create_namespace("n")
    t = catalog.create_table("n.t", old.schema, location=f"file://{folder}/iceberg")
    t.append(old)
    first = t.current_snapshot().snapshot_id
    t.manage_snapshots().create_tag(first, "v1").commit()
    t.manage_snapshots().create_branch(first, "audit").commit()
    for parent in [("r",), ("l", "element"), ("m", "value")]:
        t.update_schema().update_column((*parent, "a"), LongType()).delete_column((*parent, "b")).commit()
        t.update_schema().rename_column((*parent, "a"), "n").add_column((*parent, "b"), StringType()).commit()
    t.append(rows({"n": pa.int64(), "b": pa.string()}, {3: {"n": 1 << 40, "b": "new"}}))

    # Weir appends only to a table that no catalog manages.
    os.makedirs(f"{folder}/own-iceberg/metadata")
    metadata = t.metadata.model_copy(update={"location": f"file://{folder}/own-iceberg", "metadata_log": []})
    pathlib.Path(f"{folder}/own-iceberg/metadata/v1.metadata.json").write_text(metadata.model_dump_json())
    pathlib.Path(f"{folder}/own-iceberg/metadata/version-hint.text").write_text("1")

    deltalake.write_deltalake(f"{folder}/delta", rows({"n": pa.int64()}, {1: {"n": 1}, 2: None}))
    new = rows({"n": pa.int64(), "b": pa.string()}, {3: {"n": 1 << 40, "b": "new"}})
    deltalake.write_deltalake(f"{folder}/delta", new, mode="append", schema_mode="merge")
else:
    t = catalog.load_table("n.t")
    t.update_schema().rename_column(("r", "n"), "renamed").commit()
    t.append(t.scan().to_arrow())

sys.stdout.flush()
os._exit(0)  # Arrow's threads may abort an orderly exit after a scan of a Delta table.
