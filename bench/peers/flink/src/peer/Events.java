package peer;

import java.io.Serializable;
import java.nio.charset.StandardCharsets;
import java.util.SplittableRandom;
import org.apache.flink.table.data.GenericRowData;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.data.StringData;
import org.apache.flink.table.data.TimestampData;

/**
 * Makes the events of bench/nexmark, whose generator.go says what they are: event n here and there
 * are the same, which {@link Golden} checks. Texts are made as the bytes that Flink keeps, without a
 * Java string between.
 */
final class Events implements Serializable {
    static final int PERSON = 0, AUCTION = 1, BID = 2;

    /** Where the columns of each kind begin. */
    static final int[] FIRST_COLUMN = {3, 9, 17};

    private static final StringData EMPTY = StringData.fromBytes(new byte[0]);
    /** The values of the columns that an event's kind lacks. */
    private static final Object[] BLANK = {null, null, null,
        0L, EMPTY, EMPTY, EMPTY, EMPTY, EMPTY,
        0L, EMPTY, EMPTY, 0L, 0L, TimestampData.fromEpochMillis(0), 0L, 0L,
        0L, 0L, 0L, EMPTY, EMPTY};

    private static final int PERSONS = 1, AUCTIONS = 3, TOTAL = 50;
    private static final int FIRST_ID = 1000, FIRST_CATEGORY = 10, CATEGORIES = 5;
    private static final int IN_FLIGHT = 100, ACTIVE_PEOPLE = 1000, LEAD = 10, HOT = 100;

    private static final String[] STATES = "AZ,CA,ID,OR,WA,WY".split(",");
    private static final String[] CITIES =
            "Phoenix,Los Angeles,San Francisco,Boise,Portland,Bend,Redmond,Seattle,Kent,Cheyenne".split(",");
    private static final String[] FIRST_NAMES =
            "Peter,Paul,Luke,John,Saul,Vicky,Kate,Julie,Sarah,Deiter,Walter".split(",");
    private static final String[] LAST_NAMES =
            "Shultz,Abrams,Spencer,White,Bartels,Walton,Smith,Jones,Noris".split(",");
    private static final String[] HOT_CHANNELS = {"Google", "Facebook", "Baidu", "Apple"};

    /** Made once a process: what all events share. */
    private static final class Texts {
        static final byte[] FILLER = filler(new SplittableRandom(1), 1 << 20);
        static final StringData[] NAMES = new StringData[HOT_CHANNELS.length + 10_000];
        static final StringData[] URLS = new StringData[NAMES.length];

        static {
            SplittableRandom r = new SplittableRandom(2);
            for (int i = 0; i < NAMES.length; i++) {
                int n = i - HOT_CHANNELS.length;
                String url = "https://www.nexmark.com/" + word(r, 5, '_') + '/' + word(r, 5, '_') + '/' + word(r, 5, '_')
                        + "/item.htm?query=1";
                if (n >= 0 && r.nextInt(10) > 0) {
                    url += "&channel_id=" + Math.abs(Integer.reverse(n));
                }
                NAMES[i] = StringData.fromString(n < 0 ? HOT_CHANNELS[i] : "channel-" + n);
                URLS[i] = StringData.fromString(url);
            }
        }

        private static byte[] filler(SplittableRandom r, int n) {
            byte[] b = new byte[n];
            int x = 0;
            for (int i = 0; i < n; i++) {
                if (i % 6 == 0) {
                    x = r.nextInt();
                }
                b[i] = (byte) ('a' + x % 26);
                x /= 26;
            }
            return b;
        }
    }

    private final double delay; // µs between two events
    private final long start; // ms

    /** Events of this many a second of event time, the first one at start (ms since 1970). */
    Events(double rate, long start) {
        this.delay = 1e6 / rate;
        this.start = start;
    }

    /** Event n, as a row of the table in sql/source.sql. */
    RowData make(long n) {
        SplittableRandom r = new SplittableRandom(n);
        int at = (int) (n % TOTAL);
        return at < PERSONS ? person(n, r) : at < PERSONS + AUCTIONS ? auction(n, r) : bid(n, r);
    }

    /** A row with the columns of its kind. */
    private RowData row(int kind, long n, StringData extra, Object... columns) {
        GenericRowData row = new GenericRowData(BLANK.length);
        for (int i = 0; i < BLANK.length; i++) {
            int own = i - FIRST_COLUMN[kind];
            row.setField(i, 0 <= own && own < columns.length ? columns[own] : BLANK[i]);
        }
        row.setField(0, kind);
        row.setField(1, TimestampData.fromEpochMillis(millis(n)));
        row.setField(2, extra);
        return row;
    }

