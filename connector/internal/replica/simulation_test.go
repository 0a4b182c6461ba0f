package replica

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// memoryStaging keeps staged files by their sizes and names.
type memoryStaging struct{ files [][]byte }

type memoryFile struct {
	bytes.Buffer
	in *memoryStaging
}

func (s *memoryStaging) Create(context.Context, string) (operator.StagedWriter, error) {
	return &memoryFile{in: s}, nil
}

func (s *memoryStaging) Open(_ context.Context, f checkpoint.File) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(s.files[f.Size])), nil
}

func (*memoryFile) Abort() {}

func (f *memoryFile) Commit() (checkpoint.File, error) {
	f.in.files = append(f.in.files, f.Bytes())
	return checkpoint.File{Size: int64(len(f.in.files) - 1)}, nil
}

func testJob(t *testing.T, o Options) *Job {
	t.Helper()
	j, err := NewJob(&Source{DefaultSchema: "public", All: "*.*"}, &Target{Names: [2]string{"{table}", "{schema}.{table}"}, Partial: true,
		Type: func(_ string, c Column) table.Type { return c.Type }, Widens: Widens, Check: func(*Table) error { return nil }}, o)
	must(t, err)
	return j
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTestWriter(t *testing.T, j *Job, staging *memoryStaging) operator.Writer[Record] {
	t.Helper()
	w, err := NewStageWriter(j, &operator.WriterContext{Context: t.Context(), Job: "job", Operator: "sink", Attempt: 1, Staging: staging,
		Metrics: &obs.Operator{}})
	must(t, err)
	return w
}

// simulatedTable is immutable. Its rows have their values by the IDs of the columns, of which 1 is the key.
type simulatedTable struct {
	definition *Definition
	rows       map[string]map[int]string
}

func (s simulatedTable) values(row map[int]string) (values []Value) {
	for _, c := range s.definition.Columns {
		if text, ok := row[c.ID]; ok {
			values = append(values, Value{Present, []byte(text)})
		} else {
			values = append(values, Value{})
		}
	}
	return values
}

// simulatedEvent is a message of the log.
type simulatedEvent struct {
	apply       func(*Tracker) error
	commit, ddl bool
	// after is the database after the event.
	after map[Name]simulatedTable
}

// simulatedDatabase implements [Log]. Its application writes at random moments, also between a position and a chunk.
type simulatedDatabase struct {
	*rand.Rand
	events   []simulatedEvent
	quiet    bool
	tracker  *Tracker
	at, mark int // the numbers of events that have been read, and that must be
	serial   int
}

func (d *simulatedDatabase) after(events int) map[Name]simulatedTable {
	if events == 0 {
		return map[Name]simulatedTable{}
	}
	return d.events[events-1].after
}

func (d *simulatedDatabase) write() {
	for commit := false; !commit && !d.quiet; {
		d.serial++
		tables := maps.Clone(d.after(len(d.events)))
		n, key := Name{"public", fmt.Sprint("t", d.IntN(3))}, fmt.Sprintf("%02d", d.IntN(25))
		s, exists := tables[n]
		s.rows = maps.Clone(s.rows)
		e := simulatedEvent{after: tables, commit: d.IntN(2) == 0}
		switch choice := d.IntN(100); {
		case !exists || choice < 4:
			s.alter(d, n)
			e.ddl, e.apply = true, func(t *Tracker) error { _, err := t.Define(s.definition); return err }
		case choice < 5:
			clear(s.rows)
			e.apply = func(t *Tracker) error { return t.Table(n).Truncate() }
		case choice < 7:
			kind := Backfill + Snapshot(d.IntN(2))
			e.apply = func(t *Tracker) error { t.Table(n).Resync(kind, "the test asks for it"); return nil }
		case s.rows[key] == nil:
			s.rows[key] = map[int]string{1: key, s.definition.Columns[len(s.definition.Columns)-1].ID: key}
			e.apply = func(t *Tracker) error { t.Table(n).Insert(s.values(s.rows[key])); return nil }
		case choice < 30:
			delete(s.rows, key)
			e.apply = func(t *Tracker) error { return t.Table(n).Delete(s.values(map[int]string{1: key})) }
		default:
			s.rows[key] = maps.Clone(s.rows[key])
			if c := s.definition.Columns[d.IntN(len(s.definition.Columns))]; c.ID != 1 {
				s.rows[key][c.ID] = strconv.Itoa(d.serial)
			}
			e.apply = func(t *Tracker) error { return t.Table(n).Update(nil, s.values(s.rows[key])) }
		}
		tables[n], d.events, commit = s, append(d.events, e), e.commit
	}
}

// alter creates the table with some rows, or adds, drops or renames a column. Names are reused.
func (s *simulatedTable) alter(d *simulatedDatabase, n Name) {
	if s.definition == nil {
		s.definition = &Definition{Name: n, Key: []int{0}, Columns: []Column{{ID: 1, Name: "k", Type: table.Text.Of()}}}
		s.rows = map[string]map[int]string{}
		for range d.IntN(25) {
			key := fmt.Sprintf("%02d", d.IntN(25))
			s.rows[key] = map[int]string{1: key}
		}
	}
	next := *s.definition
	next.Columns, s.definition = slices.Clone(next.Columns), &next
	name := fmt.Sprint("c", d.IntN(4))
	switch at := slices.IndexFunc(next.Columns, func(c Column) bool { return c.Name == name }); {
	case at >= 0:
		next.Columns = slices.Delete(next.Columns, at, at+1)
	case len(next.Columns) > 1 && d.IntN(2) == 0:
		next.Columns[1].Name = name
	default:
		next.Columns = append(next.Columns, Column{ID: 1 + d.serial, Name: name, Type: table.Text.Of()})
	}
}

func (d *simulatedDatabase) Next(context.Context, time.Time) (bool, error) {
	if d.IntN(3) == 0 {
		d.write()
	}
	if d.at == len(d.events) || d.IntN(4) == 0 {
		return false, nil
	}
	d.at++
	return true, d.events[d.at-1].apply(d.tracker)
}

func (d *simulatedDatabase) Snapshot(_ context.Context, of *Definition, after [][]byte, limit int) (Chunk, error) {
	d.write()
	if slices.ContainsFunc(d.events[d.at:], func(e simulatedEvent) bool { return e.ddl }) {
		return nil, Unready("the table may have been altered")
	}
	s, c := d.after(len(d.events))[of.Name], &simulatedChunk{}
	for _, key := range slices.Sorted(maps.Keys(s.rows)) {
		if (after == nil || key > string(after[0])) && len(c.rows) < limit {
			c.rows = append(c.rows, s.values(s.rows[key]))
		}
	}
	d.mark = len(d.events)
	return c, nil
}

func (d *simulatedDatabase) InTransaction() bool        { return d.at > 0 && !d.events[d.at-1].commit }
func (d *simulatedDatabase) Position() ([]byte, error)  { return []byte(strconv.Itoa(d.at)), nil }
func (d *simulatedDatabase) Mark(context.Context) error { d.mark = len(d.events); return nil }
func (d *simulatedDatabase) Reached() bool              { return d.at >= d.mark }
func (*simulatedDatabase) Watch(context.Context) func() { return func() {} }
func (*simulatedDatabase) Committed([]byte)             {}
func (*simulatedDatabase) CommitTime() flow.Time        { return 0 }
func (*simulatedDatabase) Rest()                        {}
func (*simulatedDatabase) Close() error                 { return nil }

func (*simulatedDatabase) Reselect(context.Context, *Definition, [][]Value, func(int, []Value)) error {
	return Unready("the log has whole rows")
}

type simulatedChunk struct{ rows [][]Value }

func (*simulatedChunk) Watch(context.Context) func() { return func() {} }
func (*simulatedChunk) Whole() bool                  { return false }

func (c *simulatedChunk) Next(context.Context) (row []Value, _ error) {
	if len(c.rows) > 0 {
		row, c.rows = c.rows[0], c.rows[1:]
	}
	return row, nil
}

// simulatedCopy is a table of a target that knows its columns only by their names.
type simulatedCopy struct {
	table *Table
	rows  map[string]map[string]string
}

func (c *simulatedCopy) apply(t *testing.T, set *changeSet, change *change) {
	c.table = change.after
	if change.begins() || change.truncate {
		c.rows = map[string]map[string]string{}
	}
	for _, row := range c.rows {
		applySteps(t, row, change.before, change.after)
	}
	must(t, set.each(change, func(r *loadedRun) bool { return r.table.Load == c.table.Load }, func(b *Batch) error {
		seen := map[string]bool{}
		for _, values := range b.Rows {
			key, row := string(values[c.table.Key[0]].Text), map[string]string{}
			if seen[key] || b.Op == CopyNew && c.rows[key] != nil {
				t.Fatalf("table %s receives the key %s twice", c.table.Source, key)
			}
			seen[key] = true
			for i, v := range values {
				row[c.table.Columns[i].Name] = string(v.Text)
			}
			c.rows[key] = row
			if b.Op == Delete {
				delete(c.rows, key)
			}
		}
		return nil
	}))
}

// check verifies invariant 2 of the package.
func (c *simulatedCopy) check(t *testing.T, source simulatedTable) {
	t.Helper()
	for key, row := range c.rows {
		want := map[string]string{}
		for _, column := range source.definition.Columns {
			want[column.Name] = source.rows[key][column.ID]
		}
		if !maps.Equal(row, want) {
			t.Fatalf("table %s has the row %v, but the source has %v", c.table.Source, row, want)
		}
	}
	if !c.table.Loading && len(c.rows) != len(source.rows) {
		t.Fatalf("table %s has %d of %d rows", c.table.Source, len(c.rows), len(source.rows))
	}
}

// TestSimulation runs the source, the writer and the committer's reduction under random writes, DDL, reloads and restarts. At each
// checkpoint the copies must be the tables as of the position in the log.
func TestSimulation(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { simulate(t, seed) })
	}
}

