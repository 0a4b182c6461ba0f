"""Compares scans of a Delta table with deletion vectors and of ORC files: on_formats.py PROGRAM FOLDER ROWS ROUNDS

PROGRAM is bench/tables, and FOLDER keeps the inputs. Each engine runs in a process of its own, in turn, and must return the same
number of rows and the same sum. The result is the median of the CPU seconds, without start-up.
"""

import importlib
import json
import pathlib
import statistics
import subprocess
import sys
from collections.abc import Callable
from typing import Any

import cost
import deltalake
import duckdb
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.orc

SUM = 'count(*), sum(id + {length}(city) + {seconds} + cents + coalesce(tip, 0))::BIGINT'
CASES = {"delta": ["DuckDB", "deltalake"], "orc": ["pyarrow"], "nested": ["pyarrow"]}


def connect() -> duckdb.DuckDBPyConnection:
    db = duckdb.connect()
    db.execute("set threads=2; set preserve_insertion_order=false")
    package = pathlib.Path(importlib.import_module("duckdb_extension_delta").__path__[0])
    db.load_extension(str(next(package.glob("extensions/*/delta.duckdb_extension"))))
    return db


def write_inputs(program: str, folder: pathlib.Path, rows: int) -> None:
    subprocess.run([program, "write-deleted", str(rows), folder / "delta"], check=True, stdout=subprocess.DEVNULL)
    nested = """id, [cents, id % 100, tip] AS numbers, [city, 'x'] AS names, {'city': city, 'cents': cents, 'share': cents / 8} AS fare,
        MAP {'cents': cents, 'tip': tip} AS amounts"""
    for name, columns in {"orc": "*", "nested": nested}.items():
        (folder / name).mkdir()
        query = f"SELECT {columns} FROM delta_scan('{folder}/delta') WHERE id < {rows if name == 'orc' else rows // 4}"
        pyarrow.orc.write_table(connect().execute(query).to_arrow_table(), folder / name / "0.orc", compression="zstd", stripe_size=16 << 20)


def scan_orc(path: pathlib.Path, check: Callable[[Any], list[Any]]) -> tuple[Any, ...]:
    file = pyarrow.orc.ORCFile(path / "0.orc")
    sums = [(stripe.num_rows, sum(pc.sum(c).as_py() for c in check(stripe))) for stripe in map(file.read_stripe, range(file.nstripes))]
    return tuple(map(sum, zip(*sums)))


def flat_columns(rows: Any) -> list[Any]:
    return [rows["id"], pc.binary_length(rows["city"]), pc.divide(rows["at"].cast(pa.int64()), 10**9), rows["cents"], rows["tip"]]


def peer(engine: str, path: pathlib.Path) -> None:
    pa.set_cpu_count(2)
    if engine == "DuckDB":
        db, query = connect(), SUM.format(length="strlen", seconds='epoch_us("at") // 1000000')
        cost.measure(lambda _: db.execute(f"SELECT {query} FROM delta_scan('{path}')").fetchone(), {}, {})
    elif engine == "deltalake":
        query = SUM.format(length="octet_length", seconds='"at"::BIGINT / 1000000')

        def scan(_: object) -> tuple[Any, ...]:
            result = deltalake.QueryBuilder().register("t", deltalake.DeltaTable(path)).execute(f"SELECT {query} FROM t").read_all()
            return tuple(column[0].as_py() for column in pa.table(result).columns)

        cost.measure(scan, {}, {})
    else:
        cost.measure(lambda _: scan_orc(path, flat_columns if path.name == "orc" else lambda rows: [rows["id"]]), {}, {})


def compare(program: str, inputs: str, rows: str, rounds: str) -> None:
    folder = pathlib.Path(inputs).resolve() / f"formats-{rows}"
    if not folder.exists():
        write_inputs(program, folder, int(rows))
    for case, engines in CASES.items():
        commands = {"Weir": [program, "scan-" + case, str(folder / case)]}
        commands |= {e: [sys.executable, __file__, e, str(folder / case)] for e in engines}
        runs = [{name: json.loads(subprocess.check_output(command)) for name, command in commands.items()} for _ in range(int(rounds))]
        answers = {(r["results"], r["check"]) for run in runs for r in run.values()}
        if len(answers) > 1:
            sys.exit(f"{case}: the engines disagree: {runs[0]}")
        cpu = {name: statistics.median(run[name]["cpu_s"] for run in runs) for name in commands}
        times = ", ".join(f"{name} {seconds:.3f}" for name, seconds in cpu.items())
        print(f"{case}: {answers.pop()[0]} rows; CPU seconds: {times}; ratio {cpu['Weir'] / min(cpu[e] for e in engines):.2f}", flush=True)


if len(sys.argv) == 3:
    peer(sys.argv[1], pathlib.Path(sys.argv[2]))
else:
    compare(*sys.argv[1:])
