"""Makes the attempts of attempt.ts with kafka-python."""

import json
import logging
import os
import sys
from queue import Queue
from threading import Thread

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError
from kafka.net.sasl.oauth import AbstractTokenProvider


class FixedToken(AbstractTokenProvider):
    def __init__(self, value):
        self.value = value

    def token(self):
        return self.value


class BootstrapFailures(logging.Handler):
    """The client only logs a failed login, and tries again. The name of its thread is the index of the attempt."""

    def emit(self, record):
        if record.msg.startswith("Bootstrap connection to"):
            outcomes[int(record.threadName)].put(record.getMessage())


def settings(one):
    common = {"bootstrap_servers": one["bootstrap"], "ssl_cafile": one["authority"]}
    if one["mechanism"] == "mutual TLS":
        return {**common, "security_protocol": "SSL", "ssl_certfile": one["identity"] or None}
    return {
        **common,
        "security_protocol": "SASL_SSL",
        "sasl_mechanism": one["mechanism"],
        "sasl_plain_username": one["user"],
        "sasl_plain_password": one["password"],
        "sasl_oauth_token_provider": FixedToken(one["token"]),
    }


def attempt(one):
    topic = one["topic"]
    try:
        producer = KafkaProducer(**settings(one))
        producer.send(topic, topic.encode()).get(60)
        producer.close()
        consumer = KafkaConsumer(topic, **settings(one), group_id=topic, auto_offset_reset="earliest")
        value = next(consumer).value
        consumer.close()
        return f"read {value.decode()}"
    except KafkaError as error:
        return repr(error)


attempts = json.load(sys.stdin)
outcomes = [Queue() for _ in attempts]
logging.getLogger("kafka").addHandler(BootstrapFailures())
for index in range(len(attempts)):
    Thread(target=lambda at: outcomes[at].put(attempt(attempts[at])), args=[index], name=str(index)).start()
print(json.dumps([outcome.get() for outcome in outcomes]), flush=True)
os._exit(0)
