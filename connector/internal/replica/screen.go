package replica

import (
	"bytes"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"
)

// screen converts rows to a definition of the target, and finds those that the target would reject. The source does that,
// because a row that has become part of a checkpoint would stop all tables.
type screen struct {
	table *Table
	// from has the index in the source's definition of each column of table, or -1 for one that the job adds.
	from    []int
	special []screenedColumn
	row     []Value
	// messages is set for a topic.
	messages *messageScreen
}

// screenedColumn is a column whose values are hashed or checked.
type screenedColumn struct {
	at      int
	pattern string
	digest  *digest
	accepts func([]byte) bool
	// raw indicates that the encoding must be checked, and nulls that a bad value becomes NULL.
	raw, nulls, warned bool
}

func (t *Tracker) newScreen(to *Table, d *Definition) *screen {
	s := &screen{table: to, row: make([]Value, len(to.Columns))}
	for i, column := range to.Columns {
		s.from = append(s.from, slices.IndexFunc(d.Columns, func(c Column) bool { return c.ID == column.From }))
		c := screenedColumn{at: i, raw: d.RawText}
		if column.As == asHash {
			c.digest = new(digest)
		} else if t.Target.Accepts != nil {
			c.accepts = t.accepts(to, i)
		}
		if s.from[i] >= 0 && (c.digest != nil || c.accepts != nil || c.raw) {
			name := d.Columns[s.from[i]].Name
			c.pattern = patternOf(d.Name) + "." + literalPattern(name)
			c.nulls = (t.NullBadValues || t.nulls.match(d.Name, name)) && !slices.Contains(to.Key, i)
			s.special = append(s.special, c)
		}
	}
	if t.Target.topics != nil {
		s.messages = newMessageScreen(t, to)
	}
	return s
}

// convert sets s.row to a row of the source, and returns nil if the target accepts its values.
func (s *screen) convert(t *Tracker, source []Value) *obstacle {
	for i, at := range s.from {
		if at >= 0 {
			s.row[i] = source[at]
		} else if s.table.Columns[i].From == softDeleteID {
			s.row[i] = live
		} else {
			s.row[i] = t.clock.value()
		}
	}
	for i := range s.special {
		c := &s.special[i]
		switch v := &s.row[c.at]; {
		case v.State != Present:
		case c.digest != nil:
			v.Text = c.digest.of(v.Text)
		case (!c.raw || utf8.Valid(v.Text)) && (c.accepts == nil || c.accepts(v.Text)):
		case !c.nulls:
			return &obstacle{cause: s.badValue(t.Job, c)}
		default:
			if !c.warned {
				c.warned = true
				t.log.Warn(describeValue(s.table, s.row, c.at) + "; such values are written as NULL")
			}
			*v = Value{}
		}
	}
	return nil
}

func (s *screen) badValue(j *Job, c *screenedColumn) string {
	text := describeValue(s.table, s.row, c.at) + ": correct the value"
	option := func(inSQL, inGo string) string {
		return "; or restart the job with " + j.option(fmt.Sprintf("'%s' = '%s'", inSQL, c.pattern), fmt.Sprintf("%s(%q)", inGo, c.pattern))
	}
	if value := s.row[c.at].Text; utf8.Valid(value) && bytes.IndexByte(value, 0) < 0 {
		text += option("text-columns", "TextColumns") + " to store the column as text"
	}
	if !slices.Contains(s.table.Key, c.at) {
		text += option("bad-values.null-columns", "NullBadValuesIn") + " to write NULL for such values"
	}
	return text
}

// admit is like convert, and also checks the row as a whole.
func (s *screen) admit(t *Tracker, source []Value) *obstacle {
	if o := s.convert(t, source); o != nil || s.messages == nil {
		return o
	}
	return s.messages.admit(s.row)
}

// obstacle is a row that blocks its table. It is not stored, so a restart tries to load the table again.
type obstacle struct {
	cause string
	// key is the row's. Another change of that row may correct it.
	key [][]byte
	// gone, if set, reports whether a setting of the target has been corrected. It is next called at probeAt.
	gone    func() bool
	probeAt time.Time
}

const (
	probeWait = 5 * time.Second
	// maxBlockedWait bounds the pause before a blocked table is loaded again, which doubles with each failure.
	maxBlockedWait = 5 * time.Minute
)

// block blocks the table because of a row, which has the columns of the target.
func (c *Captured) block(o *obstacle, of *Table, row []Value) {
	for _, i := range of.Key {
		o.key = append(o.key, bytes.Clone(row[i].Text))
	}
	if c.cause != o.cause {
		c.tracker.warnBlocked(c.Name, o.cause)
	}
	c.mute()
	c.schedule(Reload)
	c.setUrgent(false)
	c.obstacle = o
	c.cause = o.cause
	c.pace.Block(maxBlockedWait)
}

// reconsider lets a blocked table be loaded if a change may have corrected its obstacle. row is nil for a deletion.
func (c *Captured) reconsider(old, row []Value) {
	if c.obstacle == nil {
		return
	}
	if old == nil {
		old = row
	}
	same := slices.EqualFunc(c.definition.Key, c.obstacle.key, func(i int, text []byte) bool { return bytes.Equal(old[i].Text, text) })
	if same && (row == nil || c.screen.convert(c.tracker, row) == nil) {
		c.obstacle = nil
	}
}

// probeObstacles lets the tables be loaded whose targets have been corrected.
func (t *Tracker) probeObstacles(now time.Time) {
	for _, c := range t.tables {
		if o := c.obstacle; o != nil && o.gone != nil && now.After(o.probeAt) {
			o.probeAt = now.Add(probeWait)
			if o.gone() {
				c.obstacle = nil
			}
		}
	}
}
