//go:build integration

package lakemodel

import (
	"errors"
	"os"
	"strings"

	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/table"
)

// evolve applies changes twice with Weir's own function, and reports whether the table is writable.
func (r *run) evolve(changes ...evolve.Change) bool {
	r.t.Helper()
	r.note("    %v", changes)
	alter := iceberg.AlterTable
	if r.format == "delta" {
		alter = delta.AlterTable
	}
	err := alter(r.t.Context(), r.definition, changes)
	if errors.Is(err, delta.ErrUnsupported) && r.writer.reason != "" { // It has a constraint.
		return false
	}
	must(r.t, errors.Join(err, alter(r.t.Context(), r.definition, changes)))
	return true
}

// evolveAndDescribe is evolve for a table that the other engine continues to administer.
func (r *run) evolveAndDescribe(changes ...evolve.Change) bool {
	r.t.Helper()
	var before description
	r.query(&before, "describe")
	r.checkMetadata(&before)
	applied := r.evolve(changes...)
	r.last, r.lagging = description{}, true
	r.query(&r.last, "describe")
	return applied
}

// renameAndWiden returns changes of the two columns that the jobs can follow.
func (r *run) renameAndWiden(name string) []evolve.Change {
	return []evolve.Change{{Kind: evolve.RenameColumn, From: r.last.V, Column: table.Column{Name: name}},
		{Kind: evolve.AlterType, Column: table.Column{Name: "p", Type: table.Int64.Of()}}}
}

// alter stops the writer, changes the schema, and resumes the writer with the new columns. deltalake cannot write to a table with
// type widening, so a Delta table only gets a column; see alterAtEnd.
func (r *run) alter(variant int) bool {
	r.writer.signal(os.Interrupt)
	changes := []evolve.Change{{Kind: evolve.AddColumn, Column: table.Column{Name: r.newName(), Type: table.Text.Of()}}}
	if r.format == "iceberg" && !r.gentle && variant%3 > 0 {
		changes, r.follower.reason = append(changes, r.renameAndWiden(r.newName())...), "alter"
	}
	applied, before := r.evolveAndDescribe(changes...), r.writer.sql
	r.editWriter()
	if r.upsert && r.writer.sql != before { // The job must write its result again before the owner changes the table.
		r.write()
		r.settle()
	}
	return applied
}

// editWriter gives the writer, which is down, the table's columns. An edited job writes its whole result to a keyed table again, so
// it starts from scratch instead if that would undo a change of the table's owner.
func (r *run) editWriter() {
	sql := r.writerSQL()
	for id, t := range r.result {
		if r.upsert && sql != r.writer.sql && r.model[id] != t {
			r.resetWriter()
			return
		}
	}
	r.writer.sql = sql
}

func (r *run) truncate(int) bool {
	if !r.evolveAndDescribe(evolve.Change{Kind: evolve.Truncate}) {
		return false
	}
	clear(r.model)
	clear(r.own)
	r.appendRows(0) // Other operations need a row.
	return true
}

// alterAtEnd renames and widens columns, and checks that the writer then continues from its state. The writer must be down.
func (r *run) alterAtEnd() {
	r.follower.signal(os.Kill)
	name, from := r.newName(), r.last.V
	// DuckDB reads NULL in one of two partition columns if a Delta table has column mapping. deltalake reads such a table, unless it has
	// type widening.
	changes, reader, widens := r.renameAndWiden(name), "read_altered", !strings.Contains(r.last.PartitionBy, ",")
	if !widens {
		changes, reader = changes[:1], "read_renamed"
	}
	if !r.evolve(changes...) {
		r.t.Fatal("the table is not writable, although the writer has written to it")
	}
	if r.last.PartitionBy == from {
		r.last.PartitionBy = name
	}
	r.last.V, r.last.Wide, r.writer.reason = name, widens, ""
	r.editWriter()
	r.write()
	r.write()
	r.start(r.writer)
	var got []tuple
	if !await(func() bool { r.query(&got, reader); return r.writer.ended() || r.model.difference(got) == "" }) || r.writer.ended() {
		r.t.Fatalf("after the schema was changed, the table differs from the model: %s", r.model.difference(got))
	}
	r.writer.signal(os.Interrupt)
	r.checkOwnReader()
}
