//go:build integration

package mysql_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/internal/dbrow/dbtest"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	schema "github.com/weirflow/weir/table"
)

// runSource implements [dbtest.Engine].
func runSource[T any](ctx context.Context, source operator.Source[T], state string, each func(T)) error {
	p := sdk.New("values")
	sdk.Write(sdk.Map(sdk.Read(p, source), func(v T) int { each(v); return 0 }), blackhole.New[int]())
	return run.Run(ctx, p, run.Options{Parallelism: 1, Epoch: 20 * time.Millisecond, Durable: run.Durable{State: state}})
}

// compareSnapshotAndBinlog reads all rows of a table with the inferred types, from the snapshot and then from the
// binlog of their deletion. It returns the rows of the snapshot.
func compareSnapshotAndBinlog(t *testing.T, d database, table string) []dbtest.Row {
	t.Helper()
	n, err := strconv.Atoi(d.ask(t, "SELECT COUNT(*) FROM "+table))
	if err != nil || n == 0 {
		t.Fatalf("the table has %d rows: %v", n, err)
	}
	source := dbtest.Open(t, mysql.ChangeDriver(), table, schema.Schema{}, map[string]string{"url": d.url})
	var columns []string
	for _, c := range source.Schema().Columns {
		columns = append(columns, c.Name)
	}
	job := dbtest.Start(t, runSource, source.All(), t.TempDir())
	snapshot := job.Next(n)
	d.do(t, "DELETE FROM "+table)
	dbtest.Compare(t, "the binlog", columns, job.Next(n), snapshot)
	job.Stop()
	return snapshot
}

// charsetsOf returns the names of the server's character sets that satisfy a condition.
func charsetsOf(t *testing.T, d database, condition string) []string {
	return strings.Fields(d.ask(t, "SELECT CHARACTER_SET_NAME FROM information_schema.CHARACTER_SETS "+
		"WHERE CHARACTER_SET_NAME <> 'binary' AND "+condition))
}

// TestAllCharacters stores all of Unicode in every character set, as far as the server can convert it, and in addition
// every well-formed code of one or two bytes, including those that have no code point or share one.
func TestAllCharacters(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		charsets := charsetsOf(t, d, "TRUE")
		if len(charsets) < 39 {
			t.Fatalf("the server has only the character sets %q", charsets)
		}
		var definitions, converted []string
		for _, name := range charsets {
			definitions = append(definitions, fmt.Sprintf("in_%s longtext CHARACTER SET %[1]s", name))
			converted = append(converted, "CONVERT(@plane USING "+name+")")
		}
		table := d.table(t, "(id int PRIMARY KEY, "+strings.Join(definitions, ", ")+") ROW_FORMAT = DYNAMIC")
		d.do(t, "SET NAMES utf8mb4", "SET SESSION sql_mode = '', group_concat_max_len = 1000000")
		planes, supplementary := map[int]string{}, charsetsOf(t, d, "MAXLEN = 4")
		for plane := range 17 {
			var all []rune
			for r := rune(plane << 16); r < rune(plane+1)<<16; r++ {
				if r < 0xd800 || r > 0xdfff {
					all = append(all, r)
				}
			}
			planes[plane] = string(all)
			d.do(t, "SET @plane = _utf8mb4 x'"+hex.EncodeToString([]byte(planes[plane]))+"'")
			values := slices.Clone(converted)
			for i, name := range charsets {
				if plane > 0 && !slices.Contains(supplementary, name) {
					values[i] = "NULL"
				}
			}
			d.do(t, fmt.Sprintf("INSERT INTO %s VALUES (%d, %s)", table, plane, strings.Join(values, ", ")))
		}
		bytes := "(SELECT 0 AS b"
		for b := 1; b < 256; b++ {
			bytes += fmt.Sprint(" UNION ALL SELECT ", b)
		}
		bytes += ")"
		d.do(t, "INSERT INTO "+table+" (id) VALUES (100)")
		multibyte := charsetsOf(t, d, "MAXLEN > 1")
		for _, name := range charsetsOf(t, d, "CHARACTER_SET_NAME NOT LIKE 'utf%' AND CHARACTER_SET_NAME <> 'ucs2'") {
			leads := "high.b = 0"
			if slices.Contains(multibyte, name) {
				leads += " OR high.b >= 128"
			}
			d.do(t, fmt.Sprintf("UPDATE %s SET in_%s = (SELECT GROUP_CONCAT(c SEPARATOR '') "+
				"FROM (SELECT CHAR(high.b * 256 + low.b USING %[2]s) AS c "+
				"FROM %s AS high, %[3]s AS low WHERE %s) AS codes WHERE CHAR_LENGTH(c) = 1) WHERE id = 100", table, name, bytes, leads))
		}
		for _, row := range compareSnapshotAndBinlog(t, d, table) {
			plane, _ := strconv.Atoi(row.Values[0].Text)
			for i, name := range charsets {
				text := row.Values[i+1].Text
				if plane == 0 && len(text) < 60_000 || plane == 100 && name[0] != 'u' && len(text) < 128 ||
					name == "utf16" && text != planes[plane] {
					t.Errorf("row %d has %d bytes in %s", plane, len(text), name)
				}
			}
		}
	})
}

