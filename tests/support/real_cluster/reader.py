"""Reads the committed records of a topic with librdkafka, for as long as it runs: `reader.py BOOTSTRAP TOPIC PARTITIONS`.
Prints `<partition> <offset> <key> <value>` for each record. A missing key is `-`.
"""

import sys

from confluent_kafka import Consumer, TopicPartition

bootstrap, topic, partitions = sys.argv[1], sys.argv[2], int(sys.argv[3])
consumer = Consumer({
    "bootstrap.servers": bootstrap, "group.id": "readers", "enable.auto.commit": False, "isolation.level": "read_committed", "check.crcs": True,
    "metadata.recovery.strategy": "none", "reconnect.backoff.max.ms": 500, "socket.timeout.ms": 10000,
})
consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
while True:
    for message in consumer.consume(500, 0.05):
        if message.error():
            # librdkafka continues by itself after all errors but fatal ones.
            if message.error().fatal():
                raise RuntimeError(message.error())
            continue
        sys.stdout.write(f"{message.partition()} {message.offset()} {(message.key() or b'-').decode()} {message.value().decode()}\n")
    sys.stdout.flush()
