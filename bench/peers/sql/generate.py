"""Writes the tables of a suite as Parquet, and its queries with DuckDB's results: generate.py everyday|tpcds FOLDER SCALE"""

import json
import pathlib
import sys

import duckdb

suite, folder, scale = sys.argv[1], pathlib.Path(sys.argv[2]), float(sys.argv[3])
db = duckdb.connect(config={"allow_unsigned_extensions": "true"})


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
    blocks = pathlib.Path(__file__).with_name("everyday.sql").read_text().strip().split("\n\n")
    return {"everyday-" + name.removeprefix("-- "): query for name, query in (block.split("\n", 1) for block in blocks)}


def tpcds() -> dict[str, str]:
    db.load_extension(str(next(pathlib.Path(sys.prefix).glob("lib/python3*/site-packages/duckdb_extension_tpcds/extensions/*/*.duckdb_extension"))))
    db.execute(f"CALL dsdgen(sf = {scale})")
    return {f"tpcds-{n:02}": query for n, query in db.execute("SELECT query_nr, query FROM tpcds_queries()").fetchall()}


queries = {"everyday": everyday, "tpcds": tpcds}[suite]()
for (table,) in db.execute("SELECT table_name FROM duckdb_tables()").fetchall():
    db.execute(f"COPY {table} TO '{folder}/{table}.parquet' (ROW_GROUP_SIZE 122880)")
results = {name: {"query": query, "rows": db.execute(query).fetchall()} for name, query in queries.items()}
(folder / "queries.json").write_text(json.dumps(results, default=str))
