# Makes the files of this folder, as others write them: python3 make.py
# It needs pyarrow, duckdb and fastavro.
import datetime as dt
import decimal
import uuid

import duckdb
import fastavro
import pyarrow as pa
import pyarrow.parquet as pq
from pyarrow import orc


def parquet(name, columns, **options):
    pq.write_table(pa.table(columns), name + ".parquet", **options)


# Spark and Hive write times so. "Until further notice" is the last day of 9999.
parquet("int96", {"id": [1, 2, 3, 4], "until": pa.array([
    dt.datetime(2026, 1, 2, 3, 4, 5, 678901), dt.datetime(9999, 12, 31, 23, 59, 59, 999999), None, dt.datetime(1066, 10, 14)],
    pa.timestamp("us"))}, use_deprecated_int96_timestamps=True)

# pandas gives a column of one name another type in each file: by whether values are missing, and how large they are.
parquet("prices-1-whole", {"price": pa.array([5, -7], pa.int64())})
parquet("prices-2-some", {"price": pa.array([5.25, None])})
parquet("prices-3-none", {"price": pa.nulls(2)})
parquet("prices-4-small", {"price": pa.array([8, 9], pa.int16())})
parquet("prices-5-decimal", {"price": [decimal.Decimal("19.99"), decimal.Decimal("-0.07")]})

parquet("types", {
    "id": pa.array([uuid.UUID(int=0x0123456789abcdef0123456789abcdef).bytes, None], pa.uuid()),
    "opens": pa.array([dt.time(7, 8, 9), dt.time(23, 59, 59, 500000)]),
    "closes": pa.array([dt.time(18, 0), None], pa.time32("ms")),
    "takes": pa.array([dt.timedelta(minutes=90), dt.timedelta(seconds=-1)], pa.duration("ms")),
    "half": pa.array([1.5, -2.25], pa.float32()).cast(pa.float16()),
    "count": pa.array([12, 10**17], pa.decimal128(38, 0)),
    "tags": [["a"], []],
})
duckdb.sql("select 'a1b2c3d4-0000-4000-8000-00000000000f'::uuid id, '07:08:09.25'::time opens, 12.50::decimal(9,2) price").write_parquet("duckdb.parquet")

readings = {"type": "record", "name": "reading", "fields": [
    {"name": "sensor", "type": "string"}, {"name": "value", "type": ["null", "long", "double", "string"]}]}
for codec in "bzip2", "xz":
    with open(codec + ".avro", "wb") as f:
        fastavro.writer(f, readings, [{"sensor": "a", "value": v} for v in (None, 7, 1.5, "broken")], codec)

# An earlier form of the table in internal/format/orc/testdata, a file without rows, and the schema of a Hive ACID table.
orc.write_table(pa.table({
    "id": pa.array([-1, -200], pa.int16()), "price": [5, None], "local": [dt.date(2024, 2, 29), None],
    "list": pa.array([[1, None], None], pa.list_(pa.int32())), "flag": ["yes", "no"]}), "old.orc")
orc.write_table(pa.table({"id": pa.array([], pa.int32())}), "empty.orc")
events = {name: [0] for name in ["operation", "originalTransaction", "bucket", "rowId", "currentTransaction"]}
orc.write_table(pa.table({**events, "row": [{"id": 1}]}), "acid.orc")
