"""Checks transactions with confluent-kafka (librdkafka):  transactions.py BROKERS

It prints "fail over" to have the leader killed, and continues after a line of input.
"""

import sys
import time

from confluent_kafka import OFFSET_INVALID, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

BASE = {"bootstrap.servers": sys.argv[1], "log_level": 2}
PATIENCE = 120
admin = AdminClient(BASE)


def create(*topics):
    for result in admin.create_topics([NewTopic(t, 2, 3) for t in topics]).values():
        result.result()


def producer(name, timeout_ms=300_000):
    p = Producer(BASE | {"transactional.id": name, "transaction.timeout.ms": timeout_ms})
    p.init_transactions(PATIENCE)
    return p


def consumer(group, settings=None):
    defaults = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False, "check.crcs": True}
    return Consumer(BASE | defaults | (settings or {}))


def write(p, topic, *values):
    """Writes each value to both partitions."""
    errors = []
    for value in values:
        for partition in (0, 1):
            p.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
    p.flush(PATIENCE)
    assert errors == [None] * 2 * len(values), errors


def poll(c):
    message = c.poll(PATIENCE)
    assert message is not None, "no record has arrived"
    return message


def expect(topic, want, isolation="read_committed"):
    """Checks all that a consumer can read in each partition."""
    c = consumer("reader", {"isolation.level": isolation, "enable.partition.eof": True, "fetch.wait.max.ms": 10})
    c.assign([TopicPartition(topic, 0, 0), TopicPartition(topic, 1, 0)])
    got, ended = {0: [], 1: []}, set()
    while len(ended) < 2:
        message = poll(c)
        if message.error():
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            ended.add(message.partition())
        else:
            got[message.partition()].append(message.value().decode())
    c.close()
    assert got == {0: want, 1: want}, f"{topic} has {got}, want {want}"


def expect_fenced(p):
    try:
        p.commit_transaction(PATIENCE)
    except KafkaException as e:
        assert e.args[0].fatal() and e.args[0].code() == KafkaError._FENCED, e
    else:
        raise AssertionError("a fenced producer has committed")


def commit_and_abort():
    create("outcomes")
    p, other = producer("outcomes"), producer("other")
    for value, end in (("a", p.commit_transaction), ("b", p.abort_transaction), ("c", p.commit_transaction)):
        p.begin_transaction()
        write(p, "outcomes", value)
        end(PATIENCE)
    p.begin_transaction()
    write(p, "outcomes", "open")
    other.begin_transaction()
    write(other, "outcomes", "behind")
    other.commit_transaction(PATIENCE)
    expect("outcomes", ["a", "c"])
    expect("outcomes", ["a", "b", "c", "open", "behind"], "read_uncommitted")
    p.abort_transaction(PATIENCE)
    expect("outcomes", ["a", "c", "behind"])


def offsets():
    """The offsets of a consumer take effect only with their transaction, with both group protocols."""
    for protocol in ("classic", "consumer"):
        source, target = protocol + "-in", protocol + "-out"
        create(source, target)
        write(Producer(BASE), source, "x")
        c, p = consumer(protocol, {"group.protocol": protocol}), producer(protocol)
        c.subscribe([source])
        assert [poll(c).value(), poll(c).value()] == [b"x", b"x"]
        for end, offset, results in ((p.abort_transaction, OFFSET_INVALID, []), (p.commit_transaction, 1, ["y"])):
            p.begin_transaction()
            write(p, target, "y")
            p.send_offsets_to_transaction(c.position(c.assignment()), c.consumer_group_metadata(), PATIENCE)
            end(PATIENCE)
            assert [o.offset for o in c.committed(c.assignment(), PATIENCE)] == [offset, offset]
            expect(target, results)

        former = c.consumer_group_metadata()
        c.close()
        p.begin_transaction()
        try:
            p.send_offsets_to_transaction([TopicPartition(source, 0, 0)], former, PATIENCE)
        except KafkaException as e:
            assert e.args[0].txn_requires_abort() and e.args[0].code() == KafkaError.UNKNOWN_MEMBER_ID, e
        else:
            raise AssertionError("a former member has committed offsets")
        p.abort_transaction(PATIENCE)


def fencing():
    create("fencing")
    zombie = producer("fencing")
    zombie.begin_transaction()
    write(zombie, "fencing", "zombie")
    successor = producer("fencing")
    successor.begin_transaction()
    write(successor, "fencing", "successor")
    expect_fenced(zombie)
    successor.commit_transaction(PATIENCE)
    expect("fencing", ["successor"])


def timeout():
    """The broker aborts an abandoned transaction, so that consumers can pass it."""
    create("timeout")
    slow = producer("timeout", 10_000)
    slow.begin_transaction()
    write(slow, "timeout", "abandoned")
    write(Producer(BASE), "timeout", "behind")
    c = consumer("timeout")
    c.assign([TopicPartition("timeout", 0, 0)])
    assert poll(c).value() == b"behind"
    c.close()
    expect_fenced(slow)
    expect("timeout", ["behind"])


def failover():
    """Open transactions survive the leader, with their records and offsets."""
    create("failover")
    kept, dropped, c = producer("kept"), producer("dropped"), consumer("failover")
    for p, value, offset in ((kept, "before", 1), (dropped, "dropped", 2)):
        p.begin_transaction()
        write(p, "failover", value)
        p.send_offsets_to_transaction([TopicPartition("failover", 0, offset)], c.consumer_group_metadata(), PATIENCE)
    print("fail over")
    sys.stdin.readline()
    expect("failover", [])
    write(kept, "failover", "after")
    kept.commit_transaction(PATIENCE)
    dropped.abort_transaction(PATIENCE)
    expect("failover", ["before", "after"])
    assert c.committed([TopicPartition("failover", 0)], PATIENCE)[0].offset == 1
    c.close()


for check in (commit_and_abort, offsets, fencing, timeout, failover):
    began = time.monotonic()
    check()
    print(f"{check.__name__}: {time.monotonic() - began:.1f} s")
print("passed")
