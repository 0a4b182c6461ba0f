package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
)

// Tracker knows the tables of a job, and converts what a [Log] reads into records.
type Tracker struct {
	*Job
	log    *slog.Logger
	tables map[Name]*Captured
	state  trackerState
	// encoded is the JSON of state, or "" if that has changed.
	encoded string
	// starting is set while the source validates the tables of a new job, and verified once it has done so.
	starting, verified bool
	// blocked has the problem of each selected table that has never been captured.
	blocked map[Name]string
	// urgent is the number of tables for which [Captured.urgent] is set.
	urgent int

	// records are those since the last [Tracker.take], and bytes is their size.
	records    []Record
	bytes      int
	incomplete []incompleteRow
	memory     arena
	scratch    []byte
}

// trackerState is stored with the position.
type trackerState struct {
	Tables []*Captured `json:"tables,omitempty"`
	LastID int32       `json:"last_id,omitempty"`
	// Resync is the value of the option that has been applied.
	Resync string `json:"resync,omitempty"`
	// Selection has the patterns with which the tables were last chosen.
	Selection string `json:"selection,omitempty"`
}

// NewTracker returns the tracker of a stored state, which is "" for a new job. Its first records declare the tables.
func NewTracker(j *Job, state string, log *slog.Logger) (*Tracker, error) {
	t := &Tracker{Job: j, log: orDiscard(log), tables: map[Name]*Captured{}, blocked: map[Name]string{}}
	if err := json.Unmarshal([]byte(cmp.Or(state, "{}")), &t.state); err != nil {
		return nil, flow.CodeStateUnusable.Wrap(failure("the table definitions in the checkpoint cannot be decoded: %w", err),
			flow.StartFresh.Remedy())
	}
	for _, c := range t.state.Tables {
		c.tracker, t.tables[c.Name] = t, c
		if c.Table == nil {
			continue
		}
		// The committer may have skipped the table's last checkpoint, so nothing is known about the target.
		if t.state.Resync != j.Resync && j.resync.match(c.Name) || c.Table.Target != j.targetName(c.Name) {
			t.log.Warn(fmt.Sprintf("loading table %s again, into %s", c.Name, j.targetName(c.Name)))
			t.state.LastID++
			*c = Captured{tracker: t, ID: t.state.LastID, Name: c.Name, Pending: Reload, Muted: true}
		} else {
			c.emitDefinition(declare)
		}
	}
	t.state.Resync = j.Resync
	return t, nil
}

func (t *Tracker) selection() string { return fmt.Sprintf("%q %q", t.Tables, t.Except) }

// Wants reports whether the source must capture a table.
func (t *Tracker) Wants(n Name) bool {
	switch {
	case t.isSignal(n):
		return true
	case t.FixedTables && t.tables[n] == nil && t.state.Selection == t.selection():
		return false
	}
	return t.Selects(n)
}

// Listed tells the tracker that the source has defined all tables that it wants. The others are forgotten.
func (t *Tracker) Listed(exists func(Name) bool) {
	for _, n := range t.names() {
		switch {
		case !t.Selects(n) && !t.isSignal(n):
			t.Forget(n, "is no longer selected")
		case !exists(n):
			t.Forget(n, "was dropped or renamed")
		}
	}
	maps.DeleteFunc(t.blocked, func(n Name, _ string) bool { return !exists(n) })
	if selection := t.selection(); t.state.Selection != selection {
		t.state.Selection, t.encoded = selection, ""
	}
}

// maxListed is the number of tables that an error lists.
const maxListed = 20

// Verify returns an error if a table cannot be replicated, or if a pattern without wildcards names no table. It does so only
// while a new job starts.
func (t *Tracker) Verify() error {
	if !t.starting {
		return nil
	}
	blocked := slices.DeleteFunc(sortedNames(t.blocked), t.isSignal)
	if len(blocked) == 1 {
		return failure("table %s cannot be replicated: %s; or %s", blocked[0], t.blocked[blocked[0]], t.Exclusion(blocked[0]))
	}
	if len(blocked) > 1 {
		var list strings.Builder
		for _, n := range blocked[:min(len(blocked), maxListed)] {
			fmt.Fprintf(&list, "\n  %s: %s", n, t.blocked[n])
		}
		return failure("%d tables cannot be replicated; correct them, or exclude them with %s:%s", len(blocked), t.option("EXCEPT", "Except"), &list)
	}
	names := t.names()
	for _, p := range t.Job.tables {
		switch {
		case slices.ContainsFunc(names, p.matches):
		case p.literal:
			return failure("the source has no table %s, or it is excluded: correct the name, in which case matters", p.text)
		case !t.verified:
			t.log.Warn(fmt.Sprintf("no table matches the pattern %s at present", p.text))
		}
	}
	t.verified = true
	return nil
}

func (t *Tracker) names() []Name { return sortedNames(t.tables) }

func sortedNames[T any](of map[Name]T) []Name {
	return slices.SortedFunc(maps.Keys(of), func(a, b Name) int {
		return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Table, b.Table))
	})
}

// Table returns a table that has been defined, or nil.
func (t *Tracker) Table(n Name) *Captured {
	if c := t.tables[n]; c != nil && c.definition != nil {
		return c
	}
	return nil
}

// Log returns the job's logger.
func (t *Tracker) Log() *slog.Logger { return t.log }

// Empty reports whether no records wait to be handed over.
func (t *Tracker) Empty() bool { return len(t.records) == 0 }

