package replica

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
)

// option returns the name of an option in the user's interface.
func (j *Job) option(inSQL, inGo string) string {
	if j.SQL {
		return inSQL
	}
	return "replicate." + inGo
}

// Exclusion returns the advice to leave a table out.
func (j *Job) Exclusion(n Name) string {
	return "exclude the table with " + j.option("EXCEPT '"+patternOf(n)+"'", fmt.Sprintf("Except(%q)", patternOf(n)))
}

// Reloading returns the advice to load a table again.
func (j *Job) Reloading(n Name) string {
	return "restart the job with " + j.option("WITH ('resync' = '"+patternOf(n)+"')", fmt.Sprintf("Resync(%q)", patternOf(n))) +
		" to load the table again"
}

// foreign returns the error for a table of the target that has rows which this job has not written.
func (j *Job) foreign(t *Table) error {
	return failure("the target already has the table %s, with rows that this job has not written: drop or empty it, choose other names "+
		"with %s, or set %s to replace its rows", t.Target, j.option("'table-name'", "TableName"),
		j.option("'stale-rows' = 'delete'", "DeleteStaleRows"))
}

func failure(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf(format, args...)}
}

// rejection is an error that needs no further advice. It stops the job, unless its table is already blocked.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

func reject(format string, args ...any) error { return rejection{failure(format, args...)} }

// missing returns the error for a table of the target that has disappeared.
func missing(n Name) error { return failure("the target no longer has the table %s", n) }

// explain adds the table and the remedies to an error of the target, which may be nil.
func (j *Job) explain(t *Table, err error) error {
	if _, complete := errors.AsType[rejection](err); complete || err == nil {
		return err
	}
	if flow.FailureOf(err).Retryable {
		return fmt.Errorf("writing table %s: %w", t.Target, err)
	}
	return fmt.Errorf("writing table %s: %w. Correct the target and restart the job; or %s; or %s",
		t.Target, err, j.Reloading(t.Source), j.Exclusion(t.Source))
}
