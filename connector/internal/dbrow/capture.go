package dbrow

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/sharedsource"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// ChangelogMode is the form in which a CDC table presents its changes to SQL.
type ChangelogMode uint8

const (
	// Retractions cancels the old row of an update or a deletion, which the log must therefore have. It is the default.
	Retractions ChangelogMode = iota
	// Upserts emits the new row of an insertion or an update, and the key of a deletion. SQL stores the rows by key.
	Upserts
	// Appends emits every old and new row as an insertion.
	Appends
)

// The keys of metadata columns. The first two are those of Flink CDC.
const (
	rowKindKey  = "row_kind"
	timeKey     = "op_ts"
	positionKey = "position"

	// SQL adds these to a table of upserts.
	deletedKey    = "deleted"
	changeTimeKey = "timestamp"
	partitionKey  = "partition"
)

// MetadataKeys are the metadata columns that users can declare.
var MetadataKeys = []string{rowKindKey, timeKey, positionKey}

var metadataKinds = map[string]table.Kind{rowKindKey: table.Text, timeKey: table.Instant, positionKey: table.Text,
	deletedKey: table.Bool, changeTimeKey: table.Instant, partitionKey: table.Int32}

// Capture is the part of a [Provider] that only a CDC table has.
type Capture struct {
	Mode ChangelogMode
	// Reselect queries the values that the log omits from an update; see [Table.Unchanged].
	Reselect bool
	// ReusedKey is described at the function [ReusedKey].
	ReusedKey []string
	// Settings has the values of the options that apply to a whole source, by their names. It may contain passwords.
	Settings map[string]string
	// Follow creates the source of this table, and of any others with the same settings.
	Follow func(tables []Captured) operator.Source[flow.Change[Held]]

	metadata map[string]string // the keys of the metadata columns, by their names
	declared []table.Column    // all columns
	nulls    []string          // the columns to which [NullBadValues] applies
}

// Captured is one table of a CDC source.
type Captured struct {
	Table
	Name string
	// Key is set if the log need not have whole old rows, but only these columns.
	Key       []string
	ReusedKey []string
}

const modeOption = "changelog-mode"

// NewCapture reads the changelog mode and the metadata columns of a CDC table. It returns the other columns, which the database
// table has, as stored.
func NewCapture(r *connector.OptionReader) (_ *Capture, stored table.Schema) {
	c := &Capture{metadata: r.Metadata, declared: r.Schema.Columns}
	c.nulls = strings.FieldsFunc(r.Option(nullColumnsOption), func(c rune) bool { return c == ',' })
	for i, name := range c.nulls {
		c.nulls[i] = strings.TrimSpace(name)
	}
	if len(c.nulls) > 0 && BadValuesOf(r) != FailOnBadValues {
		r.Fail(nullColumnsOption, "cannot be combined with '%s'; remove one of them", badValuesOption)
	}
	stored = r.Schema
	stored.Columns = slices.DeleteFunc(slices.Clone(stored.Columns), func(column table.Column) bool { return r.Metadata[column.Name] != "" })
	switch r.OneOf(modeOption, "all", "upsert", "append") {
	case "", "all":
		if len(r.Metadata) > 0 {
			r.Fail(modeOption, "must be 'upsert' or 'append' for a table with metadata columns, because a retraction has to equal the row that it cancels")
		}
	case "upsert":
		c.Mode = Upserts
		if len(stored.Key) == 0 {
			r.Fail(modeOption, "is 'upsert', which requires a primary key: declare the columns, and add PRIMARY KEY (column) NOT ENFORCED")
		} else if slices.ContainsFunc(stored.Key, func(name string) bool { return r.Metadata[name] != "" }) {
			r.Fail(modeOption, "is 'upsert', which requires the primary key of the database table: remove the metadata column from the key")
		}
	case "append":
		c.Mode = Appends
		if len(stored.Key) > 0 {
			r.Fail(modeOption, "is 'append', so a key has a row for each of its changes: remove the primary key from the definition")
		} else if len(stored.Columns) == 0 {
			r.Fail(modeOption, "is 'append', which requires a column list: declare the columns, and kind text METADATA FROM 'row_kind'")
		}
	}
	return c, stored
}

// schema returns the columns that SQL sees. A deletion may have only its key, and a key has many changes.
func (c *Capture) schema(stored table.Schema) table.Schema {
	if c.Mode == Retractions {
		return stored
	}
	s := table.Schema{Columns: slices.Clone(c.declared)}
	for i, column := range s.Columns {
		if key := c.metadata[column.Name]; key != "" {
			s.Columns[i].Type = metadataKinds[key].Of()
		}
		s.Columns[i].Optional = !slices.Contains(stored.Key, column.Name)
	}
	return s
}

// scan is the source of one scan of a CDC table.
type scan struct {
	operator.Source[table.Chunk]
	provider   *Provider
	columns    []string
	generation int
	supervisor sharedsource.Supervisor // or nil
}

func (p *Provider) scan(columns []string) *scan {
	s := &scan{provider: p, columns: columns}
	s.Supervise(nil)
	return s
}

// Validate checks the options of the source.
func (s *scan) Validate() error {
	for _, name := range s.provider.Capture.nulls {
		if !slices.Contains(s.provider.Of.Names(), name) {
			return fmt.Errorf("the option '%s' names %q, which is not one of its columns", nullColumnsOption, name)
		}
	}
	return s.Source.(interface{ Validate() error }).Validate()
}

// Supervise implements [sharedsource.Source].
func (s *scan) Supervise(by sharedsource.Supervisor) {
	s.supervisor = by
	s.Source = follow([][]int{{0}}, []*scan{s})
}

// SetGeneration implements [sharedsource.Source].
func (s *scan) SetGeneration(generation int) { s.generation = generation }

