//go:build integration

package mysql_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func restart(t *testing.T, command []string) {
	t.Helper()
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// again connects anew.
func (d database) again(t *testing.T) database {
	t.Helper()
	address := d.url[strings.Index(d.url, "@")+1 : strings.LastIndex(d.url, "/")]
	conn, err := client.Connect(address, "weir", "weir", "weir")
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return database{d.url, conn}
}

func (d database) mariadb() bool { return strings.Contains(d.GetServerVersion(), "MariaDB") }

// TestChangesSurvive ends a job at random 50 times, while the table is changed: the copy must come to the same.
func TestChangesSurvive(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		r := newRand(3)
		from, to := followed(t, d, 5000)
		state := t.TempDir()
		for range 50 {
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- copyJob{d.url, from, to, state}.run(ctx) }()
			disturb(t, d, r, from, r.IntN(30))
			<-time.After(time.Duration(r.IntN(150)) * time.Millisecond)
			cancel()
			if err := <-ended; !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- copyJob{d.url, from, to, state}.run(ctx) }()
		same(t, d, from, to, ended)
		cancel()
		<-ended
	})
}

// wantRefused runs a source, and wants the job to fail with all of the texts in the message. After has records come first.
func wantRefused[T any](t *testing.T, src operator.Source[T], state string, texts ...string) {
	t.Helper()
	p := sdk.New("refused")
	sdk.Write(sdk.Read(p, src), blackhole.New[T]())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	err := run.Run(ctx, p, run.Options{Epoch: 20 * time.Millisecond, Durable: run.Durable{State: state}})
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("the error is %v\nand does not say %q", err, text)
		}
	}
}

func TestSourceErrors(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		table := d.table(t, "(id bigint PRIMARY KEY, text varchar(10), place point, made int AS (id + 1) VIRTUAL)")
		other := d.table(t, "(id bigint PRIMARY KEY) ENGINE = MyISAM")
		type id struct{ ID int64 }
		wantRefused(t, mysql.Changes[id](d.url, "nothing_there"), "", "does not exist")
		wantRefused(t, mysql.Changes[id](d.url, other), "", "has no transactions", "ENGINE = InnoDB")
		wantRefused(t, mysql.Table[struct{ Other int }](d.url, table), "", "a field has no column")
		wantRefused(t, mysql.Table[struct{ Text int }](d.url, table), "", `column "text"`, "cannot be converted to int")
		wantRefused(t, mysql.Table[struct{ Place string }](d.url, table), "", `column "place"`, "bytes, which cannot be converted to string")
		wantRefused(t, mysql.Changes[struct{ Made int }](d.url, table), "", "is a virtual generated column")
		child := d.table(t, "(id bigint PRIMARY KEY, `of` bigint, FOREIGN KEY (`of`) REFERENCES "+table+" (id) ON DELETE CASCADE)")
		wantRefused(t, mysql.Changes[id](d.url, child), "", "by its foreign key", "mysql.SkipCascades")
		d.do(t, "INSERT INTO "+child+" VALUES (1, NULL)")
		watch(t, mysql.Changes[id](d.url, child, mysql.SkipCascades()), 1, 1, func() {})
		for _, c := range [][3]string{{"binlog_row_image", "MINIMAL", "FULL"}, {"binlog_row_metadata", "MINIMAL", "FULL"}, {"binlog_format", "MIXED", "ROW"}} {
			d.do(t, "SET GLOBAL "+c[0]+" = "+c[1])
			wantRefused(t, mysql.Changes[id](d.url, table), "", "run SET GLOBAL "+c[0]+" = "+c[2])
			d.do(t, "SET GLOBAL "+c[0]+" = "+c[2])
		}
		if d.mariadb() { // which does not log what it is sent, unless it is told to
			d.do(t, "SET GLOBAL read_only = ON")
			wantRefused(t, mysql.Changes[id](d.url, table), "", "log_slave_updates")
			d.do(t, "SET GLOBAL read_only = OFF")
		}
		limited := strings.Replace(d.url, "weir:weir", "limited:limited", 1)
		d.do(t, "GRANT SELECT ON "+table+" TO limited")
		wantRefused(t, mysql.Changes[id](limited, table), "", "the user lacks a privilege", "REPLICATION SLAVE")
		d.do(t, "GRANT REPLICATION SLAVE ON *.* TO limited")
		wantRefused(t, mysql.Changes[id](limited, table), "", "LOCK TABLES")
		d.do(t, "REVOKE REPLICATION SLAVE ON *.* FROM limited", "REVOKE SELECT ON "+table+" FROM limited")
	})
}

