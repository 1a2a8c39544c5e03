// Copies each partition of the topic `input` to the same partition of `output`, with one transaction for each record. After the copy is written, the listener
// fails once for one number in forty, and always for another one. After two retries, Spring moves that record to the topic `input-dlt`.

package copy;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.util.backoff.FixedBackOff;

@SpringBootApplication
public class CopyApplication {
  private final KafkaTemplate<String, String> template;
  private final Set<String> failed = ConcurrentHashMap.newKeySet();

  CopyApplication(KafkaTemplate<String, String> template) {
    this.template = template;
  }

  public static void main(String[] arguments) {
    SpringApplication.run(CopyApplication.class, arguments);
  }

  @KafkaListener(topics = "input", groupId = "copy", concurrency = "3")
  void copy(ConsumerRecord<String, String> record) {
    template.send("output", record.partition(), null, record.value()).join();
    int remainder = Integer.parseInt(record.value()) % 40;
    if (remainder == 37 || remainder == 13 && failed.add(record.partition() + " " + record.value())) {
      throw new IllegalStateException("Cannot copy " + record.value() + ": the test plans this failure");
    }
  }

  @Bean
  AfterRollbackProcessor<Object, Object> retries() {
    // The last argument commits the offset of a record in the same transaction as its dead letter.
    return new DefaultAfterRollbackProcessor<>(new DeadLetterPublishingRecoverer(template), new FixedBackOff(50, 2), template, true);
  }
}
