package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/obs/display"
)

// submission is a job to be handed in.
type submission struct {
	spec         api.JobSpec
	env, secrets []string
	memory       string
	autoscale    string
	schedule     scheduleFlags
	dry          bool
	wait, noWait bool
}

func newSubmitCmd() *cobra.Command {
	s := &submission{}
	cmd := &cobra.Command{
		Use:   "submit PROGRAM|PKG [flags] [-- ARGS]",
		Short: "Run a pipeline's program on a cluster",
		Long: `Submit brings a program whose main function is run.Main to a cluster and has it run there. A
Go package or file is built first, without cgo, for this system unless GOOS and GOARCH say another.
A program that the cluster has already is not sent again.

What comes after -- are the program's own arguments. A job of the same name is replaced by a
new version. Before that the program is started beside what runs, without work, and compared with the
newest checkpoint: one that can't run is refused, and what runs goes on. A new version that then can't start
all the same gives its place back to the one that ran.

The command ends when the job runs and has taken its first records, or its first epoch: exit code 0. It is 1 if the
job was refused or has failed. While there is no room for the job it waits some seconds, says so, and ends with 0.
With --no-wait it ends as soon as the job is accepted, with --wait when the job has ended: exit code 0 if it has finished or was stopped,
1 if it has failed or was cancelled. Ctrl-C ends the waiting, not the job.

A job goes on from its newest checkpoint; with --fresh it begins anew.

Secrets are named, not sent: --secret PASSWORD=db-password gives the program the variable
PASSWORD with what the agents keep as db-password.

With --schedule the job does not start now. The cluster runs it on a cron schedule, each time with empty state. See
weir schedule.

With --autoscale 1..8 the cluster measures the job and gives it the parallelism that it needs, from
1 to 8; with --autoscale 1..8,dry-run it only says what it would do. See weir job status and events.`,
		Example: `  weir submit ./examples/wordcount --parallelism 4 -- --input /data/texts --output /data/counts
  weir submit ./bin/clickstream --job clicks --state s3://bucket/weir --secret AWS_SECRET_ACCESS_KEY=s3-key
  weir submit ./bin/clickstream --job clicks --autoscale 2..16,utilization=0.6,down-after=10m
  weir submit ./bin/report --schedule '30 2 * * *' --time-zone Europe/Berlin
  weir submit ./examples/wordcount --dry-run
  weir submit ./examples/clickstream --job again --state s3://bucket/weir --from s3://bucket/saved/clicks-1
  weir submit ./examples/wordcount --wait`,
		Args: cobra.ArbitraryArgs, // program knows what must come before --
	}
	c := addClusterFlags(cmd).formats(cmd)
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&s.spec.Name, "job", "", "`NAME` of the job; that of the program, if it is not given")
	fs.IntVar(&s.spec.Parallelism, "parallelism", 1, "`N` tasks for each chain")
	fs.StringVar(&s.autoscale, "autoscale", "", "let the cluster choose the parallelism: "+strings.Replace(autoscaleForm, "MIN..MAX", "`MIN..MAX`", 1))
	fs.StringVar(&s.spec.State, "state", "", "`DIR` or URL for checkpoints, the same on all agents")
	fs.Func(intervalFlag, "commit sink output and, with --state, take a checkpoint every `DURATION` (default 1s)", s.setInterval)
	addAlias(fs, intervalFlag, olderIntervalFlag)
	fs.StringVar(&s.spec.From, "from", "", "start from the savepoint at `DIR` or URL, if the job has no checkpoint of its own")
	fs.BoolVar(&s.spec.Fresh, "fresh", false, "begin anew, and give up what the job has kept")
	fs.IntVar(&s.spec.SlotsPerExecutor, "slots-per-executor", 0, "`N` slots at most of one executor; 0 is as many as there are")
	fs.StringVar(&s.memory, "memory", "0", "`SIZE` of each executor, such as 512MiB; 0 is no limit")
	fs.IntVar(&s.spec.CPUs, "cpus", 0, "`N` CPUs of each executor; 0 is no limit")
	fs.StringVar(&s.spec.Zone, "zone", "", "run in the `ZONE` only")
	fs.StringVar(&s.spec.Spread, "spread", "", "`HOW` executors are placed: spread, pack or zone")
	fs.BoolFunc(droppedState, "go on without saved state of which the program has no operator", s.engineFlag(droppedState))
	fs.StringArrayVar(&s.env, "env", nil, "`NAME=VALUE` for the program's environment; may be repeated")
	fs.StringArrayVar(&s.secrets, "secret", nil, "`NAME=SECRET` a variable with what agents keep under that name; may be repeated")
	s.schedule.add(fs)
	fs.BoolVar(&s.dry, "dry-run", false, "try the program, and only say what would happen")
	fs.BoolVar(&s.spec.Unchecked, "unchecked", false, "don't try the program beside what runs; for one that can't run twice on a host")
	fs.BoolVar(&s.wait, "wait", false, "wait until the job has ended")
	fs.BoolVar(&s.noWait, "no-wait", false, "don't wait until the job runs")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		return s.run(ctx, c, cl, cmd, args)
	})
	return cmd
}

