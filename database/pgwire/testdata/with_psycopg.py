"""Works with the database of shop.sql through psycopg 3. libpq's environment variables name the server."""

import datetime as dt
import uuid
from decimal import Decimal
from typing import Any

import psycopg
from psycopg.types.json import Jsonb


def expect(got: Any, want: Any) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


ROW = (True, -3, 2**62, 1.5, 0.1, Decimal("-12345.6789"), "é'\\\n", b"\x00\xff", uuid.UUID(int=7), dt.date(2026, 1, 2),
       dt.time(3, 4, 5, 600), dt.datetime(2026, 1, 2, 3, 4, 5), dt.datetime(2026, 7, 2, 3, 4, 5, tzinfo=dt.timezone.utc),
       dt.timedelta(days=-1, seconds=5), {"a": [1, None]}, [1, None], ["a b", "", None])
SENT = [Jsonb(v) if isinstance(v, dict) else v for v in ROW]

with psycopg.connect(options="-c TimeZone=Europe/Berlin") as conn:
    for key, placeholder in enumerate(["%s", "%t", "%b"]):
        conn.execute(f"INSERT INTO every VALUES (%s{(', ' + placeholder) * len(ROW)})", [key, *SENT])
    with conn.cursor().copy("COPY every FROM STDIN") as copy:
        copy.write_row([3, *SENT])
    conn.commit()
    for binary in (False, True):
        expect(conn.execute("SELECT * FROM every ORDER BY id", binary=binary).fetchall(), [(key, *ROW) for key in range(4)])

    # executemany uses a pipeline, and the statement is prepared after five executions.
    conn.cursor().executemany("INSERT INTO orders (id, customer, amount) VALUES (%s, %s, %s)", [(i, 2, 1) for i in range(10, 30)])
    try:
        with conn.transaction():
            conn.execute("DELETE FROM orders")
            conn.execute("INSERT INTO customers (id, name) VALUES (1, 'again')")
        raise AssertionError("a duplicate key was accepted")
    except psycopg.errors.UniqueViolation:
        pass
    conn.commit()
    conn.execute("REFRESH MATERIALIZED VIEW revenue")
    conn.commit()
    for _ in range(8):
        expect(conn.execute("SELECT orders, total FROM revenue WHERE name = %s", ["Zoë"]).fetchone(), (21, Decimal("119.00")))
    expect(conn.execute("SELECT name FROM customers WHERE id = ANY(%s)", [[2, 5]]).fetchall(), [("Zoë",)])

    with conn.cursor(name="pages") as cursor:
        cursor.execute("SELECT id, amount FROM orders WHERE id >= %s ORDER BY id", [10])
        expect([(c.name, c.precision, c.scale) for c in cursor.description], [("id", None, None), ("amount", 10, 2)])
        expect([row[0] for row in cursor.fetchmany(3)], [10, 11, 12])
        expect(len(cursor.fetchall()), 17)
    with conn.cursor().copy("COPY (SELECT name, total FROM revenue ORDER BY name) TO STDOUT (FORMAT binary)") as copy:
        copy.set_types(["text", "numeric"])
        expect(list(copy.rows()), [("Ada", Decimal("14.75")), ("Zoë", Decimal("119.00"))])
    expect(list(conn.cursor().stream("SELECT id FROM customers ORDER BY id")), [(1,), (2,)])

    try:
        conn.execute("SELECT missing FROM orders")
        raise AssertionError("an unknown column was accepted")
    except psycopg.errors.UndefinedColumn as error:
        expect(error.diag.statement_position, "8")
    conn.rollback()
    expect(conn.execute("SELECT count(*) FROM orders").fetchone(), (23,))
print("ok")
