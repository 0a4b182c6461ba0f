package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
)

func printGroups(t io.Writer, all ...streams.Group) {
	fmt.Fprintln(t, "GROUP\tSTATE\tMEMBERS\tLAG\tSTREAMS")
	for _, g := range all {
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%s\n", readable(&g.Name, nil), g.State, g.Members, withOffline(g.Lag, g.OfflinePartitions),
			dash(strings.Join(g.Streams, ",")))
	}
}

func (c *cluster) showGroup(w io.Writer, g streams.Group) error {
	return c.show(w, g, func(t *tabwriter.Writer, _ bool) {
		printGroups(t, g)
		fmt.Fprintln(t, "\nSTREAM\tPARTITION\tCOMMITTED\tEND OFFSET\tLAG\tCLIENT")
		for _, p := range g.Partitions {
			committed, lag := "-", "-"
			if p.Committed >= 0 {
				committed = strconv.FormatInt(p.Committed, 10)
				lag = strconv.FormatInt(p.Lag, 10)
			}
			end := strconv.FormatInt(p.End, 10)
			if p.Error != "" {
				end = "offline"
				lag = "-"
			}
			fmt.Fprintf(t, "%s\t%d\t%s\t%s\t%s\t%s\n", p.Stream, p.Partition, committed, end, lag, dash(readable(&p.Client, nil)))
		}
	})
}

func newStreamGroupsCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "groups [GROUP]", Short: "List the consumer groups with their lag, or show one by partition", Args: between(0, 1, "a group"),
		Example: `  weir stream groups
  weir stream groups billing`}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			g, err := cl.ConsumerGroup(ctx, args[0])
			if err != nil {
				return err
			}
			return c.showGroup(cmd.OutOrStdout(), g)
		}
		list, err := cl.ConsumerGroups(ctx)
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), list.Items, func(t *tabwriter.Writer, _ bool) { printGroups(t, list.Items...) })
	})
	return cmd
}

func newStreamResetGroupCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "reset-group GROUP STREAM", Short: "Set the committed offsets of a consumer group", Args: exactly(2, "a group and a stream"),
		Long:    "The group must have no members. It is created if it does not exist.\n\n" + positionHelp,
		Example: "  weir stream reset-group billing orders --to 2h"}
	c := addClusterFlags(cmd).formats(cmd)
	to := addPositionFlags(cmd, "to", "", "the `POSITION` at which the group continues; required")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if err := streamArgs(0)(cmd, args[1:]); err != nil {
			return err
		}
		_, positions, err := to.resolve(ctx, cl, args[1])
		if err != nil {
			return err
		}
		g, err := cl.ResetConsumerGroup(ctx, args[0], args[1], positions)
		if err != nil {
			return err
		}
		return c.showGroup(cmd.OutOrStdout(), g)
	})
	return cmd
}

func newStreamDeleteGroupCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "delete-group GROUP", Short: "Delete the committed offsets of a consumer group without members", Args: exactly(1, "a group"),
		Example: "  weir stream delete-group billing"}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		done, err := cl.DeleteConsumerGroup(ctx, args[0])
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), done, func(t *tabwriter.Writer, _ bool) { fmt.Fprintln(t, done.Message) })
	})
	return cmd
}
