"""Makes the attempts of attempt.ts with confluent-kafka. It gets its tokens from the provider itself."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, Producer


def settings(one):
    common = {"bootstrap.servers": one["bootstrap"], "ssl.ca.location": one["authority"]}
    if one["mechanism"] == "mutual TLS":
        own = {"ssl.key.location": one["identity"], "ssl.certificate.location": one["identity"]} if one["identity"] else {}
        return {**common, "security.protocol": "SSL", **own}
    common.update({"security.protocol": "SASL_SSL", "sasl.mechanism": one["mechanism"]})
    if one["mechanism"] != "OAUTHBEARER":
        return {**common, "sasl.username": one["user"], "sasl.password": one["password"]}
    return {
        **common,
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.token.endpoint.url": one["tokenUrl"],
        "sasl.oauthbearer.client.id": one["user"],
        "sasl.oauthbearer.client.secret": one["password"],
    }


def attempt(one):
    topic = one["topic"]
    results = []
    producer = Producer({**settings(one), "error_cb": results.append})
    producer.produce(topic, topic, on_delivery=lambda error, _: results.append(error))
    while not results:
        producer.poll(0.1)
    if results[0] is not None:
        producer.purge()
        return str(results[0])
    consumer = Consumer({**settings(one), "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    message = consumer.poll(60)
    consumer.close()
    return str(message.error() or f"read {message.value().decode()}")


attempts = json.load(sys.stdin)
with ThreadPoolExecutor(len(attempts)) as pool:
    print(json.dumps(list(pool.map(attempt, attempts))))
