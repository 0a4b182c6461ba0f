"""Uses a broker through confluent-kafka (librdkafka) and kafka-python:  clients.py HOST:PORT"""

import sys

import confluent_kafka as rd
import confluent_kafka.admin as rd_admin
import kafka

ADDRESS = sys.argv[1]
VALUES = [b"%-200d" % i for i in range(500)]


def librdkafka():
    base = {"bootstrap.servers": ADDRESS}
    admin = rd_admin.AdminClient(base)
    admin.create_topics([rd_admin.NewTopic("rd", 1, config={"retention.ms": "3600000"})])["rd"].result()
    resource = rd_admin.ConfigResource("topic", "rd")
    assert admin.describe_configs([resource])[resource].result()["retention.ms"].value == "3600000"
    for op, item, want in (("APPEND", "compact", "compact,delete"), ("SUBTRACT", "compact", "delete")):
        change = rd_admin.ConfigEntry("cleanup.policy", item, incremental_operation=rd_admin.AlterConfigOpType[op])
        altered = rd_admin.ConfigResource("topic", "rd", incremental_configs=[change])
        admin.incremental_alter_configs([altered])[altered].result()
        assert admin.describe_configs([resource])[resource].result()["cleanup.policy"].value == want
    for n, codec in enumerate(["none", "gzip", "snappy", "lz4", "zstd"]):
        producer = rd.Producer(base | {"enable.idempotence": True, "compression.type": codec})
        for i in range(100 * n, 100 * n + 100):
            producer.produce("rd", VALUES[i], timestamp=1000 + i, headers={"codec": codec})
        assert producer.flush(60) == 0
    for start in (0, 250):  # the second consumer resumes at the committed offset
        consumer = rd.Consumer(
            base
            | {"group.id": "rd", "auto.offset.reset": "earliest", "enable.auto.commit": False, "check.crcs": True}
        )
        consumer.subscribe(["rd"])
        messages = [consumer.poll(60) for _ in range(250)]
        assert [m.value() for m in messages] == VALUES[start : start + 250]
        consumer.commit(messages[-1], asynchronous=False)
        assert consumer.offsets_for_times([rd.TopicPartition("rd", 0, 1333)], 60)[0].offset == 333
        consumer.close()
    assert [g.group_id for g in admin.list_consumer_groups().result().valid] == ["rd"]
    admin.delete_topics(["rd"])["rd"].result()
    print("librdkafka passed")


def kafka_python():
    producer = kafka.KafkaProducer(bootstrap_servers=ADDRESS, compression_type="gzip", enable_idempotence=True)
    sent = [producer.send("py", value, partition=2) for value in VALUES]
    assert [s.get(60).offset for s in sent] == list(range(500))
    producer.close()
    for start in (0, 250):
        consumer = kafka.KafkaConsumer(
            "py", bootstrap_servers=ADDRESS, group_id="py", auto_offset_reset="earliest", enable_auto_commit=False
        )
        assert [next(consumer).value for _ in range(250)] == VALUES[start : start + 250]
        consumer.commit()
        consumer.close()
    admin = kafka.KafkaAdminClient(bootstrap_servers=ADDRESS)
    assert admin.list_topics() == ["py"]
    admin.close()
    print("kafka-python passed")


librdkafka()
kafka_python()
