package database

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// columnRows returns weir_catalog.columns. Unlike pg_attribute, it does not request the schemas of all streams.
func (r *resolver) columnRows() *rowsOf {
	rows := newRows("id bigint", "position bigint", "name text", "type text", "nullable text", "comment text")
	for _, o := range r.catalog.Objects() {
		for i, c := range o.Columns {
			nullable := "YES"
			if c.NotNull {
				nullable = "NO"
			}
			rows.add(int64(o.ID), int64(i+1), c.Name, c.Type.Declaration(), nullable, orNull(c.Comment))
		}
	}
	return rows
}

// operatorRows returns weir_catalog.operators. The operators of a job are numbered from 1, each after its inputs.
func (r *resolver) operatorRows() *rowsOf {
	rows := newRows("id bigint", "operator bigint", "name text", "arguments text", "inputs text", "parallelism bigint",
		"rows_in bigint", "rows_out bigint", "state_bytes bigint")
	for _, o := range r.catalog.Objects() {
		if m := r.d.monitorOf(o); m.plan != nil {
			describeOperators(rows, o.ID, m)
		}
	}
	return rows
}

// countedOperator is an operator with the sums of its subtasks.
type countedOperator struct {
	*graph.Operator
	number, parallelism int
	inputs              []*countedOperator
	in, out, state      int64
}

// operators returns the operators of the job, each after its inputs.
func (m *jobMonitor) operators() (all []*countedOperator) {
	byID := map[flow.OperatorID]*countedOperator{}
	for _, chain := range m.plan.Chains {
		for i, planned := range chain.Operators {
			o := &countedOperator{Operator: planned, number: len(all) + 1, parallelism: chain.Parallelism}
			if i > 0 {
				o.inputs = append(o.inputs, byID[chain.Links[i-1].From])
			} else {
				for _, input := range chain.Inputs {
					o.inputs = append(o.inputs, byID[input.From])
				}
			}
			byID[o.ID] = o
			all = append(all, o)
		}
	}
	for _, subtask := range m.registry.Operators() {
		if o := byID[flow.OperatorID(subtask.ID)]; o != nil {
			o.in += subtask.RecordsIn.Load()
			o.out += subtask.RecordsOut.Load()
			o.state += subtask.StateMemory.Load() + subtask.StateDisk.Load()
		}
	}
	// The records of the database's own sources and sinks are whole chunks, whose rows only their neighbours count.
	for _, o := range all {
		switch {
		case len(o.inputs) != 1:
		case o.Kind == graph.KindSink:
			o.in = o.inputs[0].out
		case o.inputs[0].Kind == graph.KindSource:
			o.inputs[0].in = o.in
			o.inputs[0].out = o.in
		}
	}
	return all
}

func describeOperators(to *rowsOf, id metadata.ID, m *jobMonitor) {
	for _, o := range m.operators() {
		var inputs []string
		for _, input := range o.inputs {
			inputs = append(inputs, strconv.Itoa(input.number))
		}
		to.add(int64(id), int64(o.number), o.Name, orNull(argumentsOf(o.Operator)), strings.Join(inputs, " "), int64(o.parallelism), o.in, o.out, o.state)
	}
}

// argumentsOf omits the attributes of connectors, which may have secrets.
func argumentsOf(o *graph.Operator) string {
	for _, a := range o.Attrs {
		if a.Key == "arguments" {
			return a.Value
		}
	}
	return ""
}

// streamUsageRows returns weir_catalog.stream_usage. An object with the option address uses another cluster's stream.
func (r *resolver) streamUsageRows() *rowsOf {
	rows := newRows("id bigint", "stream text", "access text")
	for _, o := range r.catalog.Objects() {
		if strings.TrimPrefix(o.Option("connector"), "upsert-") != "stream" || o.Option("address") != "" {
			continue
		}
		name := o.Name
		if t, err := r.d.definitionOf(o); err == nil {
			name = t.Name[len(t.Name)-1]
		}
		access := "read"
		if o.Kind == metadata.Sink {
			access = "write"
		}
		rows.add(int64(o.ID), cmp.Or(o.Option("stream"), o.Option("topic"), name), access)
	}
	return rows
}

// cdcRows returns weir_catalog.cdc. Sources that share a connection have one row, which is that of the oldest.
func (r *resolver) cdcRows() *rowsOf {
	rows := newRows("id bigint", "name text", "lag_seconds double", "retained_wal_bytes bigint", "tables bigint", "snapshot_tables bigint",
		"blocked_tables bigint", "snapshot_read_rows bigint", "snapshot_estimated_rows bigint")
	seen := map[*jobMonitor]bool{}
	for _, o := range r.catalog.Objects() {
		m := r.d.monitorOf(o)
		if seen[m] {
			continue
		}
		seen[m] = true
		stats, _ := m.sum()
		c := stats.CDC
		if c == nil {
			continue
		}
		var blocked int64 // The connector knows neither of bad values nor of the sources that its job has left out.
		for _, member := range membersOf(r.catalog, o.Job) {
			if isBlocked(member) {
				blocked++
			}
		}
		var retained any
		if c.RetainedWALBytes != nil {
			retained = *c.RetainedWALBytes
		}
		rows.add(int64(o.ID), r.catalog.QualifiedName(o), float64(c.Lag)/1e6, retained, c.Tables, c.SnapshotTables,
			max(c.BlockedTables, blocked), c.SnapshotReadRows, c.SnapshotEstimatedRows)
	}
	return rows
}