// TestLogFaults: what the log does not say, or not any more, ends the job, and is never skipped.
func TestLogFaults(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		type id struct{ ID int64 }
		other := d.again(t)
		for _, fault := range []struct {
			does func(table string)
			want string
		}{
			{func(table string) { other.do(t, "TRUNCATE TABLE "+table) }, "it removed the table's rows"},
			{func(table string) {
				other.do(t, "SET SESSION binlog_row_image = MINIMAL", "UPDATE "+table+" SET a = 9", "SET SESSION binlog_row_image = FULL")
			}, "binlog_row_image"},
			{func(table string) {
				other.do(t, "SET SESSION binlog_format = STATEMENT", "UPDATE "+table+" SET a = 9", "SET SESSION binlog_format = ROW")
			}, "binlog_format = STATEMENT"},
			{func(table string) {
				other.do(t, "ALTER TABLE "+table+" DROP COLUMN id, ADD COLUMN x int", "UPDATE "+table+" SET a = 9")
			}, `it dropped the column "id"`},
			{func(table string) {
				other.do(t, "ALTER TABLE "+table+" DROP PRIMARY KEY, MODIFY id varchar(10)", "UPDATE "+table+" SET a = 9")
			}, `it may have changed the values of the column "id"`},
			{func(table string) { // Only the table map reveals DDL that is not logged.
				other.do(t, "SET SESSION sql_log_bin = 0", "ALTER TABLE "+table+" DROP PRIMARY KEY, MODIFY id varchar(10)",
					"SET SESSION sql_log_bin = 1", "UPDATE "+table+" SET a = 9")
			}, "was changed: the column holds strings"},
			{func(table string) {
				other.do(t, "SET SESSION sql_log_bin = 0", "ALTER TABLE "+table+" DROP COLUMN id, ADD COLUMN x int",
					"SET SESSION sql_log_bin = 1", "UPDATE "+table+" SET a = 9")
			}, "a field has no column in the table"},
		} {
			table := d.table(t, "(id bigint PRIMARY KEY, a int)")
			d.do(t, "INSERT INTO "+table+" VALUES (1, 1), (2, 2)")
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			p := sdk.New("faults")
			seen := 0
			var work sync.WaitGroup
			sdk.Write(sdk.Map(sdk.Read(p, mysql.Changes[id](d.url, table)), func(c sdk.Change[id]) sdk.Change[id] {
				seen++
				switch seen {
				case 2: // the snapshot's last
					work.Go(func() { d.do(t, "INSERT INTO "+table+" VALUES (3, 3)") })
				case 3:
					work.Go(func() { fault.does(table) })
				}
				return c
			}, sdk.Parallelism(1)), blackhole.New[sdk.Change[id]]())
			err := run.Run(ctx, p, run.Options{Parallelism: 1, Epoch: 20 * time.Millisecond, Durable: run.Durable{State: t.TempDir()}})
			cancel()
			work.Wait()
			if err == nil || !strings.Contains(err.Error(), fault.want) {
				t.Errorf("got %v, want %q", err, fault.want)
			}
		}
	})
}

// TestLostLog: a log that the server has removed while the job stood still.
func TestLostLog(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		from, to := followed(t, d, 100)
		job := copyJob{d.url, from, to, t.TempDir()}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- job.run(ctx) }()
		same(t, d, from, to, ended)
		d.do(t, "UPDATE "+from+" SET count = 5")
		same(t, d, from, to, ended)
		cancel()
		<-ended
		d.do(t, "UPDATE "+from+" SET count = 6", "FLUSH BINARY LOGS", "UPDATE "+from+" SET count = 7", "FLUSH BINARY LOGS")
		// MariaDB keeps what somebody reads, and notices only after a while that a reader is gone; and what its storage may need.
		for logs := []string{"", ""}; len(logs) > 1; <-time.After(20 * time.Millisecond) {
			for id := range strings.FieldsSeq(d.ask(t, "SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'")) {
				_, _ = d.Execute("KILL " + id)
			}
			logs = strings.Split(d.ask(t, "SHOW BINARY LOGS"), "\n")
			d.do(t, fmt.Sprintf("PURGE BINARY LOGS TO '%s'", strings.Fields(logs[len(logs)-1])[0]))
		}
		ctx, cancel = context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := job.run(ctx); err == nil || !strings.Contains(err.Error(), mysql.ErrGap.Error()) || !strings.Contains(err.Error(), "restart the job with --fresh") {
			t.Error(err)
		}
	})
}

