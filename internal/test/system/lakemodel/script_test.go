//go:build integration

package lakemodel

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// operation is a step of a script.
type operation struct {
	name   string
	weight int
	// format restricts the operation to one table format.
	format string
	// exclusive operations wait until the writer has committed its input, because the result depends on the order.
	exclusive bool
	// writer and follower are the jobs that may stop after the operation.
	writer, follower bool
	// do reports whether the operation applied to the table.
	do func(r *run, variant int) bool
}

var operations = []operation{
	{name: "write", weight: 8, do: func(r *run, _ int) bool { r.write(); r.start(r.writer); return true }},
	{name: "synchronise", weight: 4, do: func(r *run, _ int) bool { r.synchronise(); return true }},
	{name: "kill the writer", weight: 2, do: (*run).killWriter},
	{name: "stop a job", weight: 3, do: (*run).stopJob},

	{name: "append", weight: 3, do: (*run).appendRows},
	{name: "import", weight: 3, format: "iceberg", exclusive: true, do: (*run).importFile},
	{name: "delete nothing", weight: 1, exclusive: true, do: func(r *run, v int) bool { return r.administer(nil, "delete", -1, v) }},
	{name: "delete", weight: 4, exclusive: true, follower: true, do: (*run).deleteRow},
	{name: "compact", weight: 2, do: call("compact")},
	{name: "checkpoint", weight: 1, format: "delta", do: call("checkpoint")},
	{name: "expire", weight: 3, exclusive: true, do: (*run).expire},
	{name: "set a property", weight: 3, exclusive: true, do: func(r *run, v int) bool { return r.administer(nil, "set_property", v) }},
	{name: "tag", weight: 2, format: "iceberg", exclusive: true, do: func(r *run, v int) bool { return r.tag(v, nil) }},
	{name: "branch", weight: 1, format: "iceberg", exclusive: true, do: func(r *run, v int) bool { return r.tag(v, r.newRows(1)) }},

	{name: "add a column", weight: 2, do: callWithName("add_column")},
	{name: "drop an unused column", weight: 1, format: "iceberg", do: call("drop_column")},
	{name: "rename a column", weight: 2, format: "iceberg", writer: true, follower: true, do: callWithName("rename_column")},
	{name: "promote a column", weight: 2, format: "iceberg", writer: true, follower: true, do: call("promote_column")},
	{name: "evolve the partitioning", weight: 3, format: "iceberg", do: (*run).evolvePartitioning},
	{name: "add a constraint", weight: 1, format: "delta", writer: true, do: callWithName("constrain")},
	{name: "overwrite the schema", weight: 1, format: "delta", exclusive: true, writer: true, follower: true,
		do: func(r *run, v int) bool { return r.administer(nil, "rewrite_schema", v) }},
	{name: "alter", weight: 3, exclusive: true, do: (*run).alter},
	{name: "truncate", weight: 1, exclusive: true, follower: true, do: (*run).truncate},

	{name: "roll back", weight: 2, exclusive: true, writer: true, follower: true, do: (*run).rollBack},
	{name: "back up or restore", weight: 3, exclusive: true, writer: true, follower: true, do: (*run).backUpOrRestore},
	{name: "recreate", weight: 1, exclusive: true, writer: true, follower: true, do: (*run).recreate},
}

func call(method string) func(*run, int) bool {
	return func(r *run, _ int) bool { return r.administer(nil, method) }
}

func callWithName(method string) func(*run, int) bool {
	return func(r *run, _ int) bool { return r.administer(nil, method, r.newName()) }
}

func (r *run) newName() string { return fmt.Sprint("n", r.next()) }

func (r *run) choose() *operation {
	var choices []*operation
	for i, op := range operations {
		if (op.format == "" || op.format == r.format) && !(r.gentle && (op.writer || op.follower)) {
			choices = append(choices, slices.Repeat([]*operation{&operations[i]}, op.weight)...)
		}
	}
	return choices[r.random.IntN(len(choices))]
}

func (r *run) perform(op *operation) {
	r.note("%s", op.name)
	variant := r.random.IntN(60)
	if op.exclusive && len(r.earlier) > 0 {
		r.settle()
	}
	if !op.do(r, variant) {
		return
	}
	r.executed[op.name]++
	if op.writer {
		r.writer.reason = op.name
	}
	if op.follower && !(r.upsert && op.name == "delete") { // A change feed has deletions.
		r.follower.reason = op.name
	}
}