// Forget stops the replication of a table. why completes a sentence whose subject is the table.
func (t *Tracker) Forget(n Name, why string) {
	c := t.tables[n]
	if c == nil {
		return
	}
	if c.Table != nil && !t.isSignal(n) {
		t.log.Warn(fmt.Sprintf("table %s %s, so it is no longer replicated; the target keeps what it has of %s", n, why, c.Table.Target))
		t.emit(c.ID, forget, nil)
	}
	c.setUrgent(false)
	c.Muted = true
	t.encoded = ""
	delete(t.tables, n)
}

// Replace makes the next definition of a name that of another table, which is loaded in place of the present one.
func (t *Tracker) Replace(n Name) error {
	c := t.tables[n]
	if c == nil {
		return nil
	}
	if c.Table != nil && !t.isSignal(n) {
		if t.SchemaChanges == Exception {
			return t.stopped(n, "it was replaced by another table")
		}
		t.log.Warn(fmt.Sprintf("table %s was replaced by another table, which is loaded in its place", n))
		t.emit(c.ID, forget, nil)
	}
	c.setUrgent(false)
	t.state.LastID++
	c.Muted = true
	t.encoded = ""
	t.tables[n] = &Captured{tracker: t, ID: t.state.LastID, Name: n, Pending: Reload, Muted: true}
	return nil
}

func (t *Tracker) stopped(n Name, change string) error {
	return failure("the job stops because of %s, as table %s has changed: %s. To apply this change to the target, restart the job with %s; or %s",
		t.option("'schema.change.behavior' = 'exception'", "Exception"), n, change,
		t.option("'schema.change.behavior' = 'evolve'", "Evolve"), t.Exclusion(n))
}

// Define records the present definition of a table that the tracker wants. It returns nil with an error, and for a blocked table.
func (t *Tracker) Define(d *Definition) (*Captured, error) {
	c := t.tables[d.Name]
	var old, next *Table
	if c != nil {
		old = c.Table
	}
	problem, backfill := d.Problem, false
	if problem == nil {
		next, backfill = t.derive(old, d)
		problem = t.check(next)
	}
	if problem != nil {
		return nil, t.block(d.Name, old != nil, problem)
	}
	delete(t.blocked, d.Name)
	if c == nil {
		t.state.LastID++
		c = &Captured{tracker: t, ID: t.state.LastID, Name: d.Name, Pending: Reload, Muted: true}
		t.tables[d.Name] = c
		t.encoded = ""
	}
	for _, text := range d.Warnings {
		if !t.starting && (c.definition == nil || !slices.Contains(c.definition.Warnings, text)) {
			t.log.Warn(text)
		}
	}
	c.definition = d
	if old == nil || t.isSignal(d.Name) {
		return c, nil
	}
	if err := c.evolve(next, backfill); err != nil {
		return nil, err
	}
	return c, nil
}

// check returns an error if the target cannot have a table.
func (t *Tracker) check(next *Table) error {
	if t.isSignal(next.Source) {
		if !slices.ContainsFunc(next.Columns, func(c Column) bool { return c.Name == signalColumn }) {
			return fmt.Errorf("it has no column %q", signalColumn)
		}
		return nil
	}
	if len(next.Columns) == 0 {
		return errors.New("it has no columns")
	}
	if c := t.tables[next.Source]; c == nil || c.Table == nil {
		for n, other := range t.tables {
			a, b := other.targetName().String(), next.Target.String()
			if n == next.Source || t.isSignal(n) || a != b && (t.Target.CaseSensitive || !strings.EqualFold(a, b)) {
				continue
			}
			remedy := "rename one of them"
			if n.Schema != next.Source.Schema {
				remedy = "use {schema} in " + t.option("'table-name'", "TableName")
			}
			return fmt.Errorf("the target cannot tell its name, %s, from that of table %s: %s", next.Target, n, remedy)
		}
	}
	return t.Target.Check(next)
}

// block handles a table that cannot be replicated. One that has just appeared waits, because its next statement often
// corrects it.
func (t *Tracker) block(n Name, replicated bool, problem error) error {
	e := flow.Explain(problem)
	e.Parts = slices.DeleteFunc(slices.Clone(e.Parts), func(p flow.Part) bool { return p.Kind == flow.PartContext })
	text := e.String()
	if replicated && !t.isSignal(n) {
		return failure("table %s cannot be replicated: %s; or %s", n, text, t.Exclusion(n))
	}
	if t.blocked[n] != text && !t.starting {
		t.log.Warn(fmt.Sprintf("table %s is not replicated until this is corrected: %s", n, text))
	}
	t.Forget(n, "")
	t.blocked[n] = text
	return nil
}

// State returns what [NewTracker] restores.
func (t *Tracker) State() (string, error) {
	if t.encoded != "" {
		return t.encoded, nil
	}
	t.state.Tables = t.state.Tables[:0]
	for _, n := range t.names() {
		t.state.Tables = append(t.state.Tables, t.tables[n])
	}
	text, err := json.Marshal(&t.state)
	t.encoded = string(text)
	return t.encoded, err
}

// recordOverhead is the memory of a record besides its data.
const recordOverhead = 32

func (t *Tracker) emit(id int32, op Op, data []byte) {
	t.records = append(t.records, Record{id, op, t.memory.keep(data)})
	t.bytes += len(data) + recordOverhead
}

// take returns the records since the last call, which are valid until the next one is emitted, and their size.
func (t *Tracker) take() ([]Record, int) {
	records, bytes := t.records, t.bytes
	t.records = records[:0]
	t.bytes = 0
	if cap(t.scratch) > pageBytes {
		t.scratch = nil
	}
	return records, bytes
}
