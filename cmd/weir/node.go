package main

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
)

func newNodeCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node list|status|drain|undrain|remove|lead",
		Short: "List, drain and remove agents, and move the leadership",
		Example: `  weir node list
  weir node status
  weir node drain n2
  weir node drain n2 --deadline 10m
  weir node undrain n2
  weir node remove n2
  weir node lead n3`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	cmd.AddCommand(newNodeListCmd(),
		newNodeStatusCmd(),
		newNodeRemoveCmd(),
		newNodeLeadCmd(),
		newNodeDrainCmd(),
		newNodeActCmd("undrain", "Allow scheduling on a drained agent again", (*client.Client).Undrain))
	return cmd
}

func newNodeListCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the agents, as the leader sees them", Args: atMost(0),
		Example: `  weir node list -o wide
  weir node list -w`,
	}
	c := addClusterFlags(cmd).formats(cmd).watches(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		return repeatList(c, cmd.OutOrStdout(), func(p client.Page, w client.Wait) ([]api.NodeInfo, string, uint64, error) {
			l, err := cl.Nodes(ctx, p, w)
			return l.Items, l.Next, l.Index, err
		}, c.showNodes)
	})
	return cmd
}

func (c *cluster) showNodes(w io.Writer, all []api.NodeInfo) error {
	return c.show(w, all, func(t *tabwriter.Writer, wide bool) {
		fmt.Fprint(t, "ID\tNAME\tSTATUS\tROLE\tZONE\tSLOTS\tUSED\tEXECUTORS")
		if wide {
			fmt.Fprint(t, "\tVERSION\tRPC\tSEEN")
		}
		fmt.Fprintln(t)
		for _, n := range all {
			role := "agent"
			if n.Node.Server {
				role = "server"
			}
			if n.Leader {
				role = "leader"
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%d\t%d\t%d", n.Node.ID, n.Node.Name, n.Status, role, dash(n.Node.Zone), n.Node.Slots, n.SlotsUsed, n.Allocs)
			if wide {
				fmt.Fprintf(t, "\t%s\t%s\t%s", dash(n.Node.Version), dash(n.Node.RPC), moment(n.Seen))
			}
			fmt.Fprintln(t)
		}
	})
}

func newNodeDrainCmd() *cobra.Command {
	var deadline time.Duration
	cmd := newNodeActCmd("drain", "Stop scheduling on an agent and move its jobs elsewhere", func(cl *client.Client, ctx context.Context, id api.NodeID) (api.Done, error) {
		if deadline < 0 {
			return api.Done{}, misuse("--deadline %s: it must be more than 0", deadline)
		}
		return cl.Drain(ctx, id, deadline)
	})
	cmd.Long = `Drain stops scheduling on the agent and moves its jobs, one at a time. Replacement executors start on other agents
first, and each job restarts once. A job that does not fit elsewhere stays on the agent until capacity becomes available or
the deadline passes; weir job events reports what it is waiting for. The agent's stream replicas move too, in the
background: weir stream status shows how many remain. A leader transfers the leadership to another server.`
	cmd.Example += "\n  weir node drain n2 --deadline 10m"
	cmd.Flags().DurationVar(&deadline, "deadline", 0, "after this long, stop executors that could not be moved (default: never)")
	return cmd
}

func newNodeActCmd(use, text string, do func(*client.Client, context.Context, api.NodeID) (api.Done, error)) *cobra.Command {
	cmd := &cobra.Command{Use: use + " ID", Short: text, Args: exactly(1, "an agent"), Example: "  weir node " + use + " n2"}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		d, err := do(cl, ctx, api.NodeID(args[0]))
		if err != nil {
			return err
		}
		return c.done(cmd.OutOrStdout(), args[0], d)
	})
	return cmd
}

func newMembersCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "members", Short: "List the gossip members, as one server sees them", Args: atMost(0),
		Example: `  weir members
  weir members --address http://10.0.0.2:7470 -o wide`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		all, err := client.All(func(p client.Page) ([]api.Member, string, error) {
			l, err := cl.Members(ctx, p)
			return l.Items, l.Next, err
		})
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), all, func(t *tabwriter.Writer, wide bool) {
			fmt.Fprint(t, "NAME\tADDRESS\tSTATUS\tROLE\tVERSION")
			if wide {
				fmt.Fprint(t, "\tID\tZONE")
			}
			fmt.Fprintln(t)
			for _, m := range all {
				role := "agent"
				if m.Server {
					role = "server"
				}
				if m.Leader {
					role = "leader"
				}
				fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s", m.Name, m.Address, m.Status, role, dash(m.Version))
				if wide {
					fmt.Fprintf(t, "\t%s\t%s", m.ID, dash(m.Zone))
				}
				fmt.Fprintln(t)
			}
		})
	})
	return cmd
}
