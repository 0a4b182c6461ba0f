"""Administers and reads tables for the integration tests, as their owner would with pyiceberg and DuckDB.

owner.py URL    reads lines of JSON [table name, Python code], and answers each with [result, error]

The code sees the table as t. Its result is the value of its last expression, as a string.
"""

import ast
import decimal
import glob
import json
import os
import sys
import traceback
import uuid
from typing import Any

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
from pyiceberg import transforms, types
from pyiceberg.catalog import load_catalog
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import Table
from pyiceberg.typedef import Record

url = sys.argv[1]
catalog = load_catalog("rest", uri=url)
duck = duckdb.connect(config={"threads": "1"})
for extension in ["avro", "httpfs", "iceberg"]:
    pattern = f"lib/python3*/site-packages/duckdb_extension_{extension}/extensions/*/{extension}.duckdb_extension"
    duck.load_extension(glob.glob(os.path.join(sys.prefix, pattern))[0])
duck.execute(f"ATTACH '' AS lake (TYPE iceberg, ENDPOINT '{url}', AUTHORIZATION_TYPE 'none')")


def create(name: str, kind: types.IcebergType, partitioned: bool = False, required: bool = False, **properties: str) -> None:
    """Creates a table with the columns id and v, which may be partitioned by v."""
    schema = Schema(types.NestedField(1, "id", types.LongType()), types.NestedField(2, "v", kind, required=required))
    fields = [PartitionField(2, 1000, transforms.IdentityTransform(), "v")] if partitioned else []
    catalog.create_table(name, schema, partition_spec=PartitionSpec(*fields), properties=properties)


def append(t: Table, *rows: tuple[Any, ...]) -> None:
    schema = t.schema().as_arrow()
    t.append(pa.Table.from_pylist([dict(zip(schema.names, row)) for row in rows], schema))


def import_file(t: Table, ids: list[int], partition: Any) -> None:
    """Adds a data file that has only the column id, like a file of a migrated Hive table."""
    directory = t.location().removeprefix("file:").removeprefix("//")
    path = f"{directory}/{uuid.uuid4()}.parquet"
    schema = pa.schema([pa.field("id", pa.int64(), metadata={"PARQUET:field_id": "1"})])
    pq.write_table(pa.table({"id": ids}, schema), path, store_schema=False)
    data_file = DataFile.from_args(
        content=DataFileContent.DATA,
        file_path="file://" + path,
        file_format=FileFormat.PARQUET,
        partition=Record(partition),
        record_count=len(ids),
        file_size_in_bytes=os.path.getsize(path),
    )
    with t.transaction() as transaction, transaction.update_snapshot().fast_append() as update:
        update.append_data_file(data_file)


def text(rows: list[Any]) -> str:
    return " ".join(sorted("|".join("null" if v is None else str(v) for v in row) for row in rows))


def by_pyiceberg(t: Table, ref: str = "main") -> str:
    return text([row.values() for row in t.scan().use_ref(ref).to_arrow().to_pylist()])


def by_duckdb(t: Table) -> str:
    return text(duck.execute("SELECT * FROM iceberg_scan(?)", [t.metadata_location]).fetchall())


def run(name: str, code: str) -> str:
    scope = {**globals(), **vars(types), **vars(transforms), "Decimal": decimal.Decimal, "uuid": uuid, "name": name}
    catalog.create_namespace_if_not_exists(name.partition(".")[0])
    if catalog.table_exists(name):
        scope["t"] = catalog.load_table(name)
    *statements, last = ast.parse(code).body
    if not isinstance(last, ast.Expr):
        exec(code, scope)  # noqa: S102 - the tests send the code
        return ""
    exec(compile(ast.Module(statements, []), "<test>", "exec"), scope)  # noqa: S102 - as above
    return str(eval(compile(ast.Expression(last.value), "<test>", "eval"), scope))


for line in sys.stdin:
    try:
        print(json.dumps([run(*json.loads(line)), ""]), flush=True)
    except Exception:  # noqa: BLE001 - the test reports it
        print(json.dumps(["", traceback.format_exc()]), flush=True)
