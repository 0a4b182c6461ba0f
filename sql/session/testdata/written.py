"""Looks with DuckDB at the files that TestWrittenForDuckDB has written."""
import sys

import duckdb

db = duckdb.connect()
db.execute("SET TimeZone = 'UTC'")
first = """id = 1 AND yes AND small = -3 AND big = 9007199254740993 AND f = 0.5 AND d = 1e-300 AND n = -12.5 AND s = 'a, "ü"' || chr(10) || 'b'
    AND u = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11' AND day = DATE '1969-07-20' AND clock = TIME '20:17:40.5' AND ts = TIMESTAMP '1969-07-20 20:17:40.000001'
    AND "at" = TIMESTAMPTZ '2026-05-06 05:00:00+00' AND j = '[1]'"""
parquet = f"'{sys.argv[1]}/parquet/*.parquet'"
for table, condition, want in [
    (parquet, first + " AND b = '\\x00\\xFF'::blob AND wide = -12345678901234567890123.4567", 1),
    (parquet, "wide < 0", 1),
    (parquet, "wide > 0 AND n > 0 AND s = ''", 1),
    (parquet, "typeof(wide) = 'DECIMAL(30,4)' AND typeof(ts) = 'TIMESTAMP' AND typeof(clock) = 'TIME' AND typeof(small) = 'SMALLINT'", 3),
    (f"'{sys.argv[1]}/csv/*.csv'", first, 1),
    (f"'{sys.argv[1]}/csv/*.csv'", "id IS NULL", 1),
]:
    got = db.execute(f"SELECT count(*) FROM {table} WHERE {condition}").fetchone()[0]
    assert got == want, f"{table} has {got} rows where {condition}"
