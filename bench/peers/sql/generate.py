"""Writes the tables of a suite as Parquet, and its queries with DuckDB's results: generate.py analyst|clickbench|everyday|tpcds FOLDER SCALE"""

import hashlib
import json
import os
import pathlib
import re
import sys
import urllib.request

import duckdb

suite, folder, scale = sys.argv[1], pathlib.Path(sys.argv[2]), float(sys.argv[3])
db = duckdb.connect(config={"allow_unsigned_extensions": "true"})


def create_tables(script: str) -> None:
    db.execute(pathlib.Path(__file__).with_name(script).read_text().replace("$rows", str(int(2_000_000 * scale))))


def named_queries() -> dict[str, str]:
    """Returns the queries of the suite's file, in which each follows a comment with its name."""
    blocks = pathlib.Path(__file__).with_name(f"{suite}.sql").read_text().strip().split("\n\n")
    return {f"{suite}-{name.removeprefix('-- ')}": query for name, query in (block.split("\n", 1) for block in blocks)}


def everyday() -> dict[str, str]:
    rows = int(2_000_000 * scale)
    db.execute(f"""
    CREATE MACRO pick(i, salt, n) AS (hash(i, salt) % n)::BIGINT;
    CREATE TABLE events AS SELECT i AS id, TIMESTAMP '2026-01-01' + to_seconds(i) AS ts, pick(i, 1, 2200) AS k,
        pick(i, 2, {rows // 4}) AS customer, pick(i, 3, 100)::INTEGER AS n, pick(i, 4, 100000) / 1000.0::DOUBLE AS v,
        'city ' || pick(i, 5, 50) AS city, 'https://example.com/page/' || pick(i, 6, {rows // 4}) AS url,
        nullif(pick(i, 7, 2200), 7) AS maybe FROM range(1, {rows + 1}) t(i);
    CREATE TABLE payments AS SELECT i + {rows // 2} AS id, pick(i, 8, 10000) / 100.0::DOUBLE AS amount
        FROM range(1, {rows + 1}) t(i) ORDER BY hash(i);
    CREATE TABLE bands AS SELECT i AS k, (i - 1) * 0.05::DOUBLE AS lo, i * 0.05::DOUBLE AS hi, nullif(i, 7) AS maybe FROM range(1, 2001) t(i);
    CREATE TABLE prices AS SELECT n::INTEGER AS n, i * {rows // 50} AS valid_from, (i + 1) * {rows // 50} AS valid_to, pick(n, i, 1000) AS price
        FROM range(90) a(n), range(50) b(i);
    """)
    return named_queries()


def analyst() -> dict[str, str]:
    create_tables("rides.sql")
    return named_queries()


def clickbench_queries() -> list[str]:
    """Returns ClickBench's queries, which are not part of Weir. CLICKBENCH_QUERIES may name a copy of the file."""
    url = "https://raw.githubusercontent.com/ClickHouse/ClickBench/faa7e582cf7f2be943d11e5340fdc8a274671f2f/duckdb/queries.sql"
    copy = os.environ.get("CLICKBENCH_QUERIES")
    data = pathlib.Path(copy).read_bytes() if copy else urllib.request.urlopen(url, timeout=60).read()
    if hashlib.sha256(data).hexdigest() != "274ffe1c4f83baad2fc177bbb6773bbdab0db779faeb2970de8cc531292a5dc6":
        sys.exit(f"{copy or 'the download'} is not the file {url}")
    return data.decode().splitlines()


def clickbench() -> dict[str, str]:
    create_tables("hits.sql")
    queries = {}
    for n, query in enumerate(clickbench_queries()):
        query = query.replace("STRLEN(", "LENGTH(")
        # All output columns break ties, so that the rows within a LIMIT can be compared.
        columns = ", ".join(str(i + 1) for i in range(len(db.sql(query).columns)))
        queries[f"clickbench-{n:02}"] = re.sub(" LIMIT ", (", " if "ORDER BY" in query else " ORDER BY ") + columns + " LIMIT ", query)
    return queries


def tpcds() -> dict[str, str]:
    db.load_extension(str(next(pathlib.Path(sys.prefix).glob("lib/python3*/site-packages/duckdb_extension_tpcds/extensions/*/*.duckdb_extension"))))
    db.execute(f"CALL dsdgen(sf = {scale})")
    return {f"tpcds-{n:02}": query for n, query in db.execute("SELECT query_nr, query FROM tpcds_queries()").fetchall()}


queries = {"analyst": analyst, "clickbench": clickbench, "everyday": everyday, "tpcds": tpcds}[suite]()
for (table,) in db.execute("SELECT table_name FROM duckdb_tables()").fetchall():
    db.execute(f"COPY {table} TO '{folder}/{table}.parquet' (ROW_GROUP_SIZE 122880)")
results = {name: {"query": query, "rows": db.execute(query).fetchall()} for name, query in queries.items()}
(folder / "queries.json").write_text(json.dumps(results, default=str))
