import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs share consumers with their default settings. Reads one command from each line of its input, so that the JVM stays warm, and answers
 * with a line of milliseconds. Each queue is a topic with one partition, and a group with the same name.
 *
 * - `fill CONSUMERS RECORDS` writes records to the queue with that many consumers. All of them have joined and received a record before.
 * - `drain CONSUMERS RECORDS` receives and accepts these records.
 * - `join` measures the time to the first record, for the first consumer of a new group and then for a second one.
 */
public class ShareLoad {
  static final byte[] JOB = new byte[100];
  static final byte[] PROBE = new byte[1];
  static final Duration POLL = Duration.ofMillis(10);
  static final long TIMEOUT_SECONDS = 120;

  record Queue(String name, List<KafkaShareConsumer<byte[], byte[]>> consumers) {}

  final String bootstrap;
  final Admin admin;
  final KafkaProducer<byte[], byte[]> producer;
  final Map<Integer, Queue> queues = new HashMap<>();

  ShareLoad(String bootstrap) {
    this.bootstrap = bootstrap;
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
    admin = Admin.create(settings);
    producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
  }

  public static void main(String[] args) {
    try {
      var load = new ShareLoad(args[0]);
      var input = new BufferedReader(new InputStreamReader(System.in));
      for (String line; (line = input.readLine()) != null;) System.out.println(load.run(line.split(" ")));
      System.exit(0);
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }

  String run(String[] words) throws Exception {
    if (words[0].equals("join")) return join();
    int consumers = Integer.parseInt(words[1]), records = Integer.parseInt(words[2]);
    if (!queues.containsKey(consumers)) queues.put(consumers, joined(consumers));
    long began = System.nanoTime();
    if (words[0].equals("drain")) return String.valueOf(drain(queues.get(consumers), records));
    fill(queues.get(consumers).name(), records);
    return String.valueOf(msSince(began));
  }

  String newQueue() throws Exception {
    String name = UUID.randomUUID().toString();
    admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all().get();
    var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), List.of(earliest))).all().get();
    producer.send(new ProducerRecord<>(name, PROBE)).get();
    return name;
  }

  KafkaShareConsumer<byte[], byte[]> subscribed(String name) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", name);
    var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(name));
    return consumer;
  }

  Queue joined(int count) throws Exception {
    var queue = new Queue(newQueue(), new ArrayList<>());
    for (int i = 0; i < count; i++) queue.consumers().add(subscribed(queue.name()));
    var all = inThreads(queue, consumer -> {
      while (consumer.poll(POLL).isEmpty());
      commit(consumer);
    });
    for (; !all.isDone(); Thread.sleep(20)) producer.send(new ProducerRecord<>(queue.name(), PROBE)).get();
    all.get();
    return queue;
  }

  void fill(String name, int records) throws Exception {
    for (int i = 1; i < records; i++) producer.send(new ProducerRecord<>(name, JOB));
    producer.send(new ProducerRecord<>(name, JOB)).get();
  }

  /** Returns the time until the last record. The last commit does not count, because it can queue behind a fetch that waits for records. */
  double drain(Queue queue, int records) throws Exception {
    long began = System.nanoTime();
    var ms = new CompletableFuture<Double>();
    var left = new AtomicLong(records);
    inThreads(queue, consumer -> {
      while (left.get() > 0) {
        int jobs = 0;
        for (var record : consumer.poll(POLL)) if (record.value().length == JOB.length) jobs++;
        if (left.addAndGet(-jobs) <= 0) ms.complete(msSince(began));
      }
      commit(consumer);
    }).get();
    if (left.get() < 0) throw new IllegalStateException(-left.get() + " records were delivered twice");
    return ms.get();
  }

  String join() throws Exception {
    String name = newQueue();
    fill(name, 10_000);
    var queue = new Queue(name, new ArrayList<>());
    var times = new ArrayList<String>();
    for (int i = 0; i < 2; i++) {
      long began = System.nanoTime();
      var consumer = subscribed(name);
      while (consumer.poll(POLL).isEmpty()) {
        if (msSince(began) > TIMEOUT_SECONDS * 1000) throw new IllegalStateException("A new consumer got no record");
      }
      times.add(String.valueOf(msSince(began)));
      commit(consumer);
      queue.consumers().add(consumer);
    }
    for (var consumer : queue.consumers()) consumer.close();
    return String.join(" ", times);
  }

  static void commit(KafkaShareConsumer<byte[], byte[]> consumer) {
    for (var error : consumer.commitSync().values()) if (error.isPresent()) throw error.get();
  }

  static CompletableFuture<Void> inThreads(Queue queue, Consumer<KafkaShareConsumer<byte[], byte[]>> work) {
    var running = queue.consumers().stream().map(one -> CompletableFuture.runAsync(() -> work.accept(one), task -> new Thread(task).start()));
    return CompletableFuture.allOf(running.toArray(CompletableFuture[]::new)).orTimeout(TIMEOUT_SECONDS, TimeUnit.SECONDS);
  }

  static double msSince(long nanos) {
    return (System.nanoTime() - nanos) / 1e6;
  }
}
