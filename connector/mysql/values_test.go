//go:build integration

package mysql_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	schema "github.com/weirflow/weir/table"
)

// watch runs a source until n records have come. then is called when as many as first have.
func watch[T any](t *testing.T, src operator.Source[T], first, n int, then func()) []T {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var mu sync.Mutex
	var got []T
	reached := make(chan struct{})
	var work sync.WaitGroup
	defer work.Wait()
	p := sdk.New("watch")
	sdk.Write(sdk.Map(sdk.Read(p, src), func(v T) T {
		mu.Lock()
		defer mu.Unlock()
		if got = append(got, v); len(got) == first {
			close(reached)
		}
		if len(got) == n {
			cancel()
		}
		return v
	}, sdk.Parallelism(1)), blackhole.New[T]())
	work.Go(func() {
		select {
		case <-reached:
			then()
		case <-ctx.Done():
		}
	})
	err := run.Run(ctx, p, run.Options{Parallelism: 1, Epoch: 20 * time.Millisecond, Durable: run.Durable{State: t.TempDir()}})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("%d records, %v", len(got), err)
	}
	return got
}

// wide has a column of each type: as it is made, the least and the greatest value, and whether the server's text is another one than ours.
type wide struct {
	ID       int
	Tiny     string  `sql:"tinyint" low:"-128" high:"127"`
	TinyU    string  `sql:"tinyint unsigned" low:"0" high:"255"`
	Small    string  `sql:"smallint" low:"-32768" high:"32767"`
	SmallU   string  `sql:"smallint unsigned" low:"0" high:"65535"`
	Medium   string  `sql:"mediumint" low:"-8388608" high:"8388607"`
	MediumU  string  `sql:"mediumint unsigned" low:"0" high:"16777215"`
	Normal   string  `sql:"int" low:"-2147483648" high:"2147483647"`
	NormalU  string  `sql:"int unsigned" low:"0" high:"4294967295"`
	Big      string  `sql:"bigint" low:"-9223372036854775808" high:"9223372036854775807"`
	BigU     string  `sql:"bigint unsigned" low:"0" high:"18446744073709551615"`
	Price    string  `sql:"decimal(20,7)" low:"-1234567890123.0000001" high:"0.05"`
	Whole    string  `sql:"decimal(65,0)" low:"-99999999999999999999999999999999999999999999999999999999999999999" high:"7"`
	Fraction string  `sql:"decimal(30,30)" low:"-0.000000000000000000000000000001" high:"0.999999999999999999999999999999"`
	Filled   string  `sql:"decimal(8,2) unsigned zerofill" low:"12.5" high:"123456.78" other:"x"`
	Float    string  `sql:"float" low:"-16777216.5" high:"0.1" other:"x"`
	Single   float32 `sql:"float" low:"-3.4e38" high:"1.17549e-38" other:"x"`
	Double   string  `sql:"double" low:"-1.7976931348623157e308" high:"0.1" other:"x"`
	Bits     uint64  `sql:"bit(33)" low:"b'0'" high:"b'100000000000000000000000000000001'" other:"x"`
	Year     string  `sql:"year" low:"1901" high:"2155"`
	Day      string  `sql:"date" low:"'1000-01-01'" high:"'9999-12-31'"`
	Zero     string  `sql:"date" low:"'0000-00-00'" high:"'2026-00-00'"`
	Moment   string  `sql:"datetime" low:"'1000-01-01 00:00:01'" high:"'9999-12-31 23:59:59'"`
	Moment1  string  `sql:"datetime(1)" low:"'0000-00-00'" high:"'2026-12-23 23:59:59.9'"`
	Moment4  string  `sql:"datetime(4)" low:"'1969-12-31 23:59:59.9999'" high:"'2026-12-23 23:59:59.0001'"`
	Moment6  string  `sql:"datetime(6)" low:"'1969-12-31 23:59:59.999999'" high:"'2026-12-23 23:59:59.000001'"`
	Stamp    string  `sql:"timestamp(3) null" low:"'1970-01-02 00:00:01.001'" high:"'2038-01-18 03:14:07.999'"`
	Stamp0   string  `sql:"timestamp null" low:"'0000-00-00 00:00:00'" high:"'2026-07-01 12:00:00'"`
	Span     string  `sql:"time" low:"'-838:59:59'" high:"'838:59:59'"`
	Span2    string  `sql:"time(2)" low:"'-00:00:00.01'" high:"'01:02:03.45'"`
	Span3    string  `sql:"time(3)" low:"'-00:00:01.001'" high:"'00:00:00.999'"`
	Span6    string  `sql:"time(6)" low:"'-12:34:56.000001'" high:"'00:00:00.000001'"`
	Fixed    string  `sql:"char(10)" low:"''" high:"'Größe  '"`
	Wide     string  `sql:"char(200)" low:"'a'" high:"'日本語'"`
	Text     string  `sql:"varchar(1000)" low:"'\\\\ \\' \"'" high:"'🚀'"`
	Long     string  `sql:"longtext" low:"''" high:"REPEAT('long', 9000)"`
	Bytes    []byte  `sql:"varbinary(300)" low:"x'00ff'" high:"x'0100'" other:"x"`
	Padded   []byte  `sql:"binary(8)" low:"x'00ff'" high:"x'0102030405060700'" other:"x"`
	Blob     []byte  `sql:"blob" low:"''" high:"x'00'" other:"x"`
	State    string  `sql:"enum('new', 'größer', 'a,b')" low:"'new'" high:"'größer'"`
	Flags    string  `sql:"set('a', 'ä', 'c')" low:"''" high:"'a,ä,c'"`
	Latin    string  `sql:"varchar(50) CHARACTER SET latin1" low:"'Größe €'" high:"'plain'"`
	Sixteen  string  `sql:"varchar(50) CHARACTER SET utf16" low:"'日本'" high:"'plain'"`
	Japanese string  `sql:"varchar(50) CHARACTER SET sjis" low:"'日本'" high:"'plain'"`
	Russian  string  `sql:"char(50) CHARACTER SET koi8r" low:"'привет'" high:"'plain'"`
	LatinSet string  `sql:"enum('größer', 'x') CHARACTER SET latin1" low:"'größer'" high:"'x'"`
	JSON     string  `sql:"json" low:"'{\"b\": [1, -2.5, 1e100, 1.0, 1e-20, 123456789012345678, 1e17, 12345678901234567890], \"aa\": {\"ä\\\\n\": null, \"x\": [true, false, {}, []]}}'" high:"'\"\\\\u0001 text\"'"`
	Place    []byte  `sql:"point" low:"ST_GeomFromText('POINT(1 2)')" high:"ST_GeomFromText('POINT(3 4)')" other:"x"`
}

