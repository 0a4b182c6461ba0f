"""Runs statements in DuckDB. Each line of the input is a statement as a JSON string, and each line of the output has its rows."""
import json
import sys

import duckdb


def main() -> None:
    db = duckdb.connect()
    for line in sys.stdin:
        rows = db.execute(json.loads(line)).fetchall()
        print(json.dumps([["NULL" if v is None else str(v) for v in row] for row in rows]), flush=True)


main()
