package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session/host"
)

// A job script is a script that a cluster runs as one job: definitions and settings, and one INSERT, statement set or REPLICATE.

// JobScript is what can be known of a job script without access to its tables.
type JobScript struct {
	// Name, Parallelism, CheckpointInterval, State and From are the session's options, completed by the script's SET
	// statements.
	Name               string
	Parallelism        int
	CheckpointInterval time.Duration
	State, From        string
	// Variables are the names of the environment variables that table options refer to.
	Variables []string
}

// DescribeJob checks the form of a job script. It opens no table and reads no variable.
func (n *Session) DescribeJob(text string) (*JobScript, error) {
	before, job, err := splitJobScript(text)
	if err != nil {
		return nil, err
	}
	for _, s := range before {
		switch s := s.(type) {
		case *parse.Set:
			err = n.set(s, nil)
		case *parse.Reset:
			err = n.reset(s)
		}
		if err != nil {
			return nil, err
		}
	}
	return &JobScript{
		Name: cmp.Or(n.Job, job.defaultName()), Parallelism: n.Parallelism, CheckpointInterval: n.CheckpointInterval,
		State: n.State, From: n.From, Variables: Variables(text),
	}, nil // The cluster may supply a missing checkpoint location.
}

// splitJobScript returns the statements before a script's job, and the job. Definitions after the job cannot
// affect it, and are omitted.
func splitJobScript(text string) (before []parse.Statement, job jobStatement, err error) {
	all, err := parse.Parse(text)
	if err != nil {
		return nil, job, err
	}
	for _, s := range all {
		if c, ok := s.(*parse.Copy); ok && writesDirectory(c) {
			if s, err = copyTarget(c); err != nil {
				return nil, job, err
			}
		}
		_, isReset := s.(*parse.Reset)
		set, isSet := s.(*parse.Set)
		switch sets := isReset || isSet && set.Option.Key != ""; {
		case jobOf(s).exists() && job.exists() && (jobOf(s).replicate != nil || job.replicate != nil):
			return nil, job, parse.Errorf(s.At(), "", "the script has a second job, but a REPLICATE is a job of its own").
				Instead("submit each in a script of its own")
		case (jobOf(s).exists() || filledTable(s) != nil) && job.exists():
			return nil, job, parse.Errorf(s.At(), "", "the script has a second INSERT, but is submitted as one job").
				Instead("enclose the INSERTs in EXECUTE STATEMENT SET BEGIN … END, or submit each in a script of its own")
		case jobOf(s).exists():
			job = jobOf(s)
		case filledTable(s) != nil:
			before = append(before, s)
			job.inserts = insertOf(filledTable(s))
		case writtenQuery(s) != nil:
			return nil, job, parse.Errorf(s.At(), "", "a job on a cluster cannot COPY to a single file").
				Instead("end the path with a slash to write files into a directory")
		case sets && job.exists():
			return nil, job, parse.Errorf(s.At(), "", "a setting has no effect after the INSERT").Instead("move it before the INSERT")
		case !sets && !isDefinition(s):
			return nil, job, parse.Errorf(s.At(), "", "a job on a cluster returns no rows, but writes them to a table").
				Instead("use only SET, CREATE and INSERT INTO name SELECT …")
		case !job.exists():
			before = append(before, s)
		}
	}
	if !job.exists() {
		return nil, job, errors.New("the script has no INSERT INTO statement to run as a job")
	}
	return before, job, nil
}

// filledTable returns a CREATE TABLE … WITH (…) AS, or nil for other statements.
func filledTable(s parse.Statement) *parse.CreateTable {
	if t, ok := s.(*parse.CreateTable); ok && writtenQuery(t) != nil {
		return t
	}
	return nil
}

// runBeforeJob runs a statement of a job script. It only defines the table that the job fills.
func (n *Session) runBeforeJob(ctx context.Context, s parse.Statement) error {
	if t := filledTable(s); t != nil {
		t, err := n.withCatalogOptions(t)
		if err == nil {
			_, err = n.createTarget(ctx, t)
		}
		return err
	}
	return n.Run(ctx, s, nil)
}

func isDefinition(s parse.Statement) bool {
	switch s.(type) {
	case *parse.CreateTable, *parse.CreateView, *parse.CreateCatalog:
		return true
	}
	return false
}

// PrepareJob compiles a job script. o.State decides where the job's checkpoints are, whatever the script sets.
func (n *Session) PrepareJob(ctx context.Context, text string, o host.Options) (_ *Job, err error) {
	defer n.substituted.maskIn(&err)
	before, job, err := splitJobScript(text)
	if err != nil {
		return nil, err
	}
	for _, s := range before {
		if err := n.runBeforeJob(ctx, s); err != nil {
			return nil, err
		}
	}
	o.Job = cmp.Or(o.Job, flow.JobID(cmp.Or(n.Job, job.defaultName())))
	o.Interval = cmp.Or(o.Interval, n.CheckpointInterval)
	return n.prepareOwn(ctx, job, o)
}

// Variables returns the sorted names of the environment variables that a script's table options refer to, or nil if the
// script cannot be parsed.
func Variables(text string) (names []string) {
	all, _ := parse.Parse(text) // Running the script reports the error.
	for _, s := range all {
		var options []parse.Option
		switch s := s.(type) {
		case *parse.Copy:
			options = s.Options
		case *parse.CreateTable:
			options = s.Options
		case *parse.CreateCatalog:
			options = s.Options
		case *parse.Replicate:
			options = slices.Concat(s.From.Options, s.To.Options, s.Options)
		}
		for _, o := range options {
			for _, match := range variable.FindAllStringSubmatch(o.Value, -1) {
				names = append(names, match[1])
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AsJobScript returns a script whose last statement, if it is a query, is turned into an INSERT into a table. Line
// numbers do not change.
func AsJobScript(text, into string) (string, error) {
	all, err := parse.Parse(text)
	if err != nil || len(all) == 0 {
		return text, err
	}
	query, ok := all[len(all)-1].(*parse.Query)
	if !ok {
		return text, nil
	}
	for _, s := range all {
		t, ok := s.(*parse.CreateTable)
		if !ok || t.Options == nil || strings.Join(t.Name, ".") != into {
			continue
		}
		quoted := make([]string, len(t.Name))
		for i, part := range t.Name {
			quoted[i] = `"` + strings.ReplaceAll(part, `"`, `""`) + `"`
		}
		at := query.At().In(text)
		return text[:at] + "INSERT INTO " + strings.Join(quoted, ".") + " " + text[at:], nil
	}
	return "", errors.New("a job writes its rows to a table: define one with CREATE TABLE name (…) WITH (connector = …), and choose it")
}