// TestValues: a value of any type is the same in the snapshot and in the log, and what the server says that it is.
func TestValues(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		kind := reflect.TypeFor[wide]()
		columns, rows, names := []string{"id int PRIMARY KEY"}, []string{"1", "2", "3"}, []string{}
		for i := 1; i < kind.NumField(); i++ {
			f := kind.Field(i)
			name := "`" + schema.ColumnName(f.Name) + "`"
			names = append(names, name)
			columns = append(columns, name+" "+f.Tag.Get("sql"))
			rows[0] += ", " + f.Tag.Get("low")
			rows[1] += ", " + f.Tag.Get("high")
			rows[2] += ", NULL"
		}
		d.do(t, "SET SESSION sql_mode = '', time_zone = '+00:00'", "SET NAMES utf8mb4")
		table := d.table(t, "("+strings.Join(columns, ", ")+", touched int) CHARACTER SET utf8mb4")
		d.do(t, "INSERT INTO "+table+" VALUES ("+strings.Join(rows, ", NULL), (")+", NULL)")
		got := watch(t, mysql.Changes[wide](d.url, table), 3, 9, func() { d.do(t, "UPDATE "+table+" SET touched = 1") })
		for i := range 3 {
			seen, before, after := got[i].Row, got[3+2*i].Row, got[4+2*i].Row
			for f := range kind.NumField() {
				a, b, c := reflect.ValueOf(seen).Field(f).Interface(), reflect.ValueOf(before).Field(f).Interface(), reflect.ValueOf(after).Field(f).Interface()
				if !reflect.DeepEqual(a, b) || !reflect.DeepEqual(b, c) {
					t.Errorf("row %d: %s is %.200q in the snapshot, and %.200q, %.200q in the log", seen.ID, kind.Field(f).Name, fmt.Sprint(a), fmt.Sprint(b), fmt.Sprint(c))
				}
				if f == 0 || kind.Field(f).Tag.Get("other") != "" || i == 2 {
					continue
				}
				if want := d.ask(t, fmt.Sprintf("SELECT CAST(%s AS CHAR) FROM %s WHERE id = %d", names[f-1], table, seen.ID)); want != a {
					t.Errorf("row %d: %s is %.200q, and the server says %.200q", seen.ID, kind.Field(f).Name, a, want)
				}
			}
		}
	})
}

