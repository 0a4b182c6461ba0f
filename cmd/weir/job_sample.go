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

func newJobSampleCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "sample NAME FROM [TO]", Short: "Sample the records that an operator emits", Args: between(2, 3, "a job, an operator, and the downstream operator if there are several"),
		Long: `Sample shows records that pass from one operator of a running job to the next. It stops when it has enough records, or after a few
seconds. Identify operators by name, or by id if two have the same name; weir job top shows both.

The command requires the data role, because it shows record contents.`,
		Example: `  weir job sample clicks parse
  weir job sample clicks parse "late clicks"
  weir job sample clicks parse --records 100 --seconds 30 -o json`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	records := cmd.Flags().Int("records", 20, "show at most `N` records, across all subtasks")
	seconds := cmd.Flags().Int("seconds", 2, "sample for at most `N` seconds")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if *records < 1 || *records > api.MaxSampleRecords {
			return misuse("--records %d: it must be from 1 to %d", *records, api.MaxSampleRecords)
		}
		if longest := int(api.MaxSampleTime / time.Second); *seconds < 1 || *seconds > longest {
			return misuse("--seconds %d: it must be from 1 to %d", *seconds, longest)
		}
		g, err := cl.Graph(ctx, args[0])
		if err != nil {
			return err
		}
		to := ""
		if len(args) > 2 {
			to = args[2]
		}
		edge, err := edgeOf(&g, args[1], to)
		if err != nil {
			return err
		}
		s, err := cl.Sample(ctx, args[0], api.SampleQuery{Edge: edge, Records: *records, Over: time.Duration(*seconds) * time.Second})
		if err != nil {
			return err
		}
		if len(s.Records) == 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "No records were sampled in %d s: increase --seconds to wait longer.\n", *seconds)
		}
		return c.show(cmd.OutOrStdout(), s, func(t *tabwriter.Writer, wide bool) {
			fmt.Fprint(t, "TIME\t")
			if wide {
				fmt.Fprint(t, "SUBTASK\tBYTES\t")
			}
			fmt.Fprintln(t, "RECORD")
			for _, r := range s.Records {
				at, value := "-", string(r.Value)
				if r.Time != nil {
					at = moment(*r.Time)
				}
				if value == "" {
					value = fmt.Sprintf("%s… (%s)", r.Start, size.Format(int64(r.Bytes)))
				}
				fmt.Fprintf(t, "%s\t", at)
				if wide {
					fmt.Fprintf(t, "%d\t%d\t", r.Task, r.Bytes)
				}
				fmt.Fprintln(t, display.Line(value))
			}
		})
	})
	return cmd
}

// edgeOf finds the edge from an operator to another one, which need not be named if all that follow get the same.
func edgeOf(g *api.JobGraph, from, to string) (string, error) {
	names := map[string]string{}
	for _, c := range g.Chains {
		for _, o := range c.Operators {
			names[o.ID] = o.Name
		}
	}
	is := func(id, word string) bool { return id == word || names[id] == word }
	var found, next []string
	for _, e := range g.Edges() {
		if !is(e.From, from) {
			continue
		}
		next = append(next, names[e.To])
		if to == "" || is(e.To, to) {
			found = append(found, e.ID)
		}
	}
	known := slices.ContainsFunc(g.Chains, func(c api.GraphChain) bool {
		return slices.ContainsFunc(c.Operators, func(o api.GraphOperator) bool { return is(o.ID, from) })
	})
	switch {
	case !known:
		return "", fmt.Errorf("job %q has no operator %q: weir job top %s lists them", g.Job, from, g.Job)
	case len(next) == 0:
		return "", fmt.Errorf("%q has no downstream operator: name the operator upstream of it", from)
	case len(found) == 0:
		return "", fmt.Errorf("%q does not send records to %q; its downstream operators are %s", from, to, strings.Join(next, ", "))
	case len(found) > 1:
		return "", fmt.Errorf("%q has several downstream operators: add one of %s as the next argument, or an id from weir job top -o wide", from, strings.Join(next, ", "))
	}
	return found[0], nil
}
