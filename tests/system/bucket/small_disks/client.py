"""
client.py produce|read BOOTSTRAP TOPIC PARTITIONS RECORD_BYTES [COUNT]
Record N goes to partition N % PARTITIONS, and its value repeats N as 8 bytes.
produce: for each line of the input, writes the records up to that count, and prints the count when all are acknowledged.
read: checks that the topic has exactly COUNT records, each at its own offset.
"""
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

mode, bootstrap, topic = sys.argv[1:4]
partitions, record_bytes = map(int, sys.argv[4:6])
common = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 500, "retry.backoff.max.ms": 200}


def value_of(number):
    return number.to_bytes(8, "big") * (record_bytes // 8)


def delivered(error, _message):
    assert error is None, error


def produce():
    small_queue = {"queue.buffering.max.kbytes": 4096, "linger.ms": 0}
    producer = Producer({**common, **small_queue, "enable.idempotence": True, "message.timeout.ms": 0})
    number = 0
    for line in sys.stdin:
        while number < int(line):
            try:
                producer.produce(topic, value_of(number), partition=number % partitions, on_delivery=delivered)
                number += 1
            except BufferError:
                producer.poll(0.1)
        producer.flush()
        print(number, flush=True)


def read(count):
    strict = {"auto.offset.reset": "error", "check.crcs": True, "enable.partition.eof": True}
    consumer = Consumer({**common, **strict, "group.id": "unused", "enable.auto.commit": False, "fetch.queue.backoff.ms": 10})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    offsets, ended = [0] * partitions, set()
    while len(ended) < partitions:
        message = consumer.poll(60)
        assert message is not None, f"no records after the offsets {offsets}"
        partition = message.partition()
        if message.error():
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            ended.add(partition)
            continue
        offset = offsets[partition]
        assert message.offset() == offset, f"partition {partition} has offset {message.offset()} instead of {offset}"
        assert message.value() == value_of(offset * partitions + partition), f"wrong value at offset {offset} of partition {partition}"
        offsets[partition] += 1
    assert sum(offsets) == count, f"the partitions end at {offsets}"


produce() if mode == "produce" else read(int(sys.argv[6]))
