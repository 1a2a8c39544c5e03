# One broker for containers of this project (kafka:19092) and programs on the host (localhost:9092): docker compose -f deploy/compose.yaml up
services:
  kafka:
    image: barnabas
    build: ..
    hostname: kafka
    environment:
      KAFKA_LISTENERS: INSIDE://:19092,OUTSIDE://:9092
      # The addresses that clients connect to. Each must be reachable from its clients.
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:19092,OUTSIDE://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
      # For commands in the container, for example: docker compose -f deploy/compose.yaml exec kafka barnabas topic list
      BARNABAS_BOOTSTRAP: kafka:19092
    # This broker is for development and has no authentication, so only the host may connect.
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:9644:9644"
    volumes:
      - data:/var/lib/barnabas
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
volumes:
  data: {}
