package postgres

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"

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
	typeMessage(b []byte)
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

var errShort = errors.New("a replication message is truncated")

func (p *pgoutput) message(b []byte) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			if _, ok := cause.(runtime.Error); !ok {
				panic(cause) // It is not caused by the message, so the task reports it.
			}
			err = errShort
		}
	}()
	switch b[0] {
	case 'B':
		if p.current, p.open = parseBegin(b); !p.open {
			return errShort
		}
		p.guard.commit = p.current.commit
		p.time = flow.Time(int64(binary.BigEndian.Uint64(b[9:])) + y2k)
		p.consumer.begin()
	case 'C':
		p.consumer.commit()
		p.open = false
		p.at.LSN = binary.BigEndian.Uint64(b[10:])
	case 'Y':
		p.consumer.typeMessage(b[1:])
	case 'R':
		r := parseRelation(b[1:])
		before := p.of[r.oid]
		p.of[r.oid] = r
		p.guard.described = r
		return p.consumer.describe(r, before)
	case 'I', 'U', 'D':
		return p.parseChange(b[0], binary.BigEndian.Uint32(b[1:]), b[5:])
	case 'T':
		p.guard.described = nil
		for ids := b[6:]; len(ids) > 0 && err == nil; ids = ids[4:] {
			if r := p.of[binary.BigEndian.Uint32(ids)]; r != nil {
				err = p.consumer.truncate(r)
			}
		}
	}
	return err
}

func zeroEnded(b []byte) (string, []byte) {
	n := bytes.IndexByte(b, 0)
	return string(b[:n]), b[n+1:]
}

// parseRelation parses a Relation message, which precedes the first change of a table, and the first after it was altered.
func parseRelation(b []byte) *relation {
	r := &relation{oid: binary.BigEndian.Uint32(b)}
	schema, b := zeroEnded(b[4:])
	name, b := zeroEnded(b)
	r.title = quoted(pgx.Identifier{schema, name})
	r.logged = make([]loggedColumn, binary.BigEndian.Uint16(b[1:]))
	b = b[3:]
	for i := range r.logged {
		c := &r.logged[i]
		r.key = append(r.key, b[0]&1 != 0)
		c.name, b = zeroEnded(b[1:])
		c.typ = binary.BigEndian.Uint32(b)
		c.modifier = int32(binary.BigEndian.Uint32(b[4:]))
		r.names = append(r.names, c.name)
		b = b[8:]
	}
	return r
}

func (p *pgoutput) parseChange(what byte, oid uint32, b []byte) (err error) {
	r := p.of[oid]
	if r == nil {
		return fmt.Errorf("the replication stream has a change of relation %d, but has not described that relation", oid)
	}
	form := b[0]
	p.old = p.old[:0]
	p.new = p.new[:0]
	if what != 'I' && form != 'N' {
		if p.old, b, err = tuple(p.old, b[1:]); err != nil {
			return err
		}
	}
	if what != 'D' {
		if b[0] != 'N' {
			return fmt.Errorf("a change has a tuple of the unknown kind %q", b[0])
		}
		if p.new, _, err = tuple(p.new, b[1:]); err != nil {
			return err
		}
	}
	err = p.consumer.change(r, what, form)
	p.guard.described = nil
	return err
}

func tuple(into []value, b []byte) ([]value, []byte, error) {
	n := int(binary.BigEndian.Uint16(b))
	b = b[2:]
	for range n {
		v := value{kind: b[0]}
		b = b[1:]
		switch v.kind {
		case 'n', 'u':
		case 't', 'b':
			size := int(binary.BigEndian.Uint32(b))
			v.data, b = b[4:4+size:4+size], b[4+size:]
		default:
			return nil, nil, fmt.Errorf("a tuple in the replication stream has a value of the unknown kind %q", v.kind)
		}
		into = append(into, v)
	}
	return into, b, nil
}
