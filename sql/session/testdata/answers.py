"""Runs the queries of a file, and adds the rows that DuckDB gives for them.

    python answers.py FILE      with duckdb installed
"""
import json
import sys
import duckdb


def text(v):
    if isinstance(v, bool):
        return str(v).lower()
    return None if v is None else str(v)


with open(sys.argv[1]) as f:
    rounds = json.load(f)
for r in rounds:
    db = duckdb.connect()
    for setting in ["integer_division = true", "default_null_order = 'nulls_last_on_asc_first_on_desc'"]:  # as PostgreSQL has it
        db.execute("SET " + setting)
    for statement in r["Setup"]:
        db.execute(statement)
    r["Rows"] = []
    for q in r["Queries"]:
        try:
            r["Rows"].append([[text(v) for v in row] for row in db.execute(q).fetchall()])
        except duckdb.Error:
            r["Rows"].append(None)
with open(sys.argv[1], "w") as f:
    json.dump(rounds, f)