// TestRefusedValues: what a field can't hold is a bad record, and never another value. An update that corrects the row brings it.
func TestRefusedValues(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		d.do(t, "SET SESSION sql_mode = ''")
		table := d.table(t, "(id int PRIMARY KEY, at datetime, small int unsigned, yes int, whole decimal(5,2))")
		d.do(t, "INSERT INTO "+table+" VALUES (1, '2026-01-01', 1, 1, 3.00), (2, '0000-00-00', 1, 1, 1), (3, NULL, 300, 1, 1), (4, NULL, 1, 2, 1), (5, NULL, 1, 1, 1.5), (6, NULL, NULL, NULL, NULL)")
		type row struct {
			ID    int
			At    time.Time
			Small uint8
			Yes   bool
			Whole int
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		p := sdk.New("refused")
		changes := sdk.Read(p, mysql.Changes[row](d.url, table), sdk.DeadLetterBad(0, 0))
		bad := sdk.DeadLetters(changes)
		var mu sync.Mutex
		var said []string
		var work sync.WaitGroup
		defer work.Wait()
		note := func(text string) {
			mu.Lock()
			defer mu.Unlock()
			said = append(said, text)
			switch len(said) {
			case 6:
				work.Go(func() {
					d.do(t, "UPDATE "+table+" SET at = '2026-01-02' WHERE id = 2", "UPDATE "+table+" SET small = 300 WHERE id = 1")
				})
			case 8:
				cancel()
			}
		}
		sdk.Write(sdk.Map(changes, func(c sdk.Change[row]) int { note(fmt.Sprint(c.Kind, " ", c.Row.ID)); return 0 }), blackhole.New[int]())
		sdk.Write(sdk.Map(bad, func(b sdk.BadRecord) int { note(b.Reason); return 0 }), blackhole.New[int]())
		if err := run.Run(ctx, p, run.Options{Parallelism: 1, Epoch: 20 * time.Millisecond, Durable: run.Durable{State: t.TempDir()}}); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		for _, want := range []string{"inserted 1", "inserted 6", `column "at": the value 0000-00-00 00:00:00`, `column "small": 300 is too large`, `column "yes": 2 is neither`, `column "whole": the value has a fractional part`, "updated to 2"} {
			if !strings.Contains(strings.Join(said, "; "), want) {
				t.Errorf("%q lacks %q", said, want)
			}
		}
		if strings.Contains(strings.Join(said, "; "), "updated from") {
			t.Errorf("a half of an update that can't be read has come: %q", said)
		}
	})
}
