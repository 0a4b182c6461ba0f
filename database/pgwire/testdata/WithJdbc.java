import java.io.StringReader;
import java.math.BigDecimal;
import java.sql.*;
import java.util.*;
import org.postgresql.PGConnection;

/** Works with the database of shop.sql through JDBC. The argument is its URL. */
public class WithJdbc {
  static void expect(Object got, Object want) {
    if (!Objects.deepEquals(got, want)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }

  /** Returns some columns of all rows. */
  static String read(ResultSet rows, String... columns) throws SQLException {
    StringJoiner all = new StringJoiner("; ");
    while (rows.next()) {
      StringJoiner row = new StringJoiner(" ");
      for (String column : columns) {
        row.add(rows.getString(column));
      }
      all.merge(row);
    }
    return all.toString();
  }

  public static void main(String[] args) throws Exception {
    TimeZone.setDefault(TimeZone.getTimeZone("America/New_York"));
    try (Connection c = DriverManager.getConnection(args[0])) {
      values(c);
      transactions(c);
      metadata(c);
    }
    System.out.println("ok");
  }

  static void values(Connection c) throws Exception {
    Object[] row = {true, 1L << 62, 1.5f, 0.1, new BigDecimal("-12345.6789"), "\u00e9'\\", new byte[] {0, -1}, new UUID(1, 2),
      java.sql.Date.valueOf("2026-01-02"), Time.valueOf("03:04:05"), Timestamp.valueOf("2026-01-02 03:04:05.678"),
      Timestamp.valueOf("2026-07-02 03:04:05"), new Integer[] {1, null}, new String[] {"a b", ""}};
    String columns = "b, i8, f4, f8, n, s, y, u, d, t, ts, tz, ai, at";
    PreparedStatement insert = c.prepareStatement("INSERT INTO every (" + columns + ", id) VALUES (" + "?, ".repeat(row.length) + "?)");
    PreparedStatement select = c.prepareStatement("SELECT " + columns + " FROM every WHERE id = ?");
    // After five executions, the driver names the statement and reads binary values.
    for (int id = 0; id < 8; id++) {
      for (int i = 0; i < row.length; i++) {
        insert.setObject(i + 1, row[i]);
      }
      insert.setInt(row.length + 1, id);
      expect(insert.executeUpdate(), 1);
      select.setInt(1, id);
      ResultSet rows = select.executeQuery();
      expect(rows.next(), true);
      for (int i = 0; i < row.length; i++) {
        Object value = rows.getObject(i + 1);
        expect(value instanceof Array array ? array.getArray() : value, row[i]);
      }
    }
  }

  static void transactions(Connection c) throws Exception {
    c.setAutoCommit(false);
    PreparedStatement insert = c.prepareStatement("INSERT INTO orders (id, customer, amount) VALUES (?, 2, ?)");
    for (int id = 10; id < 29; id++) {
      insert.setLong(1, id);
      insert.setBigDecimal(2, BigDecimal.ONE);
      insert.addBatch();
    }
    expect(Arrays.stream(insert.executeBatch()).sum(), 19);
    expect(c.unwrap(PGConnection.class).getCopyAPI().copyIn("COPY orders (id, customer, amount) FROM STDIN CSV", new StringReader("29,2,1\n")), 1L);
    Statement s = c.createStatement();
    Savepoint before = c.setSavepoint();
    try {
      s.execute("INSERT INTO customers (id, name) VALUES (1, 'again')");
      throw new AssertionError("a duplicate key was accepted");
    } catch (SQLException e) {
      expect(e.getSQLState(), "23505");
    }
    c.rollback(before);
    c.commit();
    s.execute("REFRESH MATERIALIZED VIEW revenue");
    c.commit();

    c.setReadOnly(true);
    c.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
    expect(c.getTransactionIsolation(), Connection.TRANSACTION_REPEATABLE_READ);
    s.setFetchSize(2);
    expect(read(s.executeQuery("SELECT id FROM orders WHERE id < 12 ORDER BY id"), "id"), "1; 2; 3; 10; 11");
    expect(read(s.executeQuery("SELECT * FROM revenue ORDER BY name"), "orders", "total"), "2 14.75; 21 119.00");
    c.setAutoCommit(true);
    expect(c.isValid(60), true);
  }

  static void metadata(Connection c) throws Exception {
    DatabaseMetaData m = c.getMetaData();
    expect(c.getSchema(), "public");
    expect(read(m.getSchemas(null, "pub%"), "TABLE_SCHEM"), "public");
    expect(read(m.getTables(null, "public", "%", new String[] {"TABLE", "VIEW", "MATERIALIZED VIEW"}), "TABLE_TYPE", "TABLE_NAME"),
        "MATERIALIZED VIEW revenue; TABLE customers; TABLE every; TABLE orders; VIEW large_orders");
    expect(read(m.getColumns(null, "public", "orders", "%"), "COLUMN_NAME", "TYPE_NAME", "COLUMN_SIZE", "IS_NULLABLE"),
        "id int8 19 NO; customer int4 10 NO; amount numeric 10 YES; placed timestamptz 35 YES");
    expect(read(m.getPrimaryKeys(null, "public", "orders"), "COLUMN_NAME", "KEY_SEQ"), "id 1");
    expect(read(m.getIndexInfo(null, "public", "orders", false, true), "INDEX_NAME", "COLUMN_NAME"), "orders_pkey id; orders_by_customer customer");
    expect(read(m.getImportedKeys(null, "public", "orders"), "FK_NAME"), "");
    ResultSetMetaData r = c.prepareStatement("SELECT amount FROM orders WHERE id = ?").getMetaData();
    expect(r.getColumnTypeName(1) + " " + r.getPrecision(1) + " " + r.getScale(1), "numeric 10 2");
  }
}
