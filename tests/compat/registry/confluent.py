"""The serializers of confluent-kafka. registry_compat.ts describes the commands."""
import base64
import json
import sys

import confluent_kafka.schema_registry as sr
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, json_format, message_factory

given = json.load(sys.stdin)
registry = sr.SchemaRegistryClient({"url": given["url"]})


def message_class(record):
    pool = descriptor_pool.Default()
    for descriptor in given["descriptors"].values():
        pool.AddSerializedFile(base64.b64decode(descriptor))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(record["messageName"]))


def encode(record, context):
    conf = {"schema.id.serializer": sr.header_schema_id_serializer} if record["inHeader"] else {}
    if record["type"] == "PROTOBUF":
        order = message_class(record)
        return ProtobufSerializer(order, registry, conf)(order(**record["value"]), context)
    subject = record["key"] + "-customer"
    registry.register_schema(subject, sr.Schema(record["referenced"], record["type"]))
    schema = sr.Schema(record["schema"], record["type"], [sr.SchemaReference(record["referenceName"], subject, 1)])
    serializer = AvroSerializer if record["type"] == "AVRO" else JSONSerializer
    return serializer(schema_str=schema, schema_registry_client=registry, conf=conf)(record["value"], context)


def decode(record, message):
    context = SerializationContext(record["key"], MessageField.VALUE, message.headers())
    if record["type"] == "PROTOBUF":
        return json_format.MessageToDict(ProtobufDeserializer(message_class(record), {}, registry)(message.value(), context))
    deserializer = AvroDeserializer if record["type"] == "AVRO" else JSONDeserializer
    return deserializer(schema_str=None, schema_registry_client=registry)(message.value(), context)


def write():
    producer = Producer({"bootstrap.servers": given["bootstrap"]})
    for record in given["records"]:
        context = SerializationContext(record["key"], MessageField.VALUE, [])
        producer.produce(given["topic"], encode(record, context), record["key"], headers=context.headers)
    producer.flush()


def read():
    consumer = Consumer({"bootstrap.servers": given["bootstrap"], "group.id": "python", "enable.auto.commit": False})
    consumer.assign([TopicPartition(given["topic"], 0, 0)])
    records = {record["key"]: record for record in given["records"]}
    values = {}
    while len(values) < len(records):
        message = consumer.poll()
        if message.error():
            raise KafkaException(message.error())
        key = message.key().decode()
        try:
            values[key] = decode(records[key], message)
        except Exception as error:
            values[key] = repr(error)
    consumer.close()
    return values


def refusal(call, *arguments):
    try:
        call(*arguments)
    except sr.SchemaRegistryError as error:
        return f"{error.error_code} {error.error_message}"


def admin():
    subject = given["subject"]
    first, compatible, incompatible = (sr.Schema(given[name], "AVRO") for name in ["first", "compatible", "incompatible"])
    first_id = registry.register_schema(subject, first)
    registry.set_compatibility(subject, "FULL")
    seen = {
        "level": registry.get_compatibility(subject),
        "verdicts": [registry.test_compatibility(subject, schema) for schema in [compatible, incompatible]],
        "incompatible": refusal(registry.register_schema, subject, incompatible),
        "invalid": refusal(registry.register_schema, subject, sr.Schema("{", "AVRO")),
    }
    registry.update_mode(subject, "READONLY")
    seen["readOnly"] = refusal(registry.register_schema, subject, compatible)
    registry.delete_mode(subject)
    second_id = registry.register_schema(subject, compatible)
    registry.clear_caches()
    seen["findsFirst"] = registry.lookup_schema(subject, first).schema_id == first_id
    seen["findsLatest"] = registry.get_latest_version(subject).schema_id == second_id
    seen["versions"] = registry.get_versions(subject)
    seen["unknownId"] = refusal(registry.get_schema, 99999)
    seen["deleted"] = registry.delete_subject(subject)
    registry.delete_subject(subject, permanent=True)
    seen["unknownSubject"] = refusal(registry.get_versions, subject)
    return seen


json.dump({"write": write, "read": read, "admin": admin}[sys.argv[1]](), sys.stdout)
