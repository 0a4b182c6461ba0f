import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.StringReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Map;
import java.util.Properties;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.source.SourceRecord;

/**
 * Runs Debezium, and writes each event to three topics: as JSON with and without its schema, and as Avro. It prints a
 * line for each event, and exits when its input is closed. Arguments: BROKERS REGISTRY PREFIX PROPERTIES.
 */
public class Capture {
  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.load(new StringReader(args[3]));
    var producer = new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), new ByteArraySerializer(), new ByteArraySerializer());
    var engine = DebeziumEngine.create(Connect.class).using(properties).notifying(event -> {
      try {
        producer.send(new ProducerRecord<>(args[2] + "schemas", json(event.value(), true))).get();
        producer.send(new ProducerRecord<>(args[2] + "plain", json(event.value(), false))).get();
        producer.send(new ProducerRecord<>(args[2] + "avro", avro(event.value(), args[1], args[2] + "avro-value"))).get();
        System.out.println("event");
      } catch (Exception e) {
        throw new IllegalStateException(e);
      }
    }).using((success, message, error) -> {
      new IllegalStateException(message, error).printStackTrace();
      System.exit(1);
    }).build();
    new Thread(engine).start();
    System.in.read();
    System.exit(0);
  }

  static byte[] json(SourceRecord record, boolean withSchema) {
    var converter = new JsonConverter();
    converter.configure(Map.of("schemas.enable", withSchema), false);
    return converter.fromConnectData(record.topic(), record.valueSchema(), record.value());
  }

  static byte[] avro(SourceRecord record, String registry, String subject) throws Exception {
    if (record.value() == null) {
      return null;
    }
    var data = new AvroData(10);
    var schema = data.fromConnectSchema(record.valueSchema());
    var mapper = new ObjectMapper();
    var request = HttpRequest.newBuilder(URI.create(registry + "/subjects/" + subject + "/versions"))
        .POST(HttpRequest.BodyPublishers.ofString(mapper.writeValueAsString(Map.of("schema", schema.toString())))).build();
    var bytes = new ByteArrayOutputStream();
    bytes.write(0);
    new DataOutputStream(bytes).writeInt(
        mapper.readTree(HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString()).body()).get("id").asInt());
    new GenericDatumWriter<>(schema).write(data.fromConnectData(record.valueSchema(), record.value()),
        EncoderFactory.get().directBinaryEncoder(bytes, null));
    return bytes.toByteArray();
  }
}
