"""Writes the events that the auction's queries read, and the rows that DuckDB gives for bench/peers/flink/sql.

    python nexmark.py      with duckdb installed, in this folder
"""
import datetime
import random
import re
import duckdb

r = random.Random(22)
db = duckdb.connect()
db.execute("SET TimeZone = 'UTC'")
db.execute("""CREATE TABLE events (kind INTEGER, happened TIMESTAMP, extra VARCHAR, id BIGINT, name VARCHAR, city VARCHAR, state VARCHAR, item VARCHAR,
    reserve BIGINT, expires TIMESTAMP, seller BIGINT, category BIGINT, auction BIGINT, bidder BIGINT, price BIGINT, channel VARCHAR, url VARCHAR)""")
at = datetime.datetime(2026, 1, 1, 23, 55)
people, auctions, prices = [], [], r.sample(range(100, 90_000_000), 1200)
rows = []
for i in range(1200):
    at += datetime.timedelta(milliseconds=r.randint(1, 900))
    empty = [None] * 14
    if i % 25 == 0:
        people.append(1000 + len(people))
        rows.append([0, at, "p", people[-1], r.choice(["Ada", "Bo", "Cy"]), r.choice(["Boise", "Salem", "Reno"]), r.choice(["OR", "ID", "CA", "WA"])] + [None] * 10)
    elif i % 25 < 4:
        auctions.append(5000 + len(auctions))
        rows.append([1, at, "a", auctions[-1], None, None, None, "item %d" % i, r.randint(1, 999), at + datetime.timedelta(seconds=r.randint(1, 90)),
                     r.choice(people[-6:]), r.randint(8, 12), None, None, None, None, None])
    else:
        channel = r.choice(["Google", "Apple", "Baidu", "Facebook", "channel-7", "channel-8"])
        url = "https://www.nexmark.com/%s/%s/item.htm?query=1" % (r.choice("abc"), r.choice("xyz")) + ("&channel_id=%d" % r.randint(1, 99) if r.random() < 0.7 else "")
        rows.append([2, at, "b"] + [None] * 9 + [r.choice(auctions[-12:]), r.choice(people[-9:]), prices[i], channel, url])
db.executemany("INSERT INTO events VALUES (" + ", ".join(["?"] * 17) + ")", rows)
db.execute("COPY events TO 'events.parquet'")

views = open("nexmark.sql").read()
db.execute(views.replace("'events.parquet'", "events"))
db.execute("CREATE MACRO date_format(t, f) AS strftime(t, CASE f WHEN 'yyyy-MM-dd' THEN '%Y-%m-%d' ELSE '%H:%M' END)")
db.execute("CREATE MACRO split_index(s, d, i) AS str_split(s, d)[i + 1]")
db.execute("CREATE MACRO extract_or_null(s, p, g) AS CASE WHEN regexp_matches(s, p) THEN regexp_extract(s, p, 2) END")


def windows(m):
    name, step = m[1], int(m[2])
    size = int(m[3] or step)
    return f"""(SELECT *, time_bucket(INTERVAL '{step}' SECOND, happened) - k * INTERVAL '{step}' SECOND AS window_start,
        window_start + INTERVAL '{size}' SECOND AS window_end FROM {name}, range({size // step}) r (k))"""


def text(v):
    if v is None:
        return "NULL"
    if isinstance(v, datetime.datetime):
        return v.strftime("%Y-%m-%d %H:%M:%S") + (".%06d" % v.microsecond).rstrip("0").rstrip(".")
    s = str(v)
    return "%.6f" % float(s) if re.fullmatch(r"-?\d+\.\d+", s) else s


out = []
for q in [0, 1, 2, 3, 4, 5, 7, 8, 9, 10, 15, 16, 17, 18, 19, 20, 21, 22]:
    query = open(f"../../../../bench/peers/flink/sql/q{q}.sql").read()
    query = re.sub(r"TABLE\((?:HOP|TUMBLE)\(TABLE (\w+), DESCRIPTOR\(happened\), INTERVAL '(\d+)' SECOND(?:, INTERVAL '(\d+)' SECOND)?\)\)", windows, query)
    rows = sorted("|".join(text(v) for v in row) for row in db.execute(query.replace("REGEXP_EXTRACT", "extract_or_null")).fetchall())
    # A sum of long results is enough to tell them apart, and the first rows to find out why.
    out.append(f"q{q}\n----\n" + "\n".join([f"{len(rows)} rows"] + rows[:6]))
open("nexmark.txt", "w").write("\n\n".join(out) + "\n")
