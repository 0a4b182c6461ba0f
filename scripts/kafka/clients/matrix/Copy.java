import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies a topic exactly once, with any Java client from 2.4 on. It starts again after an error. */
public class Copy {
    public static void main(String[] args) throws InterruptedException {
        while (true) {
            try {
                copy(args[0], args[1], args[2]);
            } catch (KafkaException e) {
                System.err.println("starting again: " + e);
                Thread.sleep(1000);
            }
        }
    }

    @SuppressWarnings("deprecation")
    static void copy(String brokers, String input, String output) {
        Map<String, Object> writing = Map.of("bootstrap.servers", brokers, "transactional.id", output);
        Map<String, Object> reading = Map.of("bootstrap.servers", brokers, "group.id", output, "isolation.level", "read_committed",
                "enable.auto.commit", "false", "auto.offset.reset", "earliest", "max.poll.records", "2");
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(input));
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                if (records.isEmpty()) {
                    continue;
                }
                producer.beginTransaction();
                var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
                for (var r : records) {
                    producer.send(new ProducerRecord<>(output, r.key(), r.value()));
                    offsets.put(new TopicPartition(input, r.partition()), new OffsetAndMetadata(r.offset() + 1));
                }
                try {
                    producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                } catch (NoSuchMethodError before25) {
                    producer.sendOffsetsToTransaction(offsets, output);
                }
                producer.commitTransaction();
            }
        }
    }
}
