package database

import (
	"context"

	"github.com/weirflow/weir/sql/internal/logical"
)

// systemRelation returns the relation of a system schema that has a name, or nil. r.conn is set.
func (r *resolver) systemRelation(_ context.Context, name []string) (logical.Table, error) {
	return r.monitoringRelation(name)
}

// Function implements [session.Database].
func (*resolver) Function(string) *logical.Function { return nil }
