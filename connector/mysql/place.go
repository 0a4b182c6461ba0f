package mysql

import (
	"cmp"
	"fmt"
	"strconv"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/google/uuid"

	"github.com/weirflow/weir/table"
)

// place is how far the log was read. The server writes a transaction when it is committed, whole, and one after the other.
type place struct {
	// GTID are the ids of all transactions that were read whole: MySQL's set of them, or MariaDB's last one of each domain.
	GTID string `msgpack:"gtid,omitempty"`
	// File and Offset are the end of the last one, on servers without such ids.
	File   string `msgpack:"file,omitempty"`
	Offset uint64 `msgpack:"offset,omitempty"`
	// Read is how many changes were read behind that.
	Read int64 `msgpack:"read,omitempty"`
	// Behind says that nothing was read yet, and that the snapshot's rows may still be on their way through the job.
	Behind bool `msgpack:"behind,omitempty"`
	// Server is whose log it is: MariaDB's and MySQL's ids differ, and files are one server's.
	Server string `msgpack:"server"`
	// Time is a time by the server's clock, in seconds since 1970, at which the binlog file of the position existed. It
	// is 0 if it is unknown.
	Time int64 `msgpack:"time,omitempty"`
	// Schema holds the definitions of the captured tables at the position, as JSON.
	Schema string `msgpack:"schema,omitempty"`
	// Prepared lists the XA transactions that changed a captured table and are undecided at the position.
	Prepared []preparedXA `msgpack:"prepared,omitempty"`
	// Loads belongs to package cdc.
	Loads string `msgpack:"loads,omitempty"`
}

func (p place) String() string {
	if p.File != "" {
		return fmt.Sprintf("%s:%d", p.File, p.Offset)
	}
	return strconv.Quote(p.GTID)
}

// version is the place as what a snapshot has read; placeOf is the way back.
func (p place) version() table.Version {
	return table.Version{ID: p.Server, After: table.Position{"gtid": p.GTID, "file": p.File, "offset": strconv.FormatUint(p.Offset, 10),
		"time": strconv.FormatInt(p.Time, 10), "schema": p.Schema}}
}

func placeOf(v table.Version) (place, error) {
	p := place{GTID: v.After["gtid"], File: v.After["file"], Schema: v.After["schema"], Server: v.ID, Behind: true}
	var err error
	if p.Offset, err = strconv.ParseUint(cmp.Or(v.After["offset"], "0"), 10, 64); err == nil {
		p.Time, err = strconv.ParseInt(cmp.Or(v.After["time"], "0"), 10, 64)
	}
	return p, err
}

// reached is a place that moves on. It holds back the newest of MySQL's ids, which mostly follow each other.
type reached struct {
	place
	domains *gomysql.MariadbGTIDSet // MariaDB's
	set     *gomysql.MysqlGTIDSet   // MySQL's
	run     struct {
		of       uuid.UUID
		tag      gomysql.Tag
		from, to int64 // to is behind the last one
	}
	next replication.Event // the id of the transaction in hand
}

func newReached(from place, mariadb bool) (reached, error) {
	r := reached{place: from}
	if from.File != "" {
		return r, nil
	}
	flavour := gomysql.MySQLFlavor
	if mariadb {
		flavour = gomysql.MariaDBFlavor
	}
	set, err := gomysql.ParseGTIDSet(flavour, from.GTID)
	if err != nil {
		return r, fmt.Errorf("the position %q cannot be parsed: %w", from.GTID, err)
	}
	r.domains, _ = set.(*gomysql.MariadbGTIDSet)
	r.set, _ = set.(*gomysql.MysqlGTIDSet)
	return r, nil
}

// through notes that the transaction in hand was read whole. end is where it ends in its file.
func (r *reached) through(end uint64) error {
	next := r.next
	r.next = nil
	if r.File != "" {
		if end <= r.Offset { // an event says the end in 32 bits, and a file may be longer: what is behind the old place is counted on
			return nil
		}
		r.Offset = end
		r.Read = 0
		return nil
	}
	r.Read = 0
	switch e := next.(type) {
	case *replication.MariadbGTIDEvent:
		if r.domains != nil {
			id := e.GTID
			r.domains.Sets[id.DomainID] = &id
		}
	case *replication.GTIDEvent:
		return r.add(e)
	case *replication.GtidTaggedLogEvent:
		return r.add(&e.GTIDEvent)
	}
	return nil
}

func (r *reached) add(e *replication.GTIDEvent) error {
	of, err := uuid.FromBytes(e.SID)
	if err != nil || r.set == nil || e.GNO == 0 { // without an id
		return err
	}
	if r.run.of != of || r.run.tag != e.Tag || r.run.to != e.GNO {
		r.flush()
		r.run.of = of
		r.run.tag = e.Tag
		r.run.from = e.GNO
	}
	r.run.to = e.GNO + 1
	return nil
}

func (r *reached) flush() {
	if r.run.to > r.run.from {
		tags := (*r.set)[r.run.of]
		if tags == nil {
			tags = map[gomysql.Tag]gomysql.IntervalSlice{}
			(*r.set)[r.run.of] = tags
		}
		tags[r.run.tag] = append(tags[r.run.tag], gomysql.Interval{Start: r.run.from, Stop: r.run.to}).Normalize() //nolint:misspell // the library's name
	}
	r.run.from = r.run.to
}

// now is the place as it is kept.
func (r *reached) now() place {
	if r.File == "" {
		if r.domains != nil {
			r.GTID = r.domains.String()
		} else {
			r.flush()
			r.GTID = r.set.String()
		}
	}
	return r.place
}