// killWriter kills the writer when it has begun a data file, or when it has given one its final name and is about to
// commit it.
func (r *run) killWriter(variant int) bool {
	prefix, known := []string{".part-", "part-"}[variant%2], map[string]bool{}
	appeared := func() (found bool) {
		// Files come and go during the walk, so errors are ignored.
		_ = filepath.WalkDir(filepath.Join(r.dir, "lake"), func(path string, _ fs.DirEntry, _ error) error {
			name := filepath.Base(path)
			found = found || !known[path] && (strings.HasPrefix(name, prefix) || strings.HasPrefix(name, "part-"))
			known[path] = true
			return nil
		})
		return found
	}
	appeared()
	r.write()
	r.start(r.writer)
	if !poll(2*time.Millisecond, 10*time.Millisecond, func() bool { return appeared() || r.writer.ended() }) {
		r.t.Fatal("the writer has written no file")
	}
	r.writer.signal(os.Kill)
	return true
}

// stopJob stops or kills a job, which stays down until it is needed.
func (r *run) stopJob(variant int) bool {
	j := r.jobs()[variant%len(r.jobs())]
	signal := []os.Signal{os.Interrupt, os.Kill}[variant/2%2]
	r.note("    the %s gets the signal %q", j.name, signal)
	j.signal(signal)
	return true
}

func (r *run) appendRows(variant int) bool {
	some := r.newRows(1 + variant%2)
	r.model.add(some...)
	return r.administer(nil, "append", some)
}

// importFile adds a new file, or one whose row was deleted.
func (r *run) importFile(int) bool {
	t := r.newRows(1)[0]
	for _, old := range r.imported {
		if _, present := r.model[old.ID]; !present {
			t = old
		}
	}
	if !r.administer(nil, "import_file", t) {
		return false
	}
	r.model.add(t)
	r.imported = append(r.imported, t)
	return true
}

// deleteRow deletes a row, preferably an imported one.
func (r *run) deleteRow(variant int) bool {
	id := r.pick()
	for _, t := range r.imported {
		if _, present := r.model[t.ID]; present {
			id = t.ID
		}
	}
	if len(r.model) < 2 || !r.administer(nil, "delete", id, variant) {
		return false
	}
	delete(r.model, id)
	r.own[id] = false
	return true
}

// expire deletes the table's history. That is harmless if the follower has read all of it.
func (r *run) expire(variant int) bool {
	if r.gentle || variant%2 == 0 {
		r.appendRows(0)
		r.synchronise()
		r.lagging = false
	}
	if r.lagging {
		r.follower.reason = "expire"
	}
	if r.format == "delta" { // Iceberg lists the snapshots that remain.
		clear(r.history)
	}
	return r.administer(nil, "expire", variant/2)
}

// tag creates a tag, or a branch with further rows, and records its rows.
func (r *run) tag(variant int, branch []tuple) bool {
	var snapshot int64
	var got []tuple
	r.administer(&snapshot, "tag", variant, r.newName(), branch)
	r.query(&got, "read_at", snapshot)
	if r.history[snapshot] == nil {
		r.history[snapshot] = rowsOf(got)
	}
	return true
}

// partitioning returns the index of a partition transform of the other engine; 5 is none. Upserts need one of the key.
func (r *run) partitioning() int {
	if r.upsert {
		return []int{0, 1, 5, 5}[r.random.IntN(4)]
	}
	return []int{0, 1, 2, 2, 3, 4, 5, 5}[r.random.IntN(8)]
}

func (r *run) evolvePartitioning(variant int) bool {
	by := r.partitioning()
	if r.upsert && !r.gentle && variant%4 == 0 {
		by, r.writer.reason = 2, "partitioning by a column that is not the key"
	}
	return r.administer(nil, "evolve_partitioning", by, r.newName())
}

func (r *run) rollBack(variant int) bool {
	heads := slices.SortedFunc(maps.Keys(r.history), func(a, b int64) int { return len(r.history[a]) - len(r.history[b]) })
	if len(heads) == 0 {
		return false
	}
	head := heads[variant%len(heads)]
	if !r.administer(nil, "roll_back", head) {
		return false
	}
	r.model = maps.Clone(r.history[head])
	clear(r.own)
	return true
}

// backUpOrRestore copies the files of a table without a catalog, or puts an earlier copy in their place.
func (r *run) backUpOrRestore(int) bool {
	switch {
	case r.catalog:
	case r.backup == nil:
		r.writer.signal(os.Interrupt) // A copy of changing files is not consistent.
		r.administer(nil, "back_up")
		r.backup = maps.Clone(r.model)
	default:
		r.model, r.backup = r.backup, nil
		return r.replaceTable("restore_backup")
	}
	return false
}

func (r *run) recreate(variant int) bool {
	some := r.newRows(1 + variant%5)
	r.model = rowsOf(some)
	return r.replaceTable("recreate", r.partitioning(), some)
}

func (r *run) replaceTable(method string, args ...any) bool {
	clear(r.history)
	clear(r.own)
	return r.administer(nil, method, args...)
}