    private RowData person(long n, SplittableRandom r) {
        String name = pick(r, FIRST_NAMES) + " " + pick(r, LAST_NAMES);
        String email = word(r, 7, ' ') + "@" + word(r, 5, ' ') + ".com";
        String card = String.format("%04d %04d %04d %04d", r.nextInt(10_000), r.nextInt(10_000), r.nextInt(10_000), r.nextInt(10_000));
        String city = pick(r, CITIES);
        String state = pick(r, STATES);
        int size = 8 + name.length() + email.length() + card.length() + city.length() + state.length();
        return row(PERSON, n, extra(r, 200 - size), lastPerson(n) + FIRST_ID, StringData.fromString(name), StringData.fromString(email),
                StringData.fromString(card), StringData.fromString(city), StringData.fromString(state));
    }

    private RowData auction(long n, SplittableRandom r) {
        long seller = FIRST_ID + (r.nextInt(4) > 0 ? lastPerson(n) / HOT * HOT : anyPerson(n, r));
        long category = FIRST_CATEGORY + r.nextInt(CATEGORIES);
        long initial = price(r);
        long now = millis(n);
        long horizon = millis(n + IN_FLIGHT * TOTAL / AUCTIONS) - now;
        long expires = now + 1 + r.nextInt((int) Math.max(2 * horizon, 1));
        String item = word(r, 20, ' ');
        String description = word(r, 100, ' ');
        long reserve = initial + price(r);
        return row(AUCTION, n, extra(r, 500 - 48 - item.length() - description.length()), lastAuction(n) + FIRST_ID,
                StringData.fromString(item), StringData.fromString(description), initial, reserve,
                TimestampData.fromEpochMillis(expires), seller, category);
    }

    private RowData bid(long n, SplittableRandom r) {
        long last = lastAuction(n);
        long auction;
        if (r.nextInt(2) > 0) {
            auction = last / HOT * HOT;
        } else {
            long from = Math.max(last - IN_FLIGHT, 0);
            auction = from + r.nextInt((int) (last - from + 1 + LEAD));
        }
        long bidder = 2 * FIRST_ID + (r.nextInt(4) > 0 ? lastPerson(n) / HOT * HOT + 1 : anyPerson(n, r));
        long price = price(r);
        int channel = r.nextInt(2) > 0 ? r.nextInt(HOT_CHANNELS.length) : HOT_CHANNELS.length + r.nextInt(10_000);
        return row(BID, n, extra(r, 100 - 32), auction + FIRST_ID, bidder, price, Texts.NAMES[channel], Texts.URLS[channel]);
    }

    private long millis(long n) {
        return start + (long) (n * delay) / 1000;
    }

    private static long lastPerson(long n) {
        return n / TOTAL * PERSONS + Math.min(n % TOTAL, PERSONS - 1);
    }

    private static long lastAuction(long n) {
        return n / TOTAL * AUCTIONS + Math.max(-1, Math.min(n % TOTAL - PERSONS, AUCTIONS - 1));
    }

    private static long anyPerson(long n, SplittableRandom r) {
        long people = lastPerson(n) + 1;
        long active = Math.min(people, ACTIVE_PEOPLE);
        return people - active + r.nextInt((int) active + LEAD);
    }

    private static long price(SplittableRandom r) {
        return Math.round(Math.pow(10, r.nextDouble() * 6) * 100);
    }

    private static StringData extra(SplittableRandom r, int size) {
        if (size < 0) {
            return StringData.fromString("");
        }
        int delta = (size * 2 + 5) / 10;
        int length = size - delta + (delta == 0 ? 0 : r.nextInt(2 * delta));
        return StringData.fromBytes(Texts.FILLER, r.nextInt(Texts.FILLER.length - length), length);
    }

    private static String pick(SplittableRandom r, String[] of) {
        return of[r.nextInt(of.length)];
    }

    /** A text of 3 to most-1 letters, where one of 13 is special; without spaces at its ends. */
    private static String word(SplittableRandom r, int most, char special) {
        byte[] b = new byte[3 + r.nextInt(most - 3)];
        for (int i = 0; i < b.length; i++) {
            b[i] = (byte) (r.nextInt(13) == 0 ? special : 'a' + r.nextInt(26));
        }
        return new String(b, StandardCharsets.ISO_8859_1).trim();
    }
}
