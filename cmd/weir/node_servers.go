package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/health"
)

func newNodeStatusCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show how many failures the cluster tolerates", Args: atMost(0),
		Long: `Status shows how many more agents may fail without an outage or a loss of data, according to the voters and to the
stream replicas. It lists all servers and brokers, and the workers that have a problem. Check it before you stop a server.`,
		Example: "  weir node status\n  until weir node status --check; do sleep 5; done",
	}
	c := addClusterFlags(cmd).formats(cmd)
	check := cmd.Flags().Bool("check", false, "exit with 1 if the cluster cannot tolerate a failure")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		h, err := cl.ClusterHealth(ctx)
		if err == nil {
			err = c.show(cmd.OutOrStdout(), h, func(t *tabwriter.Writer, _ bool) { printClusterHealth(t, h) })
		}
		if err == nil && *check && h.Tolerance == 0 {
			return errors.New("the cluster cannot tolerate a failure")
		}
		return err
	})
	return cmd
}

func printClusterHealth(w io.Writer, h health.Cluster) {
	fmt.Fprintf(w, "Tolerated failures\t%d\n", h.Tolerance)
	fmt.Fprintf(w, "By voters\t%d (%d of %d healthy)\n", h.VoterTolerance, h.HealthyVoters, h.Voters)
	if h.ReplicaProblem != "" {
		fmt.Fprintf(w, "By stream replicas\t0 (%s)\n", h.ReplicaProblem)
	} else if h.ReplicaTolerance != nil {
		fmt.Fprintf(w, "By stream replicas\t%d\n", *h.ReplicaTolerance)
	}
	if h.StreamProblem != "" {
		fmt.Fprintf(w, "By brokers\t0 (%s)\n", h.StreamProblem)
	}
	var owners []string
	for _, n := range h.Nodes {
		if len(n.Shards) > 0 {
			owners = append(owners, fmt.Sprint(n.Name, " ", n.Shards))
		}
	}
	if len(owners) > 0 {
		fmt.Fprintf(w, "Stream shards\t%s\n", strings.Join(owners, ", "))
	}
	fmt.Fprintln(w, "\nID\tNAME\tROLE\tPROBLEM")
	for _, n := range h.Nodes {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", n.ID, n.Name, n.Role, dash(n.Problem))
	}
}

func newNodeRemoveCmd() *cobra.Command {
	var force bool
	cmd := newNodeActCmd("remove", "Remove a dead or drained agent permanently", func(cl *client.Client, ctx context.Context, id api.NodeID) (api.Done, error) {
		return cl.RemoveNode(ctx, id, force)
	})
	cmd.Long = `Remove takes an agent out of the cluster. A server no longer counts towards the quorum, and the agent's stream replicas
are restored on other agents at once. The agent can join again only with an empty data directory. The command refuses to
remove the leader, a server that the quorum needs, or an agent that may have the last replica of some records.`
	cmd.Flags().BoolVar(&force, "force", false, "remove the agent even if the streams need its replicas, which can lose records")
	return cmd
}

func newNodeLeadCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "lead [ID]", Short: "Transfer the leadership to another server", Args: atMost(1),
		Long: `Lead makes a server the leader, which coordinates the streams and serves the writes to the databases. Without an argument, the current
leader chooses a healthy successor. Jobs keep running.`,
		Example: "  weir node lead n2\n  weir node lead",
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		var to api.NodeID
		if len(args) > 0 {
			to = api.NodeID(args[0])
		}
		d, err := cl.MoveLeader(ctx, to)
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), d, func(t *tabwriter.Writer, _ bool) { fmt.Fprintln(t, d.Message) })
	})
	return cmd
}