// TestCharacterSetsOfTypes stores text with trailing spaces in each character set and each kind of string column.
func TestCharacterSetsOfTypes(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		d.do(t, "SET NAMES utf8mb4", "SET SESSION sql_mode = ''")
		definition, values := "(id int PRIMARY KEY", "1"
		for _, name := range charsetsOf(t, d, "TRUE") {
			text := d.ask(t, "SELECT REPLACE(CONVERT(CONVERT('aÄя日ก†' USING "+name+") USING utf8mb4), '?', '')")
			for i, typ := range []string{"char(12)", "varchar(12)", "enum('b', '" + text + "')", "set('b', '" + text + "')"} {
				definition += fmt.Sprintf(", %s_%d %s CHARACTER SET %[1]s", name, i, typ)
				values += ", '" + text + " '"
			}
		}
		table := d.table(t, definition+")")
		d.do(t, "INSERT INTO "+table+" VALUES ("+values+")")
		for i, v := range compareSnapshotAndBinlog(t, d, table)[0].Values[1:] {
			if !strings.HasPrefix(v.Text, "a") {
				t.Errorf("column %d is %q", i+1, v.Text)
			}
		}
	})
}

// TestNewCharacterSet reads rows in a character set that the table had neither at the start of the job, nor has now.
func TestNewCharacterSet(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		table := d.table(t, "(id int PRIMARY KEY, name varchar(10) CHARACTER SET utf8mb4)")
		d.do(t, "SET NAMES utf8mb4", "INSERT INTO "+table+" VALUES (1, 'a')")
		source := dbtest.Open(t, mysql.ChangeDriver(), table, schema.Schema{}, map[string]string{"url": d.url, "skip-alter": "true"})
		job := dbtest.Start(t, runSource, source.All(), t.TempDir())
		dbtest.Expect(job, "+1|a")
		d.do(t, "ALTER TABLE "+table+" MODIFY name varchar(10) CHARACTER SET sjis", "INSERT INTO "+table+" VALUES (2, '9〜5')",
			"ALTER TABLE "+table+" MODIFY name varchar(10) CHARACTER SET utf8mb4", "DELETE FROM "+table+" WHERE id = 2")
		dbtest.Expect(job, "+2|9〜5", "-2|9〜5")
		job.Stop()
	})
}

