package database

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/parse"
)

// ofTask returns an error as the engine reports it.
func ofTask(err error) error {
	f := &flow.Failure{Task: flow.TaskID{Chain: "c"}, Operator: "op", Domain: flow.DomainUser, Cause: flow.During("committing checkpoint 7", err)}
	return flow.FailureOf(fmt.Errorf("running: %w", f.WithContext("", "; at record 1 of this subtask's input: {Row:1}")))
}

func TestRemediesBecomeHints(t *testing.T) {
	sink := wording{startFresh: "run REFRESH SINK s", setOption: "run ALTER SINK s SET (…) with ", ownTarget: true}
	for remedy, want := range map[flow.Remedy]string{
		{Before: "repair it, and ", Action: flow.StartFresh, After: " to read it"}: "repair it, and run REFRESH SINK s to read it",
		{Action: flow.StartFreshWithoutSavepoint}:                                  "run REFRESH SINK s",
		{Action: flow.StartFresh, Option: "x"}:                                     "run ALTER SINK s SET (…) with x, and run REFRESH SINK s",
		{Action: flow.SetOption, Option: "x"}:                                      "run ALTER SINK s SET (…) with x",
		{Before: "grant it", Action: flow.Restart, After: ", which resumes"}:       "grant it",
		{Action: flow.SkipCheckpoint, After: "set the marker"}:                     "",
		{Action: flow.RaiseMemory}:                                                 "increase the memory of the SQL server",
		{Action: flow.AddPrimaryKey}:                                               "set the option 'primary-key' = 'column, …'",
		{Before: "only prose"}:                                                     "only prose",
	} {
		e := sink.reword(jobError(ofTask(flow.Advise(errors.New("it failed"), remedy))))
		if e.Code != dataError || e.Message != "running: it failed" || e.Hint != want {
			t.Errorf("%#v: got %#v, want the hint %q", remedy, e, want)
		}
	}
}

func TestCodesBecomeSQLStates(t *testing.T) {
	full := &fs.PathError{Op: "write", Path: "f", Err: syscall.ENOSPC}
	for _, c := range []struct {
		err       error
		state     string
		temporary bool
	}{
		{ofTask(full), "53100", true},
		{parse.Errorf(parse.Place{}, "", "%v", full), "53100", true},
		{&flow.Failure{Message: "from another process", Explanation: &flow.Explanation{Code: flow.CodeDiskFull}}, "53100", true},
		{flow.FailureOf(&mempool.ExhaustedError{}), "53200", false},
		{ofTask(flow.Code("of_a_later_release").Wrap(errors.New("it failed"))), dataError, false},
	} {
		if e := jobError(c.err); e.Code != c.state || isTemporary(c.err) != c.temporary {
			t.Errorf("%v: got SQLSTATE %s, temporary %v", c.err, e.Code, isTemporary(c.err))
		}
	}
}

func TestTextOfUsersChangesNothing(t *testing.T) {
	c := newTestServer(t).connect()
	for _, text := range []string{"--fresh", "restart the job with --fresh", "no space left on device", "increase --memory",
		"discovering splits: x", ", and restart the job", "has type numeric, which", "and does not fit into numeric"} {
		err := ofTask(fmt.Errorf("table %s is gone", text))
		e := wording{startFresh: "run REFRESH SINK s"}.reword(jobError(err))
		if e.Code != dataError || e.Message != "running: table "+text+" is gone" || e.Hint != "" || isTemporary(err) {
			t.Errorf("%q: got %#v, temporary %v", text, e, isTemporary(err))
		}
		c.fails(fmt.Sprintf("SELECT '%s'::numeric", text), "22P02", text)
		c.fails(fmt.Sprintf("SELECT * FROM %q", text), "42P01", text)
	}
}
