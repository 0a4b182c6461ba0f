"""Prints the number of rows, of distinct keys and the sum of the column n of an Iceberg table, by DuckDB and by pyiceberg."""
import glob
import os
import sys

import duckdb
import pyarrow.compute as pc
from pyiceberg.table import StaticTable

location = sys.argv[1]
duck = duckdb.connect()
for name in ["avro", "iceberg"]:
    pattern = f"lib/python3*/site-packages/duckdb_extension_{name}/extensions/*/{name}.duckdb_extension"
    duck.load_extension(glob.glob(os.path.join(sys.prefix, pattern))[0])
print(*duck.execute("SELECT count(*), count(DISTINCT _key), sum(n) FROM iceberg_scan(?)", [location]).fetchall()[0], sep=",")
rows = StaticTable.from_metadata(location).scan().to_arrow()
print(rows.num_rows, pc.count_distinct(rows["_key"]).as_py(), pc.sum(rows["n"]).as_py(), sep=",")
