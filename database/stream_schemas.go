package database

import (
	"context"
	"slices"
	"sync"

	"github.com/weirflow/weir/table"
)

// maxCachedSchemaBytes limits the estimated size of a [streamSchemaCache].
const maxCachedSchemaBytes = 16 << 20

// streamSchemaCache holds the columns of streams for the system catalog. Each query of pg_attribute would otherwise send several
// requests for every stream. Queries of a stream do not use it.
type streamSchemaCache struct {
	mu struct {
		sync.Mutex
		columns map[streamRevision][]table.Column
		bytes   int
	}
}

type streamRevision struct{ name, revision string }

// get returns nil if the columns are not cached.
func (c *streamSchemaCache) get(name, revision string) []table.Column {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.mu.columns[streamRevision{name, revision}])
}

// put empties a full cache first, which also removes earlier revisions and deleted streams.
func (c *streamSchemaCache) put(name, revision string, columns []table.Column) {
	const columnBytes = 128
	size := len(name) + len(revision)
	for _, column := range columns {
		size += columnBytes + len(column.Name) + len(column.Type.Declaration())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.columns == nil || c.mu.bytes+size > maxCachedSchemaBytes {
		c.mu.columns = map[streamRevision][]table.Column{}
		c.mu.bytes = 0
	}
	c.mu.columns[streamRevision{name, revision}] = slices.Clone(columns)
	c.mu.bytes += size
}

// schemaRevisions returns the [ClusterStream.SchemaRevision] of each stream.
func (s *Server) schemaRevisions(ctx context.Context) map[string]string {
	revisions := map[string]string{}
	if s.o.ClusterStreams != nil {
		all, _ := s.o.ClusterStreams(ctx) // Without a revision, the schema is requested, which reports the error.
		for _, stream := range all {
			revisions[stream.Name] = stream.SchemaRevision
		}
	}
	return revisions
}
