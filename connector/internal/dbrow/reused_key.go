package dbrow

import "github.com/weirflow/weir/graph"

// ReusedKey returns the attributes of a CDC source that skips the removal of rows, so that a later row may reuse the
// primary key of one that was never retracted. SQL's upsert materializer reads them, and then replaces rows by that key.
func ReusedKey(columns []string) (attrs []graph.Attr) {
	for _, c := range columns {
		attrs = append(attrs, graph.Attr{Key: "reused key", Value: c})
	}
	return attrs
}
