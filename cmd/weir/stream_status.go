package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/obs/display"
	"github.com/weirflow/weir/streamlog/replica"
)

func newStreamStatusCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show the brokers with their load, the moves, and the state of the replicas", Args: atMost(0),
		Long: `Status shows where the streams are stored. Before you stop an agent that has replicas, check that no fragment is
under-replicated. Before you remove one, drain it and wait until it has no replicas.`,
		Example: "  weir stream status\n  until weir stream status --check; do sleep 5; done",
	}
	c := addClusterFlags(cmd).formats(cmd)
	check := cmd.Flags().Bool("check", false, "exit with 1 if records are being rejected, a partition is offline, a server is misconfigured, "+
		"a fragment is under-replicated, or a drained agent has replicas or partitions")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		s, err := cl.StreamStatus(ctx)
		if err == nil {
			err = c.show(cmd.OutOrStdout(), s, func(t *tabwriter.Writer, wide bool) {
				printStreamStatus(t, s)
				printBrokers(t, s.Brokers)
				printMoves(t, s.Moves, wide)
			})
		}
		switch {
		case err != nil || !*check:
			return err
		case s.Problem != "":
			return errors.New(s.Problem)
		case s.OfflinePartitions > 0:
			return errors.New("some partitions are offline; wait for another broker to recover them, or start their broker")
		case slices.ContainsFunc(s.Brokers, func(b streams.Broker) bool { return b.Problem != "" && len(b.Shards) > 0 }):
			return errors.New("a broker does not serve its shards, whose replicas are therefore unknown; wait for their recovery")
		case slices.ContainsFunc(s.Brokers, func(b streams.Broker) bool { return b.Draining && b.Partitions > 0 }):
			return errors.New("a drained broker still leads partitions; handing them over needs another healthy agent with listen.kafka")
		case len(s.Misconfigured) > 0:
			return errors.New("some servers would not find the streams as leaders; give them the current leader's streams.storage and streams.bucket")
		case s.UnderReplicated > 0:
			return fmt.Errorf("some fragments are under-replicated; %s", repairRemedy(s.Nodes))
		case slices.ContainsFunc(s.Nodes, func(n streams.Node) bool { return n.Draining && n.Replicas > 0 }):
			return errors.New("a drained agent still has replicas; moving them needs three other healthy agents with streams.storage: replicated")
		}
		return nil
	})
	return cmd
}

// repairRemedy says what the repair of under-replicated fragments is waiting for.
func repairRemedy(nodes []streams.Node) string {
	var failed []string
	for _, n := range nodes {
		if n.Problem != "" {
			failed = append(failed, n.Name)
		}
	}
	switch spare := len(nodes)-len(failed) >= replica.Factor; {
	case spare && len(failed) == 0:
		return "wait for the leader to repair them"
	case spare:
		return fmt.Sprintf("start or repair %s, or wait until streams.repair_delay has passed and other agents have the replicas", strings.Join(failed, ", "))
	}
	return "their repair needs three healthy agents with streams.storage: replicated"
}

func printStreamStatus(t *tabwriter.Writer, s streams.Status) {
	fmt.Fprintf(t, "Storage\t%s\nLeader\t%s\nWrites\t%s\n", s.Storage, s.Leader, display.Line(cmp.Or(s.Problem, "accepted")))
	if len(s.Misconfigured) > 0 {
		fmt.Fprintf(t, "Misconfigured\t%s\n", strings.Join(s.Misconfigured, ", "))
	}
	if s.Spread {
		fmt.Fprintf(t, "Offline partitions\t%d\nRelayed for jobs\t%s\n", s.OfflinePartitions, size.Format(s.RelayedBytes))
	}
	if len(s.Nodes) == 0 {
		return
	}
	fmt.Fprintf(t, "Fragments\t%d (%d under-replicated, %d unavailable)\n\n", s.Fragments, s.UnderReplicated, s.Unavailable)
	fmt.Fprintln(t, "AGENT\tZONE\tREPLICAS\tSIZE\tFREE\tSTATE")
	for _, n := range s.Nodes {
		state, free := "healthy", size.Format(n.FreeBytes)
		if n.Problem != "" && n.FreeBytes == 0 { // the agent may never have answered
			free = "-"
		}
		if n.Draining {
			state = "draining"
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%s\t%s\n", n.Name, dash(n.Zone), n.Replicas, size.Format(n.Bytes), free, display.Line(cmp.Or(n.Problem, state)))
	}
}
