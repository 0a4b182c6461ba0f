"""Looks with pyiceberg and deltalake at the tables that TestLakesWritten has written, also by conditions that their statistics and partitions answer."""
import datetime
import decimal
import glob
import os
import sys

from deltalake import DeltaTable
from pyiceberg.table import StaticTable

at = sys.argv[1]
first = {
    "id": 1,
    "small": -3,
    "city": "a/b",
    "day": datetime.date(1969, 7, 20),
    "at": datetime.datetime(2026, 5, 6, 5, tzinfo=datetime.timezone.utc),
    "little": decimal.Decimal("-1.25"),
    "price": decimal.Decimal("1234567890.12"),
    "wide": decimal.Decimal("-12345678901234567890123.4567"),
}

newest = max(glob.glob(at + "/iceberg/metadata/v*.metadata.json"), key=lambda f: int(f.rsplit("/v", 1)[1].split(".")[0]))
iceberg = StaticTable.from_metadata(newest)
assert [str(f.transform) for f in iceberg.spec().fields] == ["identity", "day", "bucket[4]"], iceberg.spec()
for condition in ["id = 1", "city = 'a/b'", "day < '1970-01-01'", "little < 0.00", "wide < 0.0000", "at = '2026-05-06T05:00:00+00:00'"]:
    got = iceberg.scan(row_filter=condition).to_arrow().to_pylist()
    assert got == [first], (condition, got)

delta = DeltaTable(at + "/delta")
assert delta.metadata().partition_columns == ["city", "at"]
for condition in [("id", "=", 1), ("city", "=", "a/b"), ("day", "<", datetime.date(1970, 1, 1)), ("little", "<", decimal.Decimal(0))]:
    got = delta.to_pyarrow_table(filters=[condition]).to_pylist()
    assert got == [first], (condition, got)

sys.stdout.flush()
os._exit(0)  # Arrow's threads may abort an orderly exit after a scan of a Delta table.
