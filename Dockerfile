# Builds the executable and an image with a minimal Debian.
#   docker build -t barnabas .
#   docker run --rm -p 9092:9092 -p 127.0.0.1:9644:9644 -v barnabas:/var/lib/barnabas barnabas
# Arguments after the image name are flags of `barnabas serve`. The image accepts the KAFKA_* variables of the apache/kafka image. See docs/operate/deploy.md.
FROM node:22-bookworm-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
COPY scripts/run.mjs scripts/
RUN npm ci --no-audit --no-fund && node scripts/run.mjs bun --version
COPY . .
RUN npm run build

FROM debian:bookworm-slim
# Every user id may write to the places for volumes. Only that user can read the files that the broker creates there.
RUN useradd --system --uid 10001 --home-dir /var/lib/barnabas --no-create-home --shell /usr/sbin/nologin barnabas \
 && install -d -o barnabas -g barnabas -m 1777 /var/lib/barnabas /var/lib/barnabas/data /var/lib/kafka /var/lib/kafka/data \
    /var/lib/redpanda /var/lib/redpanda/data /bitnami /bitnami/kafka /bitnami/kafka/data /kafka /tmp/kafka-logs /tmp/kraft-combined-logs
# The tools that health checks for other images call.
RUN for directory in /usr/bin /opt/kafka/bin /opt/bitnami/kafka/bin; do \
      mkdir -p $directory; \
      for tool in kafka-topics kafka-topics.sh kafka-broker-api-versions kafka-broker-api-versions.sh rpk nc; do \
        ln -s /etc/kafka/docker/probe $directory/$tool || exit; \
      done; \
    done
# The scripts of Confluent's image. Testcontainers edits "configure" and "ensure" before it runs them. The entry point uses none of them.
RUN install -d -m 0777 /etc/confluent/docker && cd /etc/confluent/docker \
 && for script in bash-config configure ensure; do echo '#!/bin/bash' >$script && chmod 0777 $script || exit; done \
 && for link in run launch /usr/bin/kafka-storage /usr/bin/zookeeper-server-start; do ln -s /etc/kafka/docker/confluent $link || exit; done
COPY --from=build /src/dist/barnabas /usr/local/bin/barnabas
COPY --chmod=755 deploy/docker/ /etc/kafka/docker/
# With --secure, commands in the container log in as the first user.
ENV BARNABAS_DEFAULT_LOGIN=/var/lib/barnabas/data-secrets/client.properties
# A number, because Kubernetes cannot verify that a user name is not root.
USER 10001:10001
WORKDIR /var/lib/barnabas
VOLUME /var/lib/barnabas
EXPOSE 9092 9644 8081
# Testcontainers and Compose wait for the first success. The short interval needs Docker 25.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s --start-interval=200ms CMD ["barnabas", "health", "--local"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/etc/kafka/docker/run"]
