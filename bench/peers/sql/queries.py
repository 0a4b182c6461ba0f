"""The body of run: queries.py ENGINE NAME TABLES WEIR MEMORY

DuckDB's start is not counted, and of Weir's, which is a process for each query, neither: what SELECT 1 takes is taken off.
"""

import csv
import json
import pathlib
import resource
import subprocess
import sys
import time

engine, name, folder, weir, memory = sys.argv[1:]
tables = pathlib.Path(folder)
views = "".join(f"CREATE VIEW {f.stem} AS SELECT * FROM '{f}'; " for f in tables.glob("*.parquet"))
queries = {n: q for n, q in json.loads((tables / "queries.json").read_text()).items() if n.startswith(name)}
versions = {}

if engine == "duckdb":
    import duckdb

    who, versions = resource.RUSAGE_SELF, {"DuckDB": duckdb.__version__}
    db = duckdb.connect(config={"threads": 2} | ({"memory_limit": memory} if memory else {}))
    db.execute(views)

    def rows(query):
        return len(db.execute(query).fetchall())
else:
    who = resource.RUSAGE_CHILDREN

    def rows(query):
        command = [weir, "sql", "--parallelism", "2", "-o", "csv", "-e", views + query] + (["--memory", memory] if memory else [])
        lines = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines(keepends=True)
        return len(list(csv.reader(lines))) - 1


def cost(query):
    """The rows of a query, and the seconds of processor and clock that it took."""
    before, began = resource.getrusage(who), time.monotonic()
    n = rows(query)
    used = resource.getrusage(who)
    return n, used.ru_utime + used.ru_stime - before.ru_utime - before.ru_stime, time.monotonic() - began


_, start, wait = min(cost("SELECT 1") for _ in range(3))
total = {"results": 0, "cpu_s": 0, "wall_s": 0}
for one, q in queries.items():
    n, cpu, wall = cost(q["query"])
    assert n == len(q["rows"]), f"{one} has {n} rows, and not {len(q['rows'])}"
    print(f"{one}: {cpu - start:.2f} s", file=sys.stderr)
    total = {"results": total["results"] + n, "cpu_s": total["cpu_s"] + cpu - start, "wall_s": total["wall_s"] + wall - wait}
print(json.dumps(total | {"start_cpu_s": start, "peak_rss_mb": resource.getrusage(who).ru_maxrss * 1024 / 1e6, "versions": versions}))
