apiVersion: v2
name: barnabas
description: Kafka-compatible message broker, as one node or as a cluster
type: application
version: 1.0.0
appVersion: "1.0.0"
kubeVersion: ">=1.28.0-0"
