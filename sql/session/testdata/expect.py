"""Writes the files that the queries of queries.sql read, and the rows that DuckDB gives for them.

    python expect.py      with duckdb installed, in this folder
"""
import datetime
import decimal
import random
import re
import duckdb

r = random.Random(21)
db = duckdb.connect()
for setting in ["TimeZone = 'UTC'", "integer_division = true", "default_null_order = 'nulls_last_on_asc_first_on_desc'"]:  # as PostgreSQL has it
    db.execute("SET " + setting)


def some(value, nulls=0.15):
    return None if r.random() < nulls else value


names = ["Ada", "ada", "Béla", "Chloé", "Dmitri", "Эва", 'Jo "JJ" Doe', "Li, Wei", "O'Neil", "", " pad ", "Zoë"]
cities = ["Oslo", "Łódź", "New York", "Rome", None]
db.execute("CREATE TABLE people (id BIGINT, name VARCHAR, age BIGINT, score DOUBLE, born DATE, member BOOLEAN, city VARCHAR)")
for i in range(60):
    db.execute("INSERT INTO people VALUES (?, ?, ?, ?, ?, ?, ?)", [
        i, some(r.choice(names)), some(r.randint(-3, 90)), some(r.choice([0.1, 0.25, -1.5, 1e10, 3.0, 2.5, 1234.5678])),
        some(datetime.date(1900, 1, 1) + datetime.timedelta(days=r.randint(0, 50000))), some(r.random() < 0.5), r.choice(cities)])
db.execute("COPY (SELECT * FROM people ORDER BY id) TO 'people.csv' (HEADER, NULLSTR '')")
db.execute("CREATE TABLE orders (id BIGINT, person BIGINT, amount DOUBLE, n BIGINT, made TIMESTAMP, note VARCHAR)")
for i in range(200):
    db.execute("INSERT INTO orders VALUES (?, ?, ?, ?, ?, ?)", [
        i, some(r.randint(0, 70)), some(r.randint(1, 4000) / 8), some(r.choice([0, 1, 2, 3, 2**31 - 1, -2**31, 2**62])),
        datetime.datetime(2024, 2, 28, 22) + datetime.timedelta(seconds=r.randint(0, 400000), microseconds=r.choice([0, 500000, 123456])),
        some(r.choice(["a", "b%", "A_b", "line\nbreak", "tab\there", 'q"', "é"]), 0.4)])
db.execute("COPY (SELECT * FROM orders ORDER BY id) TO 'orders.jsonl' (FORMAT json)")
db.execute("""CREATE TABLE items (sku INTEGER, small SMALLINT, price DECIMAL(10,2), wide DECIMAL(30,5), label VARCHAR, seen TIMESTAMPTZ, day DATE, flag BOOLEAN,
    single REAL, big BIGINT)""")
for i in range(300):
    db.execute("INSERT INTO items VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", [
        i % 40, some(r.randint(-100, 100)), some(decimal.Decimal(r.randint(-99999, 99999)) / 100), some(decimal.Decimal(r.randint(-10**24, 10**24)) / 100000),
        some(r.choice(["red", "green", "Blue", "blue", ""])), some(datetime.datetime(2025, 12, 31, 20, tzinfo=datetime.timezone.utc) + datetime.timedelta(minutes=r.randint(0, 9999))),
        some(datetime.date(2025, 1, 1) + datetime.timedelta(days=r.randint(0, 700))), some(r.random() < 0.5), some(r.choice([0.5, 1.25, -8.0, 1e5])), some(r.randint(-10**15, 10**15))])
db.execute("COPY items TO 'items.parquet' (ROW_GROUP_SIZE 2048)")


def text(v):
    if v is None:
        return "NULL"
    if v == "":
        return "''"
    if isinstance(v, bool):
        return str(v).lower()
    if isinstance(v, float):
        return str(int(v)) if v == int(v) and abs(v) < 1e15 else repr(v)
    if isinstance(v, decimal.Decimal):
        return format(v, "f")
    if isinstance(v, datetime.datetime):
        s = v.strftime("%Y-%m-%d %H:%M:%S") + (".%06d" % v.microsecond).rstrip("0").rstrip(".")
        return s + "+00" if v.tzinfo else s
    return repr(v)[1:-1].replace("\\'", "'") if isinstance(v, str) and not v.isprintable() else str(v)


out = []
for block in open("queries.sql").read().split("\n\n"):
    query = block.split("\n----")[0].strip()
    if not query:
        continue
    asked = re.sub(r"'(people\.csv|orders\.jsonl|items\.parquet)'", lambda m: m[1].split(".")[0], query)
    try:
        rows = ["|".join(text(v) for v in row) for row in db.execute(asked).fetchall()]
    except Exception as e:
        print(query, "\n  ", str(e).split("\n")[0])
        continue
    if "order by" not in query.lower().rsplit(")", 1)[-1]:
        rows.sort(key=lambda s: s.encode())
    out.append(query + "\n----\n" + "\n".join(rows))
open("queries.sql", "w").write("\n\n".join(out) + "\n")
