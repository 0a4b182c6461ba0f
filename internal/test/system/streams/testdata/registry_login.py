"""Logs in to the schema registry with confluent-kafka:  registry_login.py URL CA CERT KEY SUBMIT_TOKEN READ_TOKEN"""

import pathlib
import sys

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.error import SchemaRegistryError

URL, CA, CERT, KEY = sys.argv[1:5]
SUBMIT, READ = (pathlib.Path(path).read_text().strip() for path in sys.argv[5:])


def registry(token):
    tls = {"ssl.ca.location": CA, "ssl.certificate.location": CERT, "ssl.key.location": KEY}
    return SchemaRegistryClient(tls | {"url": URL, "basic.auth.user.info": "user:" + token, "timeout": 120})


def expect_status(status, call, *args):
    try:
        call(*args)
    except SchemaRegistryError as e:
        assert e.http_status_code == status and e.error_code // 100 in (status, status // 100), e
    else:
        raise AssertionError(f"{call} has succeeded, want status {status}")


schema = Schema('"long"', "AVRO")
schema_id = registry(SUBMIT).register_schema("orders-value", schema)
assert registry(READ).lookup_schema("orders-value", schema).schema_id == schema_id
expect_status(403, registry(READ).register_schema, "other-value", schema)
expect_status(403, registry(SUBMIT).delete_subject, "orders-value")
expect_status(401, registry("wrong").get_subjects)
print("passed")
