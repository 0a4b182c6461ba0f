"""Copies a topic exactly once with aiokafka, and starts again after an error.

Transactions have a timeout, because aiokafka never replaces a coordinator that is down (its issue 1145). The partition is
assigned, because a rebalance in the background would rewind the consumer during a transaction.
"""
import asyncio
import os
import sys
import time

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRecord, TopicPartition
from aiokafka.errors import KafkaError

BROKERS, INPUT, OUTPUT = sys.argv[1:]
PARTITION = TopicPartition(INPUT, 0)


async def forward(producer: AIOKafkaProducer, record: ConsumerRecord) -> None:
    await producer.begin_transaction()
    await producer.send_and_wait(OUTPUT, record.value, record.key)
    await producer.send_offsets_to_transaction({PARTITION: record.offset + 1}, OUTPUT)
    await producer.commit_transaction()


async def copy() -> None:
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, transactional_id=OUTPUT)
    consumer = AIOKafkaConsumer(bootstrap_servers=BROKERS, group_id=OUTPUT, isolation_level="read_committed", enable_auto_commit=False,
                                auto_offset_reset="earliest")
    try:
        await asyncio.wait_for(producer.start(), 10)
        await consumer.start()
        consumer.assign([PARTITION])
        async for record in consumer:
            await asyncio.wait_for(forward(producer, record), 10)
    except (KafkaError, asyncio.TimeoutError) as e:
        print("starting again:", repr(e), file=sys.stderr, flush=True)
        time.sleep(1)
        os.execv(sys.executable, [sys.executable] + sys.argv)  # Closing the producer would wait for the coordinator too.


asyncio.run(copy())
