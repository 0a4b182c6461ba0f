"""An Iceberg table that pyiceberg and DuckDB administer, in a REST catalog or without a catalog."""

import functools
import json
import logging
import os
import uuid
from typing import Any

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
from lake_table import Row, Skipped, Table, by_duckdb, duck, from_arrow, to_arrow
from pyiceberg import table as iceberg
from pyiceberg.catalog import Catalog, load_catalog
from pyiceberg.catalog.noop import NoopCatalog
from pyiceberg.exceptions import BadRequestError, CommitFailedException, ValidationException
from pyiceberg.io.pyarrow import PyArrowFileIO, _dataframe_to_data_files
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat, ManifestContent
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table.metadata import TableMetadataUtil, new_table_metadata
from pyiceberg.table.snapshots import Operation, Summary
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.table.update import update_table_metadata
from pyiceberg.table.update.snapshot import _OverwriteFiles
from pyiceberg.transforms import BucketTransform, DayTransform, IdentityTransform, TruncateTransform
from pyiceberg.typedef import Record
from pyiceberg.types import IntegerType, LongType, NestedField, StringType, TimestamptzType

logging.disable(logging.WARNING)

SCHEMA = Schema(
    NestedField(1, "id", LongType(), required=True),
    NestedField(2, "p", IntegerType()),
    NestedField(3, "v", StringType()),
    NestedField(4, "at", TimestamptzType()),
)
# The source column and the transform of partition fields. The first two depend only on the key.
TRANSFORMS: list[tuple[int, Any]] = [
    (1, BucketTransform(2)),
    (1, TruncateTransform(10)),
    (2, IdentityTransform()),
    (3, IdentityTransform()),
    (4, DayTransform()),
]
KEEP = "history.expire.min-snapshots-to-keep"


def local(uri: str) -> str:
    return uri.removeprefix("file:").removeprefix("//")


class FolderCatalog(NoopCatalog):
    """Commits as "File System Tables" in the specification describes, which pyiceberg does not implement."""

    def __init__(self, path: str) -> None:
        super().__init__("folder")
        self.path = path

    def latest(self) -> int:
        return max(int(name[1:].partition(".")[0]) for name in os.listdir(self.path + "/metadata") if name.endswith(".metadata.json"))

    def file(self, version: int) -> str:
        return f"{self.path}/metadata/v{version}.metadata.json"

    def at(self, version: int) -> iceberg.Table:
        with open(self.file(version)) as f:
            return iceberg.Table(("folder", "lake"), TableMetadataUtil.parse_raw(f.read()), self.file(version), PyArrowFileIO(), self)

    def load_table(self, identifier: Any) -> iceberg.Table:
        return self.at(self.latest())

    def put(self, version: int, metadata: Any) -> None:
        os.makedirs(self.path + "/metadata", exist_ok=True)
        temporary = self.path + "/metadata/.next"
        with open(temporary, "w") as f:
            f.write(metadata.model_dump_json())
        try:
            os.link(temporary, self.file(version))
        except FileExistsError as error:
            raise CommitFailedException(f"version {version} exists") from error
        finally:
            os.remove(temporary)
        with open(temporary, "w") as f:
            f.write(str(version))
        os.rename(temporary, self.path + "/metadata/version-hint.text")

    def commit_table(self, table: iceberg.Table, requirements: Any, updates: Any) -> iceberg.CommitTableResponse:
        version = self.latest()
        current = self.at(version)
        for requirement in requirements:
            requirement.validate(current.metadata)
        metadata = update_table_metadata(current.metadata, updates, metadata_location=current.metadata_location)
        self.put(version + 1, metadata)
        return iceberg.CommitTableResponse(metadata=metadata, metadata_location=self.file(version + 1))


class Compaction(_OverwriteFiles):
    """Replaces files without changing rows, which pyiceberg does not implement."""

    def _summary(self, snapshot_properties: Any = None) -> Summary:
        return Summary(Operation.REPLACE, **super()._summary({}).additional_properties)


@functools.cache
def rest(url: str) -> Catalog:
    duck.execute(f"ATTACH '' AS rest (TYPE iceberg, ENDPOINT '{url}', AUTHORIZATION_TYPE 'none')")
    return load_catalog("rest", uri=url)


def reachable(t: iceberg.Table) -> set[str]:
    """Returns the files that the snapshots of a table need."""
    manifests = {m.manifest_path: m for s in t.snapshots() for m in s.manifests(t.io)}
    data = {e.data_file.file_path for m in manifests.values() for e in m.fetch_manifest_entry(t.io)}
    return {local(uri) for uri in data | set(manifests) | {s.manifest_list for s in t.snapshots()}}


