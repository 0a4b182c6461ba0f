package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/obs/display"
)

func newJobsCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "jobs",
		Short: "List the jobs of a cluster",
		Example: `  weir jobs
  weir jobs -o wide
  weir jobs -w`,
		Args: atMost(0),
	}
	c := addClusterFlags(cmd).formats(cmd).watches(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		return repeatList(c, cmd.OutOrStdout(), func(p client.Page, w client.Wait) ([]api.JobInfo, string, uint64, error) {
			l, err := cl.Jobs(ctx, p, w)
			return l.Items, l.Next, l.Index, err
		}, c.showJobs)
	})
	return cmd
}

func (c *cluster) showJobs(w io.Writer, all []api.JobInfo) error {
	return c.show(w, all, func(t *tabwriter.Writer, wide bool) {
		fmt.Fprint(t, "NAME\tVERSION\tSTATUS\tPARALLELISM\tATTEMPT\tCHECKPOINT\tSINCE")
		if wide {
			fmt.Fprint(t, "\tRESTARTS\tSLOTS\tBY\tSUBMITTED\tPROGRAM")
		}
		fmt.Fprintln(t, "\tREASON")
		for _, j := range all {
			fmt.Fprintf(t, "%s\t%d\t%s\t%d\t%d\t%d\t%s", j.Spec.Name, j.Spec.Version, j.Status, cmp.Or(j.Slots, j.Spec.Parallelism), j.Attempt, j.Epoch, moment(j.Changed))
			if wide {
				fmt.Fprintf(t, "\t%d\t%d\t%s\t%s\t%s", j.Restarts, j.Slots, dash(j.Spec.By), moment(j.Spec.Submitted), short(j.Spec.Artifact))
			}
			why := firstLine(j.Reason)
			if why == "" && len(j.Findings) > 0 {
				why = j.Findings[0].Text
			}
			fmt.Fprintf(t, "\t%s\n", dash(display.Line(why)))
		}
	})
}

// short is enough of a hash for people, and all of a name.
func short(hash string) string {
	if strings.HasPrefix(hash, "sha256:") {
		hash = hash[:min(len(hash), 19)]
	}
	return dash(hash)
}

func newJobCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "job status|graph|logs|events|top|history|sample|flame|checkpoints|stop|cancel|save|restart|rescale|rollback|delete NAME",
		Short: "Inspect and manage a job on a cluster",
		Example: `  weir job status clicks
  weir job logs clicks -f
  weir job events clicks
  weir job top clicks -w
  weir job rescale clicks 8
  weir job stop clicks --savepoint s3://bucket/saved/clicks-1`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	cmd.AddCommand(newJobStatusCmd(), newJobGraphCmd(), newJobLogsCmd(), newJobEventsCmd(), newJobTopCmd(), newJobHistoryCmd(), newJobSampleCmd(), newJobFlameCmd(), newJobProfileCmd(), newJobCheckpointsCmd(),
		newJobStopCmd(), newJobCancelCmd(), newJobSaveCmd(), newJobRestartCmd(), newJobRescaleCmd(), newJobRollbackCmd(), newJobDeleteCmd())
	return cmd
}

func newJobStatusCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status NAME", Short: "Show the status of a job, and where it runs", Args: exactly(1, "a job"),
		Example: `  weir job status clicks
  weir job status clicks -w`,
	}
	c := addClusterFlags(cmd).formats(cmd).watches(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		return c.repeat(cmd.OutOrStdout(), func(w client.Wait) (uint64, func(io.Writer) error, bool, error) {
			j, err := cl.Job(ctx, args[0], w)
			return j.Index, func(w io.Writer) error { return c.showJob(w, j) }, j.Status.Ended(), err
		})
	})
	return cmd
}

// firstLine is the first one of a text, and a sign that there are more.
func firstLine(text string) string {
	first, _, more := strings.Cut(text, "\n")
	if more {
		first += " …"
	}
	return first
}

func (c *cluster) showJob(w io.Writer, j api.JobInfo) error {
	return c.show(w, j, func(t *tabwriter.Writer, wide bool) {
		fmt.Fprintf(t, "job %q, version %d: %s", j.Spec.Name, j.Spec.Version, j.Status)
		if j.Reason != "" {
			fmt.Fprintf(t, ": %s", display.Line(j.Reason))
		}
		for _, f := range j.Findings {
			fmt.Fprintf(t, "\n%s %s", display.Line(f.Text), display.Line(f.Hint))
		}
		fmt.Fprintf(t, "\nattempt %d, checkpoint %d, %d restarts, since %s\n", j.Attempt, j.Epoch, j.Restarts, moment(j.Changed))
		fmt.Fprintf(t, "parallelism %d, program %s, state %s\n", cmp.Or(j.Slots, j.Spec.Parallelism), short(j.Spec.Artifact), dash(j.Spec.State))
		printAutoscale(t, &j, wide)
		printEnded(t, &j)
		if len(j.Allocs) == 0 {
			return
		}
		fmt.Fprint(t, "\nEXECUTOR\tNODE\tSTATE\tSLOTS\tROLE\tPID")
		if wide {
			fmt.Fprint(t, "\tTERM\tDATA\tCREATED")
		}
		fmt.Fprintln(t, "\tEXIT")
		for _, a := range liveFirst(j.Allocs) {
			role := "worker"
			if a.Alloc.Coordinator {
				role = "coordinator"
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\t%d", a.Alloc.ID, dash(a.NodeName), a.Status.State, a.Alloc.Slots, role, a.Status.PID)
			if wide {
				fmt.Fprintf(t, "\t%d\t%s\t%s", a.Alloc.Term, dash(a.Status.Data), moment(a.Created))
			}
			fmt.Fprintf(t, "\t%s\n", dash(display.Line(a.Status.Exit)))
		}
	})
}

// liveFirst has executors that run above those that have ended, of which the newest come first.
func liveFirst(all []api.AllocInfo) []api.AllocInfo {
	var live, ended []api.AllocInfo
	for _, a := range all {
		if a.Status.State.Ended() {
			ended = append(ended, a)
		} else {
			live = append(live, a)
		}
	}
	slices.Reverse(ended)
	return append(live, ended...)
}
