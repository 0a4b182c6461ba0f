"""Checks the schema registry with the serializers of confluent-kafka:  serializers.py BROKERS REGISTRY_URLS

It prints "fail over" to have the leader killed, and continues after a line of input.
"""

import datetime
import decimal
import json
import sys

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

BASE = {"bootstrap.servers": sys.argv[1], "log_level": 2}
PATIENCE = 120
admin, producer = AdminClient(BASE), Producer(BASE | {"enable.idempotence": True})
shared_client = SchemaRegistryClient({"url": sys.argv[2], "timeout": PATIENCE, "max.retries": 10})


def registry():
    """Returns the client with an empty cache, so that its next call reaches the registry."""
    shared_client.clear_caches()
    return shared_client


def context(topic):
    return SerializationContext(topic, MessageField.VALUE)


def create(topic):
    admin.create_topics([NewTopic(topic, 1, config={"confluent.value.schema.validation": "true"})])[topic].result()


def send(topic, data):
    """Returns the offset of a record, or the broker's error."""
    results = []
    producer.produce(topic, data, on_delivery=lambda error, message: results.append(error or message.offset()))
    producer.flush(PATIENCE)
    return results[0]


def round_trip(topic, value, serializer, deserializer, want=None):
    data = serializer(value, context(topic))
    offset = send(topic, data)
    assert isinstance(offset, int), f"{topic} has rejected {value}: {offset}"
    consumer = Consumer(BASE | {"group.id": "reader", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition(topic, 0, offset)])
    shared_client.clear_caches()
    got = deserializer(consumer.poll(PATIENCE).value(), context(topic))
    consumer.close()
    assert got == (value if want is None else want), f"{topic} has returned {got} for {value}"
    return data


def expect_invalid(topic, *values):
    for data in values:
        error = send(topic, data)
        assert isinstance(error, KafkaError) and error.code() == KafkaError.INVALID_RECORD, (topic, data, error)


def expect_error(code, call, *args):
    try:
        call(*args)
    except SchemaRegistryError as e:
        assert e.error_code == code, e
    else:
        raise AssertionError(f"{call} has succeeded, want error {code}")


def avro_record(name, *fields, references=()):
    text = json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": fields})
    return Schema(text, "AVRO", list(references))


def avro():
    create("avro")
    registry().register_schema("address", avro_record("Address", {"name": "city", "type": "string"}))
    references = [SchemaReference("shop.Address", "address", 1)]
    fields = [
        {"name": "to", "type": "shop.Address"},
        {"name": "via", "type": {"type": "array", "items": "Address"}},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 50, "scale": 2}},
        {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
        {"name": "tags", "type": {"type": "map", "values": ["null", "long", "string"]}},
        {"name": "replaces", "type": ["null", "Order"], "default": None},
    ]
    first = avro_record("Order", *fields, references=references)
    order = {
        "to": {"city": "Zürich"},
        "via": [{"city": "Bern"}],
        "at": datetime.datetime(2024, 2, 29, tzinfo=datetime.timezone.utc),
        "price": decimal.Decimal("1" * 45 + ".95"),
        "state": "PAID",
        "tags": {"a": 1, "b": "x", "c": None},
        "replaces": None,
    }
    order["replaces"] = dict(order)
    data = round_trip("avro", order, AvroSerializer(registry(), first), AvroDeserializer(registry()))

    second = avro_record("Order", *fields, {"name": "note", "type": "string", "default": "-"}, references=references)
    assert registry().test_compatibility("avro-value", second)
    order["replaces"] = None
    noted = order | {"note": "-"}
    round_trip("avro", noted, AvroSerializer(registry(), second), AvroDeserializer(registry()))
    registered = {"auto.register.schemas": False}
    round_trip("avro", order, AvroSerializer(registry(), first, conf=registered), AvroDeserializer(registry(), second), noted)
    latest = AvroSerializer(registry(), conf=registered | {"use.latest.version": True})
    round_trip("avro", noted, latest, AvroDeserializer(registry()))

    incompatible = avro_record("Order", *fields, {"name": "weight", "type": "int"}, references=references)
    assert not registry().test_compatibility("avro-value", incompatible)
    expect_error(409, AvroSerializer(registry(), incompatible), order | {"weight": 1}, context("avro"))
    expect_error(40403, AvroSerializer(registry(), incompatible, conf=registered), order | {"weight": 1}, context("avro"))

    foreign = AvroSerializer(registry(), '"string"')("text", context("elsewhere"))
    expect_invalid("avro", b"plain text", data[:-1], data + b"\0", b"\0\0\0\1\0" + data[5:], foreign)
    assert send("avro", None) == 4, "a rejected record was stored, or a tombstone was rejected"

    # Java's clients omit inherited namespaces and default attributes, and print primitive types as strings.
    nested = {"type": "record", "name": "Part", "fields": []}
    verbose = avro_record(
        "Spelled",
        {"name": "a", "type": nested | {"namespace": "shop"}, "order": "ascending"},
        {"name": "b", "type": ["null", "shop.Part", {"type": "int"}]},
    )
    terse = avro_record("Spelled", {"name": "a", "type": nested}, {"name": "b", "type": ["null", "Part", "int"]})
    assert registry().register_schema("spelled", verbose) == registry().lookup_schema("spelled", terse).schema_id
    moved = avro_record("Spelled", {"name": "a", "type": nested | {"namespace": "x"}}, {"name": "b", "type": ["null", "x.Part", "int"]})
    expect_error(40403, registry().lookup_schema, "spelled", moved)

    for name, value in (("string", "text"), ("bytes", b"\xff\0"), ("long", -1), ("double", 0.5)):
        create(name)
        round_trip(name, value, AvroSerializer(registry(), f'"{name}"'), AvroDeserializer(registry()))


