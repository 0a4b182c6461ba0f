package mysql

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
)

// This file verifies that a server's binlog continues the one that a position refers to. The server itself rejects a
// position that it has purged, or that is ahead of its own transactions. It does not notice that it is a different
// server, or that its binlog was reset and has since assigned the same GTIDs or offsets to other transactions.

// covers reports whether the position includes all transactions of another position.
func (r *reached) covers(other place) bool {
	if r.File != "" { // File names end in a number that may grow longer.
		return len(r.File) > len(other.File) || len(r.File) == len(other.File) && r.File > other.File ||
			r.File == other.File && r.Offset >= other.Offset
	}
	o, err := newReached(place{GTID: other.GTID}, r.domains != nil)
	if err != nil {
		return false
	}
	if r.domains != nil {
		return r.domains.Contain(o.domains)
	}
	r.flush()
	return r.set.Contain(o.set)
}

// switchServer verifies that a server other than the position's has all the transactions that the job has read, as a
// promoted replica does, and returns the position on that server.
func (s *source) switchServer(ctx context.Context, c *session, from place) (place, error) {
	if from.Server == s.about.server {
		return from, nil
	}
	at, err := c.position(ctx, &s.about)
	if err != nil {
		return from, err
	}
	server, err := newReached(at, s.about.mariadb)
	if err != nil {
		return from, err
	}
	if from.GTID == "" || !server.covers(from) {
		return from, gapped(fmt.Sprintf("the job has read the binlog of %s up to %v, but this server is %s and has only %v. "+
			"If it is a replica that is catching up, wait and start the job again; otherwise it has other data", from.Server, from, at.Server, at))
	}
	from.Server = s.about.server
	from.Time = 0
	return from, nil
}

// binlogFile is the file that a decoder is reading.
type binlogFile struct {
	name    string
	created int64 // in seconds since 1970
	// unverified is true from the format description until the list of the GTIDs that precede the file.
	unverified bool
}

const binlogReset = "the server's binlog was reset (RESET MASTER or RESET BINARY LOGS AND GTIDS), or the server was restored from a backup"

// beginFile checks a binlog file by its creation time. A file that is newer than the position cannot contain any
// transaction of the position, unless the binlog was reset.
func (d *decoder) beginFile(created int64) error {
	d.file.created = created
	if d.Time != 0 && created > d.Time {
		if strings.HasSuffix(d.file.name, ".000001") || d.File != "" && d.Offset > uint64(len(replication.BinLogFileHeader)) {
			return d.gap(binlogReset)
		}
		if d.file.unverified = d.File == ""; d.file.unverified {
			return nil
		}
	}
	d.Time = max(d.Time, created)
	return nil
}

// verifyFile checks that the position's transactions from this server precede a file that is newer than the position.
func (d *decoder) verifyFile(event []byte) error {
	if !d.file.unverified {
		return nil
	}
	parsed, err := d.parse(event)
	if err != nil {
		return err
	}
	precede := true
	switch e := parsed.(type) {
	case *replication.MariadbGTIDListEvent:
		precede = d.domains == nil || domainsPrecede(d.domains, d.about.settings["server_id"], e.GTIDs)
	case *replication.PreviousGTIDsEvent:
		d.flush()
		if d.set != nil {
			precede, err = setPrecedes(d.set, d.about.settings["server_uuid"], e.GTIDSets, d.purged)
		}
	}
	if err == nil && !precede {
		err = d.gap(binlogReset)
	}
	d.file.unverified = false
	d.Time = d.file.created
	return err
}

// domainsPrecede reports whether the GTIDs that a MariaDB server assigned in a position are among those before a file.
func domainsPrecede(position *gomysql.MariadbGTIDSet, serverID string, before []gomysql.MariadbGTID) bool {
	for _, id := range position.Sets {
		// FLUSH BINARY LOGS can delete an obsolete domain from the list.
		deleted := len(before) > 0 && !slices.ContainsFunc(before, func(b gomysql.MariadbGTID) bool { return b.DomainID == id.DomainID })
		if strconv.FormatUint(uint64(id.ServerID), 10) == serverID && !deleted &&
			!slices.ContainsFunc(before, func(b gomysql.MariadbGTID) bool { return b.Contain(id) }) {
			return false
		}
	}
	return true
}

// setPrecedes reports whether the GTIDs that a MySQL server assigned in a position are in the union of some GTID sets.
func setPrecedes(position *gomysql.MysqlGTIDSet, serverUUID string, sets ...string) (bool, error) {
	before, own := gomysql.NewMysqlGTIDSet(), gomysql.NewMysqlGTIDSet()
	for _, set := range sets {
		if err := before.Update(set); err != nil {
			return false, err
		}
	}
	for id, intervals := range *position {
		if id.String() == serverUUID {
			own[id] = intervals
		}
	}
	return before.Contain(&own), nil
}
