package replica

import (
	"cmp"
	"context"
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
	// targets has the table to which each [Tracker.targetKey] belongs.
	targets map[string]Name
	state   trackerState
	// encoded is the stored form of state, or "" if that has changed.
	encoded string
	// starting is set while the source validates the tables of a new job, and verified once it has done so.
	starting, verified bool
	// blocked has the problem of each selected table whose definition has one, and omitted the reason why a table is left out.
	blocked, omitted map[Name]string
	// silenced indicates that a table has been muted since the last page, or awaits the commit of its tombstones.
	silenced bool
	// page is the context of the page that is being read, for the requests of a [messageScreen].
	page  context.Context
	clock changeClock
	watch targetWatch
	// urgent is the number of tables for which [Captured.urgent] is set.
	urgent int

	// records are those since the last [Tracker.take], and bytes is their size.
	records    []Record
	bytes      int
	incomplete []incompleteRow
	memory     arena
	scratch    []byte
	key        []Value
}

// trackerState is stored with the position.
type trackerState struct {
	Tables []*Captured `json:"tables,omitempty"`
	LastID int32       `json:"last_id,omitempty"`
	// Resync is the value of the option that has been applied.
	Resync string `json:"resync,omitempty"`
	// Selection has the patterns with which the tables were last chosen.
	Selection string `json:"selection,omitempty"`
	// Writer identifies the messages of the job. Its name would not, because jobs with different states may share it.
	Writer string `json:"writer,omitempty"`
	// Compress is set when a job begins. Release 0.3.0 neither sets nor keeps it.
	Compress bool `json:"compress,omitempty"`
}

// NewTracker returns the tracker of a stored state, which is "" for a new job. Its first records declare the tables.
func NewTracker(j *Job, state string, log *slog.Logger) (*Tracker, error) {
	t := &Tracker{Job: j, log: orDiscard(log), tables: map[Name]*Captured{}, blocked: map[Name]string{}, omitted: map[Name]string{},
		targets: map[string]Name{}, silenced: true}
	if err := DecodeTables(state, &t.state); err != nil {
		return nil, flow.CodeStateUnusable.Wrap(failure("the table definitions in the checkpoint cannot be decoded: %w", err),
			flow.StartFresh.Remedy())
	}
	for _, c := range t.state.Tables {
		c.tracker, t.tables[c.Name] = t, c
		resync := t.state.Resync != j.Resync && j.resync.match(c.Name)
		if resync && c.NeedsKey != keyDropped {
			c.NeedsKey = ""
		}
		if c.Table == nil {
			continue
		}
		// The committer may have skipped the table's last checkpoint, so nothing is known about the target.
		if moved := c.Table.Target != j.targetName(c.Name); resync || moved {
			t.log.Warn(fmt.Sprintf("loading table %s again, into %s", c.Name, j.targetName(c.Name)))
			t.state.LastID++
			*c = Captured{tracker: t, ID: t.state.LastID, Name: c.Name, Pending: Reload, Muted: true, Stale: t.sweeps() && !moved}
		} else {
			c.emitDefinition(declare)
		}
	}
	for _, c := range t.state.Tables {
		t.claim(c)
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

// Omits leaves out a wanted table that is probably not the application's, unless a pattern without wildcards names it. why is
// a clause.
func (t *Tracker) Omits(n Name, why string) bool {
	if slices.ContainsFunc(t.Job.tables, func(p pattern) bool { return p.literal && p.matches(n) }) {
		return false
	}
	if t.omitted[n] == "" && !t.starting {
		t.log.Warn(fmt.Sprintf("table %s is left out, because %s; to replicate it, select it by a pattern without wildcards", n, why))
	}
	if len(t.omitted) >= maxOmitted {
		clear(t.omitted)
	}
	t.omitted[n] = why
	return true
}

// maxOmitted bounds the names that are remembered in order to warn only once.
const maxOmitted = 10_000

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
	for _, p := range slices.Concat(t.excluded, t.hashed) {
		if !slices.ContainsFunc(names, func(n Name) bool { return p.matchesIn(t.tables[n].definition) }) {
			return failure("no column to exclude or hash matches %s: correct the pattern, in which case matters", p)
		}
	}
	t.verified = true
	return t.verifyPartitions(names)
}

// Inspect returns a line with the verdict on each selected table, and the error with which a new job would stop.
func (j *Job) Inspect(ctx context.Context) (lines []string, _ error) {
	t, err := NewTracker(j, "", nil)
	if err != nil {
		return nil, err
	}
	t.starting = true
	if err := j.Source.Inspect(ctx, t); err != nil {
		return nil, err
	}
	for _, n := range slices.DeleteFunc(t.names(), t.isSignal) {
		d := t.tables[n].definition
		to, _ := t.derive(nil, d)
		key := "without a key"
		if len(to.Key) > 0 {
			key = "with the key (" + strings.Join(to.Names(to.Key), ", ") + ")"
		}
		lines = append(append(lines, fmt.Sprintf("table %s is replicated to %s, %s", n, to.Target, key)), d.Warnings...)
	}
	for _, n := range sortedNames(t.omitted) {
		lines = append(lines, fmt.Sprintf("table %s is left out, because %s", n, t.omitted[n]))
	}
	for _, n := range sortedNames(t.blocked) {
		lines = append(lines, fmt.Sprintf("table %s cannot be replicated: %s", n, t.blocked[n]))
	}
	if len(t.blocked) > 1 {
		return lines, failure("%d tables cannot be replicated; correct them, or exclude them with %s", len(t.blocked), t.option("EXCEPT", "Except"))
	}
	return lines, t.Verify()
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
	maps.DeleteFunc(t.targets, func(_ string, owner Name) bool { return owner == n })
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
	}
	t.renew(c)
	return nil
}

