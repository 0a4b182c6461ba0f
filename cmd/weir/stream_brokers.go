package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/obs/display"
)

func newStreamSpreadCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "spread", Short: "Let all brokers of an upgraded cluster lead partitions", Args: atMost(0),
		Long: `In a cluster that was upgraded from 0.3.0, or created with streams.spread: false, the leader serves all partitions. Spread
distributes them across all agents with listen.kafka, without copying records. Upgrade all agents first. Afterwards the
cluster cannot be downgraded.`,
		Example: "  weir stream spread --yes"}
	c := addClusterFlags(cmd).formats(cmd)
	confirmed := cmd.Flags().Bool("yes", false, "confirm that the cluster can no longer be downgraded")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		if !*confirmed {
			return errors.New("earlier releases cannot read streams that have been spread, so this cannot be undone; add --yes to do it")
		}
		done, err := cl.SpreadStreams(ctx)
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), done, func(t *tabwriter.Writer, _ bool) { fmt.Fprintln(t, done.Message) })
	})
	return cmd
}

func newStreamReassignCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "reassign STREAM", Short: "Move partitions to another broker", Args: streamArgs(0),
		Long: `Reassign changes the leader of partitions, and copies no records. It waits for up to ten seconds, and exits with 1 if a
move is then still in progress. weir stream status lists the brokers.`,
		Example: "  weir stream reassign orders --partition 0,3 --to worker-2\n  weir stream reassign orders --cancel"}
	c := addClusterFlags(cmd).formats(cmd)
	var request streams.Reassignment
	cmd.Flags().StringVar(&request.Broker, "to", "", "the name or the id of the `BROKER` that becomes the leader")
	cmd.Flags().Int32SliceVar(&request.Partitions, "partition", nil, "the `NUMBERS` of the partitions; without it, all of them")
	cmd.Flags().BoolVar(&request.Cancel, "cancel", false, "cancel the moves that are in progress")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if request.Cancel == (request.Broker != "") {
			return misuse("give either --to or --cancel")
		}
		info, err := cl.ReassignStream(ctx, args[0], request)
		if err == nil {
			err = c.show(cmd.OutOrStdout(), info, func(t *tabwriter.Writer, _ bool) { printPartitions(t, info.Ranges) })
		}
		moving := func(r streams.Range) bool {
			return r.MovingTo != "" && (len(request.Partitions) == 0 || slices.Contains(request.Partitions, r.Partition))
		}
		if err == nil && slices.ContainsFunc(info.Ranges, moving) {
			return errors.New("some moves are still in progress, and continue; weir stream status shows whether a broker is down")
		}
		return err
	})
	return cmd
}

const loadColumns = "IN/S\tOUT/S\tREQUESTS/S"

func formatLoad(l streams.Load) string {
	return fmt.Sprintf("%s\t%s\t%d", size.Format(l.BytesIn), size.Format(l.BytesOut), l.Requests)
}

// withOffline marks a number that omits some partitions.
func withOffline(n int64, offline int) string {
	if offline == 0 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%d (offline partitions: %d)", n, offline)
}

func printPartitions(t io.Writer, all []streams.Range) {
	spread := slices.ContainsFunc(all, func(r streams.Range) bool { return r.Leader != "" || r.Error != "" })
	fmt.Fprint(t, "PARTITION\tSTART OFFSET\tEND OFFSET\tSIZE")
	if spread {
		fmt.Fprint(t, "\tLEADER\tEPOCH\t"+loadColumns+"\tSTATE")
	}
	fmt.Fprintln(t)
	for _, r := range all {
		var states []string
		if r.MovingTo != "" {
			states = append(states, "moving to "+r.MovingTo)
		}
		if r.Error != "" {
			states = append(states, "offline: "+display.Line(r.Error))
			fmt.Fprintf(t, "%d\t-\t-\t-", r.Partition)
		} else {
			fmt.Fprintf(t, "%d\t%d\t%d\t%s", r.Partition, r.Start, r.End, size.Format(r.Bytes))
		}
		if spread {
			fmt.Fprintf(t, "\t%s\t%d\t%s\t%s", dash(r.Leader), r.LeaderEpoch, formatLoad(r.Load), cmp.Or(strings.Join(states, "; "), "online"))
		}
		fmt.Fprintln(t)
	}
}

func printBrokers(t io.Writer, all []streams.Broker) {
	if len(all) > 0 {
		fmt.Fprintln(t, "\nBROKER\tID\tZONE\tSHARDS\tPARTITIONS\t"+loadColumns+"\tSTATE")
	}
	for _, b := range all {
		state := "healthy"
		if b.Draining {
			state = "draining"
		}
		var shards []string
		for _, number := range b.Shards {
			shards = append(shards, strconv.Itoa(int(number)))
		}
		fmt.Fprintf(t, "%s\t%d\t%s\t%s\t%d\t%s\t%s\n", b.Name, b.ID, dash(b.Zone), dash(strings.Join(shards, ",")), b.Partitions, formatLoad(b.Load),
			display.Line(cmp.Or(b.Problem, state)))
	}
}

// listedMoves is the number of moves after which the finished ones are omitted, unless the output is wide.
const listedMoves = 10

func printMoves(t io.Writer, all []streams.Move, wide bool) {
	if len(all) > 0 {
		fmt.Fprintln(t, "\nMOVE\tFROM\tTO\tSTARTED\tPAUSE")
	}
	for i, m := range all {
		if m.Finished && i >= listedMoves && !wide {
			return
		}
		started := "-"
		if m.StartedMillis != 0 {
			started = time.UnixMilli(m.StartedMillis).UTC().Format(time.RFC3339)
		}
		pause := "in progress"
		if m.Finished {
			pause = fmt.Sprintf("%d ms", m.PauseMillis)
		}
		fmt.Fprintf(t, "%s/%d\t%s\t%s\t%s\t%s\n", m.Stream, m.Partition, m.From, m.To, started, pause)
	}
}
