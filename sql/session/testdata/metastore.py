"""The other party in a Hive Metastore: metastore.py COMMAND URI DATABASE DIRECTORY. See hive_metastore_test.go."""
import copy
import datetime as dt
import decimal
import os
import sys

import pyarrow as pa
import pyarrow.orc as orc
import pyarrow.parquet as pq
from hive_metastore import ThriftHiveMetastore
from hive_metastore import ttypes as hms
from pyiceberg.catalog.hive import HiveCatalog
from pyiceberg.exceptions import CommitFailedException
from thrift.protocol import TBinaryProtocol
from thrift.transport import TSocket, TTransport

command, uri, database, directory = sys.argv[1:]
transport = TTransport.TBufferedTransport(TSocket.TSocket(*uri.removeprefix("thrift://").split(":")))
transport.open()
client = ThriftHiveMetastore.Client(TBinaryProtocol.TBinaryProtocol(transport))
catalog = HiveCatalog("hive", uri=uri, **{"lock-check-min-wait-time": "0.02", "lock-check-max-wait-time": "0.1", "lock-check-retries": "1000"})

IO = "org.apache.hadoop.hive.ql.io."
FORMATS = {
    "parquet": (IO + "parquet.serde.ParquetHiveSerDe", IO + "parquet.MapredParquetInputFormat", IO + "parquet.MapredParquetOutputFormat"),
    "orc": (IO + "orc.OrcSerde", IO + "orc.OrcInputFormat", IO + "orc.OrcOutputFormat"),
    "text": ("org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe", "org.apache.hadoop.mapred.TextInputFormat", IO + "HiveIgnoreKeyTextOutputFormat"),
    "avro": ("org.apache.hadoop.hive.serde2.avro.AvroSerDe", IO + "avro.AvroContainerInputFormat", IO + "avro.AvroContainerOutputFormat"),
}
NULL = "__HIVE_DEFAULT_PARTITION__"
ACCURATE = {"numRows": "0", "COLUMN_STATS_ACCURATE": '{"BASIC_STATS":"true"}'}


def fields(**types):
    return [hms.FieldSchema(name, kind) for name, kind in types.items()]


COLUMNS = fields(id="bigint", note="varchar(9)", price="decimal(9,2)", at="timestamp", tags="array<int>")


def storage(kind, columns, location=None):
    serde, read, write = FORMATS[kind]
    return hms.StorageDescriptor(copy.deepcopy(columns), location, read, write, numBuckets=-1,
                                 serdeInfo=hms.SerDeInfo(serializationLib=serde, parameters={"serialization.format": "1"}))


def create(name, columns, keys, **parameters):
    client.create_table(hms.Table(name, database, sd=storage("parquet", columns, f"file:{directory}/{name}"), partitionKeys=keys,
                                  parameters={"EXTERNAL": "TRUE", **parameters}, tableType="EXTERNAL_TABLE"))


def rows(n, note):
    return pa.table({"ID": [n], "note": [note], "price": pa.array([n + decimal.Decimal("0.5")], pa.decimal128(9, 2)),
                     "at": [dt.datetime(2026, 5, 6, 7)], "tags": pa.array([[1, 2]], pa.list_(pa.int32()))})


def add(values, kind, data, columns=COLUMNS, location=None, parameters=None):
    """Writes the file where the metastore says, except that a follower must find it when it finds the partition."""
    def write(folder):
        os.makedirs(folder, exist_ok=True)
        if kind == "parquet":
            pq.write_table(data, folder + "/000000_0", use_deprecated_int96_timestamps=True)
        elif kind == "orc":
            orc.write_table(data, folder + "/000000_0")
        else:
            with open(folder + "/000000_0", "w") as f:
                f.write(data)

    if location:
        write(location)
    sd = storage(kind, columns, location and "file:" + location)
    added = client.add_partition(hms.Partition(values, database, "mixed", sd=sd, parameters=parameters or {}))
    if not location:
        write(added.sd.location.removeprefix("file:"))


def create_database():
    client.create_database(hms.Database(database, locationUri="file:" + directory))


