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
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/base/size"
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
		Short: "Run a pipeline program on a cluster",
		Long: `Submit uploads a program whose main function calls run.Main to a cluster and runs it as a job. A
Go package or file is built first, without cgo, for this platform unless GOOS and GOARCH are set.
A program that the cluster already has is not uploaded again.

Arguments after -- are passed to the program. If a job with the same name exists, it is replaced by a
new version. First the cluster validates the program: it starts it without processing data and checks it against the
latest checkpoint. A program that fails validation is rejected, and the current version keeps running. If a new version
passes validation but cannot start, the job is rolled back to the previous version.

The command exits with code 0 when the job is running and has read its first records or completed its first checkpoint, and with 1 if the
job was rejected or has failed. If the cluster has too few free slots, it waits a few seconds, reports this, and exits with 0.
With --no-wait it exits as soon as the job is accepted. With --wait it exits when the job has ended: with 0 if the job finished or was stopped,
and with 1 if it failed or was cancelled. Ctrl-C stops waiting and does not affect the job.

A job resumes from its latest checkpoint; with --fresh it starts with empty state.

Secrets are passed by name, and their values are never sent: --secret PASSWORD=db-password sets the program's
environment variable PASSWORD to the secret that the agents store as db-password.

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
	fs.StringVar(&s.spec.Name, "job", "", "`NAME` of the job (default: the program's name)")
	fs.IntVar(&s.spec.Parallelism, "parallelism", 1, "run `N` parallel tasks for each operator chain")
	fs.StringVar(&s.spec.State, "state", "", "`DIR` or URL for checkpoints, the same on all agents, or none (default for a new job: weir://, if streams are replicated)")
	fs.Func(intervalFlag, intervalUsage, s.setInterval)
	addAlias(fs, intervalFlag, olderIntervalFlag)
	fs.StringVar(&s.spec.From, "from", "", "start from the savepoint at `DIR` or URL, if the job has no checkpoint of its own")
	fs.BoolVar(&s.spec.Fresh, "fresh", false, "discard the job's checkpoints and start with empty state")
	fs.StringVar(&s.memory, "memory", "0", "memory limit (`SIZE`) per executor, such as 512MiB; 0 is no limit")
	s.addPlacementFlags(fs)
	fs.BoolFunc(droppedState, "restore even if the checkpoint has state that no operator of the program uses; that state is dropped", s.engineFlag(droppedState))
	s.addEnvFlags(fs)
	s.schedule.add(fs)
	fs.BoolVar(&s.dry, "dry-run", false, "validate the program and report what would happen, without changing the job")
	fs.BoolVar(&s.spec.Unchecked, "unchecked", false, "skip validation, for a program that cannot run twice on the same host")
	fs.BoolVar(&s.wait, "wait", false, "wait until the job has ended")
	fs.BoolVar(&s.noWait, "no-wait", false, "do not wait until the job is running")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		return s.run(ctx, c, cl, cmd, args)
	})
	return cmd
}

// addPlacementFlags adds the flags that say where a job runs, and on how many slots.
func (s *submission) addPlacementFlags(fs *pflag.FlagSet) {
	fs.StringVar(&s.autoscale, "autoscale", "", "let the autoscaler choose the parallelism: "+strings.Replace(autoscaleForm, "MIN..MAX", "`MIN..MAX`", 1))
	fs.IntVar(&s.spec.SlotsPerExecutor, "slots-per-executor", 0, "use at most `N` slots per executor; 0 is no limit")
	fs.IntVar(&s.spec.CPUs, "cpus", 0, "limit each executor to `N` CPUs; 0 is no limit")
	fs.StringVar(&s.spec.Zone, "zone", "", "run only in this `ZONE`")
	fs.StringVar(&s.spec.Spread, "spread", "", "placement `POLICY` for executors: spread, pack or zone")
}

func (s *submission) addEnvFlags(fs *pflag.FlagSet) {
	fs.StringArrayVar(&s.env, "env", nil, "set an environment variable of the program, as `NAME=VALUE`; can be repeated")
	fs.StringArrayVar(&s.secrets, "secret", nil, "set an environment variable to a secret stored on the agents, as `NAME=SECRET`; can be repeated")
}

// checkFlags rejects flags that contradict each other.
func (s *submission) checkFlags(fs *pflag.FlagSet) error {
	if s.wait && s.noWait {
		return misuse("--wait and --no-wait cannot be combined")
	}
	return s.schedule.check(fs)
}

func (s *submission) run(ctx context.Context, c *cluster, cl *client.Client, cmd *cobra.Command, args []string) error {
	target, own, err := program(cmd, args)
	if err != nil {
		return err
	}
	if err := s.checkFlags(cmd.Flags()); err != nil {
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
			fmt.Fprintf(cmd.ErrOrStderr(), "uploading the program for validation: %s\n", size.Format(bytes))
		}
		if _, err := cl.Upload(ctx, s.spec.Artifact, bytes, func() (io.ReadCloser, error) { return os.Open(b.path) }); err != nil {
			return err
		}
	}
	b.release()
	return s.send(ctx, c, cl, cmd)
}

// send submits or schedules the job, whose program the cluster has, and waits as the flags say.
func (s *submission) send(ctx context.Context, c *cluster, cl *client.Client, cmd *cobra.Command) error {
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
	_, isSQL := s.spec.SQL()
	switch {
	case isSQL && done.Finished:
		return errAlreadyFinished(done.Job)
	case s.dry || s.noWait:
		return nil
	case s.wait:
		err = waitForJob(ctx, cl, cmd.ErrOrStderr(), done.Job, done.Version)
	default:
		err = waitUntilRuns(ctx, cl, cmd.ErrOrStderr(), done.Job, done.Version)
	}
	if err == nil && isSQL {
		return checkSQLRan(ctx, cl, done)
	}
	return err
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
			return nil, misuse("%s sets %s twice", flag, name)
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
