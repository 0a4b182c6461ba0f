package replica

import (
	"errors"
	"fmt"
	"slices"
)

// ErrIncompatible is wrapped by the error of an [Encoder] whose schema a registry rejects.
var ErrIncompatible = errors.New("the schema registry rejects the new schema")

const (
	// smallMessage is a size for which the limit of a topic is not looked up.
	smallMessage = 32 << 10
	// escapedBytes is the most that a format makes of one byte of text, and columnBytes what it adds to a column.
	escapedBytes, columnBytes = 8, 32
	// headerBytes bounds the size of the [WriterHeader].
	headerBytes = 32
)

// messageScreen finds the rows that a topic would reject. It leaves all other failures, such as an outage, to the sink.
type messageScreen struct {
	tracker *Tracker
	table   *Table
	encoder Encoder // nil before the first row
	// overhead bounds the size of a message without its values. limit is that of the topic, or 0 if it is not known.
	overhead, limit int
}

func newMessageScreen(t *Tracker, of *Table) *messageScreen {
	s := &messageScreen{tracker: t, table: of}
	for _, c := range of.Columns {
		s.overhead += 2 * (len(c.Name) + columnBytes)
	}
	return s
}

func (s *messageScreen) admit(row []Value) *obstacle {
	if s.encoder == nil {
		key := make([]Value, len(row))
		for _, i := range s.table.Key {
			key[i] = Value{Present, slices.Clone(row[i].Text)}
		}
		if err := s.register(key); errors.Is(err, ErrIncompatible) {
			return &obstacle{gone: func() bool { return s.register(key) == nil },
				cause: fmt.Sprintf("%v: once the consumers are ready for it, set the compatibility of the subjects of %s to NONE", err, s.table.Target)}
		}
	}
	most := s.overhead
	for i := range row {
		most += escapedBytes * len(row[i].Text)
	}
	if most <= max(s.limit, smallMessage) || s.encoder == nil || s.limit == 0 && s.fits(most) {
		return nil
	}
	size, _ := s.encode(s.table, row) // The sink reports the error.
	if size <= s.limit || s.fits(size) {
		return nil
	}
	return &obstacle{gone: func() bool { return s.fits(size) },
		cause: fmt.Sprintf("a message has %d bytes%s, but %s accepts only %d: raise its max.message.bytes, shorten the row, or exclude a column with %s",
			size, describeRow(s.table, row), s.table.Target, s.limit, s.tracker.option("'exclude-columns'", "ExcludeColumns"))}
}

// encode returns the size of a row's message.
func (s *messageScreen) encode(t *Table, row []Value) (int, error) {
	c, err := newConverter(s.tracker.Job, nil).chunk(t, [][]Value{row})
	if err != nil {
		return 0, err
	}
	m, err := s.encoder.Encode(c, 0)
	return len(m.Key) + len(m.Value), err
}

// fits looks the limit up, and compares a size with it.
func (s *messageScreen) fits(size int) bool {
	s.limit = s.tracker.Target.topics.Limit(s.tracker.page, s.table.Target.String()) - headerBytes
	return size <= s.limit
}

// register opens the encoder, and registers its schemas. A replaced column is dropped in one version of the schema, and added
// in the next. Such columns are the last of a table.
func (s *messageScreen) register(key []Value) error {
	err := s.open(s.table, key)
	fewer := *s.table
	for last := len(fewer.Columns) - 1; errors.Is(err, ErrIncompatible) && last > 0 && !slices.Contains(fewer.Key, last); last-- {
		fewer.Columns = fewer.Columns[:last]
		if s.open(&fewer, key) == nil {
			return s.open(s.table, key)
		}
	}
	return err
}

// open encodes a row with only a key, because an encoder registers its schemas when it first needs them.
func (s *messageScreen) open(t *Table, key []Value) (err error) {
	s.encoder, err = s.tracker.Target.topics.encoderOf(t)
	if err == nil {
		_, err = s.encode(t, key)
	}
	return err
}
