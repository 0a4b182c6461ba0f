package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/obs/display"
)

func newJobHistoryCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "history NAME", Short: "Show a job's throughput, lag and load over the last hour", Args: exactly(1, "a job"),
		Example: `  weir job history clicks
  weir job history clicks -o json`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		h, err := cl.History(ctx, args[0])
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), h, func(t *tabwriter.Writer, wide bool) {
			fmt.Fprint(t, "TIME\tIN/S\tOUT/S\tLAG\tBUSIEST\tBACKPRESSURED\tSTATE")
			if wide {
				fmt.Fprint(t, "\tATTEMPT\tCHECKPOINT")
			}
			fmt.Fprintln(t)
			for _, p := range h.Points {
				lag := "-"
				if p.Lag != nil {
					lag = lasting(*p.Lag)
				}
				fmt.Fprintf(t, "%s\t%.0f\t%.0f\t%s\t%.0f%%\t%.0f%%\t%s", moment(p.Time), p.RateIn, p.RateOut, lag, 100*p.Busiest, 100*p.Backpressured, size.Format(p.StateBytes))
				if wide {
					fmt.Fprintf(t, "\t%d\t%d", p.Attempt, p.Epoch)
				}
				fmt.Fprintln(t)
			}
		})
	})
	return cmd
}

func newJobFlameCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "flame NAME OPERATOR", Short: "Show an operator's flame graph, with on-CPU and off-CPU time", Args: exactly(2, "a job and an operator"),
		Long: `Profile all subtasks of the chain that runs an operator. The command profiles the CPU for --seconds, and then samples
stacks for up to 3 more seconds to find calls that wait: sleeps, I/O, locks and channels. Idle and backpressured time is
not included. It requires the admin role. weir job profile saves the complete profile of one executor.`,
		Example: `  weir job flame clicks parse
  weir job flame clicks parse --seconds 30 -o json`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	seconds := cmd.Flags().Int("seconds", 5, "profile the CPU for `N` seconds")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if *seconds < 1 || *seconds > 120 {
			return misuse("--seconds %d: it must be from 1 to 120", *seconds)
		}
		g, err := cl.Graph(ctx, args[0])
		if err != nil {
			return err
		}
		f, err := cl.Flame(ctx, args[0], operatorID(&g, args[1]), time.Duration(*seconds)*time.Second)
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), f, func(t *tabwriter.Writer, wide bool) {
			var cpu, waiting int64
			for _, x := range f.Frames {
				cpu, waiting = cpu+x.CPU, waiting+x.Waiting
			}
			fmt.Fprintf(t, "%s: %s on CPU and %s off CPU in %s\n", display.Line(strings.Join(f.Operators, " > ")), lasting(cpu), lasting(waiting), lasting(f.Over))
			for _, note := range f.Notes {
				fmt.Fprintln(t, display.Line(note))
			}
			all := cpu + waiting
			if all == 0 {
				fmt.Fprintln(t, "No samples: the subtasks were idle or backpressured.")
				return
			}
			fmt.Fprintln(t, "ON-CPU\tOFF-CPU\tFUNCTION")
			least := all / 20
			if wide {
				least = 0
			}
			printFrames(t, f.Frames, all, least, "")
		})
	})
	return cmd
}

// shortFunction removes the directories and type arguments from the name of a function.
func shortFunction(name string) string {
	if open, end := strings.IndexByte(name, '['), strings.LastIndexByte(name, ']'); 0 <= open && open < end {
		name = name[:open] + name[end+1:]
	}
	return name[strings.LastIndexByte(name, '/')+1:]
}

// printFrames prints a call tree with shares of all, and omits the functions whose time is below least.
func printFrames(t *tabwriter.Writer, frames []api.FlameFrame, all, least int64, indent string) {
	for _, f := range frames {
		if f.CPU+f.Waiting >= max(least, 1) {
			fmt.Fprintf(t, "%d%%\t%d%%\t%s%s\n", 100*f.CPU/all, 100*f.Waiting/all, indent, display.Line(shortFunction(f.Name)))
			printFrames(t, f.Below, all, least, indent+"  ")
		}
	}
}

// operatorID returns the id of the operator that a user has named, or the name itself if there is none. A SQL operator
// can also be named by its connector or its kind.
func operatorID(g *api.JobGraph, name string) string {
	for _, matches := range []func(api.GraphOperator) bool{
		func(o api.GraphOperator) bool { return o.Name == name },
		func(o api.GraphOperator) bool { return o.ID == name },
		func(o api.GraphOperator) bool { return strings.HasSuffix(o.Name, " ("+name+")") || o.Kind == name },
	} {
		for _, ch := range slices.Backward(g.Chains) {
			if i := slices.IndexFunc(ch.Operators, matches); i >= 0 {
				return ch.Operators[i].ID
			}
		}
	}
	return name
}