func (s *submission) run(ctx context.Context, c *cluster, cl *client.Client, cmd *cobra.Command, args []string) error {
	target, own, err := program(cmd, args)
	if err != nil {
		return err
	}
	if s.wait && s.noWait {
		return misuse("--wait and --no-wait: give one of them")
	}
	if err := s.schedule.check(cmd.Flags()); err != nil {
		return err
	}
	if err := s.complete(own, cmd.Flags().Changed("parallelism")); err != nil {
		return err
	}
	b, err := find(target)
	if err != nil {
		return err
	}
	// An agent has no C library to count on.
	if err := os.Setenv("CGO_ENABLED", "0"); err != nil {
		return fmt.Errorf("building %s: %w", target, err)
	}
	if err := b.build(ctx, cmd.ErrOrStderr()); err != nil {
		return err
	}
	defer b.release()
	if s.spec.Name == "" {
		s.spec.Name = strings.TrimSuffix(filepath.Base(b.path), filepath.Ext(b.path))
	}
	bytes, err := s.hash(b.path)
	if err != nil {
		return err
	}
	_, err = cl.Artifact(ctx, s.spec.Artifact)
	switch e, ok := errors.AsType[*api.Error](err); {
	case err == nil:
	case !ok || e.Code != api.CodeNotFound:
		return err
	default:
		if s.dry {
			fmt.Fprintf(cmd.ErrOrStderr(), "the program is uploaded, to be tried: %s\n", size(bytes))
		}
		if _, err := cl.Upload(ctx, s.spec.Artifact, bytes, func() (io.ReadCloser, error) { return os.Open(b.path) }); err != nil {
			return err
		}
	}
	b.release()
	if s.schedule.cron != "" {
		return s.schedule.set(ctx, c, cl, cmd, s.spec, s.dry)
	}
	done, err := cl.Submit(ctx, s.spec, s.dry)
	if err != nil {
		return err
	}
	if err := c.show(cmd.OutOrStdout(), done, func(t *tabwriter.Writer, _ bool) {
		fmt.Fprintln(t, done.Job)
	}); err != nil {
		return err
	}
	if c.format != "json" {
		for _, n := range done.Notes {
			fmt.Fprintf(cmd.ErrOrStderr(), "version %d: %s\n", done.Version, display.Line(n))
		}
	}
	switch {
	case s.dry || s.noWait:
		return nil
	case s.wait:
		return waitForJob(ctx, cl, cmd.ErrOrStderr(), done.Job, done.Version)
	}
	return waitUntilRuns(ctx, cl, cmd.ErrOrStderr(), done.Job, done.Version)
}

// complete puts what flags say into the spec. A job whose parallelism is chosen begins with the
// least, unless it is given.
func (s *submission) complete(own []string, given bool) (err error) {
	s.spec.Args = own
	if s.spec.Autoscale, err = parseAutoscale(s.autoscale); err != nil {
		return err
	}
	if a := s.spec.Autoscale; a != nil && !given {
		s.spec.Parallelism = a.Min
	}
	memory, err := config.ParseSize(s.memory)
	if err != nil {
		return misuse("--memory: %w", err)
	}
	s.spec.Memory = int64(memory)
	if s.spec.Env, err = variables("--env", s.env); err != nil {
		return err
	}
	s.spec.Secrets, err = variables("--secret", s.secrets)
	return err
}

func variables(flag string, pairs []string) (map[string]string, error) {
	all := map[string]string{}
	for _, p := range pairs {
		name, value, ok := strings.Cut(p, "=")
		if !ok || name == "" {
			return nil, misuse("%s %q must be NAME=...", flag, p)
		}
		if _, twice := all[name]; twice {
			return nil, misuse("%s gives %s twice", flag, name)
		}
		all[name] = value
	}
	return all, nil
}

// hash finds out by what the cluster knows the program.
func (s *submission) hash(name string) (int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, fmt.Errorf("reading the program: %w", err)
	}
	defer f.Close()
	sum := sha256.New()
	n, err := io.Copy(sum, f)
	if err != nil {
		return 0, fmt.Errorf("reading the program: %w", err)
	}
	s.spec.Artifact = "sha256:" + hex.EncodeToString(sum.Sum(nil))
	return n, nil
}
