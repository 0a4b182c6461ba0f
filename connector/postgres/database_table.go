package postgres

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/table"
)

// replicatedTable is a table of a replication. Its exported fields are stored with the position. It performs no I/O.
type replicatedTable struct {
	Name replica.Name `json:"name"`
	// Baseline has the partitions, the key and the membership in the publication, but no columns.
	Baseline *tableBaseline     `json:"baseline"`
	Columns  []replicatedColumn `json:"columns"`
	// Former has the earlier columns of the table, which the WAL may still use.
	Former []formerColumns `json:"former,omitempty"`
	// LastID and LastNum are the highest ID and number that a column has had.
	LastID  int `json:"last_id"`
	LastNum int `json:"last_num"`
	// Changed is an LSN after the last operation that altered the table. A chunk must not be read before the WAL is, or older
	// changes would overwrite it.
	Changed uint64 `json:"changed,omitempty"`
	// Barrier is that of the next [chunkRequest].
	Barrier uint32 `json:"barrier,omitempty"`
	// Removed has the partitions whose rows are deleted when the WAL has been read up to their removal.
	Removed []partitionBaseline `json:"removed,omitempty"`
	// Index is the OID of the unique index that serves as the key under REPLICA IDENTITY FULL, or 0. It is nil if an earlier
	// release has loaded the table, whose target must not get a key just because of an upgrade.
	Index *int64 `json:"index,omitempty"`

	definition *replica.Definition
	captured   *replica.Captured // nil once the table is no longer replicated
	published  bool
	divisible  bool // into chunks
}

type replicatedColumn struct {
	ID       int      `json:"id"`
	Num      int      `json:"num"`
	Name     string   `json:"name"`
	Type     uint32   `json:"type"`
	Modifier int32    `json:"modifier"`
	SQL      string   `json:"sql"`
	Version  string   `json:"version"`
	Labels   []string `json:"labels,omitempty"`
}

type formerColumns struct {
	Columns []replicatedColumn `json:"columns"`
	// Until is an LSN after the last transaction that had them.
	Until uint64 `json:"until"`
}

// maxFormer bounds the field Former. A change with columns that are no longer known causes a backfill.
const maxFormer = 8

func newReplicatedTable(f *foundTable, now *catalogSnapshot) *replicatedTable {
	b := newBaseline("", f.state, nil)
	b.Columns = nil
	return &replicatedTable{Name: f.name(), Baseline: b, Barrier: now.seen.xmax, Changed: uint64(now.lsn), Index: new(f.keyIndex)}
}

// evolution is what has happened to the columns of a table.
type evolution struct {
	// altered names a column whose definition has been updated, and keyAltered indicates that one of the key has.
	altered    string
	keyAltered bool
	added      bool
	// backfill says why existing rows have values that are not in the WAL, and inKey that they may be in the key.
	backfill string
	inKey    bool
}

// evolve adopts the present columns.
func (t *replicatedTable) evolve(f *foundTable, now *catalogSnapshot) (e evolution) {
	d := &replica.Definition{Name: t.Name, Dialect: dialect, Server: now.server, RawText: now.rawText, Rows: f.Rows}
	if f.state.Child != "" {
		d.Warnings = append(d.Warnings, fmt.Sprintf("table %s is replicated without the rows of its inheritance children, which are tables of their own", t.Name))
	}
	var columns []replicatedColumn
	unseen := f.LastNum - t.LastNum // the new columns that have already been dropped
	for i, a := range f.columns {
		state, isKey := &f.state.Columns[i], slices.Contains(f.Key, a.Num)
		if a.Num > t.LastNum {
			unseen--
		}
		if a.Generated {
			d.Warnings = append(d.Warnings, fmt.Sprintf("the generated column %q of table %s is not replicated, because the WAL omits it", a.Name, t.Name))
			continue
		}
		c := replicatedColumn{Num: a.Num, Name: a.Name, Type: state.Type, Modifier: a.Modifier, SQL: a.BaseSQL, Version: state.Version, Labels: state.Labels}
		why := t.identify(&c, state, isKey, &e)
		if why != "" {
			e.backfill = why
			e.inKey = e.inKey || isKey
		}
		columns = append(columns, c)
		d.Columns = append(d.Columns, a.column(c.ID))
		d.Columns[len(d.Columns)-1].Identity = fmt.Sprint(f.state.OID, ".", a.Num)
	}
	t.LastNum = max(t.LastNum, f.LastNum)
	if unseen > 0 && t.Columns != nil && e.backfill == "" {
		// The WAL may have their values under the name of a later column.
		e.backfill = "a column was added and dropped again, so the WAL does not identify all columns"
	}
	if t.Index != nil && *t.Index != f.keyIndex {
		*t.Index = f.keyIndex
		e.backfill = "the unique index that serves as its key has changed"
		e.inKey = true
	}
	for _, num := range f.Key {
		d.Key = append(d.Key, slices.IndexFunc(columns, func(c replicatedColumn) bool { return c.Num == num }))
	}
	same := func(a, b replicatedColumn) bool {
		return a.ID == b.ID && a.Name == b.Name && a.Type == b.Type && a.Modifier == b.Modifier
	}
	if t.Columns != nil && !slices.EqualFunc(t.Columns, columns, same) {
		t.Former = append(t.Former[max(len(t.Former)+1-maxFormer, 0):], formerColumns{t.Columns, uint64(now.lsn)})
		t.Changed = uint64(now.lsn)
	}
	t.Columns = columns
	t.definition = d
	t.divisible = f.comparableKey(f.Key) != nil
	t.published = f.state.Published.Included
	return e
}