// TestFiles follows a MySQL that gives no ids to transactions, over the ends of its files.
func TestFiles(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		if d.mariadb() {
			t.Skip("MariaDB always gives ids")
		}
		modes := []string{"ON", "ON_PERMISSIVE", "OFF_PERMISSIVE", "OFF"} // step by step
		for _, m := range modes[1:] {
			d.do(t, "SET GLOBAL gtid_mode = "+m)
		}
		t.Cleanup(func() {
			for i := range modes[1:] {
				d.do(t, "SET GLOBAL gtid_mode = "+modes[2-i])
			}
		})
		r := newRand(4)
		from, to := followed(t, d, 2000)
		state := t.TempDir()
		for i := range 5 {
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- copyJob{d.url, from, to, state}.run(ctx) }()
			disturb(t, d, r, from, 20)
			d.do(t, "FLUSH BINARY LOGS")
			disturb(t, d, r, from, r.IntN(20))
			if i == 4 {
				same(t, d, from, to, ended)
			}
			cancel()
			if err := <-ended; !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
	})
}

// TestLargeRows: one that is larger than a packet of the protocol, and a transaction that the log has compressed.
func TestLargeRows(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		packet := d.ask(t, "SELECT @@GLOBAL.max_allowed_packet")
		d.do(t, "SET GLOBAL max_allowed_packet = 67108864")
		defer d.do(t, "SET GLOBAL max_allowed_packet = "+packet)
		d = d.again(t)
		table := d.table(t, "(id int PRIMARY KEY, data longtext)")
		d.do(t, "INSERT INTO "+table+" VALUES (1, REPEAT('x', 17000000)), (2, 'short')")
		if !d.mariadb() {
			d.do(t, "SET SESSION binlog_transaction_compression = ON")
		}
		type row struct {
			ID   int
			Data string
		}
		got := watch(t, mysql.Changes[row](d.url, table), 2, 6, func() { d.do(t, "UPDATE "+table+" SET data = CONCAT(data, 'y')") })
		for _, c := range got {
			want := map[int]int{1: 17000000, 2: 5}[c.Row.ID]
			if c.Kind == sdk.UpdatedTo {
				want++
			}
			if len(c.Row.Data) != want {
				t.Errorf("row %d, %v, has %d bytes, want %d", c.Row.ID, c.Kind, len(c.Row.Data), want)
			}
		}
	})
}

// TestAllChanges: several tables come in the order in which they were changed.
func TestAllChanges(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		d.do(t, "DROP TABLE IF EXISTS shop_orders, shop_people", "CREATE TABLE shop_orders (id int PRIMARY KEY)", "CREATE TABLE shop_people (id int PRIMARY KEY, name varchar(9))")
		defer d.do(t, "DROP TABLE shop_orders, shop_people")
		d.do(t, "INSERT INTO shop_orders VALUES (1)", "INSERT INTO shop_people VALUES (1, 'ann')")
		type shop struct {
			Orders *struct{ ID int } `mysql:"shop_orders"`
			People *struct {
				ID   int
				Name string
			} `mysql:"weir.shop_people"`
		}
		got := watch(t, mysql.AllChanges[shop](d.url), 2, 6, func() {
			d.do(t, "INSERT INTO shop_orders VALUES (2)", "BEGIN", "DELETE FROM shop_people", "INSERT INTO shop_orders VALUES (3)", "INSERT INTO shop_people VALUES (4, 'bob')", "COMMIT")
		})
		text := ""
		for _, c := range got[2:] {
			if c.Row.Orders != nil {
				text += fmt.Sprint(c.Kind, " order ", c.Row.Orders.ID, "; ")
			} else {
				text += fmt.Sprint(c.Kind, " ", c.Row.People.Name, "; ")
			}
		}
		if want := "inserted order 2; deleted ann; inserted order 3; inserted bob; "; text != want {
			t.Errorf("got %q, want %q", text, want)
		}
	})
}

