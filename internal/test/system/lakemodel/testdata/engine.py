"""The other engine of the lake model test. It answers each line of JSON on standard input with one line.

A request names a table, a method of its class and the method's arguments. The response to an operation also describes
the table before and after it.
"""

import json
import os
import sys
import traceback
from typing import Any

from delta_table import Delta
from iceberg_table import Iceberg
from lake_table import Skipped, Table

tables: dict[str, Table] = {}


def answer(request: dict[str, Any]) -> dict[str, Any]:
    directory, method, args = request["Directory"], request["Method"], request["Args"] or []
    if method == "open":
        kind, catalog, name, upsert, vectors = args
        tables[directory] = Delta(directory, upsert, vectors) if kind == "delta" else Iceberg(directory, catalog, name)
        return {}
    table = tables[directory]
    if not request["Operation"]:
        return {"Result": getattr(table, method)(*args)}
    for _ in range(20):
        before = table.describe()
        try:
            result = getattr(table, method)(*args)
            return {"Result": result, "Before": before, "After": table.describe()}
        except Skipped:
            return {"Skipped": True}
        except table.conflicts as error:
            conflict = error
        except FileNotFoundError as error:
            if not table.has_expired(before):
                raise
            conflict = error
    raise conflict


responses = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)  # Libraries print to standard output.
for line in sys.stdin:
    try:
        response = answer(json.loads(line))
    except Exception:
        response = {"Error": traceback.format_exc()}
    print(json.dumps(response), file=responses, flush=True)
os._exit(0)  # The threads of Arrow and DuckDB may abort an orderly exit.