def register():
    create_database()
    create("mixed", COLUMNS, fields(dt="date", city="string"))
    create("counted", fields(id="int"), [], DO_NOT_UPDATE_STATS="true", **ACCURATE)
    add(["2026-05-01", "a/b:c%"], "parquet", rows(1, "p"), parameters=ACCURATE)
    add(["2026-05-02", NULL], "orc", rows(2, "o").append_column("city", [["stored"]]))
    add(["2026-05-03", "x y"], "text", "3\x01t\x013.5\x012026-05-06 07:00:00\x011\x022\n")
    add(["2026-05-04", "narrow"], "parquet", pa.table({"id": pa.array([4], pa.int32()), "city": ["stored"]}), fields(id="int"))
    add(["2026-05-05", "positional"], "orc", pa.table({"_col0": pa.array([5], pa.int32()), "_col1": ["old"]}), COLUMNS[:2])
    add([NULL, "elsewhere"], "parquet", rows(6, "p"), location=directory + "/else where")
    parameters = {"transactional": "true", "transactional_properties": "insert_only"}
    client.create_table_req(hms.CreateTableRequest(hms.Table("acid", database, sd=storage("orc", COLUMNS), parameters=parameters, tableType="MANAGED_TABLE"),
                                                   processorCapabilities=["HIVEMANAGEDINSERTWRITE"], processorIdentifier="test"))


def add_more():
    add(["2026-05-07", "new"], "parquet", rows(7, "p"), location=directory + "/new")
    add(["2026-04-01", "pruned"], "avro", "x")


def check():
    written = [(["2026-05-01", "a/b:c%"], {"id": 10, "price": decimal.Decimal("1.25"), "at": dt.datetime(2026, 5, 6, 7), "tags": [1]}),
               ([NULL, "ü #'\"*=?\\{[]^<|>"], {"id": 11, "price": None, "at": None, "tags": None})]
    for name in "mixed", "created":
        table = client.get_table(database, name)
        assert [c.type for c in table.partitionKeys] == ["date", "string"] and table.sd.cols[-1].type == "array<int>", table
        names = client.get_partition_names(database, name, -1)
        for values, row in written:
            p = client.get_partition(database, name, values)
            assert p.sd.location.removeprefix(table.sd.location + "/") in names, (p.sd.location, names)
            assert p.sd.serdeInfo.serializationLib == FORMATS["parquet"][0] and "COLUMN_STATS_ACCURATE" not in p.parameters, p
            folder = p.sd.location.removeprefix("file:")
            found = [r for f in os.listdir(folder) if f.startswith("part-") for r in pq.ParquetFile(f"{folder}/{f}").read().to_pylist()]
            assert found == [row] and os.path.exists(folder + "/_SUCCESS") == (name == "created"), (folder, found)
    assert "COLUMN_STATS_ACCURATE" not in client.get_table(database, "counted").parameters


def create_iceberg():
    create_database()
    ids = pa.table({"id": [-1]})
    catalog.create_table((database, "theirs"), ids.schema).append(ids)
    catalog.create_table((database, "unlocked"), ids.schema, properties={"engine.hive.lock-enabled": "false"})
    # A writer that took the lock of this table would wait.
    client.lock(hms.LockRequest([hms.LockComponent(hms.LockType.EXCLUSIVE, hms.LockLevel.TABLE, database, "unlocked")], user="test", hostname="test"))


def append_iceberg():
    catalog.load_table((database, "ours")).append(pa.table({"id": [2]}))
    appended = 0
    while appended < 10:
        try:
            catalog.load_table((database, "theirs")).append(pa.table({"id": [-2]}))
            appended += 1
        except CommitFailedException:
            pass


def check_iceberg():
    table = catalog.load_table((database, "theirs"))
    ids = sorted(table.scan().to_arrow()["id"].to_pylist())
    assert len(ids) > 11 and ids == [-2] * 10 + [-1] + list(range(len(ids) - 11)), ids
    entry = client.get_table(database, "theirs")
    assert [c.name for c in entry.sd.cols] == ["id", "note"], entry.sd.cols
    assert entry.parameters["previous_metadata_location"] == table.metadata.metadata_log[-1].metadata_file, entry.parameters
    assert not client.show_locks(hms.ShowLocksRequest(database, "theirs")).locks
    assert catalog.load_table((database, "unlocked")).scan().count() == 2


{"register": register, "add": add_more, "check": check, "create-iceberg": create_iceberg, "append-iceberg": append_iceberg,
 "check-iceberg": check_iceberg}[command]()
