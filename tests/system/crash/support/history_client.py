"""A librdkafka client that writes its history (lib/sim/history.ts) to standard output, one JSON object a line. A line on standard input stops it.

produce CLIENT TOPIC PARTITIONS IDEMPOTENT TIMEOUT_MS: sends records with one unique id each. Writes an "invoked" line before each record, so that the
reader knows the open operations of a killed client. The outcome is `ok` or `unknown`: after a timeout librdkafka does not say whether the broker
refused the record.
consume CLIENT TOPIC GROUP: a group member that commits the records it has read. Takes a new client name with each assignment. Writes a "commitInvoked"
line before each commit.
final-read READER TOPIC PARTITIONS: reads every partition from its log start to its end.
"""

import json
import os
import random
import select
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

BOOTSTRAP = os.environ["BOOTSTRAP"]
# Short timeouts: brokers restart within milliseconds, and connections may be half-open.
QUICK = {
    "bootstrap.servers": BOOTSTRAP, "retry.backoff.ms": 20, "retry.backoff.max.ms": 200, "reconnect.backoff.ms": 20,
    "reconnect.backoff.max.ms": 200, "socket.timeout.ms": 4000, "topic.metadata.refresh.interval.ms": 1000,
}
GIVEN_UP = ("_MSG_TIMED_OUT", "_TIMED_OUT")


def now():
    return time.time() * 1000


def say(**event):
    sys.stdout.write(json.dumps(event, separators=(",", ":")) + "\n")


def stopping(wait=0.0):
    return bool(select.select([sys.stdin], [], [], wait)[0])


def record_id_in(value):
    return value.split(b" ", 1)[0].decode()


def produce(client, topic, partitions, idempotent, timeout_ms):
    idempotent = idempotent == "1"
    draws = random.Random(client)
    producer = Producer({
        **QUICK, "enable.idempotence": idempotent, "linger.ms": 2, "batch.num.messages": 20, "message.timeout.ms": int(timeout_ms),
        "request.timeout.ms": 3000, "queue.buffering.max.messages": 100,
    })

    def delivered(invocation):
        def on_delivery(error, message):
            if error is not None and error.name() not in GIVEN_UP:
                print(f"{client}: {error.name()} {error.str()}", file=sys.stderr, flush=True)
            say(**invocation, kind="produced", completedAt=now(), outcome="ok" if error is None else "unknown",
                offset=-1 if error is not None or message.offset() is None else message.offset())
        return on_delivery

    sequence = 0
    while not stopping():
        invocations = []
        for _ in range(10):
            invocations.append({"client": client, "invokedAt": now(), "topic": topic, "partition": draws.randrange(int(partitions)),
                                "recordId": f"{client}:{sequence:07}", "idempotent": idempotent})
            sequence += 1
        for invocation in invocations:
            say(kind="invoked", **invocation)
        sys.stdout.flush()
        for invocation in invocations:
            while True:
                try:
                    producer.produce(topic, f"{invocation['recordId']} {'x' * draws.randrange(400)}", partition=invocation["partition"], on_delivery=delivered(invocation))
                    break
                except BufferError:
                    producer.poll(0.01)
                    sys.stdout.flush()
        producer.poll(0.001)
        sys.stdout.flush()
    left = producer.flush(60)
    if left:
        print(f"{client}: {left} records without an answer after 60 s", file=sys.stderr, flush=True)
    sys.stdout.flush()


def consume(client, topic, group):
    assignment = {"name": f"{client}#0", "number": 0, "since": now()}

    def assigned(_consumer, _partitions):
        assignment["number"] += 1
        assignment.update(name=f"{client}#{assignment['number']}", since=now())

    consumer = Consumer({
        **QUICK, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest", "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 500, "check.crcs": True, "fetch.wait.max.ms": 100,
    })
    consumer.subscribe([topic], on_assign=assigned, on_lost=lambda *_: None)
    while not stopping():
        positions = {}
        for message in consumer.consume(200, 0.2):
            if message.error():
                print(f"{assignment['name']}: {message.error()}", file=sys.stderr, flush=True)
                continue
            say(kind="read", client=assignment["name"], group=group, invokedAt=assignment["since"], completedAt=now(), topic=topic,
                partition=message.partition(), offset=message.offset(), recordId=record_id_in(message.value()))
            positions[message.partition()] = message.offset() + 1
        if positions:
            commit(consumer, assignment["name"], group, topic, positions)
        sys.stdout.flush()
    consumer.close()


def commit(consumer, client, group, topic, positions):
    at, outcomes = now(), {}
    # librdkafka does not expose the member id and the generation. -1 tells the oracles to ignore the generation.
    invocations = [{"client": client, "member": client, "generation": -1, "group": group, "invokedAt": at, "topic": topic, "partition": partition,
                    "offset": offset} for partition, offset in positions.items()]
    for commit in invocations:
        say(kind="commitInvoked", **commit)
    sys.stdout.flush()
    try:
        answer = consumer.commit(offsets=[TopicPartition(topic, partition, offset) for partition, offset in positions.items()], asynchronous=False)
        outcomes = {row.partition: "ok" if row.error is None else "unknown" for row in answer}
    except KafkaException as error:
        print(f"{client}: commit: {error}", file=sys.stderr, flush=True)
    for commit in invocations:
        say(kind="committed", **commit, completedAt=now(), outcome=outcomes.get(commit["partition"], "unknown"))


def final_read(reader, topic, partitions):
    consumer = Consumer({**QUICK, "group.id": "final-read", "enable.auto.commit": False, "check.crcs": True})
    for partition in range(int(partitions)):
        start, end = consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=30)
        consumer.assign([TopicPartition(topic, partition, start)])
        records, at = [], start
        while at < end:
            for message in consumer.consume(500, 0.1):
                if message.error():
                    raise KafkaException(message.error())
                if message.offset() < end:
                    records.append([message.offset(), record_id_in(message.value())])
                at = message.offset() + 1
        say(kind="finalRead", reader=reader, topic=topic, partition=partition, logStart=start, end=end, records=records)
    consumer.close()


{"produce": produce, "consume": consume, "final-read": final_read}[sys.argv[1]](*sys.argv[2:])
sys.stdout.flush()
