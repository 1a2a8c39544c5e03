# Three brokers that replicate all data. Any one of them may fail.
#   docker build -t barnabas .
#   docker compose -f deploy/compose.cluster.yaml up --wait
# Containers of this project connect to kafka-1:19092,kafka-2:19092,kafka-3:19092, programs on the host to localhost:9092,localhost:9093,localhost:9094.
# All listeners require TLS and logins. docs/operate/deploy.md shows how to log in as the first user.
x-environment: &environment
  # The same list on all brokers. Port 9192 is only for the other brokers.
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9192,2@kafka-2:9192,3@kafka-3:9192
  KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9092
  BARNABAS_SECRETS_DIR: /etc/barnabas/secrets
  # For commands in the containers, for example: docker compose -f deploy/compose.cluster.yaml exec kafka-1 barnabas topic list
  BARNABAS_BOOTSTRAP: kafka-1:19092,kafka-2:19092,kafka-3:19092
  BARNABAS_COMMAND_CONFIG: /etc/barnabas/secrets/client.properties
  # For a copy of the cluster in a bucket, set these in your shell. See docs/operate/bucket.md.
  BARNABAS_BUCKET_URL:
  BARNABAS_BUCKET_RESTORE:
  BARNABAS_BUCKET_RESTORE_COPY:
  BARNABAS_BUCKET_ENCRYPTION:
  BARNABAS_BUCKET_KMS_KEY_ID:
  AWS_ACCESS_KEY_ID:
  AWS_SECRET_ACCESS_KEY:
  AWS_SESSION_TOKEN:
  AWS_REGION:
  AWS_ENDPOINT_URL:
x-broker: &broker
  image: barnabas
  depends_on:
    secrets: { condition: service_completed_successfully }
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  # The executable unpacks its checksum library here.
  tmpfs:
    - /tmp:exec,mode=1777,size=16m
  cap_drop: [ALL]
  security_opt:
    - no-new-privileges:true
  mem_limit: 512m
services:
  # Creates the certificate authority, the cluster secret and the first password once, and ends.
  secrets:
    image: barnabas
    command: [barnabas, secrets, init, /var/lib/barnabas/secrets, --bootstrap, "localhost:9092,localhost:9093,localhost:9094"]
    healthcheck: { disable: true }
    network_mode: none
    cap_drop: [ALL]
    volumes:
      - secrets:/var/lib/barnabas
  kafka-1:
    <<: *broker
    hostname: kafka-1
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-1:19092,OUTSIDE://localhost:9092
    # For other machines, advertise the name of the host instead of localhost, and remove 127.0.0.1 here.
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:9644:9644"
    volumes:
      - data-1:/var/lib/barnabas
      - secrets:/etc/barnabas:ro
  kafka-2:
    <<: *broker
    hostname: kafka-2
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-2:19092,OUTSIDE://localhost:9093
    ports:
      - "127.0.0.1:9093:9092"
      - "127.0.0.1:9645:9644"
    volumes:
      - data-2:/var/lib/barnabas
      - secrets:/etc/barnabas:ro
  kafka-3:
    <<: *broker
    hostname: kafka-3
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-3:19092,OUTSIDE://localhost:9094
    ports:
      - "127.0.0.1:9094:9092"
      - "127.0.0.1:9646:9644"
    volumes:
      - data-3:/var/lib/barnabas
      - secrets:/etc/barnabas:ro
volumes:
  secrets: {}
  data-1: {}
  data-2: {}
  data-3: {}
