// Copies each partition of the topic `input` to the same partition of `output`, exactly once, in a Flink cluster inside this process:
// `CopyJob BOOTSTRAP CHECKPOINTS PARALLELISM [CHECKPOINT_TO_RESTORE]`.

import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.reader.deserializer.KafkaRecordDeserializationSchema;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

public class CopyJob {
  public static void main(String[] arguments) throws Exception {
    Configuration settings = Configuration.fromMap(Map.of(
        "execution.checkpointing.interval", "1 s",
        "execution.checkpointing.dir", "file://" + arguments[1],
        "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
        "parallelism.default", arguments[2],
        "jobmanager.bind-host", "127.0.0.1",
        "taskmanager.bind-host", "127.0.0.1",
        "rest.bind-address", "127.0.0.1"));
    if (arguments.length > 3) settings.setString("execution.state-recovery.path", arguments[3]);

    // Without a checkpoint, the source starts at the first offset.
    KafkaSource<Tuple2<Integer, byte[]>> source = KafkaSource.<Tuple2<Integer, byte[]>>builder()
        .setBootstrapServers(arguments[0])
        .setTopics("input")
        .setGroupId("copy")
        .setDeserializer(new PartitionAndValue())
        .build();
    KafkaSink<Tuple2<Integer, byte[]>> sink = KafkaSink.<Tuple2<Integer, byte[]>>builder()
        .setBootstrapServers(arguments[0])
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix("copy")
        // Flink's default of one hour is above the broker's `transaction.max.timeout.ms`.
        .setProperty("transaction.timeout.ms", "900000")
        .setRecordSerializer((record, context, timestamp) -> new ProducerRecord<>("output", record.f0, null, record.f1))
        .build();

    StreamExecutionEnvironment flink = StreamExecutionEnvironment.getExecutionEnvironment(settings);
    flink.fromSource(source, WatermarkStrategy.noWatermarks(), "input").uid("input").sinkTo(sink).uid("output");
    flink.execute();
  }

  static class PartitionAndValue implements KafkaRecordDeserializationSchema<Tuple2<Integer, byte[]>> {
    @Override
    public void deserialize(ConsumerRecord<byte[], byte[]> record, Collector<Tuple2<Integer, byte[]>> collector) {
      collector.collect(Tuple2.of(record.partition(), record.value()));
    }

    @Override
    public TypeInformation<Tuple2<Integer, byte[]>> getProducedType() {
      return Types.TUPLE(Types.INT, Types.PRIMITIVE_ARRAY(Types.BYTE));
    }
  }
}
