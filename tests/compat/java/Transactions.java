// Tests the transactions of the Java client with the brokers in BOOTSTRAP. Runs the named scenarios and ends with 0 if they pass. Version 3.9 of the client
// can run them too. It uses version 1 of transactions.

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.InvalidTxnStateException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Transactions {
  static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
  static final Duration LIMIT = Duration.ofSeconds(60);

  interface Scenario {
    void run() throws Exception;
  }

  public static void main(String[] arguments) throws Exception {
    if (arguments[0].equals("open")) {
      open(arguments[1], arguments[2]);
      return;
    }
    Map<String, Scenario> scenarios = Map.of(
        "isolation", Transactions::isolation,
        "offsets", Transactions::offsets,
        "fencing", Transactions::fencing,
        "timeout", Transactions::timeout,
        "consecutive", Transactions::consecutive);
    for (String name : arguments) scenarios.get(name).run();
  }

  static String unique(String name) {
    return "java-tx-" + name + "-" + UUID.randomUUID().toString().substring(0, 8);
  }

  static String topic(String name, int partitions) throws Exception {
    String topic = unique(name);
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", BOOTSTRAP))) {
      admin.createTopics(List.of(new NewTopic(topic, partitions, (short) -1))).all().get();
    }
    return topic;
  }

  static KafkaProducer<String, String> producer(String id, int timeoutMs) {
    Map<String, Object> settings = Map.of(
        ProducerConfig.BOOTSTRAP_SERVERS_CONFIG, BOOTSTRAP,
        ProducerConfig.TRANSACTIONAL_ID_CONFIG, id,
        ProducerConfig.TRANSACTION_TIMEOUT_CONFIG, timeoutMs);
    KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    return producer;
  }

  static KafkaProducer<String, String> producer(String id) {
    return producer(id, 60_000);
  }

  static KafkaConsumer<String, String> consumer(String group, String isolation) {
    Map<String, Object> settings = Map.of(
        ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, BOOTSTRAP,
        ConsumerConfig.GROUP_ID_CONFIG, group,
        ConsumerConfig.ISOLATION_LEVEL_CONFIG, isolation,
        ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, false,
        ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "earliest");
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  /** Sends a record and waits until the partition has it, so that an abort cannot discard it before it is sent. */
  static void write(KafkaProducer<String, String> producer, String topic, int partition, String value) throws Exception {
    producer.send(new ProducerRecord<>(topic, partition, null, value)).get();
  }

  /** Reads partition 0 until the consumer is at `end`. */
  static List<String> read(String topic, String isolation, long end) {
    TopicPartition partition = new TopicPartition(topic, 0);
    List<String> values = new ArrayList<>();
    try (KafkaConsumer<String, String> consumer = consumer(unique("reader"), isolation)) {
      consumer.assign(List.of(partition));
      consumer.seekToBeginning(List.of(partition));
      long started = System.nanoTime();
      while (consumer.position(partition) < end) {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) values.add(record.value());
        check(System.nanoTime() - started < LIMIT.toNanos(), "the reader is at " + consumer.position(partition) + " instead of " + end);
      }
    }
    return values;
  }

  /** Returns the log end that a consumer with this isolation level sees. */
  static long end(String topic, String isolation) {
    TopicPartition partition = new TopicPartition(topic, 0);
    try (KafkaConsumer<String, String> consumer = consumer(unique("ends"), isolation)) {
      return consumer.endOffsets(List.of(partition)).get(partition);
    }
  }

  static void check(boolean holds, String otherwise) {
    if (!holds) throw new AssertionError(otherwise);
  }

  static void equal(Object actual, Object expected) {
    check(expected.equals(actual), "expected " + expected + ", got " + actual);
  }

  /** Runs `action`, which must fail with one of the exceptions, or because of one of them. */
  static void fails(Scenario action, List<Class<? extends Exception>> expected) {
    try {
      action.run();
    } catch (Throwable problem) {
      for (Throwable cause = problem; cause != null; cause = cause.getCause()) if (expected.contains(cause.getClass())) return;
      throw new AssertionError("expected one of " + expected, problem);
    }
    throw new AssertionError("it succeeded instead of failing with one of " + expected);
  }

  static void isolation() throws Exception {
    String topic = topic("isolation", 2);
    try (KafkaProducer<String, String> producer = producer(unique("id"))) {
      producer.beginTransaction();
      write(producer, topic, 0, "committed 1");
      write(producer, topic, 1, "in the other partition");
      producer.commitTransaction();
      producer.beginTransaction();
      write(producer, topic, 0, "aborted");
      producer.abortTransaction();
      producer.beginTransaction();
      write(producer, topic, 0, "committed 2");
      // Offsets 1 and 3 are the markers of the first two transactions.
      equal(end(topic, "read_committed"), 4L);
      equal(end(topic, "read_uncommitted"), 5L);
      equal(read(topic, "read_committed", 4), List.of("committed 1"));
      producer.commitTransaction();
    }
    equal(read(topic, "read_committed", 6), List.of("committed 1", "committed 2"));
    equal(read(topic, "read_uncommitted", 6), List.of("committed 1", "aborted", "committed 2"));
  }

  static void offsets() throws Exception {
    String from = topic("from", 1);
    String to = topic("to", 1);
    TopicPartition source = new TopicPartition(from, 0);
    try (KafkaProducer<String, String> producer = producer(unique("id")); KafkaConsumer<String, String> consumer = consumer(unique("group"), "read_committed")) {
      producer.beginTransaction();
      for (int i = 0; i < 10; i++) write(producer, from, 0, "" + i);
      producer.commitTransaction();
      consumer.subscribe(List.of(from));
      int read = 0;
      while (read < 10) read += consumer.poll(Duration.ofMillis(100)).count();

      producer.beginTransaction();
      write(producer, to, 0, "aborted");
      producer.sendOffsetsToTransaction(Map.of(source, new OffsetAndMetadata(3)), consumer.groupMetadata());
      producer.abortTransaction();
      equal(consumer.committed(java.util.Set.of(source)).get(source) == null, true);

      producer.beginTransaction();
      write(producer, to, 0, "committed");
      producer.sendOffsetsToTransaction(Map.of(source, new OffsetAndMetadata(7, "note")), consumer.groupMetadata());
      // The committed offset is unknown until the transaction ends.
      fails(() -> consumer.committed(java.util.Set.of(source), Duration.ofMillis(300)), List.of(TimeoutException.class));
      producer.commitTransaction();
      equal(consumer.committed(java.util.Set.of(source)).get(source), new OffsetAndMetadata(7, "note"));
      equal(read(to, "read_committed", 4), List.of("committed"));

      var old = consumer.groupMetadata();
      consumer.unsubscribe();
      producer.beginTransaction();
      fails(() -> {
        producer.sendOffsetsToTransaction(Map.of(source, new OffsetAndMetadata(9)), old);
        producer.commitTransaction();
      }, List.of(CommitFailedException.class));
      producer.abortTransaction();
      equal(consumer.committed(java.util.Set.of(source)).get(source).offset(), 7L);
    }
  }

  static void fencing() throws Exception {
    String topic = topic("fencing", 1);
    String id = unique("id");
    List<Class<? extends Exception>> fenced = List.of(ProducerFencedException.class, InvalidProducerEpochException.class);
    KafkaProducer<String, String> older = producer(id);
    older.beginTransaction();
    write(older, topic, 0, "from the older instance");
    try (KafkaProducer<String, String> newer = producer(id)) {
      newer.beginTransaction();
      write(newer, topic, 0, "from the newer instance");
      fails(() -> write(older, topic, 0, "late"), fenced);
      fails(older::commitTransaction, fenced);
      newer.commitTransaction();
    }
    older.close(Duration.ZERO);
    equal(read(topic, "read_committed", 4), List.of("from the newer instance"));
    equal(read(topic, "read_uncommitted", 4), List.of("from the older instance", "from the newer instance"));
  }

  static void timeout() throws Exception {
    String topic = topic("timeout", 1);
    String id = unique("id");
    Duration timeout = Duration.ofSeconds(1);
    KafkaProducer<String, String> producer = producer(id, (int) timeout.toMillis());
    long began = System.nanoTime();
    producer.beginTransaction();
    write(producer, topic, 0, "too slow");
    long stable = end(topic, "read_committed");
    // On a slow machine, the timeout may have passed already. The end is then after the marker.
    boolean mayBeAborted = System.nanoTime() - began >= timeout.toNanos();
    equal(stable, mayBeAborted && stable != 0 ? 2L : 0L);
    // Ends when the broker has aborted the transaction.
    equal(read(topic, "read_committed", 2), List.of());
    fails(
        producer::commitTransaction,
        List.of(ProducerFencedException.class, InvalidProducerEpochException.class, InvalidTxnStateException.class));
    producer.close(Duration.ZERO);
    try (KafkaProducer<String, String> next = producer(id)) {
      next.beginTransaction();
      write(next, topic, 0, "in time");
      next.commitTransaction();
    }
    equal(read(topic, "read_committed", 4), List.of("in time"));
  }

  /** Each transaction starts while the markers of the one before may still be on their way. */
  static void consecutive() throws Exception {
    String topic = topic("consecutive", 3);
    List<String> committed = new ArrayList<>();
    try (KafkaProducer<String, String> producer = producer(unique("id"))) {
      for (int i = 0; i < 100; i++) {
        producer.beginTransaction();
        for (int partition = 0; partition < 3; partition++) producer.send(new ProducerRecord<>(topic, partition, null, "" + i));
        if (i % 5 == 4) {
          producer.flush();
          producer.abortTransaction();
        } else {
          producer.commitTransaction();
          committed.add("" + i);
        }
      }
    }
    equal(read(topic, "read_committed", 200), committed);
  }

  /** Keeps a transaction open until standard input ends. Then commits it. */
  static void open(String topic, String id) throws Exception {
    try (KafkaProducer<String, String> producer = producer(id)) {
      producer.beginTransaction();
      write(producer, topic, 0, "open");
      System.out.println("open");
      System.in.read();
      producer.commitTransaction();
    }
  }
}
