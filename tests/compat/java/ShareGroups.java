// Tests KafkaShareConsumer with the brokers in BOOTSTRAP. Ends with 0 if all scenarios pass. They run at the same time.

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class ShareGroups {
  static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
  static final Duration LIMIT = Duration.ofSeconds(60);
  static final Map<String, Object> EXPLICIT = Map.of("share.acknowledgement.mode", "explicit");

  public static void main(String[] arguments) throws Exception {
    List<Callable<Void>> scenarios = List.of(ShareGroups::implicit, ShareGroups::explicit, ShareGroups::recordLimit, ShareGroups::renew);
    ExecutorService threads = Executors.newCachedThreadPool();
    List<Future<Void>> results = threads.invokeAll(scenarios);
    threads.shutdown();
    for (Future<Void> result : results) result.get();
  }

  /** A later member gets none of the records that an earlier one has polled and committed. */
  static Void implicit() throws Exception {
    String queue = queue("implicit", "a", "b");
    try (var first = consumer(queue, Map.of())) {
      expect(List.of("a 1", "b 1"), take(first, 2, null));
    }
    write(queue, "c");
    try (var second = consumer(queue, Map.of())) {
      expect(List.of("c 1"), take(second, 1, null));
    }
    return null;
  }

  /** Only a released record returns, up to the delivery limit. */
  static Void explicit() throws Exception {
    String queue = queue("explicit", "ACCEPT", "REJECT", "RELEASE");
    try (var consumer = consumer(queue, EXPLICIT)) {
      List<String> expected = List.of("ACCEPT 1", "REJECT 1", "RELEASE 1", "RELEASE 2", "RELEASE 3", "RELEASE 4", "RELEASE 5");
      expect(expected, take(consumer, expected.size(), record -> AcknowledgeType.valueOf(record.value())));
      write(queue, "last");
      expect(List.of("last 1"), take(consumer, 1, record -> AcknowledgeType.ACCEPT));
    }
    return null;
  }

  /** Two polls divide one batch. Without the limit, the first one returns all of it. */
  static Void recordLimit() throws Exception {
    Map<String, Object> settings = Map.of("share.acquire.mode", "record_limit", "max.poll.records", 2);
    try (var consumer = consumer(queue("limit", "a", "b", "c", "d"), settings)) {
      expect(List.of("a 1", "b 1"), take(consumer, 1, null));
      expect(List.of("c 1", "d 1"), take(consumer, 1, null));
    }
    return null;
  }

  /** The client returns a renewed record again, as the same delivery. */
  static Void renew() throws Exception {
    try (var consumer = consumer(queue("renew", "slow"), EXPLICIT)) {
      expect(List.of("slow 1", "slow 1"), take(consumer, 2, record -> AcknowledgeType.RENEW));
      expect(List.of("slow 1"), take(consumer, 1, record -> AcknowledgeType.ACCEPT));
      expect(30_000, consumer.acquisitionLockTimeoutMs().orElseThrow());
    }
    return null;
  }

  /** Creates a topic with one batch, and a share group of the same name that starts at offset 0. Returns the name. */
  static String queue(String scenario, String... values) throws Exception {
    String name = "java-share-" + scenario + "-" + UUID.randomUUID().toString().substring(0, 8);
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", BOOTSTRAP))) {
      admin.createTopics(List.of(new NewTopic(name, 1, (short) -1))).all().get();
      write(name, values);
      admin.alterShareGroupOffsets(name, Map.of(new TopicPartition(name, 0), 0L)).all().get();
    }
    return name;
  }

  static void write(String topic, String... values) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", BOOTSTRAP, "linger.ms", 60_000);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      List<Future<?>> sent = new ArrayList<>();
      for (String value : values) sent.add(producer.send(new ProducerRecord<>(topic, value)));
      producer.flush();
      for (Future<?> result : sent) result.get();
    }
  }

  static KafkaShareConsumer<String, String> consumer(String queue, Map<String, Object> more) {
    Map<String, Object> settings = new HashMap<>(more);
    settings.putAll(Map.of("bootstrap.servers", BOOTSTRAP, "group.id", queue, "fetch.max.wait.ms", 100));
    var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(Set.of(queue));
    return consumer;
  }

  /** Polls and commits until there are at least `count` records. Returns their values and delivery counts. `outcome` is null in the implicit mode. */
  static List<String> take(
      KafkaShareConsumer<String, String> consumer, int count, Function<ConsumerRecord<String, String>, AcknowledgeType> outcome) {
    List<String> taken = new ArrayList<>();
    long started = System.nanoTime();
    while (taken.size() < count) {
      if (System.nanoTime() - started > LIMIT.toNanos()) throw new AssertionError("Expected " + count + " records, but got " + taken);
      for (var record : consumer.poll(Duration.ofMillis(100))) {
        taken.add(record.value() + " " + record.deliveryCount().orElseThrow());
        if (outcome != null) consumer.acknowledge(record, outcome.apply(record));
      }
      for (var error : consumer.commitSync().values()) if (error.isPresent()) throw error.get();
    }
    return taken;
  }

  static void expect(Object expected, Object actual) {
    if (!expected.equals(actual)) throw new AssertionError("Expected " + expected + ", but got " + actual);
  }
}
