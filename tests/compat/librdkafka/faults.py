"""Injects faults over HTTP (ADMIN) into the requests of confluent-kafka (BOOTSTRAP). Exits with 0 if the client behaves as expected."""

import json
import os
import time
import urllib.request

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

COMMON = {"bootstrap.servers": os.environ["BOOTSTRAP"], "reconnect.backoff.ms": 10}


def http(path, body=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{os.environ['ADMIN']}/v1{path}", data, {"content-type": "application/json"})
    with urllib.request.urlopen(request, timeout=30) as response:
        return json.load(response)


def add(**options):
    """Adds a fault, and returns a function that waits until it has happened."""
    id = http("/faults", options)["id"]
    return lambda: http(f"/faults/{id}/wait")


def produce(values, **config):
    """Produces value i to partition i, and returns the error codes by partition."""
    producer = Producer({**COMMON, "retry.backoff.ms": 10, **config})
    errors = {}
    for partition, value in enumerate(values):
        producer.produce("orders", value, partition=partition, on_delivery=lambda e, m: errors.update({m.partition(): e and e.code()}))
    assert producer.flush(30) == 0
    return errors


add(api="Produce", topic="orders", partition=1, error="POLICY_VIOLATION")
assert produce(["kept", "refused"]) == {0: None, 1: KafkaError.POLICY_VIOLATION}

for value, is_idempotent in [("twice", False), ("once", True)]:
    wait = add(api="Produce", close="after")
    assert produce([value], **{"enable.idempotence": is_idempotent}) == {0: None}
    wait()

wait = add(api="Fetch", topic="orders", error="NOT_LEADER_OR_FOLLOWER")
consumer = Consumer({**COMMON, "group.id": "billing", "fetch.error.backoff.ms": 10, "fetch.wait.max.ms": 50})
consumer.assign([TopicPartition("orders", 0, 0)])
values = []
deadline = time.monotonic() + 30
while b"once" not in values and time.monotonic() < deadline:
    values += [message.value() for message in consumer.consume(10, 0.1)]
assert values == [b"kept", b"twice", b"twice", b"once"], values
assert consumer.get_watermark_offsets(TopicPartition("orders", 0), 30) == (0, 4)
assert wait()["hitCount"] == 1
consumer.close()
