package cdc

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
)

// countedChunk has a number of rows, which all have one key.
type countedChunk struct {
	rows int
	key  [][]byte
}

func (c *countedChunk) Next(context.Context, flow.Time) (bool, error) {
	c.rows--
	return c.rows >= 0, nil
}

func (*countedChunk) Watch(context.Context) func()               { return func() {} }
func (c *countedChunk) Cursor(context.Context) ([][]byte, error) { return c.key, nil }

func TestUndividedTableIsReported(t *testing.T) {
	for name, test := range map[string]struct {
		chunk           countedChunk
		limit, warnings int
	}{
		"undivided":       {countedChunk{rows: 30}, 10, 1},
		"small":           {countedChunk{rows: 9}, 10, 0},
		"divided":         {countedChunk{rows: 10, key: [][]byte{[]byte("10")}}, 10, 0},
		"not incremental": {countedChunk{rows: 30}, 0, 0},
	} {
		var log strings.Builder
		c := &Changelog{log: slog.New(slog.NewTextHandler(&log, nil)), rows: func() int { return 0 }}
		done, err := c.reader(&Table{Name: "orders", of: c}, &test.chunk, test.limit)(t.Context())
		if !done || err != nil || strings.Count(log.String(), "table orders") != test.warnings {
			t.Errorf("%s: done is %t, the error is %v, and the log has %q", name, done, err, log.String())
		}
	}
}
