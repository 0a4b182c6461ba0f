"""Copies a topic exactly once with librdkafka. It starts again after an error, but has no timeouts, so a hang fails the test."""
import sys

from confluent_kafka import Consumer, KafkaException, Producer

BROKERS, INPUT, OUTPUT = sys.argv[1:]
# With frequent metadata requests, the client is sure to see the cluster while a server is down.
COMMON = {"bootstrap.servers": BROKERS, "topic.metadata.refresh.interval.ms": 1000, "metadata.max.age.ms": 900000, "log_level": 2}


def copy(consumer: Consumer) -> None:
    producer = Producer(COMMON | {"transactional.id": OUTPUT})
    producer.init_transactions()
    consumer.subscribe([INPUT])
    while True:
        record = consumer.poll(1)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        producer.begin_transaction()
        producer.produce(OUTPUT, record.value(), record.key())
        producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
        producer.commit_transaction()


while True:
    consumer = Consumer(COMMON | {"group.id": OUTPUT, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    try:
        copy(consumer)
    except KafkaException as e:
        print("starting again:", e, file=sys.stderr)
        consumer.close()
