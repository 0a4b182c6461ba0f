// Package lookup joins a stream with a table that is read while the job runs: by key, or whole at intervals.
//
// The operator has no state. It sends one query for the keys of a chunk that its cache lacks, and waits for the result, so
// rows stay in order and a slow database causes backpressure.
package lookup

import (
	"slices"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Options say how a table is read. The limits apply to each subtask.
type Options struct {
	// Open returns the client of a subtask.
	Open func(task *operator.ReaderContext, columns []string) connector.Lookup
	// Full reads the whole table, instead of the rows of some keys.
	Full bool
	// SkipUnchanged keeps the rows of a [Rescan] after the TTL if the table still has the same splits.
	SkipUnchanged bool
	// TTL is how long rows are used after they were read. 0 disables the cache.
	TTL time.Duration
	// MaxRows limits a partial cache, and MaxBytes any cache and the result of any query.
	MaxRows, MaxBytes int64
	// CacheMissing also caches that a key has no rows.
	CacheMissing bool
	// Retries is how often a query is repeated before the task fails.
	Retries int64
	Bad     operator.BadPolicy
}

// Table is a table that may have lookup options.
type Table interface {
	// LookupOptions returns nil if it has none.
	LookupOptions() *Options
}

// Build builds a TableLookup.
func Build(b *opgraph.Builder, n *logical.TableLookup) ([]graph.Edge, error) {
	t, ok := n.Table.Table.(Table)
	if !ok || t.LookupOptions() == nil {
		return nil, parse.Errorf(n.Place, n.Table.TableName(), "no longer has the option 'lookup.cache'").
			WithRemedy(flow.CodeStateUnusable, flow.StartFresh.Remedy().Prefix("restore the option, or "))
	}
	options := t.LookupOptions()
	columns := keyColumns(n)
	if !options.Full && slices.Max(columns) == "" {
		return nil, parse.Errorf(n.Place, n.Table.TableName(), "is read by key, which needs an equality between one of its columns and a value of that type").
			Instead("add one to ON, or set 'lookup.cache' = 'FULL'")
	}
	return opgraph.Stateless(b, "lookup", func() (*join, error) { return newJoin(n, options, columns) })
}

// keyColumns returns, for each key, the column of the table that has the same values, or "".
func keyColumns(n *logical.TableLookup) []string {
	isInteger := func(t table.Type) bool { return t.Kind >= table.Int16 && t.Kind <= table.Int64 }
	names := make([]string, len(n.RightKeys))
	for i, key := range n.RightKeys {
		key = logical.Substitute(key, n.Items)
		for c, ok := key.(*logical.Call); ok && c.Name == "cast"; c, ok = key.(*logical.Call) {
			if from, to := c.Args[0].Type(), c.Type(); !to.Equal(from) && !to.Equal(from.Kind.Of()) && !(isInteger(from) && isInteger(to)) {
				break
			}
			key = c.Args[0]
		}
		zero := table.NewVector(key.Type().Kind.Store(), 1)
		if c, ok := key.(*logical.Column); ok && zero.Value(c.Type(), 0) != nil {
			names[i] = n.Table.Columns()[c.Index].Name
		}
	}
	return names
}
