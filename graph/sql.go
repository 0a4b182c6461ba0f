package graph

import "github.com/weirflow/weir/flow"

// SQL is the part of a graph that the SQL compiler owns. Only Plans is serialised. Because each checkpoint and savepoint
// contains the graph, it also contains the plans that wrote its state.
type SQL struct {
	// Plans holds the compiled queries, in the format of docs/format/sql-checkpoint.md.
	Plans []byte `msgpack:"plans,omitempty"`

	// Reconcile, if set, returns a copy of g whose SQL operators continue from the state of last, the graph of the
	// checkpoint to restore. It sets the fields below in the copy.
	Reconcile func(g, last *Graph, allowDropped bool) (*Graph, error) `msgpack:"-"`
	// Impl is the compiler's data for Reconcile.
	Impl any `msgpack:"-"`

	// Base holds the Plans of the checkpoint with which the graph was reconciled. The graph can restore only checkpoints
	// whose Plans equal Base or its own.
	Base []byte `msgpack:"-"`
	// Rejected, if set, is the reason why the graph must not restore that checkpoint.
	Rejected error `msgpack:"-"`
	// Dropped lists the operators of that checkpoint whose state is discarded, because the new plans compute it again or
	// because the user allowed it.
	Dropped []flow.OperatorID `msgpack:"-"`
	// Copied maps new sources to the sources of that checkpoint at whose positions they start.
	Copied map[flow.OperatorID]flow.OperatorID `msgpack:"-"`
	// Notes tell the user how the queries' state is affected.
	Notes []string `msgpack:"-"`
}

// StoredPlans returns the graph's compiled SQL queries, or nil if it has none.
func (g *Graph) StoredPlans() []byte {
	if g.SQL == nil {
		return nil
	}
	return g.SQL.Plans
}
