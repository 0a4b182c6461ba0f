package dbrow

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

func TestKeyCheck(t *testing.T) {
	decimal := func(digits, scale int) table.Type {
		return table.Type{Kind: table.Decimal, Digits: digits, Scale: scale}
	}
	collated := KeyColumn{Type: table.Text.Of(), ExactString: "text"}
	for _, c := range []struct {
		from    table.Type
		to      KeyColumn
		inexact bool
	}{
		{table.Text.Of(), collated, true},
		{table.Int64.Of(), collated, false},
		{table.UUID.Of(), collated, false},
		{table.Text.Of(), KeyColumn{Type: table.Text.Of()}, false},
		{table.Instant.Of(), KeyColumn{Type: table.Timestamp.Of(), TimeDigits: 3}, true},
		{table.Instant.Of(), KeyColumn{Type: table.Timestamp.Of(), TimeDigits: 6}, false},
		{table.Timestamp.Of(), KeyColumn{Type: table.Date.Of(), TimeDigits: 6}, true},
		{table.Date.Of(), KeyColumn{Type: table.Timestamp.Of()}, false},
		{decimal(10, 3), KeyColumn{Type: decimal(10, 2)}, true},
		{decimal(10, 2), KeyColumn{Type: decimal(5, 2)}, false},
		{decimal(0, 0), KeyColumn{Type: decimal(38, 10)}, true},
		{decimal(0, 0), KeyColumn{Type: decimal(0, 0)}, false},
		{decimal(10, 0), KeyColumn{Type: table.Int32.Of()}, false},
		{decimal(10, 1), KeyColumn{Type: table.Int64.Of()}, true},
		{table.Int64.Of(), KeyColumn{Type: table.Int16.Of()}, false},
		{table.Int64.Of(), KeyColumn{Type: table.Float64.Of()}, true},
		{table.Int32.Of(), KeyColumn{Type: table.Float64.Of()}, false},
		{table.Float64.Of(), KeyColumn{Type: table.Float32.Of()}, true},
		{table.Float32.Of(), KeyColumn{Type: table.Float64.Of()}, false},
		{table.Float32.Of(), KeyColumn{Type: decimal(10, 2)}, true},
		{table.Text.Of(), KeyColumn{Type: table.UUID.Of()}, true},
		{table.Text.Of(), KeyColumn{Type: table.Bytes.Of()}, false},
		{table.Int32.Of(), KeyColumn{}, true},
		{table.Int32.Of(), KeyColumn{Type: decimal(5, -1)}, true},
		{table.Timestamp.Of(), KeyColumn{Type: table.TimeOfDay.Of(), TimeDigits: 6}, true},
		{table.TimeOfDay.Of(), KeyColumn{Type: table.Interval.Of(), TimeDigits: 6}, false},
		{table.Bool.Of(), KeyColumn{Type: table.Int16.Of()}, false},
	} {
		c.to.Name = "k"
		schema := table.Schema{Columns: []table.Column{{Name: "k", Type: c.from}}, Key: []string{"k"}}
		for _, policy := range []string{"", "warn", "fail", "accept"} {
			options := connector.Define("t", schema, map[string]string{InexactKeyOption: policy}).Reader()
			check := NewKeyCheck(options)
			err := options.Err()
			if err != nil {
				t.Fatal(err)
			}
			var log bytes.Buffer
			for range 2 {
				err = check.Check("t", []KeyColumn{c.to}, slog.New(slog.NewTextHandler(&log, nil)))
			}
			warnings, warns := strings.Count(log.String(), "\n"), c.inexact && (policy == "" || policy == "warn")
			if (err != nil) != (c.inexact && policy == "fail") || warnings > 1 || warnings == 1 != warns {
				t.Errorf("%v into %+v with %q: error %v, log %q", c.from, c.to, policy, err, log.String())
			}
		}
	}
	options := connector.Define("t", table.Schema{}, map[string]string{InexactKeyOption: "yes"}).Reader()
	NewKeyCheck(options)
	if options.Err() == nil {
		t.Error("an unknown value is accepted")
	}
}
