"""Writes two Delta tables with a change data feed, one of them partitioned, and changes their rows: delta_changes.py DIRECTORY."""
import sys

import deltalake
import pyarrow as pa


def rows(ids: range) -> pa.Table:
    return pa.table({"id": list(ids), "city": [[None, "Oslo", "São Paulo"][i % 3] for i in ids], "fare": [i / 4 for i in ids]})


for name, partitions in [("plain", None), ("partitioned", ["city"])]:
    path = f"{sys.argv[1]}/{name}"
    deltalake.write_deltalake(path, rows(range(30)), partition_by=partitions, configuration={"delta.enableChangeDataFeed": "true"})
    deltalake.write_deltalake(path, rows(range(30, 40)), mode="append")
    table = deltalake.DeltaTable(path)
    table.update(updates={"city": "'Bergen'", "fare": "fare + 1"}, predicate="id % 7 = 0")
    table.delete("id % 5 = 0")
    table.optimize.compact()
    merge = table.merge(rows(range(35, 45)), "t.id = s.id", source_alias="s", target_alias="t")
    merge.when_matched_update({"fare": "t.fare * 2"}).when_not_matched_insert_all().execute()
    table.delete("city = 'Oslo'")
    deltalake.write_deltalake(path, rows(range(3)), mode="overwrite")
