import java.io.File;
import java.net.InetSocketAddress;
import java.util.Arrays;
import java.util.Locale;
import org.apache.bookkeeper.client.BookKeeper;
import org.apache.bookkeeper.client.LedgerHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.conf.ServerConfiguration;
import org.apache.bookkeeper.util.LocalBookKeeper;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.ZooKeeperServer;

/** Appends entries of 1 kB, one at a time, to two of three bookies in this process. The arguments are a directory and a free port. */
public class Latency {
  public static void main(String[] args) {
    try {
      System.out.printf(Locale.ROOT, "{\"versions\": {\"BookKeeper\": \"4.18.2\"}, "
          + "\"figures\": [{\"what\": \"acknowledgement, p50\", \"value\": %f, \"unit\": \"ms\"}]}%n", median(args[0], Integer.parseInt(args[1])));
      Runtime.getRuntime().halt(0);
    } catch (Throwable e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
  }

  static double median(String dir, int port) throws Exception {
    ServerConfiguration server = new ServerConfiguration();
    server.setAllowLoopback(true).setListeningInterface("lo").setAdvertisedAddress("127.0.0.1");
    server.setJournalDirName(dir + "/journal").setLedgerDirNames(new String[] {dir + "/ledgers"});
    // By default, a bookie waits up to 2 ms for more entries.
    server.setJournalSyncData(true).setJournalFlushWhenQueueEmpty(true);
    // LocalBookKeeper's own ZooKeeper would listen on all interfaces.
    File metadata = new File(dir, "zookeeper");
    ServerCnxnFactory.createFactory(new InetSocketAddress("127.0.0.1", port), 100).startup(new ZooKeeperServer(metadata, metadata, 2000));
    LocalBookKeeper.getLocalBookies("127.0.0.1", port, 3, false, server).start();
    BookKeeper client = new BookKeeper(new ClientConfiguration().setMetadataServiceUri("zk://127.0.0.1:" + port + "/ledgers"));
    LedgerHandle ledger = client.createLedger(3, 3, 2, BookKeeper.DigestType.CRC32C, new byte[0]);
    byte[] entry = new byte[1000];
    long[] nanos = new long[2000];
    for (int i = 0; i < 8 * nanos.length; i++) { // only the last round counts, after the JIT compiler has finished
      long started = System.nanoTime();
      ledger.addEntry(entry);
      nanos[i % nanos.length] = System.nanoTime() - started;
    }
    Arrays.sort(nanos);
    return nanos[nanos.length / 2] / 1e6;
  }
}
