// Package mysql reads tables of MySQL and MariaDB, captures their changes (CDC), and writes to them, each with
// exactly-once semantics.
//
// # Reading
//
// A snapshot reader (a lane, in the code) is a connection that reads chunks of the tables. All snapshot readers see the
// tables as of the same point in time. The source then reads the server's binary log (binlog) from that point on; see
// [Changes]. A position in the binlog is a GTID set or, if the server assigns no GTIDs, a file name and an offset.
//
// MySQL cannot share a snapshot between connections. The source therefore locks the tables against writes until all
// snapshot readers have begun their transactions, which takes a few milliseconds, and reads the binlog position while
// it holds the lock. Windows between low and high watermarks in the binlog would need no lock, but the client would
// have to reproduce the server's key order for every collation. The snapshot readers and the enumerator coordinate with
// GET_LOCK, so that the tables are locked only once all readers are waiting.
//
// There is one binlogReader, which implements the log of package cdc and loads further tables in chunks. Its consumer is a changelog
// for typed rows, or a databaseLog for a replication. The first two invariants apply to the initial snapshot.
//
// Invariants:
//
//  1. The binlog is read from the position of the snapshot. No checkpoint starts before the whole snapshot has been
//     read, because the same snapshot cannot be taken again.
//  2. No change is read before the rows of the snapshot have passed through the job.
//  3. A position consists of the end of a complete transaction and the number of changes that were read after it.
//  4. Anything that the binlog omits, or records in a way that cannot be read reliably, is an error: never a missing
//     row or a wrong value. Package internal/ddl classifies the statements that may change rows without row events.
//  5. The changes of an XA transaction are emitted when it commits; see xaState.
//
// # Writing
//
// The rows of a checkpoint are written in one transaction, together with a commit marker in the table weir_epochs.
// Package connector stages the rows until then, and uses the marker to decide what remains to be written.
//
// The guide docs/guide/mysql.md lists the server requirements, the required privileges and the supported types.
//
// Readers and committers belong to the goroutines that call them. The only goroutines are those of packages connector and cdc.
package mysql

import (
	"errors"
	"fmt"
	"strings"
)

// name is that of a table. Its database is "" for that of the connection, until the server was asked.
type name struct{ database, table string }

func parseName(what, text string) (name, error) {
	database, table, qualified := strings.Cut(text, ".")
	if !qualified {
		database, table = "", text
	}
	if table == "" || qualified && database == "" || strings.Contains(table, ".") {
		return name{}, fmt.Errorf(`%s is %q; it must be "table" or "database.table"`, what, text)
	}
	return name{database, table}, nil
}

func (n name) String() string {
	if n.database == "" {
		return quoted(n.table)
	}
	return quoted(n.database) + "." + quoted(n.table)
}

// quoted is a name as SQL wants it.
func quoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func quotedAll(names []string) string {
	all := make([]string, len(names))
	for i, n := range names {
		all[i] = quoted(n)
	}
	return strings.Join(all, ", ")
}

// appendText appends a text as SQL wants it; see [server.connect] for the mode that it holds in.
func appendText(dst, text []byte) []byte {
	dst = append(dst, '\'')
	for _, b := range text {
		switch b {
		case 0:
			dst = append(dst, '\\', '0')
		case '\'', '\\':
			dst = append(dst, '\\', b)
		default:
			dst = append(dst, b)
		}
	}
	return append(dst, '\'')
}

func textOf(text string) string { return string(appendText(nil, []byte(text))) }

var errShort = errors.New("the data from the server is truncated")
