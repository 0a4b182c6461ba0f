"""Writes an Iceberg and a Delta table whose nested columns evolve: lake_nested.py write|rename FOLDER."""
import sys

import deltalake
import pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog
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


if action == "write":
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

    deltalake.write_deltalake(f"{folder}/delta", rows({"n": pa.int64()}, {1: {"n": 1}, 2: None}))
    new = rows({"n": pa.int64(), "b": pa.string()}, {3: {"n": 1 << 40, "b": "new"}})
    deltalake.write_deltalake(f"{folder}/delta", new, mode="append", schema_mode="merge")
else:
    t = catalog.load_table("n.t")
    t.update_schema().rename_column(("r", "n"), "renamed").commit()
    t.append(t.scan().to_arrow())