class Iceberg(Table):
    conflicts = (CommitFailedException, ValidationException)

    def __init__(self, directory: str, url: str, name: str) -> None:
        super().__init__(directory)
        self.name = name
        self.catalog: Any = rest(url) if url else FolderCatalog(self.path)
        self.in_catalog = bool(url)

    def load(self) -> iceberg.Table:
        return self.catalog.load_table(self.name)

    def describe(self) -> dict[str, Any]:
        t = self.load()
        m = t.metadata
        refs = {name: ref.model_dump() for name, ref in m.refs.items()}
        refs["main"].pop("snapshot-id")
        properties = {key: value for key, value in m.properties.items() if not key.startswith("weir.")}
        settings = [str(m.table_uuid), t.schema().model_dump(), t.spec().model_dump(), m.default_sort_order_id, properties, refs]
        keep = [{"Head": r.snapshot_id, "Count": r.min_snapshots_to_keep or int(m.properties.get(KEEP, 1))} for r in m.refs.values()]
        for k, ref in zip(keep, m.refs.values()):
            k["Count"] = k["Count"] if ref.snapshot_ref_type == "branch" else 1
        return {
            "Settings": json.dumps(settings, sort_keys=True),
            "Head": m.current_snapshot_id,
            "Parents": {s.snapshot_id: s.parent_snapshot_id or 0 for s in m.snapshots},
            "Keep": keep,
            "V": t.schema().fields[2].name,
            "Wide": t.schema().fields[1].field_type == LongType(),
        }

    def has_expired(self, described: dict[str, Any]) -> bool:
        return self.load().snapshot_by_id(described["Head"]) is None

    def read(self, known: str) -> dict[str, Any]:
        t = self.load()
        location, snapshot = t.metadata_location, t.metadata.current_snapshot_id
        if location == known:
            return {"Version": location}
        try:
            return {"Version": location, "Rows": by_duckdb(f"iceberg_scan('{location}')")}
        except duckdb.Error:
            if snapshot is None or self.load().snapshot_by_id(snapshot):
                raise
            return self.read(known)  # The running writer has expired the snapshot during the read.

    def read_at(self, snapshot: int) -> list[Row] | None:
        t = self.load()
        return by_duckdb(f"iceberg_scan('{t.metadata_location}', snapshot_from_id = {snapshot})") if t.snapshot_by_id(snapshot) else None

    def second_reading(self) -> list[Row] | None:
        try:
            return from_arrow(self.load().scan().to_arrow())
        except ValueError as error:
            if "equality deletes" in str(error):
                return None
            raise

    def read_altered(self) -> list[Row]:
        return self.read("")["Rows"]

    def missing_files(self) -> list[str]:
        return [path for path in reachable(self.load()) if not os.path.exists(path)]

    def create(self, partition: int, rows: list[Row]) -> None:
        fields = [PartitionField(source, 1000, transform, "first") for source, transform in TRANSFORMS[partition : partition + 1]]
        if self.in_catalog:
            self.catalog.create_namespace_if_not_exists(self.name.partition(".")[0])
            self.catalog.create_table(self.name, SCHEMA, "file://" + self.path, PartitionSpec(*fields))
        else:
            self.catalog.put(1, new_table_metadata(SCHEMA, PartitionSpec(*fields), UNSORTED_SORT_ORDER, "file://" + self.path, {}))
        self.append(rows)

    def drop(self) -> None:
        if self.in_catalog:
            self.catalog.drop_table(self.name)
        self.remove_files()

    def recreate(self, partition: int, rows: list[Row]) -> None:
        self.drop()
        self.create(partition, rows[:1])
        for row in rows[1:]:
            self.append([row])

    def append(self, rows: list[Row], branch: str = "main") -> None:
        t = self.load()
        try:
            t.append(to_arrow(rows, t.schema().as_arrow()), branch=branch)
        except (BadRequestError, ValueError) as error:
            if "sequence number" in str(error):  # A commit to another branch has taken it.
                raise CommitFailedException(str(error)) from error
            raise

    def import_file(self, row: Row) -> None:
        """Adds a file that was written elsewhere, or adds it again. In a table that is partitioned by p, it lacks that column."""
        t = self.load()
        path, spec, data = f"{self.path}/import-{row[0]}.parquet", t.spec(), to_arrow([row], t.schema().as_arrow())
        if [(f.source_id, f.transform) for f in spec.fields] == TRANSFORMS[2:3]:
            path, data, partition = path.replace("import-", "hive-"), data.drop_columns("p"), Record(row[1])
        elif spec.fields:
            raise Skipped
        else:
            partition = Record()
        if not os.path.exists(path):
            pq.write_table(data, path, store_schema=False)
        size = os.path.getsize(path)
        file = DataFile.from_args(
            content=DataFileContent.DATA,
            file_path="file://" + path,
            file_format=FileFormat.PARQUET,
            partition=partition,
            record_count=1,
            file_size_in_bytes=size,
        )
        file.spec_id = spec.spec_id
        with t.transaction() as transaction, transaction.update_snapshot().fast_append() as update:
            update.append_data_file(file)

    def delete(self, n: int, variant: int) -> None:
        """Deletes a row by rewriting its file, or with a position delete."""
        t = self.load()
        if self.in_catalog and variant % 2 == 1 and len(t.specs()) == 1:
            duck.execute(f"DELETE FROM rest.{self.name} WHERE id = {n}")
        elif self.has_deletes(t):
            raise Skipped
        else:
            t.delete(f"id = {n}")

    def has_deletes(self, t: iceberg.Table) -> bool:
        return any(m.content == ManifestContent.DELETES for m in t.current_snapshot().manifests(t.io))

    def compact(self) -> None:
        t = self.load()
        if self.has_deletes(t) or not (tasks := list(t.scan().plan_files())):
            raise Skipped
        rows: pa.Table = t.scan().to_arrow().cast(t.schema().as_arrow())
        with t.transaction() as transaction, Compaction(Operation.OVERWRITE, transaction, t.io) as update:
            for task in tasks:
                update.delete_data_file(task.file)
            for file in _dataframe_to_data_files(t.metadata, rows, t.io, uuid.uuid4()):
                update.append_data_file(file)

    def add_column(self, name: str) -> None:
        self.load().update_schema().add_column(name, StringType()).commit()

    def drop_column(self) -> None:
        t = self.load()
        if len(t.schema().fields) == 4:
            raise Skipped
        t.update_schema().delete_column(t.schema().fields[4].name).commit()

    def rename_column(self, name: str) -> None:
        t = self.load()
        t.update_schema().rename_column(t.schema().fields[2].name, name).commit()

    def promote_column(self) -> None:
        self.load().update_schema().update_column("p", LongType()).commit()

    def evolve_partitioning(self, partition: int, name: str) -> None:
        """Replaces the partition fields by one, or removes them."""
        t = self.load()
        wanted = TRANSFORMS[partition : partition + 1]
        if [(f.source_id, f.transform) for f in t.spec().fields] == wanted:
            raise Skipped
        with t.update_spec() as update:
            for field in t.spec().fields:
                update.remove_field(field.name)
            for source, transform in wanted:
                update.add_field(t.schema().find_column_name(source), transform, name)

    def allow_writes(self) -> None:
        if any(f.source_id != 1 for f in self.load().spec().fields):
            self.evolve_partitioning(len(TRANSFORMS), "")

    def set_property(self, variant: int) -> None:
        t = self.load()
        if variant % 4 == 0:
            t.manage_snapshots().create_branch(t.metadata.current_snapshot_id, "main", min_snapshots_to_keep=3).commit()
            return
        properties = [{KEEP: "4"}, {"owner": str(variant)}, {"commit.manifest.min-count-to-merge": "2"}][variant % 4 - 1]
        t.transaction().set_properties(properties).commit_transaction()

    def tag(self, variant: int, name: str, rows: list[Row]) -> int:
        """Creates a tag, or a branch with further rows, and returns its snapshot."""
        t = self.load()
        snapshot = t.snapshots()[variant % len(t.snapshots())].snapshot_id
        if not rows:
            t.manage_snapshots().create_tag(snapshot, name, max_ref_age_ms=86_400_000).commit()
            return snapshot
        t.manage_snapshots().create_branch(t.metadata.current_snapshot_id, name, min_snapshots_to_keep=2).commit()
        self.append(rows, name)
        return self.load().metadata.refs[name].snapshot_id

    def expire(self, variant: int) -> None:
        """Expires the snapshots without a reference, and deletes the files that only they need."""
        t = self.load()
        heads = {ref.snapshot_id for ref in t.metadata.refs.values()}
        old = [s.snapshot_id for s in t.snapshots() if s.snapshot_id not in heads]
        if not old:
            raise Skipped
        before = reachable(t)
        t.maintenance.expire_snapshots().by_ids(old).commit()
        for path in before - reachable(self.load()) if variant % 3 else []:
            if os.path.exists(path):
                os.remove(path)

    def roll_back(self, snapshot: int) -> None:
        t = self.load()
        if not t.snapshot_by_id(snapshot) or t.metadata.current_snapshot_id == snapshot:
            raise Skipped
        t.manage_snapshots().set_current_snapshot(snapshot).commit()
