package peer;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.format.DateTimeFormatter;
import java.util.List;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.table.data.GenericRowData;
import org.apache.flink.table.data.TimestampData;

/** Compares the events that are made here with those that bench/nexmark has written down. */
public final class Golden {
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss.SSS");
    private static final List<String> KINDS = List.of("person", "auction", "bid");
    private static final List<List<String>> FIELDS = List.of(
            List.of("dateTime", "extra", "id", "name", "emailAddress", "creditCard", "city", "state"),
            List.of("dateTime", "extra", "id", "itemName", "description", "initialBid", "reserve", "expires", "seller", "category"),
            List.of("dateTime", "extra", "auction", "bidder", "price", "channel", "url"));

    private Golden() {}

    /** Takes the file of events, one in JSON a line, and ends with 1 at the first difference. */
    public static void main(String[] args) throws Exception {
        Events events = new Events(Nexmark.RATE, Nexmark.START);
        ObjectMapper json = new ObjectMapper();
        List<String> lines = Files.readAllLines(Path.of(args[0]));
        for (int n = 0; n < lines.size(); n++) {
            String difference = difference(json.readTree(lines.get(n)), (GenericRowData) events.make(n));
            if (difference != null) {
                System.err.printf("event %d of %s: %s%n", n, args[0], difference);
                System.exit(1);
            }
        }
        if (lines.isEmpty()) {
            System.err.println(args[0] + " holds no events");
            System.exit(1);
        }
    }

    private static String difference(JsonNode want, GenericRowData got) {
        int kind = got.getInt(0);
        if (want.get("event_type").asInt() != kind) {
            return "its kind is " + want.get("event_type") + ", and " + kind + " here";
        }
        List<String> names = FIELDS.get(kind);
        for (int i = 0; i < names.size(); i++) {
            Object value = got.getField(i < 2 ? 1 + i : Events.FIRST_COLUMN[kind] + i - 2);
            String here = value instanceof TimestampData t ? TIME.format(t.toLocalDateTime()) : value.toString();
            String there = want.get(KINDS.get(kind)).get(names.get(i)).asText();
            if (!here.equals(there)) {
                return names.get(i) + " is \"" + there + "\", and \"" + here + "\" here";
            }
        }
        return null;
    }
}
