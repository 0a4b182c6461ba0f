package postgres

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// operation is a class of operations that can change rows without logical replication reporting it.
type operation uint8

const (
	truncation operation = iota // removes rows; see [SkipTruncate]
	alteration                  // may change or add rows; see [SkipAlter]
	omission                    // may also remove rows or change their keys; see [SkipAlter]
)

// policy decides whether an operation stops the job.
type policy struct {
	skipTruncate, skipAlter bool
	sql                     bool   // remedies are table options, and not Go names
	publication             string // quoted
	warn                    func(text string)
	// resync, if set, handles every operation by reading the table again.
	resync func(o operation, cause string)
}

func (p *policy) skips(o operation) bool {
	return o == truncation && p.skipTruncate || o != truncation && p.skipAlter
}

// diverged returns the error for an operation after which the job's rows may differ from the table's. If the user has
// chosen to skip such operations, it logs a warning and returns nil.
func (p *policy) diverged(o operation, format string, args ...any) error {
	cause := fmt.Sprintf(format, args...)
	option := [...]string{"postgres.SkipTruncate", "postgres.SkipAlter"}[min(o, alteration)]
	if p.resync != nil {
		p.resync(o, cause)
		return nil
	}
	if p.sql {
		option = [...]string{"'skip-truncate' = 'true'", "'skip-alter' = 'true'"}[min(o, alteration)]
	}
	if p.skips(o) {
		p.warn(fmt.Sprintf("%s; the job continues because of %s", cause, option))
		return nil
	}
	var condition string
	if o != truncation {
		condition = ", which is safe only if no captured value has changed"
	}
	if o != truncation && p.sql { // Inferred columns change with the table, which is an edit of the job.
		condition += " and CREATE TABLE declares the columns with their previous types"
	}
	return flow.CodeSourceChanged.Wrap(userFailure("%s", cause),
		dbrow.Resnapshot.Suffix(", or set %s to continue with the rows that the job has%s", option, condition))
}

// checkStorage returns an error if the WAL cannot contain the changes of all rows that a query of the table returns.
func (t *tableState) checkStorage() error {
	if t.Child != "" {
		return userFailure("table %s has the inheritance child %s, whose rows change data capture cannot include: "+
			"run ALTER TABLE %[2]s NO INHERIT %[1]s, or capture only the children, each as a table of its own", t.Name, t.Child)
	}
	for _, p := range t.Partitions {
		switch {
		case p.Kind != "r":
			return userFailure("%s is a foreign table, whose changes are not in the WAL: run ALTER TABLE %s DETACH PARTITION %s",
				t.describe(p.OID, p.Name), t.Name, p.Name)
		case p.Unlogged:
			return flow.CodeSourceChanged.Wrap(userFailure("%s is unlogged, so its changes are not in the WAL", t.describe(p.OID,
				p.Name)),
				dbrow.Resnapshot.Prefix("run ALTER TABLE %s SET LOGGED, and ", p.Name))
		}
	}
	return nil
}

// describe names the table, or one of its partitions, in a message.
func (t *tableState) describe(oid uint32, name string) string {
	if oid == t.OID {
		return "table " + t.Name
	}
	return fmt.Sprintf("partition %s of table %s", name, t.Name)
}

// insufficientIdentities returns the names of the table and of those partitions whose replica identity is missing, or
// narrower than the job needs. PostgreSQL logs old rows by the identity of each partition, and ALTER TABLE does not
// pass that setting on to partitions. With whole, the job needs whole old rows.
func (t *tableState) insufficientIdentities(whole bool) (names []string) {
	usable := t.Full || len(t.Identity) > 0 && !whole
	if !usable {
		names = append(names, t.Name)
	}
	for _, p := range t.Partitions {
		lacks := func(column string) bool { return !slices.Contains(p.Identity, column) }
		if p.OID != t.OID && !p.Full && (t.Full || !usable || slices.ContainsFunc(t.Identity, lacks)) {
			names = append(names, p.Name)
		}
	}
	return names
}

// checkIdentity returns an error unless the WAL identifies the updated and deleted rows of all partitions. It must pass
// before the table is published, because PostgreSQL rejects UPDATE and DELETE on a published table without an identity.
func (t *tableState) checkIdentity(whole bool) error {
	if i := slices.IndexFunc(t.Columns, func(c columnState) bool { return c.Virtual }); i >= 0 && (t.Full || whole) {
		return userFailure("table %s has the virtual generated column %q, so PostgreSQL would reject its updates if it were published "+
			"with REPLICA IDENTITY FULL: replace the column with a stored one", t.Name, t.Columns[i].Name)
	}
	names := t.insufficientIdentities(whole)
	if len(names) == 0 {
		return nil
	}
	cause := "has partitions whose replica identity is narrower than its own, so the WAL would omit old values"
	switch {
	case names[0] != t.Name:
	case whole:
		cause = "does not log the whole old row of an update or a deletion, which SQL needs to retract it"
	case t.Deferrable:
		cause = "has a deferrable primary key, which PostgreSQL does not use to identify updated or deleted rows in the WAL"
	case t.Key.Constraint == 0:
		cause = "has no primary key, so the WAL does not identify updated or deleted rows"
	default:
		cause = "has no replica identity, so the WAL does not identify updated or deleted rows"
	}
	remedy := setFullIdentity(names)
	if whole && t.Key.Constraint != 0 && len(t.insufficientIdentities(false)) == 0 {
		remedy += "; or declare its primary key, and add the table option 'changelog-mode' = 'upsert'"
	}
	return userFailure("table %s %s: run %s", t.Name, cause, remedy)
}

// setFullIdentity returns the statements that set REPLICA IDENTITY FULL on tables.
func setFullIdentity(names []string) string {
	const shown = 8
	var statements []string
	for _, name := range names[:min(len(names), shown)] {
		statements = append(statements, "ALTER TABLE "+name+" REPLICA IDENTITY FULL")
	}
	text := strings.Join(statements, "; ")
	if len(names) > shown {
		text += fmt.Sprintf("; and the same for %d more partitions (see pg_partition_tree)", len(names)-shown)
	}
	return text
}