def proto_messages(id_type, extra=""):
    """Returns the classes of Order and Order.Line, as protoc would generate them."""
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    address = """name: "shop/address.proto" package: "shop" syntax: "proto3"
        message_type { name: "Address" field { name: "city_name" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } }"""
    order = f"""name: "shop/order.proto" package: "shop" syntax: "proto3"
        dependency: ["shop/address.proto", "google/protobuf/timestamp.proto"]
        message_type {{ name: "Order"
          field {{ name: "id" number: 1 label: LABEL_OPTIONAL type: {id_type} }}
          field {{ name: "to" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Address" }}
          field {{ name: "at" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }}
          field {{ name: "replaces" number: 4 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Order" }}
          field {{ name: "tags" number: 5 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" }}
          field {{ name: "rank" number: 6 label: LABEL_OPTIONAL type: TYPE_UINT64 oneof_index: 0 proto3_optional: true }}
          {extra}
          oneof_decl {{ name: "_rank" }}
          nested_type {{ name: "TagsEntry" options {{ map_entry: true }}
            field {{ name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }}
            field {{ name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_INT32 }} }}
          nested_type {{ name: "Line" field {{ name: "sizes" number: 1 label: LABEL_REPEATED type: TYPE_SINT32 }} }} }}"""
    for text in (address, order):
        pool.AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
    return [message_factory.GetMessageClass(pool.FindMessageTypeByName(n)) for n in ("shop.Order", "shop.Order.Line")]


def protobuf():
    create("protobuf")

    def exchange(message, conf=None):
        serializer = ProtobufSerializer(type(message), registry(), conf)
        return round_trip("protobuf", message, serializer, ProtobufDeserializer(type(message), None, registry()))

    order, line = proto_messages("TYPE_INT64")
    data = exchange(order(id=7, to={"city_name": "Bern"}, at={"seconds": 1}, replaces={"id": 6}, tags={"a": 1}, rank=2**64 - 1))
    exchange(order())
    exchange(line(sizes=[-1, 2]), {"auto.register.schemas": False})
    version = registry().get_latest_version("protobuf-value")
    assert [r.subject for r in version.schema.references] == ["shop/address.proto"], version

    # A client in Java would send the same schema as text.
    assert "map<string, int32> tags = 5;" in version.schema.schema_str, version
    assert registry().register_schema("protobuf-value", version.schema) == version.schema_id

    extended, _ = proto_messages("TYPE_INT64", 'field { name: "note" number: 7 label: LABEL_OPTIONAL type: TYPE_STRING }')
    exchange(extended(id=8, note="new"))
    exchange(extended(id=9), {"auto.register.schemas": False, "use.latest.version": True})
    assert registry().get_versions("protobuf-value") == [1, 2]
    incompatible, _ = proto_messages("TYPE_STRING")
    expect_error(409, ProtobufSerializer(incompatible, registry()), incompatible(id="7"), context("protobuf"))
    expect_invalid("protobuf", data[:-1], data[:5] + b"\2\x08" + data[6:], data[6:])


