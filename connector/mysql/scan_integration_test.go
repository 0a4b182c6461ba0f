//go:build integration

package mysql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/table"
)

// The indexes make the server use range scans, which convert operands in their own way.
const scanColumns = `(id int PRIMARY KEY, tiny tinyint unsigned, huge bigint unsigned, born year, single float, wide double,
	fixed double(8,2), money decimal(12,3), word varchar(20) COLLATE utf8mb4_general_ci, latin varchar(20) CHARACTER SET latin1,
	padded char(6), mood enum('sad', 'ok', 'happy'), raw varbinary(20), filled binary(4), day date, clock datetime(6),
	moment timestamp(3) NULL, KEY (tiny), KEY (huge), KEY (wide), KEY (money),
	KEY (word), KEY (latin), KEY (mood), KEY (filled), KEY (day), KEY (clock), KEY (moment))`

func TestScanContract(t *testing.T) { over(t, testScanContract) }

func testScanContract(t *testing.T, d database) {
	name := d.table(t, scanColumns)
	words := []string{"'a'", "'A'", "'a '", "'ä'", "'b'", "'B'", "'Z'", "''", `'a''\\'`, "NULL"}
	var rows []string
	for i := 1; i <= 120; i++ {
		rows = append(rows, fmt.Sprintf(`(%d, nullif(%[1]d * 2, 8), 18446744073709551615 - %[1]d %% 2 * 9223372036854775807 - %[1]d, 1950 + %[1]d,
			%[1]d / 10, (%[1]d - 60) / 10, %[1]d / 100, (%[1]d - 60) * 1.125, %[2]s, %[2]s, %[2]s, 1 + %[1]d %% 3, %[2]s, %[2]s,
			'1969-12-01' + INTERVAL %[1]d DAY, '2026-03-29' + INTERVAL %[1]d * 600000001 MICROSECOND, '2026-03-29' + INTERVAL %[1]d MINUTE)`,
			i, words[i%len(words)]))
	}
	d.do(t, "SET NAMES utf8mb4", "INSERT INTO "+name+" VALUES "+strings.Join(rows, ", "))
	d.ask(t, "ANALYZE TABLE "+name)
	open := func(driver connector.Driver, columns ...table.Column) connector.TableProvider {
		opened, err := driver.Open(t.Context(), connector.Define(name, table.Schema{Columns: columns}, map[string]string{"url": d.url}))
		must(t, err)
		return opened.(connector.TableProvider)
	}
	p := open(mysql.Driver())
	scantest.Check(t, p, scantest.Options{Rounds: 150, Snapshot: true})
	// The declared types round, or compare as strings.
	scantest.Check(t, open(mysql.Driver(), table.Column{Name: "money", Type: table.Type{Kind: table.Decimal, Digits: 10, Scale: 1}},
		table.Column{Name: "wide", Type: table.Float32.Of()}, table.Column{Name: "clock", Type: table.Date.Of()},
		table.Column{Name: "moment", Type: table.Timestamp.Of()}, table.Column{Name: "tiny", Type: table.Text.Of()},
	), scantest.Options{Rounds: 60, Snapshot: true})

	for want, w := range map[int]table.Condition{1: table.Equal("id", int64(5)), 12: table.Equal("word", "a")} {
		if rows := scantest.Examined(t, p, w); rows != want {
			t.Errorf("the server sends %d rows for %s, want %d", rows, w, want)
		}
	}
	after, err := table.PredicateOf(table.Greater("id", int64(5)), table.Int32.Of())
	must(t, err)
	j := sourcetest.Start(t, p.Source(table.ScanRequest{Predicates: []table.Predicate{after}, Limit: 3}), sourcetest.Options{Real: true}, nil)
	j.ReadAll()
	if len(j.Records) != 1 || j.Records[0].Value.Len() != 3 {
		t.Errorf("a scan with a limit of 3 returns %+v", j.Values())
	}
	if estimate := p.Statistics(); estimate.Rows < 100 || estimate.Bytes == 0 {
		t.Errorf("the statistics are %+v", estimate)
	}
	if changes := open(mysql.ChangeDriver()); changes.Supports(after) != table.Unsupported || !changes.Properties().Retracting {
		t.Error("change data capture accepts a predicate")
	}
}
