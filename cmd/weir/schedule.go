package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/obs/display"
)

// scheduleFlags are the flags with which a command schedules a job instead of submitting it.
type scheduleFlags struct{ cron, zone string }

func (f *scheduleFlags) add(fs *pflag.FlagSet) {
	fs.StringVar(&f.cron, "schedule", "", "run the job on a `CRON` schedule, such as '30 2 * * *' or @hourly, instead of now")
	fs.StringVar(&f.zone, "time-zone", "", "IANA time `ZONE` of --schedule, such as Europe/Berlin (default UTC)")
}

// check rejects flags that contradict each other. An empty --schedule, as from an unset shell variable, must not run the
// job now.
func (f *scheduleFlags) check(fs *pflag.FlagSet) error {
	switch {
	case f.cron == "" && fs.Changed("schedule"):
		return misuse("--schedule requires a cron expression, such as '30 2 * * *'")
	case f.cron == "" && f.zone != "":
		return misuse("--time-zone requires --schedule")
	case f.cron != "" && fs.Changed("wait"):
		return misuse("--wait cannot be combined with --schedule: to run a scheduled job now, use weir schedule run NAME --wait")
	}
	return nil
}

// set creates or replaces the schedule of a job whose program the cluster already has.
func (f *scheduleFlags) set(ctx context.Context, c *cluster, cl *client.Client, cmd *cobra.Command, job api.JobSpec, dry bool) error {
	done, err := cl.SetSchedule(ctx, api.ScheduleSpec{Cron: f.cron, TimeZone: f.zone, Job: job}, dry)
	if err != nil {
		return err
	}
	err = c.show(cmd.OutOrStdout(), done, func(t *tabwriter.Writer, _ bool) { fmt.Fprintln(t, done.Schedule) })
	if err != nil || c.format == "json" {
		return err
	}
	for _, n := range done.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), display.Line(n))
	}
	verb := "runs"
	if dry {
		verb = "would run"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "job %q %s at", done.Schedule, verb)
	for _, at := range done.Next {
		fmt.Fprintf(cmd.ErrOrStderr(), " %s,", momentIn(at, f.zone))
	}
	fmt.Fprintln(cmd.ErrOrStderr(), " ...")
	return nil
}

// momentIn formats a time in a schedule's time zone, or in UTC if this host does not know the zone.
func momentIn(micros int64, zone string) string {
	location, err := time.LoadLocation(zone)
	if err != nil || micros == 0 {
		return moment(micros)
	}
	return time.UnixMicro(micros).In(location).Format(time.RFC3339)
}

func newScheduleCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schedule list|status|run|pause|resume|delete",
		Short: "Manage jobs that run on a cron schedule",
		Long: `Create a schedule with weir submit --schedule. A schedule has the name of its job, and each run is a new version
of that job, so weir job status and weir job logs show the latest run.`,
		Example: `  weir submit ./report --schedule '30 2 * * *' --time-zone Europe/Berlin
  weir schedule status report
  weir schedule run report --wait`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	act := func(use, short, long string, do func(*client.Client, context.Context, string) (api.Done, error)) *cobra.Command {
		sub := newJobActCmd(use, short, long, do)
		sub.Example = "  weir schedule " + use + " report"
		return sub
	}
	cmd.AddCommand(newScheduleListCmd(), newScheduleStatusCmd(), newScheduleRunCmd(),
		act("pause", "Pause a schedule", "Pause stops the schedule from starting runs. A run in progress continues.", (*client.Client).PauseSchedule),
		act("resume", "Resume a paused schedule", "Resume continues at the next scheduled time. Times that passed during the pause are not run.",
			(*client.Client).ResumeSchedule),
		act("delete", "Delete a schedule and its run history", "Delete removes the schedule. The job remains, and a run in progress continues.",
			(*client.Client).DeleteSchedule))
	return cmd
}

func newScheduleListCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the schedules", Example: "  weir schedule list", Args: atMost(0)}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		all, err := client.All(func(p client.Page) ([]api.ScheduleInfo, string, error) {
			l, err := cl.Schedules(ctx, p)
			return l.Items, l.Next, err
		})
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), all, func(t *tabwriter.Writer, _ bool) {
			fmt.Fprintln(t, "NAME\tSCHEDULE\tTIME ZONE\tNEXT RUN\tLAST RUN\tSTATUS")
			for _, s := range all {
				var last api.ScheduledRun
				if n := len(s.Runs); n > 0 {
					last = s.Runs[n-1]
				}
				fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", s.Spec.Job.Name, display.Line(s.Spec.Cron), display.Line(cmp.Or(s.Spec.TimeZone, "UTC")),
					nextRun(&s), momentIn(last.Time, s.Spec.TimeZone), dash(last.Status))
			}
		})
	})
	return cmd
}

