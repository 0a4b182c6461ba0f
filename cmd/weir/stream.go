package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/obs/display"
	"github.com/weirflow/weir/streamlog"
)

func newStreamCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "stream",
		Short: "Manage, write and read stored streams",
		Long: `An agent with listen.kafka stores streams, which Kafka clients see as topics. These commands use the agent's HTTP
API, with the same context and token as the other commands.`,
		Example: `  weir stream create clicks --partitions 4
  weir stream produce clicks clicks.jsonl
  weir stream consume clicks --from 1h --follow`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	cmd.AddCommand(newStreamCreateCmd(), newStreamListCmd(), newStreamDescribeCmd(), newStreamAlterCmd(), newStreamTruncateCmd(),
		newStreamDeleteCmd(), newStreamProduceCmd(), newStreamConsumeCmd(), newStreamGroupsCmd(), newStreamResetGroupCmd(),
		newStreamDeleteGroupCmd(), newStreamBackupCmd(), newStreamRestoreCmd(), newStreamStatusCmd(), newStreamCredentialsCmd(),
		newStreamMirrorCmd(), newStreamReassignCmd(), newStreamSpreadCmd())
	return cmd
}

// streamArgs accepts the name of a stream, and up to more other arguments.
func streamArgs(more int) cobra.PositionalArgs {
	return cobra.MatchAll(between(1, 1+more, "a stream"), func(_ *cobra.Command, args []string) error {
		if err := streamlog.ValidateName(args[0]); err != nil {
			return misuse("%w", err)
		}
		return nil
	})
}

// addSpecFlags returns a function that reads the flags.
func addSpecFlags(cmd *cobra.Command, partitionsHelp string) func() (streams.Spec, error) {
	partitions := cmd.Flags().Int32("partitions", 0, partitionsHelp)
	settings := cmd.Flags().StringArray("config", nil, "a setting as `NAME=VALUE`, such as retention.ms=86400000; may be repeated")
	return func() (streams.Spec, error) {
		spec := streams.Spec{Partitions: *partitions, Config: map[string]string{}}
		if cmd.Flags().Changed("partitions") && spec.Partitions < 1 {
			return spec, misuse("--partitions must be at least 1")
		}
		for _, setting := range *settings {
			name, value, ok := strings.Cut(setting, "=")
			if !ok {
				return spec, misuse("--config %q: expected NAME=VALUE", setting)
			}
			spec.Config[name] = value
		}
		return spec, nil
	}
}

func printStreams(t *tabwriter.Writer, all ...streams.Info) {
	fmt.Fprintln(t, "NAME\tPARTITIONS\tRECORDS\tSIZE\tSETTINGS")
	for _, s := range all {
		var settings []string
		for _, name := range slices.Sorted(maps.Keys(s.Config)) {
			settings = append(settings, name+"="+s.Config[name])
		}
		for _, name := range slices.Sorted(maps.Keys(s.Defaults)) {
			settings = append(settings, name+"="+s.Defaults[name]+"(default)")
		}
		fmt.Fprintf(t, "%s\t%d\t%s\t%s\t%s\n", s.Name, s.Partitions, withOffline(s.Records, s.OfflinePartitions), size.Format(s.Bytes),
			dash(strings.Join(settings, ",")))
	}
}

// changesStream makes a command print the stream that change returns.
func changesStream(cmd *cobra.Command, change func(ctx context.Context, cl *client.Client, name string) (streams.Info, error)) *cobra.Command {
	c := addClusterFlags(cmd).formats(cmd)
	cmd.Args = streamArgs(0)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		info, err := change(ctx, cl, args[0])
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), info, func(t *tabwriter.Writer, _ bool) { printStreams(t, info) })
	})
	return cmd
}

func newStreamCreateCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "create STREAM", Short: "Create a stream",
		Example: "  weir stream create orders --partitions 12 --config retention.ms=604800000"}
	readSpec := addSpecFlags(cmd, "`NUMBER` of partitions (default the agent's streams.partitions)")
	lenient := cmd.Flags().Bool("if-not-exists", false, "succeed without a change if the stream exists")
	return changesStream(cmd, func(ctx context.Context, cl *client.Client, name string) (streams.Info, error) {
		spec, err := readSpec()
		if err != nil {
			return streams.Info{}, err
		}
		info, err := cl.CreateStream(ctx, name, spec)
		if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeConflict && *lenient {
			return cl.PartialStream(ctx, name)
		}
		return info, err
	})
}

func newStreamAlterCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "alter STREAM", Short: "Change the settings of a stream, or add partitions",
		Long: `Alter changes only what its flags name. Adding partitions moves no records, but later records of a key may go to
another partition, so consumers may then read them before the earlier ones.`,
		Example: "  weir stream alter orders --config retention.bytes=1073741824 --unset retention.ms"}
	readSpec := addSpecFlags(cmd, "new `NUMBER` of partitions, which cannot decrease")
	unset := cmd.Flags().StringArray("unset", nil, "`NAME` of a setting that returns to its default; may be repeated")
	release := cmd.Flags().Bool("release-holds", false, "let the stream delete records that SQL sources have not copied, which then lose those rows")
	return changesStream(cmd, func(ctx context.Context, cl *client.Client, name string) (streams.Info, error) {
		spec, err := readSpec()
		spec.Unset = *unset
		spec.ReleaseHolds = *release
		if err == nil && !spec.ReleaseHolds && spec.Partitions == 0 && len(spec.Config)+len(spec.Unset) == 0 {
			err = misuse("name a change with --partitions, --config or --unset")
		}
		if err != nil {
			return streams.Info{}, err
		}
		return cl.AlterStream(ctx, name, spec)
	})
}

