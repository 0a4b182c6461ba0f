"""Produces each line of standard input with librdkafka as soon as it arrives: produce_lines.py BROKER TOPIC."""

import sys

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True})
for line in sys.stdin:
    producer.produce(sys.argv[2], line.strip())
    producer.flush()
