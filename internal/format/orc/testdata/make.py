"""Writes the files of this folder with pyarrow: python3 make.py.

All files have the same rows, which rows.jsonl.gz has in Weir's JSON notation.
"""

import datetime as dt
import decimal
import gzip
import json
import random

import pyarrow as pa
from pyarrow import orc

ROWS = 900
decimal.getcontext().prec = 50
r = random.Random(1)


def column(kind, value, nulls=True):
    """Rows 200 to 299 are all NULL, and rows 300 to 599, the second stripe, have no NULL."""
    return pa.array([None if nulls and (i // 100 == 2 or i // 300 != 1 and r.random() < 0.1) else value(i) for i in range(ROWS)], kind)


def moment(i):
    return dt.datetime(1969, 12, 1, tzinfo=dt.timezone.utc) + dt.timedelta(hours=7 * i, microseconds=r.choice([0, 1, 1500, 250000]))


def some(value):
    return [None if r.random() < 0.2 else value() for _ in range(r.randrange(3))]


rows = pa.table({
    "id": column(pa.int32(), lambda i: i, nulls=False),
    "flag": column(pa.bool_(), lambda i: i >= 800 or i > 100 and r.random() < 0.5),
    "tiny": column(pa.int8(), lambda i: i // 4 - 128),
    "small": column(pa.int16(), lambda i: r.choice([-32768, 32767, 5]) if i > 800 else -i * i // 50),
    "skewed": column(pa.int64(), lambda i: r.randrange(2**40) if i % 45 == 0 else r.randrange(-100, 100)),
    "big": column(pa.int64(), lambda i: r.choice([-2**63, 2**63 - 1, 7]) if i < 50 else r.randrange(2 ** (i // 50))),
    "real": column(pa.float32(), lambda i: i // 8 / 4),
    "double": column(pa.float64(), lambda i: float("nan") if i in (300, 450) else i // 8 * 1.5 - 50),
    "price": column(pa.decimal128(12, 2), lambda i: decimal.Decimal(125 * (i - 400)).scaleb(-2)),
    "wide": column(pa.decimal128(38, 6), lambda i: decimal.Decimal((-10) ** (i // 24) - i % 2).scaleb(-6)),
    "word": column(pa.string(), lambda i: chr(ord("a") + i // 100) + r.choice(["", "a ", "ä", '"😀'])),
    "bytes": column(pa.binary(), lambda i: bytes([i % 256, 0][: i % 3])),
    "day": column(pa.date32(), lambda i: dt.date(1500, 1, 1) + dt.timedelta(days=300 * i)),
    "local": column(pa.timestamp("us"), lambda i: moment(i).replace(tzinfo=None)),
    "instant": column(pa.timestamp("us", "UTC"), moment),
    "list": column(pa.list_(pa.int64()), lambda i: some(lambda: i)),
    "map": column(pa.map_(pa.int32(), pa.string()), lambda i: list(enumerate(some(lambda: "v")))),
    "row": column(pa.struct([("n", pa.int32()), ("lists", pa.list_(pa.list_(pa.string())))]),
                  lambda i: {"n": i if i % 3 else None, "lists": some(lambda: some(lambda: "x"))}),
    "long": column(pa.string(), lambda i: f"{i:03}" + "long " * 90),  # Its streams have several compression chunks.
})


def notation(value, kind):
    if value is None:
        return None
    if pa.types.is_map(kind):
        return dict(value)
    if pa.types.is_timestamp(kind):
        return f"{value:%Y-%m-%d %H:%M:%S.%f}".rstrip("0").rstrip(".") + ("+00" if kind.tz else "")
    if pa.types.is_binary(kind):
        return "\\x" + value.hex()
    if pa.types.is_decimal(kind):
        return f"{value:f}"
    if pa.types.is_date(kind):
        return str(value)
    return "NaN" if str(value) == "nan" else value


for name, table, options in [
    ("zlib", rows, {"compression": "zlib", "dictionary_key_size_threshold": 0.5, "bloom_filter_columns": [1]}),
    ("zstd", rows, {"compression": "zstd"}),
    ("snappy-v0", rows, {"compression": "snappy", "file_version": "0.11", "dictionary_key_size_threshold": 0.5}),
    ("lz4", rows, {"compression": "lz4", "compression_strategy": "compression", "row_index_stride": 10000}),
    ("uncompressed", rows.drop_columns("long"), {}),
]:
    orc.write_table(table, name + ".orc", **{"stripe_size": 1, "batch_size": 300, "row_index_stride": 100, **options})

lines = [json.dumps({f.name: notation(row[f.name], f.type) for f in rows.schema}) + "\n" for row in rows.to_pylist()]
with open("rows.jsonl.gz", "wb") as out:
    out.write(gzip.compress("".join(lines).encode(), mtime=0))
