"""The librdkafka clients of the failover tests. BOOTSTRAP and TOPIC select the cluster and the topic, PARTITIONS its number of partitions.
REQUEST_TIMEOUT_MS is the time after which producers repeat a request.

produce [name=value ...]: an idempotent producer that sends one record to each partition every INTERVAL_MS, and never gives up. Prints `ack <partition> <offset> <sequence>
<time>` for each acknowledged record. An unknown offset is -1. The time is in milliseconds since 1970. A line on standard input makes it flush and exit.
group: a member of a consumer group. Prints `read <partition> <offset> <sequence> <time>`. A line on standard input makes it leave and exit.
consume: reads all records up to the high watermarks, and prints them like `group`.
"""

import os
import select
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

BOOTSTRAP, TOPIC, PARTITIONS = os.environ["BOOTSTRAP"], os.environ["TOPIC"], int(os.environ["PARTITIONS"])
LEADER_CHANGED = (KafkaError.NOT_LEADER_FOR_PARTITION, KafkaError.LEADER_NOT_AVAILABLE, KafkaError.OFFSET_NOT_AVAILABLE)


def stopped():
    return bool(select.select([sys.stdin], [], [], 0)[0])


def produce():
    # By default, librdkafka waits for up to 10 seconds before it connects again to a node that was down. Here, nodes fail shortly after each other. All
    # other settings that matter here are the defaults.
    producer = Producer({
        "bootstrap.servers": BOOTSTRAP, "enable.idempotence": True, "linger.ms": 0, "message.timeout.ms": 300000,
        "reconnect.backoff.max.ms": 1000,
        "socket.timeout.ms": int(os.environ["REQUEST_TIMEOUT_MS"]),
        **dict(setting.split("=", 1) for setting in sys.argv[2:]),
    })

    def delivered(error, message):
        if error is not None:
            print(f"failed {error}", flush=True)
            return
        # librdkafka has no offset for a record whose request failed, if the success of a later request proves that it was written.
        offset = -1 if message.offset() is None else message.offset()
        sys.stdout.write(f"ack {message.partition()} {offset} {message.value().decode()} {time.time() * 1000:.1f}\n")

    interval = int(os.environ["INTERVAL_MS"]) / 1000
    sequence = 0
    while not stopped():
        for partition in range(PARTITIONS):
            producer.produce(TOPIC, str(sequence), partition=partition, on_delivery=delivered)
        sequence += 1
        end = time.monotonic() + interval
        while (left := end - time.monotonic()) > 0:
            producer.poll(left)
        sys.stdout.flush()
    print(f"done {producer.flush(60)}", flush=True)


def write(message):
    if message.error():
        raise RuntimeError(message.error())
    sys.stdout.write(f"read {message.partition()} {message.offset()} {message.value().decode()} {time.time() * 1000:.1f}\n")


def group():
    # With the default recovery strategy, librdkafka 2.16 sometimes never connects again after all nodes were down:
    # https://github.com/confluentinc/librdkafka/issues/5511
    consumer = Consumer({
        "bootstrap.servers": BOOTSTRAP, "group.id": f"{TOPIC}-readers", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500,
        "metadata.recovery.strategy": "none", "reconnect.backoff.max.ms": 1000,
    })
    consumer.subscribe([TOPIC])
    while not stopped():
        message = consumer.poll(0.1)
        if message is not None:
            write(message)
        sys.stdout.flush()
    consumer.close()


def high_watermark(consumer, partition):
    """Asks again after a leader change, which librdkafka does not do for this call. A preferred leader may take over at any time."""
    until = time.monotonic() + 30
    while True:
        try:
            return consumer.get_watermark_offsets(TopicPartition(TOPIC, partition), timeout=30)[1]
        except KafkaException as error:
            if error.args[0].code() not in LEADER_CHANGED or time.monotonic() > until:
                raise
            consumer.list_topics(TOPIC, timeout=30)


def consume():
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "all", "enable.auto.commit": False, "check.crcs": True})
    ends = {p: high_watermark(consumer, p) for p in range(PARTITIONS)}
    consumer.assign([TopicPartition(TOPIC, p, 0) for p in range(PARTITIONS)])
    position = {p: 0 for p in range(PARTITIONS)}
    while any(position[p] < ends[p] for p in ends):
        for message in consumer.consume(1000, 1.0):
            write(message)
            position[message.partition()] = message.offset() + 1
    consumer.close()


{"produce": produce, "group": group, "consume": consume}[sys.argv[1]]()
