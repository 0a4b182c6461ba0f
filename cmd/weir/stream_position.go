package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
)

const positionHelp = `A position is earliest, latest, an offset, a negative number of records before the end of each partition, a time
such as 2026-03-01T12:00:00Z, or a duration before now such as 90m. A time stands for the first record whose timestamp
is not earlier.`

// positionFlags name a position in one or all partitions of a stream.
type positionFlags struct {
	flag, text string
	partition  int32
}

func addPositionFlags(cmd *cobra.Command, flag, value, help string) *positionFlags {
	f := &positionFlags{flag: flag}
	cmd.Flags().StringVar(&f.text, flag, value, help)
	cmd.Flags().Int32Var(&f.partition, "partition", -1, "use only the partition with this `NUMBER`; -1 means all")
	return f
}

func checkPartition(partition int32, of streams.Info) error {
	if partition < -1 || partition >= of.Partitions {
		return misuse("--partition %d: stream %q has the partitions 0 to %d", partition, of.Name, of.Partitions-1)
	}
	return nil
}

// resolve returns the stream, and the offsets of the position in it.
func (f *positionFlags) resolve(ctx context.Context, cl *client.Client, name string) (info streams.Info, at streams.Positions, err error) {
	if f.text == "" {
		return info, at, misuse("name a position with --%s", f.flag)
	}
	if info, err = cl.PartialStream(ctx, name); err != nil {
		return info, at, err
	}
	if err := checkPartition(f.partition, info); err != nil {
		return info, at, err
	}
	ranges := info.Ranges
	if f.partition >= 0 {
		ranges = ranges[f.partition:][:1]
	}
	for _, r := range ranges {
		if r.Error != "" {
			return info, at, fmt.Errorf("partition %d of stream %q is offline: %s; try again, or choose another with --partition", r.Partition, name, r.Error)
		}
	}
	offsetIn, err := f.parse(ctx, cl, info, ranges)
	if err != nil {
		return info, at, err
	}
	at.ID = info.ID
	for _, r := range ranges {
		at.Items = append(at.Items, streams.Position{Partition: r.Partition, Offset: offsetIn(r)})
	}
	return info, at, nil
}

func (f *positionFlags) parse(ctx context.Context, cl *client.Client, info streams.Info, ranges []streams.Range) (func(streams.Range) int64, error) {
	switch n, err := strconv.ParseInt(f.text, 10, 64); {
	case f.text == "earliest":
		return func(r streams.Range) int64 { return r.Start }, nil
	case f.text == "latest":
		return func(r streams.Range) int64 { return r.End }, nil
	case err != nil:
	case f.text[0] == '-':
		return func(r streams.Range) int64 { return max(r.End+n, r.Start) }, nil
	case len(ranges) > 1:
		return nil, misuse("--%s %d: each partition has its own offsets, so add --partition", f.flag, n)
	case n < ranges[0].Start || n > ranges[0].End:
		return nil, fmt.Errorf("--%s %d: the partition starts at offset %d and ends at %d", f.flag, n, ranges[0].Start, ranges[0].End)
	default:
		return func(streams.Range) int64 { return n }, nil
	}
	t, err := time.Parse(time.RFC3339, f.text)
	if ago, durationErr := parseDays(strings.TrimPrefix(f.text, "-")); durationErr == nil {
		t = time.Now().Add(-ago)
	} else if err != nil {
		return nil, misuse("--%s %q: expected earliest, latest, an offset, a time such as 2026-03-01T12:00:00Z, or a duration such as 90m or 7d", f.flag, f.text)
	}
	found, err := cl.StreamOffsets(ctx, info.Name, t)
	if err == nil && found.ID != info.ID {
		err = fmt.Errorf("stream %q has just been deleted and created again; repeat the command", info.Name)
	}
	return func(r streams.Range) int64 { return found.Items[r.Partition].Offset }, err
}