func simulate(t *testing.T, seed uint64) {
	d, copies := &simulatedDatabase{Rand: rand.New(rand.NewPCG(seed, 0))}, map[Name]*simulatedCopy{}
	j, staging := testJob(t, Options{ChunkRows: 1 + d.IntN(12)}), &memoryStaging{}
	j.Source.Open = func(_ context.Context, at []byte, tracker *Tracker, _ *operator.ReaderContext) (_ Log, err error) {
		d.tracker = tracker
		d.at, err = strconv.Atoi(string(at))
		for _, n := range sortedNames(d.after(d.at)) {
			_, err = tracker.Define(d.after(d.at)[n].definition)
		}
		return d, err
	}
	saved := position{Log: []byte("0")}
	var s *stream
	var w operator.Writer[Record]
	var parts []*prepared
	for step := 0; step < 1500; step++ {
		if d.quiet = step > 500; s == nil || !d.quiet && d.IntN(60) == 0 {
			opened, err := (&reading{job: j, task: &operator.ReaderContext{}}).open(t.Context(), connector.Split[position]{At: saved})
			must(t, err)
			s, w, parts = opened.(*stream), newTestWriter(t, j, staging), nil
		}
		for _, c := range s.tracker.tables {
			c.pace.Retry = time.Time{}
		}
		var page connector.Page[Record, position]
		must(t, s.Next(t.Context(), &page))
		must(t, w.Write(&flow.Batch[Record]{Values: page.Values}))
		if page.InTransaction || d.IntN(4) > 0 {
			continue
		}
		data, err := w.Prepare(flow.Barrier{})
		must(t, err)
		if data != nil {
			p, err := decodePrepared(data)
			must(t, err)
			parts = append(parts, p)
		}
		if d.IntN(4) == 0 { // The checkpoint is aborted.
			continue
		}
		set, err := j.newChangeSet(parts)
		must(t, err)
		must(t, set.load(t.Context(), staging, parts))
		for _, change := range set.changes {
			if copies[change.after.Source] == nil {
				copies[change.after.Source] = &simulatedCopy{}
			}
			copies[change.after.Source].apply(t, set, change)
		}
		set.close()
		saved, parts = page.Next, nil
		for n, c := range copies {
			c.check(t, d.after(d.at)[n])
		}
		if d.quiet && d.at == len(d.events) && s.tracker.progress().SnapshotTables == 0 && len(copies) == len(d.after(d.at)) {
			return
		}
	}
	t.Fatal("the snapshots have not ended")
}

