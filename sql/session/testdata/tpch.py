"""Writes the tables of TPC-H and of the Star Schema Benchmark as Parquet, and the queries of both with the rows that DuckDB gives.

    python tpch.py FOLDER SCALE      with duckdb and duckdb-extension-tpch installed
"""
import datetime
import glob
import json
import os
import sys
import duckdb

folder, scale = sys.argv[1], sys.argv[2]
# Large scales do not fit in memory.
database = os.path.join(folder, "generator.duckdb") if float(scale) > 1 else ":memory:"
db = duckdb.connect(database, config={"allow_unsigned_extensions": "true", "memory_limit": "6GB"})
db.load_extension(glob.glob(os.path.join(sys.prefix, "lib/python3*/site-packages/duckdb_extension_tpch/extensions/*/tpch.duckdb_extension"))[0])
db.execute(f"CALL dbgen(sf = {scale})")

# The second benchmark's tables, made of those of the first one.
city = "rpad(left({0}, 9), 9, ' ') || ({1} % 10)"
db.execute(f"""
CREATE TABLE lineorder AS SELECT l_orderkey AS lo_orderkey, l_linenumber AS lo_linenumber, o_custkey AS lo_custkey, l_partkey AS lo_partkey, l_suppkey AS lo_suppkey,
    strftime(o_orderdate, '%Y%m%d')::INTEGER AS lo_orderdate, o_orderpriority AS lo_orderpriority, l_quantity::INTEGER AS lo_quantity,
    (l_extendedprice * 100)::BIGINT AS lo_extendedprice, (l_discount * 100)::INTEGER AS lo_discount, (l_extendedprice * 100 * (1 - l_discount))::BIGINT AS lo_revenue,
    (ps_supplycost * 100)::BIGINT AS lo_supplycost, (l_tax * 100)::INTEGER AS lo_tax, l_shipmode AS lo_shipmode
    FROM lineitem JOIN orders ON l_orderkey = o_orderkey JOIN partsupp ON ps_partkey = l_partkey AND ps_suppkey = l_suppkey;
CREATE TABLE dates AS SELECT strftime(d, '%Y%m%d')::INTEGER AS d_datekey, strftime(d, '%B') AS d_month, year(d)::INTEGER AS d_year, strftime(d, '%Y%m')::INTEGER AS d_yearmonthnum,
    strftime(d, '%b%Y') AS d_yearmonth, week(d)::INTEGER AS d_weeknuminyear FROM (SELECT unnest(range(DATE '1992-01-01', DATE '1999-01-01', INTERVAL 1 DAY)) AS d);
CREATE TABLE buyers AS SELECT c_custkey, c_name, {city.format('n_name', 'c_custkey')} AS c_city, n_name AS c_nation, r_name AS c_region
    FROM customer JOIN nation ON c_nationkey = n_nationkey JOIN region ON n_regionkey = r_regionkey;
CREATE TABLE sellers AS SELECT s_suppkey, s_name, {city.format('n_name', 's_suppkey')} AS s_city, n_name AS s_nation, r_name AS s_region
    FROM supplier JOIN nation ON s_nationkey = n_nationkey JOIN region ON n_regionkey = r_regionkey;
CREATE TABLE goods AS SELECT p_partkey, 'MFGR#' || right(p_mfgr, 1) AS p_mfgr, 'MFGR#' || right(p_mfgr, 1) || right(p_brand, 1) AS p_category,
    'MFGR#' || right(p_mfgr, 1) || right(p_brand, 1) || (p_partkey % 40 + 1) AS p_brand1 FROM part;
""")
for (table,) in db.execute("SELECT table_name FROM duckdb_tables()").fetchall():
    db.execute(f"COPY {table} TO '{folder}/{table}.parquet' (ROW_GROUP_SIZE 122880)")


def text(v):
    if isinstance(v, bool):
        return str(v).lower()
    if isinstance(v, datetime.datetime):
        return str(v)
    return None if v is None else str(v)


queries = {f"tpch-{n:02}": q for n, q in db.execute("SELECT query_nr, query FROM tpch_queries()").fetchall()}
with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "ssb.sql")) as f:
    for block in f.read().strip().split("\n\n"):
        name, query = block.split("\n", 1)
        queries["ssb-" + name.removeprefix("-- ")] = query
out = {name: {"query": q, "rows": [[text(v) for v in row] for row in db.execute(q).fetchall()]} for name, q in queries.items()}
with open(f"{folder}/queries.json", "w") as f:
    json.dump(out, f)
db.close()
if database != ":memory:":
    os.remove(database)