// keyDropped is the value of [Captured.NeedsKey] for a compacted topic, which accepts no message without a key.
const keyDropped = "its topic is compacted"

func (c *Captured) noteCompaction() {
	if c.Table != nil && len(c.Table.Key) > 0 && c.tracker.Target.topics != nil && !c.isSignal() {
		c.NeedsKey = keyDropped
	}
}

// renew forgets the columns of a table. With its next definition it is loaded again, into what the target has.
func (t *Tracker) renew(c *Captured) {
	c.noteCompaction()
	if c.Table != nil && !c.isSignal() {
		t.emit(c.ID, forget, nil)
		c.mute()
	}
	c.setUrgent(false)
	c.Muted = true
	t.state.LastID++
	t.encoded = ""
	t.tables[c.Name] = &Captured{tracker: t, ID: t.state.LastID, Name: c.Name, Pending: Reload, Muted: true, Stale: c.Stale, NeedsKey: c.NeedsKey,
		Rekeyed: c.Rekeyed, Former: cmp.Or(c.Table, c.Former), Renames: c.Renames}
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
		c.noteCompaction()
	}
	problem, backfill := d.Problem, false
	if problem == nil {
		problem = t.checkHidden(d)
	}
	if problem == nil && c != nil && c.NeedsKey != "" && len(d.Key) == 0 {
		problem = fmt.Errorf("%s, but it has no key by which %s could identify its rows: add a primary key", c.NeedsKey, c.targetName())
	}
	if problem == nil {
		next, backfill = t.derive(old, d)
		problem = t.check(next)
	}
	if problem != nil {
		return nil, t.block(d.Name, problem)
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
	t.claim(c)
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
	if names := slices.Sorted(slices.Values(next.Names(next.All()))); len(slices.Compact(names)) < len(next.Columns) {
		return errors.New("two of its columns would have the same name in the target: rename or exclude one of them")
	}
	if n, ok := t.targets[t.targetKey(next.Target)]; ok && n != next.Source {
		remedy := "rename one of them"
		if n.Schema != next.Source.Schema {
			remedy = "use {schema} in " + t.option("'table-name'", "TableName")
		}
		return fmt.Errorf("the target cannot tell its name, %s, from that of table %s: %s", next.Target, n, remedy)
	}
	return t.Target.Check(next)
}

// targetKey is equal for the names that the target cannot tell apart.
func (t *Tracker) targetKey(n Name) string {
	if t.Target.CaseSensitive {
		return n.String()
	}
	return strings.ToLower(n.String())
}

// claim reserves the name of a table in the target. A table that the target has takes precedence.
func (t *Tracker) claim(c *Captured) {
	key := t.targetKey(c.targetName())
	if _, taken := t.targets[key]; !c.isSignal() && (!taken || c.Table != nil) {
		t.targets[key] = c.Name
	}
}

// block stops the replication of a table until it has a definition without a problem.
func (t *Tracker) block(n Name, problem error) error {
	e := flow.Explain(problem)
	e.Parts = slices.DeleteFunc(slices.Clone(e.Parts), func(p flow.Part) bool { return p.Kind == flow.PartContext })
	text := e.String()
	switch c := t.tables[n]; {
	case c == nil:
	case t.starting || t.isSignal(n):
		t.Forget(n, "")
	case c.Table != nil && t.SchemaChanges == Exception: // The job would not notice what changes while the table is blocked.
		return t.stopped(n, text)
	case c.Table != nil || c.definition != nil:
		t.renew(c)
	}
	if t.blocked[n] != text && !t.starting {
		t.warnBlocked(n, text)
	}
	t.blocked[n] = text
	return nil
}

func (t *Tracker) warnBlocked(n Name, cause string) {
	t.log.Warn(fmt.Sprintf("table %s is not replicated until this is corrected: %s", n, cause))
}

// State returns what [NewTracker] restores.
func (t *Tracker) State() (_ string, err error) {
	if t.encoded != "" {
		return t.encoded, nil
	}
	t.state.Tables = t.state.Tables[:0]
	for _, n := range t.names() {
		t.state.Tables = append(t.state.Tables, t.tables[n])
	}
	t.encoded, err = t.EncodeTables(&t.state)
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
