"""Administers tables with deltalake for administer_test.go: administer.py prepare|maintain|check DIRECTORY."""

import datetime
import glob
import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any

import deltalake
import duckdb
import pyarrow as pa

step, root = sys.argv[1:]


def table(name: str) -> deltalake.DeltaTable:
    return deltalake.DeltaTable(f"{root}/{name}")


def write(name: str, n: int, mode: Any = "append", **properties: str) -> None:
    configuration = {f"delta.{key}": value for key, value in properties.items()}
    deltalake.write_deltalake(f"{root}/{name}", pa.table({"n": [n]}), mode=mode, configuration=configuration or None)


def edit(name: str, version: int, kind: str, change: Callable[[dict[str, Any]], object]) -> None:
    """Changes the actions of one kind in a commit."""
    path = f"{root}/{name}/_delta_log/{version:020}.json"
    with open(path) as f:
        actions = [json.loads(line) for line in f]
    for action in actions:
        if kind in action:
            change(action[kind])
    with open(path, "w") as f:
        f.writelines(json.dumps(action) + "\n" for action in actions)


def prepare() -> None:
    write("cleanup", 0, logRetentionDuration="interval 0 seconds")
    write("change_feed", 0, enableChangeDataFeed="true")
    write("deletion_vectors", 0)
    features = {"readerFeatures": ["deletionVectors"], "writerFeatures": ["deletionVectors"]}
    edit("deletion_vectors", 0, "protocol", lambda p: p.update(minReaderVersion=3, minWriterVersion=7, **features))
    write("no_features", 0)
    edit("no_features", 0, "protocol", lambda p: p.update(minReaderVersion=3, minWriterVersion=7, readerFeatures=[], writerFeatures=[]))
    write("no_statistics", 0)
    edit("no_statistics", 0, "add", lambda add: add.pop("stats"))
    write("constraint", 0)

    write("retention", -1, deletedFileRetentionDuration="interval 30 days")
    for path in table("retention").file_uris():
        os.utime(path, (time.time() - 40 * 86400,) * 2)
    write("retention", 0, mode="overwrite")
    edit("retention", 1, "remove", lambda remove: remove.update(deletionTimestamp=int((time.time() - 10 * 86400) * 1000)))


def maintain() -> None:
    for n in range(100, 103):
        write("cleanup", n)
    cleaned = table("cleanup")
    cleaned.create_checkpoint()
    cleaned.cleanup_metadata()
    assert not os.path.exists(f"{root}/cleanup/_delta_log/{3:020}.json")
    table("constraint").alter.add_constraint({"small": "n < 5"})


def check() -> None:
    assert table("retention").vacuum(full=True) == [], "VACUUM would delete a file within the retention period"
    assert table("no_statistics").optimize.compact()["numFilesRemoved"] == 12
    changes = pa.table(table("change_feed").load_cdf(starting_version=1).read_all())
    assert changes["_change_type"].to_pylist() == ["insert"] * 11
    con = duckdb.connect()
    con.load_extension(glob.glob(f"{sys.prefix}/lib/python3*/site-packages/duckdb_extension_delta/extensions/*/delta.duckdb_extension")[0])
    con.execute("SET TimeZone = 'Europe/Berlin'")
    noon = datetime.datetime(2026, 5, 6, 12, tzinfo=datetime.UTC)
    local = noon.replace(tzinfo=None)
    assert table("times").to_pyarrow_table().to_pylist() == [{"n": 0, "instant": noon, "day": local, "local": local}]
    query = "SELECT epoch(instant), epoch(day) FROM delta_scan(?) WHERE local = '2026-05-06 12:00'"
    assert con.execute(query, [f"{root}/times"]).fetchall() == [(noon.timestamp(),) * 2]
    filtered = table("filters")
    for row in filtered.to_pyarrow_table().to_pylist():
        for column, value in row.items():
            assert row in filtered.to_pyarrow_table(filters=[(column, "=", value)]).to_pylist(), f"a filter on {column} misses {row}"
    rows = {}
    for name in os.listdir(root):
        rows[name] = [n for (n,) in con.execute("SELECT n FROM delta_scan(?) ORDER BY n", [f"{root}/{name}"]).fetchall()]
        query_result = deltalake.QueryBuilder().register("t", table(name)).execute("SELECT n FROM t ORDER BY n").read_all()
        assert pa.table(query_result)["n"].to_pylist() == rows[name], name
    json.dump(rows, sys.stdout)


{"prepare": prepare, "maintain": maintain, "check": check}[step]()

sys.stdout.flush()
os._exit(0)  # Arrow's threads may abort an orderly exit after a scan of a Delta table.
