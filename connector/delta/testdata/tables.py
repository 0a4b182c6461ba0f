"""Reads and writes tables for others_test.go: tables.py read|write|history|change LOCATION."""
import datetime
import glob
import json
import os
import sys

import deltalake
import duckdb
import pyarrow as pa

do, at = sys.argv[1:]
columns = ["n", "city", "at", "tip"]


def rows(first, last):
    day = datetime.datetime(2026, 5, 6, tzinfo=datetime.timezone.utc)
    return pa.table(
        {
            "n": pa.array(range(first, last), pa.int64()),
            "city": [["Oslo", "São Paulo", "a/b:c%41 d"][n % 3] for n in range(first, last)],
            "at": pa.array([day + datetime.timedelta(hours=n) for n in range(first, last)], pa.timestamp("us", "UTC")),
            "tip": [n / 4 if n % 2 == 0 else None for n in range(first, last)],
        }
    )


if do == "read":
    table = deltalake.DeltaTable(at)
    if table.protocol().min_reader_version > 1:  # The PyArrow reader lacks deletion vectors and column mapping.
        got = pa.table(deltalake.QueryBuilder().register("t", table).execute("SELECT * FROM t").read_all())
    else:
        got = table.to_pyarrow_table()
    got = got.select(columns)
    ours = [[r["n"], r["city"], int(r["at"].timestamp()), r["tip"]] for r in sorted(got.to_pylist(), key=lambda r: r["n"])]
    con = duckdb.connect()
    con.load_extension(glob.glob(os.path.join(sys.prefix, "lib/python3*/site-packages/duckdb_extension_delta/extensions/*/delta.duckdb_extension"))[0])
    theirs = con.execute('SELECT n, city, CAST(epoch("at") AS BIGINT), tip FROM delta_scan(?) ORDER BY n', [at]).fetchall()
    json.dump({"deltalake": ours, "duckdb": theirs}, sys.stdout)
elif do == "write":
    for first in range(0, 60, 5):
        deltalake.write_deltalake(at, rows(first, first + 5), mode="append", partition_by=["city"])
elif do == "change":  # of a table that both write
    deltalake.write_deltalake(at, rows(60, 65), mode="append")
    table = deltalake.DeltaTable(at)
    table.create_checkpoint()
    table.optimize.compact()
    table.vacuum(retention_hours=0, dry_run=False, enforce_retention_duration=False)

sys.stdout.flush()
os._exit(0)  # Arrow's threads may abort an orderly exit after a scan of a Delta table.
