package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/obs/display"
)

func newViewsCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "views", Short: "List the views, tables, sources and sinks of the SQL server", Args: atMost(0),
		Long: `Views lists the objects of all databases with their state, their size, and how far they are behind their inputs. With
-o wide it adds what each has cost since the SQL server started. Use weir sql --database or a PostgreSQL client to query
and change them.`,
		Example: "  weir views\n  weir views -o json",
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		catalog, err := cl.Catalog(ctx)
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), catalog, func(t *tabwriter.Writer, wide bool) { printCatalog(t, catalog, wide) })
	})
	return cmd
}

func printCatalog(t *tabwriter.Writer, catalog api.Catalog, wide bool) {
	fmt.Fprint(t, "DATABASE\tNAME\tKIND\tSTATE\tROWS\tSIZE\tLAG\t")
	if wide {
		fmt.Fprint(t, "KEYED STATE\tBUSY\tIN\tOUT\tWATERMARK\t")
	}
	fmt.Fprintln(t, "INPUTS")
	seconds := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)).Round(time.Millisecond) }
	var problems []string
	for _, d := range catalog.Databases {
		if d.Error != "" {
			problems = append(problems, d.Name+": "+d.Error)
		}
		names := map[string]string{}
		for _, o := range d.Objects {
			names[o.ID] = display.Line(strings.TrimPrefix(o.Schema+"."+o.Name, "public."))
		}
		for _, o := range d.Objects {
			state := dash(o.State)
			if o.BackfillTotal > 0 && o.State != "ready" {
				state += fmt.Sprintf(" (%d %%)", min(100*o.BackfillRows/o.BackfillTotal, 100))
			}
			rows, bytes, lag := "-", "-", "-"
			if o.State != "" {
				rows, bytes = strconv.FormatInt(o.Rows, 10), size.Format(o.Bytes)
			}
			if o.LagSeconds != nil {
				lag = seconds(*o.LagSeconds).String()
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t", display.Line(d.Name), names[o.ID], o.Kind, state, rows, bytes, lag)
			if wide {
				watermark := "-"
				if o.Watermark != nil {
					watermark = time.UnixMicro(*o.Watermark).UTC().Format(time.RFC3339)
				}
				fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%s\t", size.Format(o.StateBytes), seconds(o.BusySeconds), o.RowsIn, o.RowsOut, watermark)
			}
			var inputs []string
			for _, id := range o.Inputs {
				inputs = append(inputs, names[id])
			}
			fmt.Fprintln(t, dash(strings.Join(inputs, ", ")))
			for _, problem := range problemsOf(&o) {
				problems = append(problems, d.Name+": "+names[o.ID]+": "+problem)
			}
		}
	}
	if len(catalog.Standbys) > 0 {
		fmt.Fprintf(t, "\nSERVER\tROLE\tLAG\n%s\tprimary\t-\n", display.Line(catalog.Agent))
	}
	for _, s := range catalog.Standbys {
		role := "standby"
		lag := "-"
		if !s.Ready {
			role += " (not ready)"
		}
		if s.Ready || s.LagSeconds > 0 {
			lag = seconds(s.LagSeconds).String()
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", display.Line(s.Agent), role, lag)
		if s.Error != "" {
			problems = append(problems, s.Agent+": "+s.Error)
		}
	}
	for _, problem := range problems {
		fmt.Fprintf(t, "\n%s\n", display.Line(problem))
	}
}

// problemsOf says what an object lacks or waits for.
func problemsOf(o *api.DatabaseObject) (all []string) {
	for _, text := range []string{o.Error, o.Warning} {
		if text != "" {
			all = append(all, text)
		}
	}
	if o.BadRecords > 0 {
		all = append(all, withExample("bad records: ", o.BadRecords, o.LastBadRecord))
	}
	if o.LateRecords > 0 {
		all = append(all, withExample("late rows dropped: ", o.LateRecords, o.LastLateRecord))
	}
	if n := o.BacklogRecords; n != nil && *n > 0 {
		all = append(all, fmt.Sprint("records not read yet: ", *n))
	}
	if n := o.BacklogBytes; n != nil && *n > 0 {
		all = append(all, "not read yet: "+size.Format(*n))
	}
	return all
}

func withExample(label string, count int64, last string) string {
	if last == "" {
		return fmt.Sprint(label, count)
	}
	return fmt.Sprint(label, count, "; the last one: ", last)
}
