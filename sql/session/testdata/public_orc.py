"""Compares Weir's reading of ORC files with pyarrow's: public_orc.py FILE RESULT [FILE RESULT]…"""

import datetime
import decimal
import gzip
import json
import os
import pathlib
import struct
import sys

import pyarrow as pa
import pyarrow.parquet as pq
from pyarrow import orc


def timestamp(nanos):
    at = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc) + datetime.timedelta(microseconds=nanos // 1000)
    return f"{at:%Y-%m-%d %H:%M:%S.%f}".rstrip("0").rstrip(".")


def expected(array):
    """Converts an Arrow array to what Weir writes as JSON."""
    kind = array.type
    if pa.types.is_union(kind):
        fields = [expected(array.field(i)) for i in range(kind.num_fields)]
        return [{"tag": tag} | {f"field{i}": f[row] if i == tag else None for i, f in enumerate(fields)}
                for row, tag in enumerate(array.type_codes.to_pylist())]
    if pa.types.is_struct(kind):
        fields = {f.name: expected(array.field(i)) for i, f in enumerate(kind)}
        values = [{name: f[row] for name, f in fields.items()} for row in range(len(array))]
    elif pa.types.is_list(kind) or pa.types.is_map(kind):
        elements, offsets = expected(array.values), array.offsets.to_pylist()
        values = [elements[start:end] for start, end in zip(offsets, offsets[1:], strict=False)]
        if pa.types.is_map(kind):
            values = [{str(entry["key"]): entry["value"] for entry in entries} for entries in values]
    elif pa.types.is_timestamp(kind):
        values = [timestamp(nanos or 0) for nanos in array.cast(pa.int64()).to_pylist()]
    elif pa.types.is_binary(kind):
        values = ["\\x" + (value or b"").hex() for value in array.to_pylist()]
    else:
        values = (array.cast(pa.string()) if pa.types.is_date(kind) else array).to_pylist()
    return [value if valid else None for value, valid in zip(values, array.is_valid().to_pylist(), strict=True)]


def same(got, want, kind):
    if got is None or want is None:
        # Arrow's unions have no NULL of their own: pyarrow gives the first variant, without a value.
        return got == want or pa.types.is_union(kind) and got is None and not any(want.values()) and want["field0"] is None
    if pa.types.is_float32(kind):
        return struct.pack("f", float(got)) == struct.pack("f", want)
    if kind == pa.decimal128(38, 6):  # pyarrow truncates the decimals of Hive 0.11 and 0.12 to this type.
        return decimal.Decimal(got).quantize(want, decimal.ROUND_DOWN) == want
    if pa.types.is_decimal(kind):
        return got == want
    return json.loads(json.dumps(got, default=float)) == want if pa.types.is_nested(kind) else type(want)(got) == want


def difference(path, result):
    if result.suffix == ".parquet":
        return None if pq.read_table(result).equals(orc.ORCFile(path).read()) else "the tables differ"
    rows = [json.loads(line, parse_float=decimal.Decimal) for line in result.read_text().split("\n") if line]
    # pyarrow does not read these two, whose top-level type is not a struct.
    if path.name == "TestOrcFile.testWithoutCompressionBlockSize.orc":
        return None if rows == [{"value": n} for n in range(1, 101)] else str(rows)
    if path.name == "TestOrcFile.testTimestamp.orc":
        lines = gzip.decompress((path.parent / "expected" / f"{path.stem}.jsn.gz").read_bytes()).splitlines()
        return None if rows == [{"value": json.loads(line)[:26].rstrip("0").rstrip(".")} for line in lines] else str(rows)
    table = orc.ORCFile(path).read()
    if len(rows) != table.num_rows or rows and list(rows[0]) != table.column_names:
        return f"{len(rows)} rows such as {rows[:1]}, want {table.num_rows} of {table.column_names}"
    for field, column in zip(table.schema, table.columns, strict=True):
        values = [value for chunk in column.chunks for value in expected(chunk)]
        for i, (row, want) in enumerate(zip(rows, values, strict=True)):
            if row[field.name] != want and not same(row[field.name], want, field.type):
                return f"{field.name} is {row[field.name]!r} in row {i}, want {want!r}"
    return None


os.environ["TZ"] = "UTC"  # pyarrow reads the files that name no zone in the local one.
decimal.getcontext().prec = 80
paths = [pathlib.Path(arg) for arg in sys.argv[1:]]
differences = [f"{path}: {d}" for path, result in zip(paths[::2], paths[1::2], strict=True) if (d := difference(path, result))]
sys.exit("\n".join(differences) or 0)
