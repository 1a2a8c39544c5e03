"""Writes or reads the values "value 0", "value 1", … in partition 0, with librdkafka's defaults: it does not verify checksums.

Usage: values.py produce|consume BOOTSTRAP TOPIC COUNT. Exits with 1 after any error or wrong value.
"""

import sys

from confluent_kafka import Consumer, Producer, TopicPartition

MODE, BOOTSTRAP, TOPIC, COUNT = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])

if MODE == "produce":
    errors = []
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True, "batch.num.messages": 1000})
    for number in range(COUNT):
        producer.produce(TOPIC, f"value {number}", partition=0, on_delivery=lambda error, _: error and errors.append(error))
    if producer.flush(60) > 0 or errors:
        sys.exit(f"Not all records were written: {errors[:1]}")
else:
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "values", "enable.auto.commit": False})
    consumer.assign([TopicPartition(TOPIC, 0, 0)])
    for number in range(COUNT):
        message = consumer.poll(60)
        if message is None or message.error() or message.value() != f"value {number}".encode():
            sys.exit(f"Offset {number}: {message and (message.error() or message.value())}")
    consumer.close()
