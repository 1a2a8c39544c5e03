// Counts words with Kafka Streams and `exactly_once_v2`, from the topic `lines` to the topic `counts`: `WordCount BOOTSTRAP DIRECTORY`. Every two characters of
// a line are a word. Each change of a count is a record, because the cache is disabled.

import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

public class WordCount {
  public static void main(String[] arguments) {
    Properties settings = new Properties();
    settings.put("application.id", "word-count");
    settings.put("bootstrap.servers", arguments[0]);
    settings.put("state.dir", arguments[1]);
    settings.put("processing.guarantee", "exactly_once_v2");
    settings.put("num.stream.threads", 2);
    settings.put("commit.interval.ms", 100);
    settings.put("statestore.cache.max.bytes", 0);
    settings.put("default.key.serde", Serdes.StringSerde.class);
    settings.put("default.value.serde", Serdes.StringSerde.class);
    // A killed process has no time to leave the group or to end its transaction. The next one waits for these timeouts.
    settings.put("session.timeout.ms", 6_000);
    settings.put("heartbeat.interval.ms", 1_000);
    settings.put("producer.transaction.timeout.ms", 5_000);
    settings.put("consumer.auto.offset.reset", "earliest");
    settings.put("request.timeout.ms", 5_000);
    settings.put("reconnect.backoff.max.ms", 200);

    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream("lines")
        .flatMapValues((line) -> List.of(line.split("(?<=\\G..)")))
        .groupBy((key, word) -> word)
        .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
        .toStream()
        .mapValues((count) -> "" + count)
        .to("counts");
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler((problem) -> {
      problem.printStackTrace();
      return StreamThreadExceptionResponse.REPLACE_THREAD;
    });
    streams.setStateListener((state, before) -> System.out.println(state));
    streams.start();
  }
}
