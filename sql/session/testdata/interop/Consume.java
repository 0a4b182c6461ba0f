import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import io.debezium.serde.DebeziumSerdes;
import java.math.BigDecimal;
import java.net.URI;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.io.DecoderFactory;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.connect.data.Struct;

/**
 * Prints the rows before and after each change event: JSON as Debezium's deserializer reads it, and then Avro as a
 * converter of Kafka Connect reads it. Arguments: BROKERS REGISTRY PREFIX.
 */
public class Consume {
  public record Row(int id, String s, BigDecimal price) {}

  public static void main(String[] args) throws Exception {
    for (byte[] value : values(args[0], args[2] + "json")) {
      System.out.println(json(value, "before") + " -> " + json(value, "after"));
    }
    for (byte[] value : values(args[0], args[2] + "avro")) {
      Struct event = avro(value, args[1]);
      System.out.println(row(event.getStruct("before")) + " -> " + row(event.getStruct("after")));
    }
  }

  static List<byte[]> values(String brokers, String topic) {
    var values = new ArrayList<byte[]>();
    var partition = new TopicPartition(topic, 0);
    try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", brokers), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.assign(List.of(partition));
      consumer.seek(partition, 0);
      long end = consumer.endOffsets(List.of(partition)).get(partition);
      while (consumer.position(partition) < end) {
        consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
      }
    }
    return values;
  }

  static Row json(byte[] value, String field) {
    var serde = DebeziumSerdes.payloadJson(Row.class);
    serde.configure(Map.of("from.field", field), false);
    return serde.deserializer().deserialize("", value);
  }

  static Struct avro(byte[] value, String registry) throws Exception {
    var url = URI.create(registry + "/schemas/ids/" + ByteBuffer.wrap(value).getInt(1)).toURL();
    var schema = new Schema.Parser().parse(new ObjectMapper().readTree(url.openStream()).get("schema").asText());
    var record = new GenericDatumReader<>(schema).read(null, DecoderFactory.get().binaryDecoder(value, 5, value.length - 5, null));
    return (Struct) new AvroData(10).toConnectData(schema, record).value();
  }

  static Row row(Struct s) {
    return s == null ? null : new Row(s.getInt32("id"), s.getString("s"), (BigDecimal) s.get("price"));
  }
}
