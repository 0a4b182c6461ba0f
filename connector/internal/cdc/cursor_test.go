package cdc

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// byteOrder is a server that compares keys bytewise.
type byteOrder struct {
	Loader
	queries int
}

func (o *byteOrder) Follow(_ context.Context, _ int, keys, cursor [][]byte) (follow []bool, _ error) {
	o.queries++
	for _, key := range keys {
		follow = append(follow, bytes.Compare(key, cursor[0]) > 0)
	}
	return follow, nil
}

func TestRowsAfterTheCursorAreOmitted(t *testing.T) {
	var page connector.Page[flow.Change[string], int]
	server := &byteOrder{}
	c := &Changelog{loader: server, rows: page.Len}
	table := &Table{of: c, before: [][]byte{{'c'}}, Load: Load{Cursor: [][]byte{{'m'}}}}
	c.Tables = []*Table{table}
	to := doubtfulPage[string, int]{doubts: &c.doubts}
	to.Page = &page
	add := func(kind flow.ChangeKind, key string, seen bool) {
		*(*string)(to.Next()) = key
		to.Add(kind, flow.Time(key[0]))
		table.Restrict(seen, []byte(key))
	}
	add(flow.UpdatedFrom, "z", false)
	to.Undo()
	for _, update := range []string{"am", "bx", "xy", "yd"} {
		add(flow.UpdatedFrom, update[:1], false)
		add(flow.UpdatedTo, update[1:], false)
	}
	for range comparedKeys {
		add(flow.Inserted, "d", true)
	}
	add(flow.Deleted, "c", true)
	if err := c.resolveDoubts(t.Context()); err != nil {
		t.Fatal(err)
	}
	to.finish()
	want := []flow.Change[string]{{Kind: flow.UpdatedFrom, Row: "a"}, {Kind: flow.UpdatedTo, Row: "m"}, {Kind: flow.Deleted, Row: "b"},
		{Kind: flow.Inserted, Row: "d"}, {Kind: flow.Deleted, Row: "c"}}
	if !slices.Equal(page.Values, want) || !slices.Equal(page.Times, []flow.Time{'a', 'm', 'b', 'd', 'c'}) || server.queries != 3 {
		t.Errorf("after %d queries, the page has %v at %v", server.queries, page.Values, page.Times)
	}
}

// limits is a server that records the limit of the last chunk.
type limits struct {
	Loader
	last int
}

func (l *limits) Snapshot(_ context.Context, _, limit int) (Chunk, error) {
	l.last = limit
	return nil, Unready("the table is locked")
}

func TestWhichTablesAreLoadedInChunks(t *testing.T) {
	for name, test := range map[string]struct {
		options        Options
		table          dbrow.Table
		cause          string
		chunked, holds bool
	}{
		"a program's":      {holds: true},
		"incremental":      {options: Options{Incremental: true}, chunked: true},
		"a new source":     {table: dbrow.Table{Supervised: true}, chunked: true},
		"turned off":       {options: Options{Whole: true}, table: dbrow.Table{Supervised: true}},
		"a source in use":  {table: dbrow.Table{Supervised: true, Awaited: true}, holds: true},
		"a blocked source": {table: dbrow.Table{Supervised: true, Awaited: true}, cause: "dropped", chunked: true},
	} {
		server := &limits{}
		c := &Changelog{loader: server, options: test.options}
		c.Tables = []*Table{{of: c, Table: test.table, Load: Load{Pending: true, Cause: test.cause}}}
		if _, err := c.begin(t.Context(), 0); err != nil || (server.last > 0) != test.chunked || c.holds() != test.holds {
			t.Errorf("%s: the limit is %d, holds is %t, and the error is %v", name, server.last, c.holds(), err)
		}
	}
}
