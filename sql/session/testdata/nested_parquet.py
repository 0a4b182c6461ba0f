"""Compares Weir's reading of nested Parquet files with pyarrow's: nested_parquet.py list|compare FILES RESULTS."""

import datetime
import json
import pathlib
import sys

import pyarrow as pa
import pyarrow.parquet as pq

action, files, results = sys.argv[1], pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[3])


def expected(value):
    """Converts an Arrow scalar to what Weir writes as JSON."""
    kind = value.type
    if not value.is_valid:
        return None
    if pa.types.is_map(kind):
        return {str(expected(entry[0])): expected(entry[1]) for entry in value.values}
    if pa.types.is_list(kind):
        return [expected(element) for element in value]
    if pa.types.is_struct(kind):
        return {name: expected(field) for name, field in value.items()}
    if pa.types.is_timestamp(kind):
        # Python's years end with 9999, and the calendar repeats after 400 of them.
        cycles, micros = divmod(value.cast(pa.timestamp("us", kind.tz)).value, 146097 * 86400 * 10**6)
        at = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc) + datetime.timedelta(microseconds=micros)
        return f"{at.year + 400 * cycles}-{at:%m-%d %H:%M:%S.%f}".rstrip("0").rstrip(".") + ("+00" if kind.tz else "")
    return "\\x" + value.as_py().hex() if pa.types.is_binary(kind) else value.as_py()


def nested():
    for path in sorted(files.glob("*.parquet")):
        try:
            if any(pa.types.is_nested(field.type) for field in pq.read_schema(path)):
                yield path, pq.read_table(path)
        except (pa.ArrowException, OSError):
            continue  # There is no reading to compare with.


if action == "list":
    (results / "list").write_text("\n".join(path.name for path, _ in nested()))
else:
    differing = []
    for name in (results / "list").read_text().split():
        want = [expected(row) for row in pq.read_table(files / name).to_struct_array()]
        got = [json.loads(line) for line in (results / f"{name}.jsonl").read_text().splitlines()]
        if got != want:
            differing.append(f"{name}:\n{str(got)[:500]}\n{str(want)[:500]}")
    sys.exit("\n".join(differing) or 0)
