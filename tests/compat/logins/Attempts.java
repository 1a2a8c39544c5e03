import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Makes the attempts of attempt.ts with the Java client. It gets its tokens from the provider itself. */
public class Attempts {
  static final String SECURITY = "org.apache.kafka.common.security.";
  static final String RENEWED = "successful-reauthentication-total";
  static final String CLOSED = "connection-close-total";

  public static void main(String[] arguments) throws Exception {
    var json = new ObjectMapper();
    var pool = Executors.newCachedThreadPool();
    var running = new ArrayList<Future<String>>();
    for (var one : json.readTree(System.in)) running.add(pool.submit(() -> outcome(one)));
    var outcomes = new ArrayList<String>();
    for (var future : running) outcomes.add(future.get());
    System.out.println(json.writeValueAsString(outcomes));
    System.exit(0);
  }

  static String outcome(JsonNode one) throws Exception {
    var topic = one.get("topic").asText();
    var producer = new KafkaProducer<>(settings(one), new StringSerializer(), new StringSerializer());
    while (true) {
      try {
        producer.send(new ProducerRecord<>(topic, topic)).get();
        break;
      } catch (ExecutionException error) {
        var isWaiting = error.getCause() instanceof org.apache.kafka.common.errors.TimeoutException;
        if (isWaiting && metric(producer.metrics(), CLOSED) < 3) continue;
        producer.close(Duration.ZERO);
        return isWaiting ? "disconnected three times" : error.getCause().toString();
      }
    }
    var settings = settings(one);
    settings.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    var value = consumer.poll(Duration.ofSeconds(60)).iterator().next().value();
    return switch (one.path("step").asText()) {
      case "reauthenticate" -> reauthenticate(producer, consumer, topic);
      case "flood" -> flood(producer, topic);
      default -> "read " + value;
    };
  }

  /**
   * Sends and receives records until both clients have logged in again twice without losing a connection. Counts anew after a lost connection,
   * because a session can expire while the machine stalls.
   */
  static String reauthenticate(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer, String topic) {
    int sent = 0, received = 0;
    double closedBefore = -1, ofProducer = 0, ofConsumer = 0;
    while (true) {
      var renewals = new double[] {metric(producer.metrics(), RENEWED), metric(consumer.metrics(), RENEWED)};
      for (int i = 0; i < 10; i++) producer.send(new ProducerRecord<>(topic, Integer.toString(sent++)));
      while (received < sent) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          if (Integer.parseInt(record.value()) != received++) return "record " + record.value() + " is out of order";
        }
      }
      var closed = metric(producer.metrics(), CLOSED) + metric(consumer.metrics(), CLOSED);
      if (closed != closedBefore) {
        closedBefore = closed;
        ofProducer = renewals[0];
        ofConsumer = renewals[1];
      } else if (renewals[0] >= ofProducer + 2 && renewals[1] >= ofConsumer + 2) return "logged in again";
    }
  }

  static String flood(KafkaProducer<String, String> producer, String topic) throws Exception {
    producer.send(new ProducerRecord<>(topic, "x".repeat(100_000))).get();
    return "throttled for " + (int) metric(producer.metrics(), "produce-throttle-time-max") + " ms";
  }

  static double metric(Map<MetricName, ? extends Metric> metrics, String name) {
    return metrics.values().stream().filter(metric -> metric.metricName().name().equals(name))
      .mapToDouble(metric -> (double) metric.metricValue()).findFirst().orElseThrow();
  }

  static Map<String, Object> settings(JsonNode one) {
    var settings = new HashMap<String, Object>();
    var mechanism = one.get("mechanism").asText();
    var identity = one.get("identity").asText();
    settings.put("bootstrap.servers", one.get("bootstrap").asText());
    settings.putAll(Map.of("max.block.ms", 1000, "linger.ms", 50));
    settings.put("client.id", one.get("topic").asText());
    settings.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", one.get("authority").asText()));
    if (!identity.isEmpty()) settings.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", identity));
    settings.put("security.protocol", mechanism.equals("mutual TLS") ? "SSL" : "SASL_SSL");
    if (mechanism.equals("mutual TLS")) return settings;
    var module = switch (mechanism) {
      case "PLAIN" -> "plain.PlainLoginModule required username=%s password=%s;";
      case "OAUTHBEARER" -> "oauthbearer.OAuthBearerLoginModule required clientId=%s clientSecret=%s;";
      default -> "scram.ScramLoginModule required username=%s password=%s;";
    };
    settings.put("sasl.mechanism", mechanism);
    settings.put("sasl.jaas.config", SECURITY + module.formatted(one.get("user"), one.get("password")));
    if (mechanism.equals("OAUTHBEARER")) {
      settings.put("sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
      settings.put("sasl.oauthbearer.token.endpoint.url", one.get("tokenUrl").asText());
    }
    return settings;
  }
}
