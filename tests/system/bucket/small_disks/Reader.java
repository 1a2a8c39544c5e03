import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

/** Reader BOOTSTRAP TOPIC PARTITIONS RECORD_BYTES COUNT: checks the records of client.py. */
public class Reader {
  public static void main(String[] args) {
    int partitions = Integer.parseInt(args[2]), recordBytes = Integer.parseInt(args[3]);
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "none");
    try (var consumer = new KafkaConsumer<>(settings, new ByteBufferDeserializer(), new ByteBufferDeserializer())) {
      consumer.assign(IntStream.range(0, partitions).mapToObj(partition -> new TopicPartition(args[1], partition)).toList());
      consumer.seekToBeginning(consumer.assignment());
      long[] offsets = new long[partitions];
      while (Arrays.stream(offsets).sum() < Long.parseLong(args[4])) {
        var records = consumer.poll(Duration.ofSeconds(60));
        if (records.isEmpty()) throw new AssertionError("No records after the offsets " + Arrays.toString(offsets));
        for (var record : records) {
          long offset = offsets[record.partition()]++;
          ByteBuffer value = record.value();
          boolean isRight = value.remaining() == recordBytes && value.getLong() == offset * partitions + record.partition();
          if (record.offset() != offset || !isRight) throw new AssertionError("Wrong record at offset " + offset + ": " + record);
        }
      }
    }
  }
}
