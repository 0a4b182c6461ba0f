"""Attaches the database of shop.sql to DuckDB, and reads and writes it."""

import glob
import sys
from decimal import Decimal
from typing import Any

import duckdb


def expect(query: str, want: Any) -> None:
    got = db.execute(query).fetchall()
    assert got == want, f"{query}: got {got!r}, want {want!r}"


db = duckdb.connect(config={"autoinstall_known_extensions": False})
db.load_extension(glob.glob(f"{sys.prefix}/lib/*/site-packages/duckdb_extension_postgres_scanner/extensions/*/*.duckdb_extension")[0])
db.execute("ATTACH '' AS shop (TYPE postgres)")
expect("SELECT name FROM (SHOW ALL TABLES) WHERE database = 'shop' AND schema = 'public' ORDER BY name",
       [("customers",), ("every",), ("large_orders",), ("orders",), ("revenue",)])
expect("SELECT name, orders, total::decimal(10,2) FROM shop.revenue ORDER BY name", [("Ada", 2, Decimal("14.75")), ("Zoë", 1, Decimal("99.00"))])
expect("SELECT name, amount FROM shop.orders o JOIN shop.customers c ON c.id = o.customer WHERE amount > 20 AND name >= 'B'", [("Zoë", Decimal("99.00"))])
expect("SELECT count(*) FROM shop.large_orders", [(2,)])

db.execute("""CREATE TABLE sample AS SELECT i::integer AS id, true, -3::smallint, i << 40, 1.5::real, 0.1::double, -12345.6789::decimal(20,4), 'é',
    '\\x00\\xff'::blob, uuid(), DATE '2026-01-02', TIME '03:04:05.6', TIMESTAMP '2026-01-02 03:04:05', TIMESTAMPTZ '2026-01-02 03:04:05+02',
    INTERVAL '1 month 2 days 3 seconds', '{"a": 1}', [1, NULL], ['a b', ''] FROM range(3000) r (i)""")
db.execute("INSERT INTO shop.every FROM sample")
expect("SELECT count(*) FROM (FROM shop.every INTERSECT FROM sample)", [(3000,)])
expect("FROM postgres_query('shop', 'SELECT max(id) FROM every')", [(2999,)])
db.execute("CALL postgres_execute('shop', 'DELETE FROM every WHERE id > 0')")
db.execute("SET pg_use_ctid_scan = false")
db.execute("CREATE TABLE shop.copied AS SELECT id, n FROM shop.every")
expect("FROM shop.copied", [(0, Decimal("-12345.6789"))])
print("ok")
