package session

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/iceberg"
)

func withLocalConnectors() Session {
	return Session{Options: Options{Parallelism: 1, Drivers: []connector.Driver{datagen.Driver(), delta.Driver(), iceberg.Driver()}}}
}

func TestOptionSpellings(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.csv"), []byte("1\n2\nx\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want := func(text string, rows ...string) {
		t.Helper()
		text = strings.ReplaceAll(text, "DIR", dir)
		if got, err := ask(t, text, withLocalConnectors()); err != nil || !slices.Equal(got, rows) {
			t.Errorf("%s\ngives %q, %v; want %q", text, got, err, rows)
		}
	}
	const deltaTable = "WITH (connector = 'delta', path = 'DIR/delta', 'delta.enableChangeDataFeed' = 'true'"
	const icebergTable = "WITH (connector = 'iceberg', path = 'DIR/iceberg'"
	want("CREATE TABLE t (a int) " + deltaTable + "); INSERT INTO t VALUES (1)")
	want("CREATE TABLE t (a int) " + icebergTable + "); INSERT INTO t VALUES (1)")
	for i, c := range []struct{ on, off string }{{"TRUE", "False"}, {"1", "0"}, {"on", "OFF"}, {"yes", "no"}, {"t", "f"}} {
		want("SELECT count(*) FROM read_csv('DIR/a.csv', all_varchar = true, header = '"+c.on+"')", "2")
		want("SELECT count(*) FROM read_csv('DIR/a.csv', all_varchar = true, header = '"+c.off+"')", "3")
		want("CREATE TABLE t (a int) WITH (path = 'DIR/a.csv', header = false, ignore_errors = '"+c.on+"'); SELECT sum(a) FROM t", "3")
		want("CREATE TABLE t "+deltaTable+"); SELECT _change_type FROM t /*+ OPTIONS('starting-version' = '0', 'read-change-feed' = '"+c.on+"') */", "insert")
		want("CREATE TABLE t "+deltaTable+", 'read-change-feed' = '"+c.off+"'); SELECT * FROM t", "1")
		want(fmt.Sprintf("CREATE TABLE t (a int, b%d int) %s, 'add-columns' = '%s'); INSERT INTO t VALUES (2, 3)", i, icebergTable, c.on))
	}
	want("CREATE TABLE t "+icebergTable+"); SELECT sum(b4) FROM t", "3")
	want("CREATE TABLE t (a int) WITH (path = 'DIR/a.csv', header = false, split_size = '1 MiB', 'bad-records' = 'SKIP'); SELECT sum(a) FROM t", "3")
	want("CREATE TABLE t (a int) WITH (connector = 'datagen', 'fields.a.kind' = 'SEQUENCE', 'fields.a.end' = '4'); SELECT sum(a) FROM t", "10")
}

func TestInvalidOptionHidesVariable(t *testing.T) {
	secret := strings.Repeat(`hunter"2`, 10)
	t.Setenv("OPTION_VALUE", secret)
	for _, text := range []string{
		"CREATE TABLE t (a int) WITH (connector = 'datagen', 'number-of-rows' = '${OPTION_VALUE}'); TABLE t",
		"CREATE TABLE t (a int) WITH (connector = 'iceberg', path = 'p', 'read-change-feed' = '${OPTION_VALUE}'); TABLE t",
	} {
		_, err := ask(t, text, withLocalConnectors())
		if err == nil || !strings.Contains(err.Error(), `is "***", but must be`) {
			t.Errorf("%s\ngives %v", text, err)
		}
	}
}
