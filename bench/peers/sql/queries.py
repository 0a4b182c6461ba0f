"""The body of run: queries.py ENGINE NAME TABLES WEIR MEMORY

Start-up is excluded on both sides. Weir starts a process for each query, so the cost of SELECT 1 is subtracted from each.
"""

import collections
import csv
import itertools
import json
import pathlib
import re
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence

Rows = Sequence[Sequence[object]]

engine, name, folder, weir, memory = sys.argv[1:]
tables = pathlib.Path(folder)
queries = {n: q for n, q in json.loads((tables / "queries.json").read_text()).items() if n.startswith(name)}
versions = {}


def views(query: str) -> str:
    """Defines the tables that a query names."""
    used = [f for f in tables.glob("*.parquet") if re.search(rf"\b{f.stem}\b", query)]
    return "".join(f"CREATE VIEW {f.stem} AS SELECT * FROM '{f}'; " for f in used)


if engine == "duckdb":
    import duckdb

    who, versions = resource.RUSAGE_SELF, {"DuckDB": duckdb.__version__}
    db = duckdb.connect(config={"threads": 2} | ({"memory_limit": memory} if memory else {}))
    db.execute(views(" ".join(q["query"] for q in queries.values())))

    def rows(query: str) -> Rows:
        return db.execute(query).fetchall()
elif engine == "cluster":
    who, jobs = resource.RUSAGE_CHILDREN, itertools.count()

    def rows(query: str) -> Rows:
        with tempfile.TemporaryDirectory(dir=tables) as out:
            copy = f"{views(query)}COPY ({query.strip().rstrip(';')}) TO '{out}/'"
            command = [weir, "sql", "--submit", "--wait", "--job", f"query-{next(jobs)}", "--parallelism", "4", "-e", copy]
            job = subprocess.run(command, check=False, capture_output=True, text=True)
            assert job.returncode == 0, job.stderr
            return [row for f in pathlib.Path(out).glob("*.csv") for row in list(csv.reader(f.read_text().splitlines(keepends=True)))[1:]]
else:
    who = resource.RUSAGE_CHILDREN

    def rows(query: str) -> Rows:
        command = [weir, "sql", "--parallelism", "2", "-o", "csv", "-e", views(query) + query] + (["--memory", memory] if memory else [])
        lines = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines(keepends=True)
        return list(csv.reader(lines))[1:]


def cost(query: str) -> tuple[Rows, float, float]:
    """Returns the rows of a query, its CPU time and its wall time."""
    before, began = resource.getrusage(who), time.monotonic()
    result = rows(query)
    used = resource.getrusage(who)
    return result, used.ru_utime + used.ru_stime - before.ru_utime - before.ru_stime, time.monotonic() - began


def summary(result: Rows) -> tuple[collections.Counter[tuple[int, str]], dict[int, float]]:
    """Returns the strings of each column and the sum of its numbers, which do not depend on the order of tied rows."""
    strings: collections.Counter[tuple[int, str]] = collections.Counter()
    sums: dict[int, float] = collections.defaultdict(float)
    for row in result:
        for column, value in enumerate(row):
            text = "" if value is None else str(value).lower()
            if re.fullmatch(r"-?\d+(\.\d+)?(e[-+]?\d+)?", text):
                sums[column] += float(text)
            elif text:
                strings[column, text] += 1
    return strings, sums


def check(query: str, got: Rows, want: Rows) -> None:
    assert len(got) == len(want), f"{query} has {len(got)} rows instead of {len(want)}"
    (strings, sums), (want_strings, want_sums) = summary(got), summary(want)
    assert strings == want_strings, f"{query} has the unexpected values {list(strings - want_strings)[:5]}"
    for column in sums | want_sums:
        a, b = sums[column], want_sums[column]
        assert abs(a - b) <= 1e-6 * max(abs(b), 1), f"the sum of column {column + 1} of {query} is {a} instead of {b}"


start, wait = (0.0, 0.0) if engine == "cluster" else min(cost("SELECT 1")[1:] for _ in range(3))
total = {"results": 0, "cpu_s": 0.0, "wall_s": 0.0}
figures = []
for one, q in queries.items():
    result, cpu, wall = cost(q["query"])
    check(one, result, q["rows"])
    print(f"{one}: {cpu - start:.2f} s", file=sys.stderr)
    figures.append({"what": one, "value": cpu - start, "unit": "CPU s"})
    total = {"results": total["results"] + len(result), "cpu_s": total["cpu_s"] + cpu - start, "wall_s": total["wall_s"] + wall - wait}
peak = resource.getrusage(who).ru_maxrss * 1024 / 1e6
print(json.dumps(total | {"start_cpu_s": start, "peak_rss_mb": peak, "figures": figures, "versions": versions}))
