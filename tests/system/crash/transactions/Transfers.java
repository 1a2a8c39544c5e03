// Transfers money between accounts, with Kafka's Java client: `Transfers BOOTSTRAP TOPIC PARTITIONS`. Several producers with their own accounts run at the
// same time. Each transfer is a transaction that writes the new balances of two accounts, which are usually in different partitions. A record has the key
// `account` and the value `transfer sequence amount balance`, where `sequence` counts the records of the account.
// Prints `committed <transfer>` and `aborted <transfer>`. A transfer without such a line has an unknown outcome. Prints `fenced` and ends when another
// process has taken over the transactional ids.

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Transfers {
  static final int PRODUCERS = 3;
  static final int ACCOUNTS = 8;
  static final long INITIAL_BALANCE = 100;

  record Account(long sequence, long balance) {}

  static String bootstrap;
  static String topic;
  static int partitions;

  public static void main(String[] arguments) {
    bootstrap = arguments[0];
    topic = arguments[1];
    partitions = Integer.parseInt(arguments[2]);
    for (int i = 0; i < PRODUCERS; i++) {
      int number = i;
      new Thread(() -> run(number)).start();
    }
  }

  /** Replaces the producer after errors from which it cannot recover, like an application that is restarted. */
  static void run(int number) {
    for (;;) {
      Map<String, Object> settings = Map.of(
          "bootstrap.servers", bootstrap,
          "transactional.id", "transfers-" + number,
          "transaction.timeout.ms", 30_000,
          "request.timeout.ms", 2_000,
          "reconnect.backoff.max.ms", 200);
      try (KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
        repeat(producer::initTransactions);
        transfer(producer, number, balances());
      } catch (KafkaException problem) {
        if (isFenced(problem)) {
          say("fenced");
          System.exit(0);
        }
        System.err.println("Producer " + number + " starts again: " + problem);
      }
    }
  }

  static void transfer(KafkaProducer<String, String> producer, int number, Map<String, Account> accounts) {
    Random random = new Random();
    String run = UUID.randomUUID().toString().substring(0, 8);
    for (int count = 0;; count++) {
      String transfer = number + "-" + run + "-" + count;
      String from = "" + (number * ACCOUNTS + random.nextInt(ACCOUNTS));
      String to = "" + (number * ACCOUNTS + random.nextInt(ACCOUNTS));
      if (from.equals(to)) continue;
      long amount = 1 + random.nextInt(50);
      Map<String, Account> changed = new HashMap<>();
      producer.beginTransaction();
      try {
        for (String account : List.of(from, to)) {
          Account old = accounts.getOrDefault(account, new Account(0, INITIAL_BALANCE));
          long change = account.equals(from) ? -amount : amount;
          Account next = new Account(old.sequence + 1, old.balance + change);
          String value = transfer + " " + next.sequence + " " + change + " " + next.balance;
          producer.send(new ProducerRecord<>(topic, Integer.parseInt(account) % partitions, account, value));
          changed.put(account, next);
        }
        if (random.nextInt(10) == 0) {
          producer.flush();
          repeat(producer::abortTransaction);
          say("aborted " + transfer);
          continue;
        }
        repeat(producer::commitTransaction);
      } catch (KafkaException problem) {
        // Fails if the producer cannot be used any more.
        repeat(producer::abortTransaction);
        say("aborted " + transfer);
        continue;
      }
      accounts.putAll(changed);
      say("committed " + transfer);
    }
  }

  static boolean isFenced(Throwable problem) {
    return problem != null && (problem instanceof ProducerFencedException || isFenced(problem.getCause()));
  }

  /** Repeats a call after a timeout. Its outcome is unknown until it returns. */
  static void repeat(Runnable call) {
    for (;;) {
      try {
        call.run();
        return;
      } catch (TimeoutException timeout) {
        System.err.println("Tries again: " + timeout);
      }
    }
  }

  /** Reads the balances of all accounts. */
  static Map<String, Account> balances() {
    List<TopicPartition> all = IntStream.range(0, partitions).mapToObj((partition) -> new TopicPartition(topic, partition)).toList();
    Map<TopicPartition, Long> ends;
    try (KafkaConsumer<String, String> consumer = consumer("read_uncommitted")) {
      ends = consumer.endOffsets(all);
    }
    Map<String, Account> accounts = new HashMap<>();
    try (KafkaConsumer<String, String> consumer = consumer("read_committed")) {
      consumer.assign(all);
      consumer.seekToBeginning(all);
      while (!all.stream().allMatch((partition) -> consumer.position(partition) >= ends.get(partition))) {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
          String[] value = record.value().split(" ");
          accounts.put(record.key(), new Account(Long.parseLong(value[1]), Long.parseLong(value[3])));
        }
      }
    }
    return accounts;
  }

  static KafkaConsumer<String, String> consumer(String isolation) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "isolation.level", isolation, "request.timeout.ms", 2_000);
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  static synchronized void say(String line) {
    System.out.println(line);
  }
}