// identify gives a column its ID. It returns the reason for a backfill, or "".
func (t *replicatedTable) identify(c *replicatedColumn, state *columnState, isKey bool, e *evolution) (why string) {
	at := slices.IndexFunc(t.Columns, func(known replicatedColumn) bool { return known.Num == c.Num })
	if at < 0 {
		t.LastID++
		c.ID = t.LastID
		e.added = true
		if state.Filled || c.Num <= t.LastNum { // A known number is that of a column that is no longer generated.
			return fmt.Sprintf("column %q was added with a default", c.Name)
		}
		return ""
	}
	known := &t.Columns[at]
	c.ID = known.ID
	if known.Version != c.Version {
		e.altered = c.Name
		e.keyAltered = e.keyAltered || isKey
	}
	switch cause := state.convertedSince(known.Type, known.Labels); {
	case (known.Type != c.Type || known.Modifier != c.Modifier) && !widensType(known.SQL, c.SQL):
		t.LastID++
		c.ID = t.LastID
		return fmt.Sprintf("column %q was converted to %s", c.Name, c.SQL)
	case cause != "":
		return fmt.Sprintf("column %q %s", c.Name, cause)
	}
	return ""
}

func (a *sourceColumn) column(id int) replica.Column {
	c := replica.Column{ID: id, Name: a.Name, Type: table.Text.Of()}
	switch {
	case a.BuiltIn:
		c.Type = typeNamed(a.BaseSQL)
		c.Native = a.BaseSQL
	case a.Array:
		c.Type = table.ArrayOf(c.Type)
	}
	return c
}

// widensType reports whether a type holds all values of another. Both are spelled as by format_type.
func widensType(from, to string) bool {
	if a, b := typeNamed(from), typeNamed(to); !a.Equal(b) || a.Kind == table.Decimal && b.Digits > 0 {
		return replica.Widens(a, b)
	}
	split := func(name string) (base string, size int) {
		base, rest, sized := strings.Cut(name, "(")
		digits, suffix, _ := strings.Cut(rest, ")")
		size, _ = strconv.Atoi(digits)
		if !sized {
			size = 1 << 30
		}
		return strings.Replace(base+suffix, "character varying", "text", 1), size
	}
	a, m := split(from)
	b, n := split(to)
	// A longer char(n) has more padding, and bit(n) has exactly its length.
	return from == to || a == b && n > m && !strings.HasPrefix(a, "character") && a != "bit"
}

// resynchronise advances the baseline, and schedules a snapshot if rows may have changed without being logged. The partitions
// must have been probed.
func (t *replicatedTable) resynchronise(state *tableState, now *catalogSnapshot, e evolution, p policy) error {
	b := t.Baseline
	resync := func(reload bool, why string) {
		t.Changed = uint64(now.lsn)
		if reload {
			t.captured.Resync(replica.Reload, why)
		} else {
			t.captured.Resync(replica.Backfill, why)
		}
	}
	rewritten := b.rewritten(state)
	if e.backfill == "" && e.added && rewritten {
		e.backfill = "a column was added and the table was rewritten, as for a volatile default"
	}
	if e.backfill != "" {
		resync(e.inKey, e.backfill)
	}
	if b.Publication != state.Publication || b.Membership != state.Membership {
		t.Barrier = now.seen.xmax
	}
	p.resync = func(o operation, cause string) {
		if o == truncation {
			t.Changed = uint64(now.lsn)
			t.captured.RowsRemoved(cause)
		} else { // A rewritten partition may also have been truncated.
			resync(o == omission || rewritten && (e.keyAltered || state.Kind == "p"), cause)
		}
	}
	t.takeRemoved(state)
	err := b.advanceRows(state, e.altered, &p)
	t.noteBounds(now.bounds)
	return err
}

// match returns the index in Columns of each column of a Relation message, or -1 for one to ignore. sure is false if values
// may be missing or misplaced. commit is the LSN of the transaction that uses the message.
//
// The message has no column numbers, and names may have been reused since.
func (t *replicatedTable) match(logged []loggedColumn, commit uint64) (to []int, sure bool) {
	versions := [][]replicatedColumn{t.Columns}
	for _, f := range slices.Backward(t.Former) {
		if commit < f.Until {
			versions = append(versions, f.Columns)
		}
	}
	equal := func(c replicatedColumn, l loggedColumn) bool {
		return c.Name == l.name && c.Type == l.typ && c.Modifier == l.modifier
	}
	exact := slices.DeleteFunc(slices.Clone(versions), func(v []replicatedColumn) bool { return !slices.EqualFunc(v, logged, equal) })
	if len(exact) > 0 {
		versions = exact
	}
	to = make([]int, len(logged))
	sure = true
	last := 0
	for i, l := range logged {
		var found *replicatedColumn
		for _, v := range versions {
			at := slices.IndexFunc(v, func(c replicatedColumn) bool { return equal(c, l) })
			if at >= 0 && found == nil {
				found = &v[at]
			} else if at >= 0 && v[at].ID != found.ID {
				sure = false
			}
		}
		to[i] = -1
		if found == nil {
			sure = false
			continue
		}
		// The server sends the columns in the order of their numbers.
		sure = sure && found.Num > last
		last = found.Num
		to[i] = slices.IndexFunc(t.Columns, func(c replicatedColumn) bool { return c.ID == found.ID })
	}
	return to, sure
}
