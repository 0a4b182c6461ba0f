import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * Counts the values of the topic events with Kafka Streams, in total and for each second, and writes every update to the
 * topic counts. It runs until it is killed or fails. Arguments: BROKERS STATE_DIRECTORY.
 */
public class Counts {
  public static void main(String[] args) {
    StreamsBuilder builder = new StreamsBuilder();
    KGroupedStream<String, String> words = builder.<String, String>stream("events").groupBy((key, word) -> word);
    words.count(Materialized.as("totals")).toStream().mapValues(count -> count.toString()).to("counts");
    words.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofSeconds(1), Duration.ofHours(1))).count().toStream()
        .map((word, count) -> KeyValue.pair(word.key() + "@" + word.window().start(), count.toString())).to("counts");

    Properties config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("state.dir", args[1]);
    config.put("application.id", "counts");
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("replication.factor", 3);
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("statestore.cache.max.bytes", 0); // A cache would merge updates.
    config.put("repartition.purge.interval.ms", 1000);
    config.put("topic.max.compaction.lag.ms", 1000);
    config.put("transaction.timeout.ms", 120_000); // On a busy machine, a failover may outlast the default.
    config.put("group.instance.id", "only"); // A successor need not wait for the session of a killed instance to end.

    KafkaStreams streams = new KafkaStreams(builder.build(), config);
    streams.setUncaughtExceptionHandler(failure -> {
      failure.printStackTrace();
      Runtime.getRuntime().halt(1);
      return null;
    });
    streams.start();
  }
}
