package file

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

// Reading by columns gives the same rows and bad records as reading row by row.
func TestCSVByColumns(t *testing.T) {
	good := map[table.Kind][]string{
		table.Int32:   {"", "0", "-7", "2147483647"},
		table.Int64:   {"5", `"8"`, "1234567890", "123456789012345678"},
		table.Float64: {"", "1", "0.1", "-0.125", "1234567.8901", "1e5"},
		table.Date:    {"", "2026-01-02", "1969-12-31"},
		table.Bool:    {"true", "false"},
		table.Text:    {"", "x", "Köln am Rhein", `""`, `"a, b; c"`, `"say ""yes"""`, `""""`, strings.Repeat("long", 80)},
	}
	odd := []string{" ", " 5", "5 ", "+5", "007", "00.5", "5.", "5.0", "1,5", "-", "2147483648", "9007199254740993", "2026-02-30",
		"2026-01-02 03:04", "NULL", "\xe4", `"`, `"a`, `"a"b`, `"a" `, `5" pipe`, "\"two\nlines\"", "\"a\"\r", "\r", "\n", "\n,,\n", ` "q"`, "#", "\x1a", "\t"}
	options := []func(*Table){
		func(*Table) {},
		func(t *Table) { t.declared = false },
		func(t *Table) { t.set.comment = '#' },
		func(t *Table) { t.set.nulls = []string{"NULL", "5", ""} },
		func(t *Table) { t.set.noQuotes = true },
		func(t *Table) { t.set.padding = true },
		func(t *Table) { t.set.decimal = ',' },
		func(t *Table) { t.set.maxRecord = 200 },
		func(t *Table) { t.options.skipEmpty = true },
		func(t *Table) {
			t.set.singleLine = true
			SplitSize(700)(&t.set)
		},
	}
	total := 0
	for seed := range 400 {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		pick := func(from ...string) string { return from[random.IntN(len(from))] }
		var columns []table.Column
		for _, name := range strings.Split("abcde", "")[:1+random.IntN(5)] {
			kind := []table.Kind{table.Int32, table.Int64, table.Float64, table.Date, table.Bool, table.Text, table.Text}[random.IntN(7)]
			columns = append(columns, table.Column{Name: name, Type: kind.Of(), Optional: true})
		}
		comma := pick(",", ",", ";", "\t", ", ")
		lines := []string{strings.Join((&table.Schema{Columns: columns}).Names(), comma)}
		for row := range 150 {
			var values []string
			for i, c := range columns {
				values = append(values, pick(good[c.Type.Kind]...))
				if row > 30 && random.IntN(40) == 0 {
					values[i] = pick(odd...)
				}
			}
			lines = append(lines, strings.Join(values, comma))
		}
		path := write(t, "a.csv", []byte(strings.Join(lines, pick("\n", "\r\n"))))
		from, err := OpenDefined(t.Context(), connector.Define("", table.Schema{Columns: columns}, map[string]string{"path": path}))
		if err != nil {
			continue // The total below ensures that this is rare.
		}
		options[seed%len(options)](from)
		from.set.testing.blockSize = 100 + random.IntN(5000)
		read := slices.DeleteFunc(slices.Clone(columns), func(table.Column) bool { return random.IntN(4) == 0 })
		got, failures := scannedRows(t, from, read)
		from.set.testing.oneByOne = true
		want, wantFailures := scannedRows(t, from, read)
		if !reflect.DeepEqual(got, want) || failures != wantFailures {
			t.Fatalf("seed %d: got %v, %s\nwant %v, %s", seed, got, failures, want, wantFailures)
		}
		total += len(got)
	}
	if total < 40_000 {
		t.Errorf("only %d rows were compared", total)
	}
}
