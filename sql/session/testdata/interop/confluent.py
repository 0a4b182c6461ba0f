"""Writes or reads topics with confluent-kafka's serializers: confluent.py write|read BROKERS REGISTRY PREFIX."""

import datetime
import decimal
import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.descriptor_pool import Default
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.text_format import Parse
from google.protobuf.timestamp_pb2 import Timestamp

action, brokers, url, prefix = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})
AT = datetime.datetime(2026, 1, 1, 0, 0, 1, tzinfo=datetime.timezone.utc)
ROW = {"id": -7, "at": AT, "items": [{"sku": "ü", "price": decimal.Decimal("1.50")}]}
AVRO = """{"type": "record", "name": "shop.Order", "fields": [{"name": "id", "type": "long"},
  {"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}]},
  {"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "Item", "fields": [
    {"name": "sku", "type": "string"},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}}]}}}]}"""
JSON = """{"title": "Order", "type": "object", "required": ["id"], "properties": {"id": {"type": "integer"},
  "at": {"type": "string", "format": "date-time"}, "items": {"type": "array", "items": {"type": "object",
  "properties": {"sku": {"type": "string"}, "price": {"type": "number"}}}}}}"""
PROTO = """name: "order.proto" syntax: "proto3" dependency: "google/protobuf/timestamp.proto"
  message_type { name: "Item" field { name: "sku" number: 1 type: TYPE_STRING label: LABEL_OPTIONAL }
    field { name: "price" number: 2 type: TYPE_DOUBLE label: LABEL_OPTIONAL } }
  message_type { name: "Order" field { name: "id" number: 1 type: TYPE_SINT64 label: LABEL_OPTIONAL }
    field { name: "at" number: 5 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" label: LABEL_OPTIONAL }
    field { name: "items" number: 9 type: TYPE_MESSAGE type_name: ".Item" label: LABEL_REPEATED } }"""
file = Default().AddSerializedFile(Parse(PROTO, FileDescriptorProto()).SerializeToString())
Order = GetMessageClass(file.message_types_by_name["Order"])
plain = {"id": -7, "at": "2026-01-01T00:00:01Z", "items": [{"sku": "ü", "price": 1.5}]}
message = Order(id=-7, at=Timestamp(seconds=int(AT.timestamp())), items=plain["items"])

for name, value, serialize, deserialize in [
    ("avro", ROW, AvroSerializer(registry, AVRO), AvroDeserializer(registry)),
    ("json", plain, JSONSerializer(JSON, registry), JSONDeserializer(None, schema_registry_client=registry)),
    ("protobuf", message, ProtobufSerializer(Order, registry), ProtobufDeserializer(Order)),
]:
    context = SerializationContext(prefix + name, "value")
    if action == "write":
        producer = Producer({"bootstrap.servers": brokers})
        producer.produce(context.topic, serialize(value, context))
        assert producer.flush(60) == 0
        continue
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": prefix, "enable.auto.commit": False})
    consumer.assign([TopicPartition(context.topic, 0, 1)])
    # Weir has appended the row with this program's schema and, unless that fixes the field numbers, with its own.
    for _ in range(1 if name == "protobuf" else 2):
        got = deserialize(consumer.poll(60).value(), context)
        assert got == value, json.dumps([name, got], default=str)
    consumer.close()
