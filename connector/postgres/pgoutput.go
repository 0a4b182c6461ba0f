package postgres

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/flow"
)

// pgoutput parses the messages of that plugin (PostgreSQL's docs, "Logical Replication Message Formats"). It does no I/O.
type pgoutput struct {
	consumer consumer
	guard    *guard
	at       place
	open     bool // in a transaction
	// current is the last transaction that has begun, and time its commit time.
	current transaction
	time    flow.Time
	of      map[uint32]*relation
	// old and new are the tuples of the current change. Either may be empty.
	old, new []value
}

// consumer converts the messages for an adapter of package cdc.
type consumer interface {
	begin()
	commit()
	describeType(oid uint32, schema, name string)
	// describe receives a Relation message, and the previous one for that relation or nil.
	describe(r, before *relation) error
	// change receives an insertion ('I'), an update ('U') or a deletion ('D'). form is that of the first tuple: the whole old row
	// ('O'), its key ('K'), or the new row ('N').
	change(r *relation, what, form byte) error
	truncate(r *relation) error
	// empty reports whether no records wait to be handed over.
	empty() bool
}

// relation is a table or a partition as the WAL describes it from some point on.
type relation struct {
	oid    uint32
	title  string // the quoted name at this point of the WAL
	logged []loggedColumn
	names  []string
	key    []bool

	typedRelation
	replicatedRelation
}

// loggedColumn is a column in a Relation message.
type loggedColumn struct {
	name     string
	typ      uint32
	modifier int32
}

// value is one of a tuple. Its kind is 'n' for NULL, 'u' for a value that was not sent, 't' for text and 'b' for the binary format.
type value struct {
	kind byte
	data []byte
}

// transaction is what a Begin message contains. commit is the LSN at which the commit record starts.
type transaction struct {
	xid    uint32
	commit pglogrepl.LSN
}

func parseBegin(message []byte) (_ transaction, ok bool) {
	if len(message) < 21 || message[0] != 'B' {
		return transaction{}, false
	}
	return transaction{binary.BigEndian.Uint32(message[17:]), pglogrepl.LSN(binary.BigEndian.Uint64(message[1:]))}, true
}

// message passes a message to the consumer, unless it is malformed.
func (p *pgoutput) message(b []byte) error {
	m := messageReader{rest: b}
	switch what := m.uint8(); what {
	case 'B':
		if p.current, p.open = parseBegin(b); !p.open {
			return errShort
		}
		p.guard.commit = p.current.commit
		p.time = flow.Time(int64(binary.BigEndian.Uint64(b[9:])) + y2k)
		p.consumer.begin()
	case 'C':
		if len(b) < 26 {
			return errShort
		}
		p.consumer.commit()
		p.open = false
		p.at.LSN = binary.BigEndian.Uint64(b[10:])
	case 'Y':
		oid := m.uint32()
		schema := m.string()
		name := m.string()
		if m.err == nil {
			p.consumer.describeType(oid, schema, name)
		}
	case 'R':
		return p.parseRelation(&m)
	case 'I', 'U', 'D':
		return p.parseChange(what, &m)
	case 'T':
		return p.parseTruncate(&m)
	}
	return m.err
}

// parseRelation parses a Relation message, which precedes the first change of a table, and the first after it was altered.
func (p *pgoutput) parseRelation(m *messageReader) error {
	r := &relation{oid: m.uint32(), title: quoted(pgx.Identifier{m.string(), m.string()})}
	m.uint8() // the replica identity
	for n := m.uint16(); n > 0 && m.err == nil; n-- {
		r.key = append(r.key, m.uint8()&1 != 0)
		c := loggedColumn{name: m.string(), typ: m.uint32(), modifier: int32(m.uint32())}
		r.logged = append(r.logged, c)
		r.names = append(r.names, c.name)
	}
	if m.err != nil {
		return m.err
	}
	before := p.of[r.oid]
	p.of[r.oid] = r
	p.guard.described = r
	return p.consumer.describe(r, before)
}

func (p *pgoutput) parseChange(what byte, m *messageReader) error {
	oid := m.uint32()
	r := p.of[oid]
	if r == nil {
		return cmp.Or(m.err, fmt.Errorf("the replication stream has a change of relation %d, but has not described that relation", oid))
	}
	form := m.uint8()
	next := form
	p.old = p.old[:0]
	p.new = p.new[:0]
	if what == 'D' || what == 'U' && form != 'N' {
		p.old = m.tuple(p.old, len(r.logged))
		if what == 'U' {
			next = m.uint8()
		}
	}
	if (next == 'N') == (what == 'D') {
		m.fail(fmt.Errorf("a change has a tuple of the unexpected kind %q", next))
	} else if what != 'D' {
		p.new = m.tuple(p.new, len(r.logged))
	}
	if m.err != nil {
		return m.err
	}
	err := p.consumer.change(r, what, form)
	p.guard.described = nil
	return err
}

func (p *pgoutput) parseTruncate(m *messageReader) (err error) {
	n := m.uint32()
	m.uint8() // the options
	if m.err != nil || uint64(len(m.rest)) < 4*uint64(n) {
		return errShort
	}
	p.guard.described = nil
	for ; n > 0 && err == nil; n-- {
		if r := p.of[m.uint32()]; r != nil {
			err = p.consumer.truncate(r)
		}
	}
	return err
}

var errShort = errors.New("a replication message is truncated")

// messageReader reads the fields of a message. After its first error, they are zero.
type messageReader struct {
	rest []byte
	err  error
}

func (m *messageReader) fail(err error) {
	if m.err == nil {
		m.err = err
	}
	m.rest = nil
}

// zeros stands in for a field that a message lacks.
var zeros [4]byte

func (m *messageReader) take(n int) []byte {
	if uint(n) > uint(len(m.rest)) {
		m.fail(errShort)
		return zeros[:]
	}
	b := m.rest[:n:n]
	m.rest = m.rest[n:]
	return b
}

func (m *messageReader) uint8() byte    { return m.take(1)[0] }
func (m *messageReader) uint16() uint16 { return binary.BigEndian.Uint16(m.take(2)) }
func (m *messageReader) uint32() uint32 { return binary.BigEndian.Uint32(m.take(4)) }

func (m *messageReader) string() string {
	text, rest, ok := bytes.Cut(m.rest, []byte{0})
	if !ok {
		m.fail(errShort)
		return ""
	}
	m.rest = rest
	return string(text)
}

// tuple appends the values of a row with some number of columns.
func (m *messageReader) tuple(into []value, columns int) []value {
	if n := int(m.uint16()); n != columns {
		m.fail(fmt.Errorf("a tuple in the replication stream has %d values, but its relation has %d columns", n, columns))
	}
	for range columns {
		v := value{kind: m.uint8()}
		switch v.kind {
		case 'n', 'u':
		case 't', 'b':
			v.data = m.take(int(m.uint32()))
		default:
			m.fail(fmt.Errorf("a tuple in the replication stream has a value of the unknown kind %q", v.kind))
			return into
		}
		into = append(into, v)
	}
	return into
}