// TestCheckpointWaitsForUnreadyTable has a transaction that inserts into a table without a key and then deletes from it. The
// insertion has been emitted, so no checkpoint may follow until the table has been loaded again.
func TestCheckpointWaitsForUnreadyTable(t *testing.T) {
	n := Name{"public", "t"}
	keyless := simulatedTable{definition: &Definition{Name: n, Columns: []Column{{ID: 1, Name: "v", Type: table.Text.Of()}}}}
	event := func(commit, ddl bool, apply func(*Tracker) error) simulatedEvent {
		return simulatedEvent{apply: apply, commit: commit, ddl: ddl, after: map[Name]simulatedTable{n: keyless}}
	}
	d := &simulatedDatabase{Rand: rand.New(rand.NewPCG(1, 0)), quiet: true}
	d.events = append(d.events, event(true, true, func(t *Tracker) error { _, err := t.Define(keyless.definition); return err }))
	j := testJob(t, Options{})
	j.Source.Open = func(_ context.Context, _ []byte, tracker *Tracker, _ *operator.ReaderContext) (Log, error) {
		d.tracker = tracker
		return d, nil
	}
	s, err := (&reading{job: j, task: &operator.ReaderContext{}}).open(t.Context(), connector.Split[position]{})
	must(t, err)
	atBoundary := func() bool {
		if c := d.tracker.Table(n); c != nil {
			c.pace.Retry = time.Time{}
		}
		var page connector.Page[Record, position]
		must(t, s.Next(t.Context(), &page))
		return !page.InTransaction
	}
	for !atBoundary() || d.at == 0 || d.tracker.progress().SnapshotTables > 0 {
	}
	d.events = append(d.events,
		event(false, false, func(t *Tracker) error { t.Table(n).Insert(row("1")); return nil }),
		event(true, false, func(t *Tracker) error { return t.Table(n).Delete(row("1")) }))
	for range 20 { // No snapshot is possible before the last of these.
		d.events = append(d.events, event(true, true, func(*Tracker) error { return nil }))
	}
	for !atBoundary() || d.at == 1 {
	}
	if d.at < len(d.events) || d.tracker.progress().SnapshotTables > 0 {
		t.Errorf("a checkpoint is possible after %d of %d events, before the reload", d.at, len(d.events))
	}
}