// TestJSONText compares the text of JSON documents with doubles of every magnitude, and with opaque values.
func TestJSONText(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		var documents []string
		r := newRand(7)
		for exponent := -324; exponent <= 307; exponent++ {
			numbers := []string{fmt.Sprintf("1e%d", exponent), fmt.Sprintf("-1.5e%d", exponent)}
			for digits := range 17 {
				mantissa := math.Copysign(1+9*r.Float64(), r.Float64()-0.5)
				numbers = append(numbers, fmt.Sprintf("%.*fe%d", digits, mantissa, exponent))
			}
			documents = append(documents, "JSON_ARRAY("+strings.Join(numbers, ", ")+")")
		}
		for _, n := range []int{0, 1, 56, 57, 58, 114, 115, 70_000} {
			documents = append(documents, fmt.Sprintf("JSON_OBJECT('b', CAST(REPEAT('x', %d) AS BINARY))", n))
		}
		for code := range 256 {
			documents = append(documents,
				fmt.Sprintf("JSON_OBJECT(CONVERT(CHAR(%d USING latin1) USING utf8mb4), CHAR(%[1]d USING latin1))", code))
		}
		documents = append(documents, "JSON_ARRAY(-0e0, 0.000, -12.50, 18446744073709551615, -9223372036854775808, TRUE, NULL)",
			"JSON_ARRAY(DATE '2026-01-02', TIME '-838:59:59', TIME '00:00:00.5', TIMESTAMP '2026-01-02 03:04:05.000006')")
		if !strings.Contains(d.GetServerVersion(), "MariaDB") { // There JSON is text, and a document cannot contain bytes.
			other := d.table(t, "(a bit(9), b year, c blob, d timestamp(3), e enum('x'), f set('y'), g point, h binary(3), i float)")
			d.do(t, "INSERT INTO "+other+" VALUES (257, 2026, 'blob', NOW(3), 'x', 'y', POINT(1, 2), 'h', 0.1)")
			documents = append(documents, "(SELECT JSON_ARRAY(a, b, c, d, e, f, g, h, i, b'1', x'00', CONCAT(c, h)) FROM "+other+")")
		}
		for i := range documents {
			documents[i] = fmt.Sprintf("(%d, %s)", i, documents[i])
		}
		table := d.table(t, "(id int PRIMARY KEY, document json)")
		d.do(t, "INSERT INTO "+table+" VALUES "+strings.Join(documents, ", "))
		compareSnapshotAndBinlog(t, d, table)
	})
}

// typeSamples has values of the types of both servers. A server is tested with the types that it accepts.
var typeSamples = map[string][]string{
	"tinyint": {"-128"}, "smallint unsigned": {"65535"}, "mediumint": {"-1"}, "int(8) zerofill": {"7"}, "bigint unsigned": {"~0"},
	"bit(1)": {"1"}, "bit(63)": {"1 << 62"}, "year": {"0", "2155"}, "decimal(38,10)": {"-0.0000000001", "0"},
	"float": {"-0.1"}, "float(7,3)": {"1.0005"}, "double": {"5e-324", "-0e0"}, "double(10,2) unsigned": {"0.115"},
	"date": {"'0001-01-01'"}, "datetime(5)": {"'9999-12-31 23:59:59.99999'"}, "timestamp(2) NULL": {"'2038-01-18 00:00:00.01'"},
	"time(1)": {"'-838:59:58.9'", "'-00:00:00.1'"}, "char(255)": {"'a '"}, "varchar(3)": {"'a '"}, "binary(3)": {"x'0100'", "''"},
	"varbinary(3)": {"x'ff00'"}, "tinytext": {"'a'"}, "text": {"'a'"}, "mediumtext": {"'a'"}, "longtext": {"'a'"},
	"tinyblob": {"x'ff'"}, "blob": {"x'ff'"}, "mediumblob": {"x'ff'"}, "longblob": {"x'ff'"}, "json": {"'null'"},
	"enum('', 'a')": {"1", "2"}, "set('', 'a', 'b')": {"0", "1", "3", "7"}, "enum('a', 'b') CHARACTER SET binary": {"2"},
	"geometry": {"POINT(1, 2)"}, "point": {"POINT(1, 2)"}, "linestring": {"ST_GeomFromText('LINESTRING(0 0, 1 1)')"},
	"polygon": {"ST_GeomFromText('POLYGON((0 0, 1 1, 1 0, 0 0))')"}, "multipoint": {"ST_GeomFromText('MULTIPOINT(0 0, 1 1)')"},
	"multilinestring":    {"ST_GeomFromText('MULTILINESTRING((0 0, 1 1))')"},
	"multipolygon":       {"ST_GeomFromText('MULTIPOLYGON(((0 0, 1 1, 1 0, 0 0)))')"},
	"geometrycollection": {"ST_GeomFromText('GEOMETRYCOLLECTION(POINT(1 2))')"},

	"vector(1)": {"x'0000803f'"},
	"uuid": {"'123e4567-e89b-12d3-a456-426655440000'", "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'", "'017f22e2-79b0-7cc3-98c4-dc0c0c07398f'",
		"'00000000-0000-0000-0000-000000000000'"},
	"inet4": {"'10.0.0.0'", "'0.0.0.0'", "'255.1.2.32'"},
	"inet6": {"'::'", "'::1'", "'1::'", "'::1.2.3.4'", "'::ffff:0.0.0.0'", "'1:0:2:3:4:5:6:7'", "'1:0:0:2:0:0:3:4'", "'1:0:2:0:0:0:3:0'",
		"'::1:0:0'", "'1:2:3:4:5:6:7:ff20'"},
	"varchar(254) COMPRESSED CHARACTER SET latin1": {"''", "'ä'", "REPEAT('ä', 254)"},
	"varchar(255) COMPRESSED CHARACTER SET latin1": {"REPEAT('ä', 255)"},
	"text COMPRESSED": {"''", "REPEAT('ä', 20000)"}, "longblob COMPRESSED": {"REPEAT(x'ff', 70000)"},
}

