"""A Delta Lake table that deltalake administers."""

import json
import os
import time
import urllib.parse
from typing import Any

import deltalake
import pyarrow as pa
from deltalake.exceptions import CommitFailedError
from lake_table import Row, Skipped, Table, by_duckdb, from_arrow, to_arrow

DAY = 86400


def schema(p: pa.DataType) -> pa.Schema:
    return pa.schema([pa.field("id", pa.int64(), False), ("p", p), ("v", pa.string()), ("at", pa.timestamp("us", "UTC"))])


class Delta(Table):
    conflicts = (CommitFailedError,)

    def __init__(self, directory: str, upsert: bool, vectors: bool) -> None:
        super().__init__(directory)
        self.features = {name: "true" for name, on in [("delta.enableChangeDataFeed", upsert), ("delta.enableDeletionVectors", vectors)] if on}

    def load(self, version: int | None = None) -> deltalake.DeltaTable:
        return deltalake.DeltaTable(self.path, version=version)

    def describe(self) -> dict[str, Any]:
        t = self.load()
        m, fields = t.metadata(), t.schema().fields
        settings = [m.id, t.schema().to_json(), m.partition_columns, sorted(m.configuration.items()), str(t.protocol())]
        columns = {"V": fields[2].name, "Wide": fields[1].type.type == "long", "PartitionBy": ", ".join(m.partition_columns)}
        return {"Settings": json.dumps(settings), "Head": t.version(), **columns}

    def read(self, known: str) -> dict[str, Any]:
        head = str(sorted(name for name in os.listdir(self.path + "/_delta_log") if name.endswith(".json"))[-1:])
        return {"Version": head} if head == known else {"Version": head, "Rows": self.read_at(None)}

    def read_at(self, version: int | None) -> list[Row]:
        t = self.load(version)
        if t.protocol().min_reader_version > 1:  # The PyArrow reader lacks deletion vectors and column mapping.
            return from_arrow(pa.table(deltalake.QueryBuilder().register("t", t).execute("SELECT * FROM t").read_all()))
        return from_arrow(t.to_pyarrow_table())

    def second_reading(self) -> list[Row]:
        return by_duckdb(f"delta_scan('{self.path}')")

    def read_altered(self) -> list[Row]:
        """Reads a table with type widening, which deltalake lacks."""
        return self.second_reading()

    def read_renamed(self) -> list[Row]:
        return self.read_at(None)

    def missing_files(self) -> list[str]:
        """Returns the files that VACUUM would delete, although none is older than the table's retention period."""
        return self.load().vacuum(full=True)

    def create(self, partition: int, rows: list[Row]) -> None:
        properties = {"delta.deletedFileRetentionDuration": "interval 30 days", "delta.checkpointInterval": "3", **self.features}
        by = [[], ["p"], ["v"], ["at", "p"]][partition % 4]
        deltalake.write_deltalake(self.path, to_arrow(rows, schema(pa.int32())), partition_by=by, configuration=properties)

    def recreate(self, partition: int, rows: list[Row]) -> None:
        self.remove_files()
        self.create(partition, rows[:1])
        for row in rows[1:]:
            self.append([row])

    def append(self, rows: list[Row]) -> None:
        t = self.load()
        deltalake.write_deltalake(t, to_arrow(rows, pa.schema(t.schema().to_arrow())), mode="append")

    def delete(self, n: int, variant: int) -> None:
        """Deletes a row. One variant removes its file with a tombstone that is ten days old."""
        t = self.load()
        files = [f for f in pa.table(t.get_add_actions(flatten=True)).to_pylist() if f["min.id"] == f["max.id"] == n]
        if variant % 2 == 0 or not files or self.features:
            t.delete(f"id = {n}")
            return
        action = {"remove": {"path": files[0]["path"], "deletionTimestamp": int((time.time() - 10 * DAY) * 1000), "dataChange": True}}
        with open(self.path + "/.commit", "w") as f:
            json.dump(action, f)
        try:
            os.link(self.path + "/.commit", f"{self.path}/_delta_log/{t.version() + 1:020}.json")
        except FileExistsError as error:
            raise CommitFailedError from error
        finally:
            os.remove(self.path + "/.commit")
        os.utime(f"{self.path}/{urllib.parse.unquote(files[0]['path'])}", (time.time() - 40 * DAY,) * 2)

    def compact(self) -> None:
        self.load().optimize.compact(max_concurrent_tasks=1)

    def add_column(self, name: str) -> None:
        self.load().alter.add_columns([deltalake.Field(name, "string")])

    def set_property(self, variant: int) -> None:
        key, value = [("delta.enableChangeDataFeed", "true"), ("delta.checkpointInterval", "2"), ("owner", str(variant))][variant % 3]
        self.load().alter.set_table_properties({key: value}, raise_if_not_exists=False)

    def checkpoint(self) -> None:
        self.load().create_checkpoint()

    def expire(self, variant: int) -> None:
        """Deletes the log before the latest version, the removed files, or both."""
        if variant % 3 != 1:
            t = self.load()
            t.create_checkpoint()
            for name in os.listdir(self.path + "/_delta_log"):
                if name[:20].isdigit() and int(name[:20]) < t.version():
                    os.utime(f"{self.path}/_delta_log/{name}", (time.time() - 40 * DAY,) * 2)
            os.utime(f"{self.path}/_delta_log/{t.version():020}.checkpoint.parquet", (time.time() - 39 * DAY,) * 2)
            t.cleanup_metadata()
        # VACUUM commits two versions. A cleanup after it would delete one that even a follower without lag has not read.
        if variant % 3 != 0:
            self.load().vacuum(retention_hours=0, dry_run=False, enforce_retention_duration=False)

    def roll_back(self, version: int) -> None:
        t = self.load()
        if t.version() == version:
            raise Skipped
        t.restore(version)

    def constrain(self, name: str) -> None:
        self.load().alter.add_constraint({name: "id > 0"})

    def rewrite_schema(self, partition: int) -> None:
        """Overwrites the table with its own rows, another partitioning and a wider type."""
        rows = to_arrow(self.read_at(None), schema(pa.int64()))
        by = [["v"], ["p"]][partition % 2]
        deltalake.write_deltalake(self.path, rows, mode="overwrite", schema_mode="overwrite", partition_by=by)

    def allow_writes(self) -> None:
        t = self.load()
        for key in t.metadata().configuration:
            if key.startswith("delta.constraints."):
                t.alter.drop_constraint(key.removeprefix("delta.constraints."))
