package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/state"
)

// liveFlags are for the state of jobs that run.
type liveFlags struct {
	*cluster
	at, mapKey, namespace string
	keys                  api.KeyRange
}

func addLiveFlags(cmd *cobra.Command) *liveFlags { return &liveFlags{cluster: addClusterFlags(cmd)} }

// stored reports whether a checkpoint or savepoint is meant.
func stored(cmd *cobra.Command) bool {
	return slices.ContainsFunc([]string{"state", "savepoint", "checkpoint", "epoch"}, cmd.Flags().Changed)
}

// liveLine is an entry of a job that runs. It has the fields that stored ones have, and what it is of.
type liveLine struct {
	Epoch    uint64 `json:"epoch,omitempty"`
	AsOf     string `json:"as_of,omitempty"`
	Operator string `json:"operator"`
	Name     string `json:"name"`
	Kind     string `json:"kind"`
	api.StateEntry
}

// printLive writes entries as JSON Lines, at most limit of them, and returns how many; 0 is no limit.
func printLive(w io.Writer, a *api.StateAnswer, limit int64) (n int64, err error) {
	out := bufio.NewWriter(w)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	for _, s := range a.States {
		for _, one := range s.Entries {
			if limit > 0 && n == limit {
				break
			}
			line := liveLine{Epoch: a.Epoch, Operator: s.Operator, Name: s.Name, Kind: s.Kind, StateEntry: one}
			if a.Epoch == 0 {
				line.AsOf = flow.Time(a.Time).String()
			}
			if err := e.Encode(line); err != nil {
				return n, err
			}
			n++
		}
	}
	return n, out.Flush()
}

// get prints what a job has for a key.
func (l *liveFlags) get(cmd *cobra.Command, args []string) error {
	return l.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if l.at == "checkpoint" {
			l.at = api.AtEpoch
		}
		a, err := cl.GetState(ctx, args[0], client.KeyQuery{State: args[1], Key: args[2], MapKey: l.mapKey, Namespace: l.namespace, At: l.at})
		if err != nil {
			return err
		}
		n, err := printLive(cmd.OutOrStdout(), &a, 0)
		if err == nil && n == 0 {
			err = fmt.Errorf("job %s has no entry for the key %s in %s", args[0], args[2], args[1])
		}
		return err
	})(cmd, args)
}

// scan prints all entries of a job's state, or limit of them. When the epoch is not kept any more, which is so after a
// restart, it says so.
func (l *liveFlags) scan(cmd *cobra.Command, args []string, limit int64) error {
	return l.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		const page = 1000
		for p, left := (client.Page{}), limit; ; {
			p.Limit = page
			if limit > 0 {
				p.Limit = int(min(left, page))
			}
			a, err := cl.ScanRange(ctx, args[0], args[1], l.keys, p)
			if err != nil {
				return err
			}
			n, err := printLive(cmd.OutOrStdout(), &a, left)
			left -= n
			if err != nil || a.Next == "" || limit > 0 && left <= 0 {
				return err
			}
			p.Cursor = a.Next
		}
	})(cmd, args)
}

func newStateListCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list JOB",
		Short: "List the keyed states of a running job",
		Long: `List shows the queryable states of a running job, with their key and value types.
weir checkpoint inspect lists the states of a checkpoint.`,
		Example: `  weir state list clickstream
  weir state list clickstream -o json`,
		Args: exactly(1, "the job"),
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		l, err := cl.States(ctx, args[0])
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), l, func(t *tabwriter.Writer, wide bool) {
			fmt.Fprintln(t, "STATE\tOPERATOR\tKIND\tKEY\tVALUE")
			for _, s := range l.Items {
				key := s.Key
				if part := s.MapKey + s.Namespace; part != "" {
					key += ", " + part
				}
				fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", s.State, s.OperatorName, s.Kind, shortened(key, wide), shortened(s.Value, wide))
			}
		})
	})
	return cmd
}

// shortened is a type that fits into a table.
func shortened(s string, wide bool) string {
	if wide {
		return s
	}
	return api.Shorten(s, 60)
}

// named has the flags choose the state that users call by a name, as for a job that runs.
func (f *stateFlags) named(ctx context.Context, args []string, name string) error {
	if f.operator != "" || f.name != "" {
		return misuse("name the state once: as an argument, or by --operator and --name")
	}
	src, err := f.open(ctx, args)
	if err != nil {
		return err
	}
	defer src.close()
	var all []queryable.Name
	names, g := namesOf(src.m), src.graph()
	for _, s := range statesOf(src.m) {
		if s.Kind != "timers" {
			_, kind := queryable.LayoutOf(g, state.Descriptor{Operator: flow.OperatorID(s.Operator), Name: s.Name})
			all = append(all, queryable.Name{Operator: s.Operator, OperatorName: names[s.Operator], OperatorKind: kind, State: s.Name})
		}
	}
	i, err := queryable.Choose(all, name)
	if told := (*api.Error)(nil); errors.As(err, &told) {
		return errors.New(told.Error())
	}
	if err == nil {
		f.operator, f.name = all[i].Operator, all[i].State
	}
	return err
}
