// Package resync decides what a keyed sink does with stale rows: rows of the target that are not in the job's result
// after the job has started from empty state or from an older savepoint, or after an edit has added the sink.
//
// The first checkpoint after such a start is complete: it holds the whole result (see operator.WriterContext). The sink
// applies it and deletes the stale rows in one transaction, so the target never appears empty.
//
// Invariants:
//
//  1. Unless the user has chosen [Delete], a sink deletes stale rows only with evidence that it wrote them. The evidence
//     is the [Record], which counts the rows that the sink has inserted and not deleted. If the table has another number
//     of rows, it has another writer.
//  2. If an earlier run may have left stale rows and there is no evidence, the commit fails before it changes the table.
//  3. A job that has never written to a table leaves the existing rows alone, and warns about them.
//  4. The policy is applied at the commit, so a job that has failed continues from its checkpoint once the user has chosen.
package resync

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Policy is the user's choice for stale rows.
type Policy uint8

// The policies.
const (
	Auto   Policy = iota // delete them if the sink has evidence that it wrote them
	Delete               // the table belongs to the sink
	Keep                 // the table has other writers
)

// Option is the SQL table option that sets the policy.
const Option = "stale-rows"

// optionReader is a connector.OptionReader, whose package imports this one.
type optionReader interface {
	OneOf(name string, values ...string) string
	Fail(name, reason string, args ...any)
}

// PolicyOf parses [Option].
func PolicyOf(r optionReader, keyed bool) Policy {
	p := map[string]Policy{"delete": Delete, "keep": Keep}[r.OneOf(Option, "delete", "keep")]
	if p != Auto && !keyed {
		r.Fail(Option, "requires a primary key: add PRIMARY KEY (column) NOT ENFORCED to the column list")
	}
	return p
}

// ErrUndecided is wrapped by the error of a commit that needs the user to choose a policy.
var ErrUndecided = errors.New("stale rows")

// Target describes a sink's table.
type Target struct {
	// Package is the name of the connector's Go package.
	Package string
	Table   string
	Policy  Policy
	// SQL indicates that the sink is a SQL table, so that messages name table options instead of Go functions.
	SQL bool
}

// setting tells how the user chooses a policy.
func (t Target) setting(p Policy) string {
	value, function := "delete", "DeleteStaleRows"
	if p == Keep {
		value, function = "keep", "KeepStaleRows"
	}
	if t.SQL {
		return fmt.Sprintf("the table option '%s' = '%s'", Option, value)
	}
	return fmt.Sprintf("the sink option %s.%s()", t.Package, function)
}

// Start describes how an attempt begins. The zero value resumes from the job's own checkpoint.
type Start struct {
	Fresh     bool
	Savepoint *operator.Savepoint
	// Added, Snapshot and CanResync are those of [operator.CommitterContext].
	Added, Snapshot, CanResync bool
}

// Plan is what a sink does when an attempt begins.
type Plan struct {
	// Record replaces the stored one.
	Record Record
	// Resync indicates that the sink needs the whole result again.
	Resync bool
	// Warning is shown if the table has rows.
	Warning string
}

// Plan decides how a sink begins, given the record of its earlier runs.
func (t Target) Plan(s Start, r Record) Plan {
	r.Suspect = false
	p := Plan{Record: r}
	recompute := "To recompute the table, restart the job with --fresh, without --from, and with " + t.setting(Delete)
	complete := s.Fresh || s.Added && s.CanResync // The first checkpoint has the whole result.
	switch sp := s.Savepoint; {
	case complete && t.Policy == Delete, complete && t.Policy == Auto && s.Snapshot && r.Epoch > 0:
		p.Record.Suspect, p.Resync = true, s.Added
	case s.Fresh, s.Added:
		p.Record.Rows = 0 // The rows that remain are not part of the new result.
		if t.Policy != Keep {
			p.Warning = fmt.Sprintf("table %s already has rows, and those whose keys the job does not write remain. "+
				"To delete them, restart the job with --fresh and %s; to keep them without this warning, set %s",
				t.Table, t.setting(Delete), t.setting(Keep))
		}
	case sp != nil && r.Epoch == 0 && t.Policy != Keep:
		p.Warning = fmt.Sprintf("table %s has no record of the job that took the savepoint. If that job wrote to it afterwards, those "+
			"changes remain unless this job writes their keys again. %s", t.Table, recompute)
	case sp == nil, r.Epoch <= sp.Epoch && r.Since <= sp.Created:
	case s.CanResync:
		p.Record.Suspect, p.Resync = true, true
	case t.Policy != Keep:
		p.Warning = fmt.Sprintf("table %s has changes that the job wrote after the savepoint, and they remain unless the job writes "+
			"their keys again. %s", t.Table, recompute)
	}
	return p
}

// LooksForStaleRows reports whether the commit of a complete checkpoint must find the stale rows.
func (t Target) LooksForStaleRows(r Record) bool {
	return t.Policy == Delete || t.Policy == Auto && r.Suspect
}

// Permit returns nil if the stale rows, out of a total, may be deleted. owned is the evidence that the sink wrote all rows.
func (t Target) Permit(stale string, owned bool) error {
	if t.Policy == Delete || owned {
		return nil
	}
	return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeTargetDiverged.Wrap(
		fmt.Errorf("%w: table %s has %s that the job's new result lacks. "+
			"An earlier run of this job or another writer may have written them, so nothing was changed", ErrUndecided, t.Table, stale),
		flow.Remedy{Action: flow.SetOption, Option: t.setting(Delete)}.Suffix(" to delete them, or with %s to keep them", t.setting(Keep)))}
}

// Record is stored beside a sink's commit marker, and is updated in the same transactions; see docs/format/connector.md.
type Record struct {
	// Rows is the number of rows that the sink has inserted into the table, less those that it has deleted.
	Rows int64
	// Epoch is the last checkpoint that the sink has written, or 0.
	Epoch flow.Epoch
	// Since is when the run that wrote it started from empty state or from a savepoint. Checkpoint numbers are
	// comparable with those of a savepoint only if the savepoint is later.
	Since flow.Time
	// Suspect indicates that the table may have stale rows, which the next complete checkpoint must look for.
	Suspect bool
}

const recordFormat = "rows %d epoch %d since %d suspect %t"

func (r Record) String() string {
	return fmt.Sprintf(recordFormat, r.Rows, uint64(r.Epoch), int64(r.Since), r.Suspect)
}

// ParseRecord parses a stored record. A missing or invalid one is no evidence.
func ParseRecord(text string) (r Record, ok bool) {
	if _, err := fmt.Sscanf(text, recordFormat, &r.Rows, &r.Epoch, &r.Since, &r.Suspect); err != nil {
		return Record{}, false
	}
	return r, true
}

// recordName returns the name under which the record of a sink is stored.
func (t Target) recordName(o claim.Origin) claim.Origin {
	o.Operator += " " + t.Table
	return o
}