// TestTaggedIDs: newer versions of MySQL have ids with a tag, of which the job remembers those it has read, too.
func TestTaggedIDs(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		if d.mariadb() {
			t.Skip("MariaDB has none")
		}
		from, to := followed(t, d, 100)
		state := t.TempDir()
		for n := range 3 {
			d.do(t, fmt.Sprintf("SET SESSION gtid_next = 'AUTOMATIC:shop%d'", n%2), fmt.Sprintf("UPDATE %s SET count = %d", from, n), "SET SESSION gtid_next = 'AUTOMATIC'", "DELETE FROM "+from+" LIMIT 3")
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- copyJob{d.url, from, to, state}.run(ctx) }()
			same(t, d, from, to, ended)
			d.do(t, "UPDATE "+from+" SET price = price + 1")
			same(t, d, from, to, ended)
			cancel()
			<-ended
		}
	})
}

// TestTLS reads over connections that are encrypted, and wants to know the server.
func TestTLS(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		if d.mariadb() {
			t.Skip("this one has no certificate")
		}
		table := d.table(t, stockColumns)
		d.do(t, "INSERT INTO "+table+" VALUES (1, 'x', 1, 1, NOW())")
		got := watch(t, mysql.Changes[stock](d.url+"?tls=skip-verify", table), 1, 2, func() { d.do(t, "DELETE FROM "+table) })
		if got[1].Kind != sdk.Deleted {
			t.Error(got)
		}
		wantRefused(t, mysql.Changes[stock](d.url+"?tls=true", table), "", "certificate")
	})
}

// TestConnectionsBreak: all connections are ended again and again, in the snapshot and in the log.
func TestConnectionsBreak(t *testing.T) {
	mysql.SmallParts(t)
	over(t, func(t *testing.T, d database) {
		r := newRand(6)
		from, to := followed(t, d, 20_000)
		d.do(t, "ANALYZE TABLE "+from)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- copyJob{d.url, from, to, t.TempDir()}.run(ctx) }()
		for range 15 {
			<-time.After(time.Duration(r.IntN(200)) * time.Millisecond)
			for id := range strings.FieldsSeq(d.ask(t, "SELECT ID FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND USER = 'weir'")) {
				_, _ = d.Execute("KILL " + id)
			}
			disturb(t, d, r, from, 5)
		}
		same(t, d, from, to, ended)
		cancel()
		<-ended
	})
}

// TestMixedColumns: what the log says of character sets belongs to the right columns, whatever types stand before them; and rows that MariaDB has compressed.
func TestMixedColumns(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		d.do(t, "SET NAMES utf8mb4")
		odd := "odd binary(16)"
		if d.mariadb() {
			odd = "odd uuid, odd2 inet6, odd3 polygon"
			d.do(t, "SET GLOBAL log_bin_compress = ON")
			defer d.do(t, "SET GLOBAL log_bin_compress = OFF")
		}
		table := d.table(t, "("+odd+", a varchar(300) CHARACTER SET latin1, j json, e enum('ä') CHARACTER SET latin1, b text CHARACTER SET utf8mb4, p point, c char(5) CHARACTER SET koi8r, id int PRIMARY KEY)")
		type row struct {
			ID         int
			A, E, B, C string
		}
		d.do(t, "INSERT INTO "+table+" (id, a, e, b, c) VALUES (1, 'Größe', 'ä', 'ä日本', 'да')")
		got := watch(t, mysql.Changes[row](d.url, table), 1, 3, func() {
			long := "ALTER TABLE " + table + " COMMENT = '" + strings.Repeat("x", 500) + "'" // MariaDB compresses it too.
			d.again(t).do(t, "SET NAMES utf8mb4", long, "UPDATE "+table+" SET a = REPEAT('Größe', 50)")
		})
		if got[0].Row != got[1].Row || got[2].Row != (row{1, strings.Repeat("Größe", 50), "ä", "ä日本", "да"}) {
			t.Errorf("%+v", got)
		}
	})
}
