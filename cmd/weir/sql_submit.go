package main

import (
	"context"
	"fmt"
	"maps"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/node/sqljob"
	"github.com/weirflow/weir/sql/session"
)

// sqlSubmission holds the flags of weir sql that apply only to a job on a cluster.
type sqlSubmission struct {
	submission
	cluster *cluster
	submit  bool
	flags   *pflag.FlagSet // those that require --submit
}

func addSQLSubmitFlags(cmd *cobra.Command) *sqlSubmission {
	s := &sqlSubmission{flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
	cmd.Flags().BoolVar(&s.submit, "submit", false, "submit the INSERT INTO statement or statement set as a job on a cluster")
	s.cluster = addClusterFlags(cmd)
	cmd.Flags().BoolVar(&s.wait, "wait", false, "wait until the job has ended, as weir sql always does without --submit")
	s.flags.SortFlags = false
	s.flags.BoolVar(&s.noWait, "no-wait", false, "do not wait until the job is running")
	s.addPlacementFlags(s.flags)
	s.addEnvFlags(s.flags)
	s.schedule.add(s.flags)
	cmd.Flags().AddFlagSet(s.flags)
	return s
}

// check rejects flags that contradict each other, or that would have no effect.
func (s *sqlSubmission) check(fs *pflag.FlagSet) (err error) {
	s.flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed && !s.submit {
			err = misuse("--%s applies only to a job on a cluster: add --submit", f.Name)
		}
	})
	if err != nil {
		return err
	}
	return s.checkFlags(fs)
}

// run submits a script. The cluster compiles it, and the agents' own weir binary is its program.
func (s *sqlSubmission) run(cmd *cobra.Command, o session.Options, script, source string) error {
	spec, err := sqljob.Spec(script, o)
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	if s.schedule.cron != "" && (spec.From != "" || o.AllowDroppedState) {
		return misuse("--schedule cannot be combined with --from or --allow-dropped-state: each run starts with empty state")
	}
	if err := s.completeSQL(&spec); err != nil {
		return err
	}
	s.dry = o.DryRun
	return s.cluster.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		return s.send(ctx, s.cluster, cl, cmd)
	})(cmd, nil)
}

// completeSQL makes spec, with the settings of the flags, the job to submit.
func (s *sqlSubmission) completeSQL(spec *api.JobSpec) error {
	s.spec.Parallelism = max(spec.Parallelism, 1)
	s.memory = "0"
	if err := s.complete(spec.Args, spec.Parallelism > 0); err != nil {
		return err
	}
	flags := s.spec
	for name := range flags.Env {
		delete(spec.Secrets, name) // --env sets a variable that is not a secret
	}
	maps.Copy(spec.Env, flags.Env)
	maps.Copy(spec.Secrets, flags.Secrets)
	spec.Parallelism = flags.Parallelism
	spec.Autoscale = flags.Autoscale
	spec.SlotsPerExecutor = flags.SlotsPerExecutor
	spec.CPUs = flags.CPUs
	spec.Zone = flags.Zone
	spec.Spread = flags.Spread
	s.spec = *spec
	return nil
}

// checkSQLRan returns an error if a submitted SQL job has ended without processing its input.
func checkSQLRan(ctx context.Context, cl *client.Client, done api.Submitted) error {
	j, err := cl.Job(ctx, done.Job, client.Wait{})
	if err == nil && j.Spec.Version == done.Version && j.Status == api.JobFinished && j.Result == sqljob.AlreadyFinished {
		return errAlreadyFinished(done.Job)
	}
	return err
}

func errAlreadyFinished(job string) error {
	return fmt.Errorf("job %q finished in an earlier run, so it processes no input: use --fresh to run it again from the start", job)
}