// TestAllTypes compares the snapshot and the binlog of one table with all types, in a random order of columns: the
// binlog describes signedness and character sets by lists that skip some types.
func TestAllTypes(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		d.do(t, "SET NAMES utf8mb4")
		var types []string
		for typ := range typeSamples {
			_, err := d.Execute("CREATE TEMPORARY TABLE probe (c " + typ + ")")
			if err == nil {
				types = append(types, typ)
				d.do(t, "DROP TEMPORARY TABLE probe")
			}
		}
		if len(types) < 40 {
			t.Fatalf("the server accepts only %q", types)
		}
		slices.Sort(types)
		newRand(1).Shuffle(len(types), func(i, j int) { types[i], types[j] = types[j], types[i] })
		definition := "(id int PRIMARY KEY"
		for _, typ := range types {
			definition += ", `" + typ + "` " + typ
		}
		table := d.table(t, definition+") CHARACTER SET utf8mb4")
		for id := range len(typeSamples["inet6"]) {
			row := fmt.Sprint(id)
			for _, typ := range types {
				row += ", " + typeSamples[typ][id%len(typeSamples[typ])]
			}
			if id == 5 && slices.Contains(types, "text COMPRESSED") {
				d.do(t, "SET SESSION column_compression_zlib_wrap = ON")
			}
			d.do(t, "INSERT INTO "+table+" VALUES ("+row+")")
		}
		for _, row := range compareSnapshotAndBinlog(t, d, table) {
			if i := slices.IndexFunc(row.Values, func(v connector.Value) bool { return v.Null }); i >= 0 {
				t.Errorf("the column %s is NULL", types[i-1])
			}
		}
	})
}

// TestBadValues applies each policy to values that the inferred types cannot hold.
func TestBadValues(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		d.do(t, "SET SESSION sql_mode = 'ALLOW_INVALID_DATES', time_zone = '+00:00'")
		dbtest.CheckBadValues(t, dbtest.Database{Engine: runSource[dbtest.Row], Changes: mysql.ChangeDriver(), Table: mysql.Driver(),
			Options: map[string]string{"url": d.url},
			Create:  func(definition string) string { return d.table(t, definition) },
			Do:      func(sql string) { d.do(t, sql) },
			Literal: func(column dbtest.BadValue, value string) string {
				if column.Column == "bits" {
					return value
				}
				return "'" + strings.TrimSuffix(value, "+00") + "'"
			},
		}, []dbtest.BadValue{
			{Column: "day", Type: "date", Good: "2026-01-02", Bad: "0000-00-00"},
			{Column: "clock", Type: "datetime", Good: "2026-01-02 00:00:00", Bad: "2026-02-31 00:00:00"},
			{Column: "moment", Type: "timestamp NULL", Good: "2026-01-02 00:00:00+00", Bad: "0000-00-00 00:00:00"},
			{Column: "bits", Type: "bit(64)", Good: "1", Bad: "18446744073709551615"},
			{Column: "huge", Type: "decimal(65,0)", Good: "1", Bad: strings.Repeat("9", 39)},
		})
	})
}

// TestBitsAsText copies BIT values through strings, as a SQL job does that declares the column as text or numeric.
func TestBitsAsText(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		from, to := d.table(t, "(bits bit(64))"), d.table(t, "(bits bit(64))")
		d.do(t, "INSERT INTO "+from+" VALUES (5), (~0)")
		type row struct{ Bits string }
		p := sdk.New("bits " + to)
		sdk.Write(sdk.Read(p, mysql.Table[row](d.url, from)), mysql.Sink[row](d.url, to))
		must(t, run.Run(t.Context(), p, run.Options{Parallelism: 1}))
		if got := d.ask(t, "SELECT CAST(bits + 0 AS CHAR) FROM "+to+" ORDER BY bits"); got != "5\n18446744073709551615" {
			t.Errorf("the target has %q", got)
		}
	})
}