// confirmDeletion requires --yes if any records would be lost.
func confirmDeletion(confirmed bool, name string, records int64) error {
	if confirmed || records == 0 {
		return nil
	}
	return fmt.Errorf("this would permanently delete %d of the records of stream %q; add --yes to do it", records, name)
}

const confirmHelp = "confirm that records are deleted permanently"

func newStreamTruncateCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "truncate STREAM", Short: "Delete the oldest records of a stream",
		Long:    "Truncate deletes the records before a position. Without --yes, it only reports their number.\n\n" + positionHelp,
		Example: "  weir stream truncate orders --before 2026-01-01T00:00:00Z --yes"}
	before := addPositionFlags(cmd, "before", "", "delete the records before this `POSITION`; required")
	confirmed := cmd.Flags().Bool("yes", false, confirmHelp)
	return changesStream(cmd, func(ctx context.Context, cl *client.Client, name string) (streams.Info, error) {
		info, positions, err := before.resolve(ctx, cl, name)
		if err != nil {
			return info, err
		}
		var records int64
		for _, at := range positions.Items {
			records += max(at.Offset-info.Ranges[at.Partition].Start, 0)
		}
		if err := confirmDeletion(*confirmed, name, records); err != nil {
			return info, err
		}
		return cl.TruncateStream(ctx, name, positions)
	})
}

func newStreamDeleteCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "delete STREAM", Short: "Delete a stream, with its records and committed offsets", Args: streamArgs(0),
		Example: "  weir stream delete orders --yes"}
	c := addClusterFlags(cmd).formats(cmd)
	confirmed := cmd.Flags().Bool("yes", false, confirmHelp)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		info, err := cl.PartialStream(ctx, args[0])
		if err != nil {
			return err
		}
		if info.OfflinePartitions > 0 && !*confirmed {
			return fmt.Errorf("this would permanently delete the records of stream %q, whose number is unknown while a partition is offline; add --yes to do it", info.Name)
		}
		if err := confirmDeletion(*confirmed, info.Name, info.Records); err != nil {
			return err
		}
		done, err := cl.DeleteStream(ctx, info.Name, info.ID)
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), done, func(t *tabwriter.Writer, _ bool) { fmt.Fprintln(t, done.Message) })
	})
	return cmd
}

func newStreamListCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the streams", Example: "  weir stream list", Args: atMost(0)}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		all, err := client.All(func(p client.Page) ([]streams.Info, string, error) {
			l, err := cl.Streams(ctx, p)
			return l.Items, l.Next, err
		})
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), all, func(t *tabwriter.Writer, _ bool) { printStreams(t, all...) })
	})
	return cmd
}

func newStreamDescribeCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "describe STREAM", Short: "Show a stream, the offsets, leaders and load of its partitions, and the jobs that write to it", Args: streamArgs(0),
		Example: "  weir stream describe orders"}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		info, err := cl.PartialStream(ctx, args[0])
		if err != nil {
			return err
		}
		return c.show(cmd.OutOrStdout(), info, func(t *tabwriter.Writer, wide bool) {
			printStreams(t, info)
			fmt.Fprintln(t)
			printPartitions(t, info.Ranges)
			printMoves(t, info.Moves, wide)
			if e := info.Export; e != nil {
				fmt.Fprintf(t, "\nEXPORT LAG\tEXPORT ERROR\n%d\t%s\n", e.Lag, dash(display.Line(e.Error)))
			}
			printHolds(t, info)
			if len(info.Sinks) > 0 {
				fmt.Fprintln(t, "\nJOB\tSINK\tCHECKPOINTS\tLAST COMMIT")
			}
			for _, s := range info.Sinks {
				job, sink, _ := strings.Cut(display.Line(s.Name), "/")
				checkpoints := "-"
				if s.Marker.Checkpoint > 0 { // 0 marks the start of the job, and cannot be selected
					checkpoints = fmt.Sprintf("%d to %d", max(s.Oldest, 1), s.Marker.Checkpoint)
				}
				fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", job, sink, checkpoints, time.UnixMilli(s.TimeMillis).UTC().Format(time.RFC3339Nano))
			}
		})
	})
	return cmd
}

func printHolds(t *tabwriter.Writer, info streams.Info) {
	if len(info.Holds) > 0 {
		fmt.Fprintln(t, "\nHELD BY\tRECORDS\tTO BE COPIED")
	}
	for _, h := range info.Holds {
		var held, wanted int64
		for i := range min(len(h.Starts), len(h.Wanted), len(info.Ranges)) {
			held += max(info.Ranges[i].End-h.Starts[i], 0)
			wanted += h.Wanted[i] - h.Starts[i]
		}
		if h.WantsAll {
			wanted = held
		}
		fmt.Fprintf(t, "%s\t%d\t%d\n", display.Line(h.Holder), held, wanted)
	}
}