// Merge implements [sharedsource.Source].
func (s *scan) Merge(members []operator.Source[table.Chunk]) (operator.Source[table.Chunk], error) {
	scans := make([]*scan, len(members))
	var tables [][]int // the members that read each table
	for i, member := range members {
		other, ok := member.(*scan)
		if !ok {
			return nil, errors.New("one of them has the option history")
		}
		p := other.provider
		if option := s.provider.differingOption(p); option != "" && (option != badValuesOption || s.supervisor == nil && other.supervisor == nil) {
			return nil, fmt.Errorf("%s and %s differ in the option '%s'", s.provider.Name, p.Name, option)
		}
		scans[i] = other
		at := slices.IndexFunc(tables, func(t []int) bool { return scans[t[0]].provider.Name == p.Name })
		switch {
		case at < 0:
			tables = append(tables, []int{i})
		case p.describe() != scans[tables[at][0]].provider.describe():
			return nil, fmt.Errorf("%s has two different definitions", p.Name)
		default:
			tables[at] = append(tables[at], i)
		}
	}
	slices.SortFunc(tables, func(a, b []int) int { return strings.Compare(scans[a[0]].provider.Name, scans[b[0]].provider.Name) })
	return follow(tables, scans), nil
}

// differingOption returns an option that applies to a whole source and has another value in the other table, or "".
func (p *Provider) differingOption(other *Provider) string {
	for _, option := range slices.Sorted(maps.Keys(p.Capture.Settings)) {
		if p.Capture.Settings[option] != other.Capture.Settings[option] {
			return option
		}
	}
	if p.BadValues != other.BadValues {
		return badValuesOption
	}
	return ""
}

// describe returns all that decides which rows a CDC table has, besides its settings.
func (p *Provider) describe() string {
	text := fmt.Sprint(p.Of.Key, p.Capture.Mode, p.Capture.Reselect, p.Capture.metadata, p.BadValues, p.Capture.nulls)
	for _, c := range p.Schema().Columns {
		text += fmt.Sprintf(" %q %s %t", c.Name, c.Type.Declaration(), c.Optional)
	}
	return text
}

// follow returns the source of some scans. tables has the indexes of the scans that read each table.
func follow(tables [][]int, scans []*scan) operator.Source[table.Chunk] {
	layouts := make([]*changeLayout, len(tables))
	captured := make([]Captured, len(tables))
	first := scans[0].provider
	policy := first.BadValues
	for i, members := range tables {
		layouts[i] = newChangeLayout(members, scans)
		p := layouts[i].provider
		captured[i] = Captured{Table: layouts[i].Table(), Name: p.Name, ReusedKey: p.Capture.ReusedKey}
		captured[i].index, captured[i].WantsPosition = int32(i), slices.Contains(layouts[i].metadata, positionKey)
		captured[i].Wanted = func() int64 { return int64(scans[members[0]].generation) }
		if p.Capture.Mode == Upserts {
			captured[i].Key = p.Of.Key
		}
		if scans[members[0]].supervisor != nil {
			captured[i].Supervised = true
			captured[i].Awaited = slices.ContainsFunc(members, func(m int) bool { return scans[m].supervisor.Awaited() })
			if p.Discovered {
				captured[i].Offer = layouts[i].reportUnread
			}
			policy = FailOnBadValues // A supervisor loads the table again if its policy changes.
		} else if len(p.Capture.nulls) > 0 {
			policy = NullBadValues
		}
	}
	var from operator.Source[flow.Change[Held]] = withPolicy{first.Capture.Follow(captured), policy}
	return connector.Convert(from, func(task *operator.ReaderContext) convertChanges {
		return newChangeReader(task, layouts, len(scans) > 1).convert
	})
}

// changeLayout says which columns a source reads of one table, and which of them each scan gets.
type changeLayout struct {
	*Shape
	// metadata has the keys of the metadata columns. They follow the columns of the shape.
	metadata []string
	outputs  []scanOutput
}

type scanOutput struct {
	member     int
	columns    []int
	names      []string
	supervisor sharedsource.Supervisor
}

func newChangeLayout(members []int, scans []*scan) *changeLayout {
	p := scans[members[0]].provider
	l := &changeLayout{}
	var stored []string
	for _, m := range members {
		for _, name := range scans[m].columns {
			if key := p.Capture.metadata[name]; key != "" {
				l.metadata = append(l.metadata, key)
			} else if !slices.Contains(stored, name) {
				stored = append(stored, name)
			}
		}
	}
	l.Shape = p.shape(stored)
	for _, m := range members {
		out := scanOutput{member: m, names: scans[m].columns, supervisor: scans[m].supervisor}
		for _, name := range scans[m].columns {
			at := slices.Index(stored, name)
			if at < 0 {
				at = len(l.Columns) + slices.Index(l.metadata, p.Capture.metadata[name])
			}
			out.columns = append(out.columns, at)
		}
		l.outputs = append(l.outputs, out)
	}
	return l
}

// reportUnread tells each supervisor which of the table's columns its scan does not read.
func (l *changeLayout) reportUnread(columns []string) {
	for _, out := range l.outputs {
		unread := slices.DeleteFunc(slices.Clone(columns), func(name string) bool { return slices.Contains(out.names, name) })
		if len(unread) > 0 {
			out.supervisor.Unread(unread)
		}
	}
}

// SetReselect sets Reselect from the options of a definition.
func (c *Capture) SetReselect(r *connector.OptionReader) {
	c.Reselect = r.OneOf(unchangedOption, "fail", "reselect") == "reselect"
	if c.Reselect && c.Mode != Upserts {
		r.Fail(unchangedOption, "applies only with '%s' = 'upsert'; remove it", modeOption)
	}
}
