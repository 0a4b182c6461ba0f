package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/obs/display"
)

func newJobCheckpointsCmd() *cobra.Command {
	var savepoints, history bool
	cmd := &cobra.Command{
		Use: "checkpoints NAME", Short: "List a job's checkpoints, its savepoints, or its checkpoint history", Args: exactly(1, "a job"),
		Long: `List the checkpoints that are retained in the job's storage. With --history, list the recent checkpoints of a running
job instead, including pending and aborted ones.

DURATION is the end-to-end duration, from the trigger to the commit. START DELAY is the longest time that the barrier
took to reach a task and be aligned; it grows under backpressure. Both are known only while the job is running.`,
		Example: `  weir job checkpoints clicks
  weir job checkpoints clicks --history
  weir job checkpoints clicks --savepoints -o json`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.Flags().BoolVar(&savepoints, "savepoints", false, "list savepoints")
	cmd.Flags().BoolVar(&history, "history", false, "list recent checkpoints with their status, including pending and aborted ones")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if history && savepoints {
			return misuse("--history and --savepoints cannot be combined")
		}
		if history {
			h, err := cl.CheckpointHistory(ctx, args[0])
			if err != nil {
				return err
			}
			return c.show(cmd.OutOrStdout(), h, func(t *tabwriter.Writer, _ bool) { printCheckpointHistory(t, &h) })
		}
		ask := cl.Checkpoints
		if savepoints {
			ask = cl.Savepoints
		}
		all, err := client.All(func(p client.Page) ([]api.CheckpointInfo, string, error) {
			l, err := ask(ctx, args[0], p)
			return l.Items, l.Next, err
		})
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), all, func(t *tabwriter.Writer, wide bool) { printCheckpoints(t, all, wide || savepoints) })
	})
	return cmd
}

func printCheckpoints(t io.Writer, all []api.CheckpointInfo, locations bool) {
	timed := slices.ContainsFunc(all, func(i api.CheckpointInfo) bool { return i.Duration > 0 })
	fmt.Fprint(t, "CHECKPOINT\tKIND\tCREATED\tATTEMPT\tTASKS\tFILES\tSIZE\tADDED")
	if timed {
		fmt.Fprint(t, "\tDURATION\tSTART DELAY")
	}
	if locations {
		fmt.Fprint(t, "\tLOCATION")
	}
	fmt.Fprintln(t)
	for _, i := range all {
		fmt.Fprintf(t, "%d\t%s\t%s\t%d", i.Epoch, i.Kind, moment(i.Created), i.Attempt)
		if i.Tasks == 0 {
			fmt.Fprint(t, "\t-\t-\t-\t-") // not known
		} else {
			fmt.Fprintf(t, "\t%d\t%d\t%s\t%s", i.Tasks, i.Files, size.Format(i.Bytes), size.Format(i.AddedBytes))
		}
		if i.Duration > 0 {
			fmt.Fprintf(t, "\t%s\t%s", lasting(i.Duration), lasting(i.StartDelay))
		} else if timed {
			fmt.Fprint(t, "\t-\t-")
		}
		if locations {
			fmt.Fprintf(t, "\t%s", dash(i.Location))
		}
		fmt.Fprintln(t)
	}
}

func printCheckpointHistory(t io.Writer, h *api.CheckpointHistory) {
	fmt.Fprintf(t, "job %q: %d completed, %d aborted\n", h.Job, h.Completed, h.Aborted)
	fmt.Fprintln(t, "CHECKPOINT\tKIND\tSTATUS\tTRIGGERED\tATTEMPT\tACKNOWLEDGED\tDURATION\tSTART DELAY\tADDED\tREASON")
	for _, i := range h.Items {
		delay := "-" // It is not known until the barrier has reached all tasks.
		if i.Acknowledged == i.Tasks {
			delay = lasting(i.StartDelay)
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%d\t%d/%d\t%s\t%s\t%s\t%s\n", i.Epoch, display.Line(i.Kind), display.Line(i.Status), moment(i.Triggered), i.Attempt,
			i.Acknowledged, i.Tasks, lasting(i.Duration), delay, size.Format(i.AddedBytes), dash(display.Line(i.Reason)))
	}
}
