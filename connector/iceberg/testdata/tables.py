"""Reads and writes tables for others_test.go.

tables.py read|scan LOCATION              a table in a folder; scan is by DuckDB alone
tables.py write|golden FOLDER             several in a folder, or the one for the quick tests
tables.py read|append|delete URL NAME     one of a REST catalog, or of one in a database: URL#CATALOG
tables.py begin URL NAME FOLDER           makes a catalog in a database, with an empty table
"""
import datetime
import glob
import json
import os
import sys

import duckdb
import pyarrow as pa
from pyiceberg.catalog import load_catalog
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import StaticTable
from pyiceberg.transforms import BucketTransform, DayTransform, TruncateTransform
from pyiceberg.types import DoubleType, LongType, NestedField, StringType, TimestamptzType

do, at, *name = sys.argv[1:]
columns = ["n", "city", "at", "tip"]
day = datetime.datetime(2026, 5, 6, tzinfo=datetime.timezone.utc)


def rows(first, last):
    return pa.table(
        {
            "n": pa.array(range(first, last), pa.int64()),
            "city": [["Oslo", "São Paulo", "a/b:c%41 d"][n % 3] for n in range(first, last)],
            "at": pa.array([day + datetime.timedelta(hours=n) for n in range(first, last)], pa.timestamp("us", "UTC")),
            "tip": [n / 4 if n % 2 == 0 else None for n in range(first, last)],
        }
    )


def database():
    con = duckdb.connect()
    for extension in ["avro", "httpfs", "iceberg"]:
        con.load_extension(glob.glob(os.path.join(sys.prefix, f"lib/python3*/site-packages/duckdb_extension_{extension}/extensions/*/{extension}.duckdb_extension"))[0])
    return con


def by_duckdb(con, source):
    return con.execute(f'SELECT n, city, CAST(epoch("at") AS BIGINT), tip FROM {source} ORDER BY n').fetchall()


def by_pyiceberg(table):
    got = table.scan(selected_fields=tuple(columns)).to_arrow().sort_by("n").to_pylist()
    return [[r["n"], r["city"], int(r["at"].timestamp()), r["tip"]] for r in got]


def attached():
    con = database()
    con.execute(f"ATTACH '' AS lake (TYPE iceberg, ENDPOINT '{at}', AUTHORIZATION_TYPE 'none')")
    return con


def in_catalog(table):
    if "#" in at:  # DuckDB knows no catalog in a database
        return by_duckdb(database(), f"iceberg_scan('{table.metadata_location}')")
    return by_duckdb(attached(), "lake." + name[0])


if name:
    url, _, catalog_name = at.partition("#")
    catalog = load_catalog(catalog_name, type="sql", uri=url) if catalog_name else load_catalog("rest", uri=url)
    if do == "begin":
        catalog.create_namespace("lake")
        catalog.create_table(name[0], rows(0, 1).schema, location=f"file://{name[1]}")
    table = catalog.load_table(name[0])
if do == "read" and name:
    json.dump({"pyiceberg": by_pyiceberg(table), "duckdb": in_catalog(table)}, sys.stdout)
elif do == "scan" and name:
    json.dump({"duckdb": in_catalog(table)}, sys.stdout)
elif do == "append":  # five more rows than there are
    n = table.scan().count()
    table.append(rows(n, n + 5))
elif do == "delete":  # by positions
    attached().execute(f"DELETE FROM lake.{name[0]} WHERE n % 10 = 3")
elif do == "read":
    newest = max(glob.glob(at + "/metadata/*.metadata.json"), key=lambda f: int("".join(c for c in os.path.basename(f).split("-")[0] if c.isdigit())))
    place = at if os.path.exists(at + "/metadata/version-hint.text") else newest
    json.dump({"pyiceberg": by_pyiceberg(StaticTable.from_metadata(newest)), "duckdb": by_duckdb(database(), f"iceberg_scan('{place}')")}, sys.stdout)
elif do == "scan":
    json.dump({"duckdb": by_duckdb(database(), f"iceberg_scan('{at}')")}, sys.stdout)
elif do in ["write", "golden"]:
    catalog = load_catalog("files", type="sql", uri=f"sqlite:///{at}/catalog.db", warehouse=f"file://{at}")
    catalog.create_namespace("lake")
    schema = Schema(NestedField(1, "n", LongType()), NestedField(2, "city", StringType()), NestedField(3, "at", TimestamptzType()), NestedField(4, "gift", DoubleType()))
    parted = PartitionSpec(
        PartitionField(3, 1000, DayTransform(), "at_day"),
        PartitionField(1, 1001, BucketTransform(3), "n_bucket"),
        PartitionField(2, 1002, TruncateTransform(2), "city_trunc"),
    )
    tables, each = {"plain": PartitionSpec(), "parted": parted}, 20
    if do == "golden":
        tables, each = {"golden": PartitionSpec(PartitionField(1, 1000, BucketTransform(2), "n_bucket"))}, 2
        versions = {"golden": "2"}
    else:
        tables["old"], versions = PartitionSpec(PartitionField(3, 1000, DayTransform(), "at_day")), {"old": "1"}
    for name, spec in tables.items():
        t = catalog.create_table("lake." + name, schema, partition_spec=spec, location=f"file://{at}/{name}", properties={"format-version": versions.get(name, "2")})
        for first in range(0, 4 * each, each):
            t.append(rows(first, first + each).rename_columns(["n", "city", "at", "gift"]))
        t.delete(f"n >= {3 * each}")
        with t.update_schema() as u:
            u.rename_column("gift", "tip")