def json_object(title, required, references=(), **properties):
    document = {"title": title, "type": "object", "properties": properties, "required": required}
    return Schema(json.dumps(document | {"additionalProperties": False}), "JSON", list(references))


def json_schema():
    create("json")
    registry().register_schema("address.json", json_object("Address", ["city"], city={"type": "string"}))
    references = [SchemaReference("address.json", "address.json", 1)]
    properties = {"id": {"type": "integer", "minimum": 1}, "to": {"$ref": "address.json"}}

    def exchange(schema, value):
        deserializer = JSONDeserializer(None, schema_registry_client=registry())
        return round_trip("json", value, JSONSerializer(schema, registry()), deserializer)

    order = {"id": 7, "to": {"city": "Bern"}}
    header = exchange(json_object("Order", ["id"], references, **properties), order)[:5]
    exchange(json_object("Order", ["id"], references, **properties, note={"type": "string"}), order | {"note": "new"})
    incompatible = json_object("Order", ["id", "to"], references, **properties, note={"type": "string"})
    expect_error(409, JSONSerializer(incompatible, registry()), order, context("json"))
    expect_invalid("json", *(header + text for text in (b'{"id": 0}', b'{"id": 1, "to": {}}', b'{"id": 1', b'{"id": 1} 2')))

    # Patterns have the syntax of ECMA-262. Only clients evaluate lookaround, so a topic cannot require it.
    create("patterns")
    registry().set_compatibility("patterns-value", "none")
    escapes, lookahead = (
        JSONSerializer(json_object("Code", [], code={"pattern": p}), registry()) for p in (r"^[\u0041-\u005a]+$", r"^(?!X)")
    )
    deserializer = JSONDeserializer(None, schema_registry_client=registry())
    data = round_trip("patterns", {"code": "AZ"}, escapes, deserializer)
    expect_invalid("patterns", data.replace(b"AZ", b"az"), lookahead({"code": "AZ"}, context("patterns")))
    expect_error(42201, registry().register_schema, "patterns-value", json_object("Code", [], code={"pattern": "("}))


def administration():
    client, subject = registry(), "administered"
    first, second = avro_record("R"), avro_record("R", {"name": "n", "type": "int"})
    first_id = client.register_schema(subject, first)
    expect_error(409, client.register_schema, subject, second)
    client.set_compatibility(subject, "forward")
    assert (client.get_compatibility(subject), client.get_compatibility()) == ("FORWARD", "BACKWARD")
    assert client.register_schema_full_response(subject, second).version == 2
    assert client.delete_config(subject).compatibility_level == "FORWARD"
    assert client.get_subjects_by_schema_id(first_id) == [subject]
    assert client.update_mode(subject, "READONLY") == client.get_mode(subject) == "READONLY"
    expect_error(42205, client.delete_subject, subject)
    client.delete_mode(subject)
    assert client.delete_version(subject, 1) == 1
    assert client.delete_subject(subject) == [2]
    assert subject not in client.get_subjects() and subject in client.get_subjects(deleted=True)
    assert json.loads(registry().get_schema(first_id).schema_str) == json.loads(first.schema_str)
    assert client.delete_subject(subject, permanent=True) == [1, 2]
    expect_error(40403, registry().get_schema, first_id)
    assert len(client.get_referenced_by("address", 1)) == 2
    expect_error(42206, client.delete_subject, "address")
    expect_error(42201, client.register_schema, "invalid", Schema('{"type": "nothing"}', "AVRO"))


def failover():
    """The next leader has the same schemas, and validates records."""
    before = {s: registry().get_latest_version(s).schema_id for s in registry().get_subjects()}
    print("fail over")
    sys.stdin.readline()
    assert {s: registry().get_latest_version(s).schema_id for s in registry().get_subjects()} == before
    round_trip("long", 5, AvroSerializer(registry(), '"long"'), AvroDeserializer(registry()))
    expect_invalid("long", b"plain text")
    assert registry().register_schema("new", avro_record("New")) > max(before.values())


for check in (avro, protobuf, json_schema, administration, failover):
    check()
    print(check.__name__)
print("passed")
