"""Compares Weir's reading of lake tables with that of DuckDB, deltalake or hudi-rs: public_lakes.py KIND RESULTS.

KIND is delta, delta-changes, iceberg or hudi.
RESULTS/list has the path of one table in each line, and RESULTS/N.jsonl has Weir's rows of line N, unless Weir has rejected
the table. The script fails if any rows differ, and writes the verdict for each table to RESULTS/verdicts.
"""
import datetime
import decimal
import functools
import glob
import json
import os
import pathlib
import struct
import sys
from collections.abc import Callable
from concurrent.futures.process import BrokenProcessPool, ProcessPoolExecutor

import deltalake
import duckdb
import hudi
import pyarrow as pa

connector, results = sys.argv[1], pathlib.Path(sys.argv[2])


@functools.cache
def database() -> duckdb.DuckDBPyConnection:
    """Without httpfs, DuckDB does not follow the URLs in a table's metadata."""
    db = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
    for name in ["delta", "avro", "iceberg"]:
        db.load_extension(glob.glob(f"{sys.prefix}/lib/*/site-packages/duckdb_extension_{name}/extensions/*/*.duckdb_extension")[0])
    return db.execute("SET TimeZone = 'UTC'; SET unsafe_enable_version_guessing = true")


def by_duckdb(path: str) -> pa.Table:
    if connector == "delta":
        return database().execute("FROM delta_scan(?)", [path]).to_arrow_table()
    codec = "gzip" if glob.glob(f"{path}/metadata/*.gz.*") else "none"
    os.chdir(path.split("/data/persistent/")[0])  # Most tables record paths that are relative to their repository.
    query = "FROM iceberg_scan(?, metadata_compression_codec = ?, allow_moved_paths = ?)"
    try:
        return database().execute(query, [path, codec, False]).to_arrow_table()
    except duckdb.Error:
        return database().execute(query, [path, codec, True]).to_arrow_table()


def by_deltalake(path: str) -> pa.Table:
    return pa.table(deltalake.QueryBuilder().register("t", deltalake.DeltaTable(path)).execute("SELECT * FROM t").read_all())


def by_change_feed(path: str) -> pa.Table:
    table = deltalake.DeltaTable(path)
    changes = pa.table(table.load_cdf(starting_version=0).read_all())
    return changes.select([field.name for field in table.schema().fields] + ["_change_type", "_commit_version"])


def by_hudi(path: str) -> pa.Table:
    table = hudi.HudiTableBuilder.from_base_uri(path).build()
    batches = table.read(hudi.HudiReadOptions().with_hudi_option("hoodie.read.use.read_optimized.mode", "true"))
    rows = pa.concat_tables([pa.table(b) for b in batches], promote_options="default") if batches else table.get_schema().empty_table()
    if table.hudi_options().get("hoodie.populate.meta.fields") == "false":  # Weir leaves out these empty columns.
        return rows.drop_columns([name for name in rows.column_names if name.startswith("_hoodie_")])
    return rows


def canonical(value: object, kind: pa.DataType) -> object:
    """Gives Weir's JSON value and Arrow's Python value the same form."""
    if value is None:
        return None
    if pa.types.is_struct(kind):
        # DuckDB appends _1 to a name that differs from another only in case.
        return [(name.removesuffix("_1"), canonical(v, field.type)) for (name, v), field in zip(value.items(), kind, strict=True)]
    if pa.types.is_list(kind):
        return [canonical(v, kind.value_type) for v in value]
    if pa.types.is_map(kind):
        if isinstance(value, dict):  # Weir writes each key as a string.
            value = [(json.loads(k) if pa.types.is_nested(kind.key_type) else k, v) for k, v in value.items()]
        return [(canonical(k, kind.key_type), canonical(v, kind.item_type)) for k, v in value]
    if pa.types.is_floating(kind):
        return struct.pack("f" if pa.types.is_float32(kind) else "d", float(value))
    if pa.types.is_decimal(kind):
        return f"{decimal.Decimal(value):f}"
    if pa.types.is_timestamp(kind):
        return str(datetime.datetime.fromisoformat(str(value)))
    if pa.types.is_time(kind):
        return str(datetime.time.fromisoformat(str(value)))
    if isinstance(value, bool):
        return json.dumps(value)
    return "\\x" + value.hex() if isinstance(value, bytes) else str(value)


def in_microseconds(kind: pa.DataType) -> pa.DataType:
    return pa.timestamp("us", kind.tz) if pa.types.is_timestamp(kind) else kind


def verdict(reference: Callable[[str], pa.Table], path: str, ours: pathlib.Path) -> str:
    try:
        table = reference(path)
    except Exception as error:
        if isinstance(error, (duckdb.InternalException, duckdb.FatalException)):
            database.cache_clear()
        return "unchecked" if ours.exists() else "unreadable"
    if not ours.exists():
        return "rejected"
    table = table.cast(pa.schema((f.name, in_microseconds(f.type)) for f in table.schema), safe=False)
    kind = pa.struct(table.schema)
    with ours.open() as lines:
        rows = [json.loads(line, parse_float=str) for line in lines]
    if connector == "delta-changes":  # deltalake takes the time from commitInfo, and Spark from the commit's file.
        rows = [{name: v for name, v in row.items() if name != "_commit_timestamp"} for row in rows]
    got = sorted(str(canonical(row, kind)) for row in rows)
    want = sorted(str(canonical(row, kind)) for row in table.to_pylist())
    if got != want:
        print(path, len(got), len(want), next((pair for pair in zip(got, want) if pair[0] != pair[1]), ""))
    return "equal" if got == want else "different"


def main() -> None:
    reference = {"hudi": by_hudi, "delta-changes": by_change_feed}.get(connector, by_duckdb)
    verdicts, pool = [], ProcessPoolExecutor(1)  # Some tables crash DuckDB.
    for i, path in enumerate((results / "list").read_text().splitlines()):
        ours = results / f"{i}.jsonl"
        try:
            found = pool.submit(verdict, reference, path, ours).result()
        except BrokenProcessPool:
            found, pool = "unchecked" if ours.exists() else "unreadable", ProcessPoolExecutor(1)
        if connector == "delta" and found in ("different", "unchecked"):  # DuckDB reads some mapped partition columns as NULL.
            second = pool.submit(verdict, by_deltalake, path, ours).result()
            found = found if second == "unchecked" else second
        verdicts.append(found)
    (results / "verdicts").write_text("\n".join(verdicts))
    sys.exit("different" in verdicts)


if __name__ == "__main__":
    main()