func nextRun(s *api.ScheduleInfo) string {
	if s.Paused {
		return "paused"
	}
	return momentIn(s.Next, s.Spec.TimeZone)
}

func newScheduleStatusCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status NAME", Short: "Show a schedule and its run history", Args: exactly(1, "a job"),
		Example: `  weir schedule status report
  weir schedule status report -w`,
	}
	c := addClusterFlags(cmd).formats(cmd).watches(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		return c.repeat(cmd.OutOrStdout(), func(w client.Wait) (uint64, func(io.Writer) error, bool, error) {
			s, err := cl.Schedule(ctx, args[0], w)
			return s.Index, func(w io.Writer) error {
				return c.show(w, s, func(t *tabwriter.Writer, wide bool) { printSchedule(t, &s, wide) })
			}, false, err
		})
	})
	return cmd
}

func printSchedule(t io.Writer, s *api.ScheduleInfo, wide bool) {
	job, zone := &s.Spec.Job, s.Spec.TimeZone
	fmt.Fprintf(t, "schedule %q: %s (%s), next run: %s\n", job.Name, display.Line(s.Spec.Cron), display.Line(cmp.Or(zone, "UTC")), nextRun(s))
	fmt.Fprintf(t, "parallelism %d, program %s, state %s, owner %s\n", job.Parallelism, short(job.Artifact), dash(job.State), dash(job.By))
	if len(s.Runs) == 0 {
		return
	}
	fmt.Fprint(t, "\nSCHEDULED FOR\tSTATUS\tVERSION\tDURATION\tRECORDS IN\tRECORDS OUT")
	if wide {
		fmt.Fprint(t, "\tSTARTED\tBY")
	}
	fmt.Fprintln(t, "\tREASON")
	for _, r := range slices.Backward(s.Runs) {
		status, result := r.Status, "-\t-\t-"
		switch {
		case r.Manual:
			status += " (manual)"
		case r.Count > 1:
			status += fmt.Sprintf(" (%d times, until %s)", r.Count, momentIn(r.Until, zone))
		}
		if r.Ended != 0 {
			result = fmt.Sprintf("%s\t%d\t%d", lasting(r.Ended-r.Started), r.RecordsIn, r.RecordsOut)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s", momentIn(r.Time, zone), status, number(r.Version), result)
		if wide {
			fmt.Fprintf(t, "\t%s\t%s", momentIn(r.Started, zone), dash(r.By))
		}
		fmt.Fprintf(t, "\t%s\n", dash(display.Line(firstLine(r.Reason))))
	}
}

func newScheduleRunCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "run NAME", Short: "Start a run of a schedule now", Args: exactly(1, "a job"),
		Long: `Run starts a run immediately, also if the schedule is paused. It fails if the previous run has not ended. The next
scheduled time does not change. Use --time to backfill a run that was missed or has failed.`,
		Example: `  weir schedule run report --wait
  weir schedule run report --time 2026-03-01T02:30:00+01:00`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	at := cmd.Flags().String("time", "", "scheduled `TIME` that the job is given, in RFC 3339 format (default now)")
	wait := cmd.Flags().Bool("wait", false, "wait until the run has ended; the exit code is 1 if it failed or was cancelled")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		var r api.RunRequest
		if cmd.Flags().Changed("time") {
			t, err := time.Parse(time.RFC3339, *at)
			if r.Time = t.UnixMicro(); err != nil || r.Time <= 0 {
				return misuse("--time %q: expected a time after 1970 in RFC 3339 format, such as 2026-03-01T02:30:00Z", *at)
			}
		}
		d, err := cl.RunSchedule(ctx, args[0], r)
		if err != nil {
			return err
		}
		if err := c.done(cmd.OutOrStdout(), args[0], d); err != nil || !*wait {
			return err
		}
		return waitForJob(ctx, cl, cmd.ErrOrStderr(), args[0], d.Version)
	})
	return cmd
}
