package metamorphic

import (
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"
)

// Config is a way to run a pipeline. Every one must give the same result.
type Config struct {
	Parallelism int
	Chaining    bool
	BatchSize   int
	Credit      int // in bytes; 0 is the default
	Interval    time.Duration
	// Splits is the number of splits of each source.
	Splits int
	// Unbounded is a set of sources, by bit, that have no end.
	Unbounded uint
	// Streaming makes the sources that end declare themselves unbounded, so that queries get streaming plans.
	Streaming bool
	// Untimed is a set of sources, by bit, whose records have no event time until they
	// are given one.
	Untimed uint
	// OnDemand deals splits one by one instead of all at once.
	OnDemand bool
	// Uneven sources read runs of random length.
	Uneven bool
	// Align keeps the sources together in event time.
	Align bool
	// Yield makes user code give up its turn at one in so many records.
	Yield int
	// Slow is how often user code stands still for longer than a source takes to find a split silent.
	Slow int
	// Idle is the silence after which nobody waits for a split. No split with records is silent.
	Idle time.Duration
	// Quiet gives each source that has no end one more split, in which nothing ever comes.
	Quiet bool
	// Partial sources find nothing at first.
	Partial bool
	// BySplit has records late by their own split.
	BySplit bool
	// Scheduling makes tasks choose among their inputs at random.
	Scheduling bool
	// IDs gives each operator an id, so that its state is found wherever it stands.
	IDs bool
	// Changed is the seed of a change of the program that leaves its result as it is, 0 for none: its parts are put
	// together in another order, and operators that do nothing stand between them.
	Changed uint64
	// Batch runs it in batch mode, with tasks behind exchanges by key that have TaskInput bytes of
	// input each, as far as the parallelism goes.
	Batch     bool
	TaskInput int64
	// Seed is for splits, chains, runs and scheduling.
	Seed uint64
}

// DrawConfig draws one. Slow ones, with tiny batches, are not for large inputs.
func DrawConfig(t *rapid.T, p *Pipeline, in *Input, large bool) Config {
	c := Config{
		Parallelism: rapid.IntRange(1, 4).Draw(t, "parallelism"),
		Chaining:    rapid.Bool().Draw(t, "chaining"),
		BatchSize:   rapid.SampledFrom([]int{1024, 1, 2, 3, 16, 100, 256}).Draw(t, "batch size"),
		Credit:      rapid.SampledFrom([]int{0, 1, 100, 5000}).Draw(t, "credit"),
		Interval:    rapid.SampledFrom([]time.Duration{time.Hour, 100 * time.Microsecond, 2 * time.Millisecond}).Draw(t, "interval"),
		Splits:      rapid.IntRange(1, 6).Draw(t, "splits"),
		Uneven:      rapid.Bool().Draw(t, "uneven"),
		Align:       rapid.IntRange(0, 5).Draw(t, "align") == 5,
		Yield:       rapid.SampledFrom([]int{0, 3, 50}).Draw(t, "yield"),
		Scheduling:  rapid.Bool().Draw(t, "scheduling"),
		Seed:        rapid.Uint64Range(1, 1<<20).Draw(t, "seed"),
	}
	if rapid.Bool().Draw(t, "any unbounded") && !p.Final() {
		c.Unbounded = rapid.UintRange(0, 1<<p.Sources-1).Draw(t, "unbounded")
	}
	if c.Unbounded == 0 && !p.Timed() {
		// Splits that come one after the other are late to each other.
		c.OnDemand = rapid.Bool().Draw(t, "on demand")
	}
	if c.Unbounded == 0 && rapid.IntRange(0, 3).Draw(t, "batch") == 3 {
		// Sources cannot wait for each other where each runs when there is room.
		c.Batch, c.Align = true, false
		c.TaskInput = rapid.SampledFrom([]int64{1, -1, 100, 1000, 5000, 0}).Draw(t, "bytes for a task")
	}
	if !c.Batch && slices.ContainsFunc(p.Nodes, func(n *node) bool { return n.op.sql }) {
		c.Streaming = rapid.IntRange(0, 3).Draw(t, "streaming plans") < 3
	}
	if !in.late && !p.Timed() && rapid.Bool().Draw(t, "any untimed") {
		c.Untimed = rapid.UintRange(0, 1<<p.Sources-1).Draw(t, "untimed")
	}
	c.IDs = rapid.Bool().Draw(t, "ids")
	c.Partial = rapid.IntRange(0, 3).Draw(t, "partial") == 3
	if c.BySplit = in.late || c.Untimed == 0 && rapid.IntRange(0, 3).Draw(t, "late by split") == 3; !c.BySplit {
		c.Idle = rapid.SampledFrom([]time.Duration{0, time.Millisecond, 300 * time.Microsecond}).Draw(t, "idle")
	}
	if c.Idle > 0 {
		c.Slow = rapid.SampledFrom([]int{0, 3}).Draw(t, "slow")
		c.Quiet = rapid.Bool().Draw(t, "quiet")
	}
	if large {
		c.BatchSize = max(c.BatchSize, 64)
		if c.Credit > 0 {
			c.Credit += 20_000
		}
	}
	return c
}

func (c Config) unbounded(source int) bool { return c.Unbounded>>source&1 == 1 }

func (c Config) untimed(source int) bool { return c.Untimed>>source&1 == 1 }

func (c Config) anyUnbounded() bool { return c.Unbounded != 0 }

// String is one line.
func (c Config) String() string {
	return fmt.Sprintf("run: parallelism %d, chaining %t, batch %d, credit %d, epoch every %v, splits %d, unbounded %b, streaming plans %t, untimed %b, on demand %t, uneven %t, align %t, yield %d, slow %d, idle %v, quiet split %t, partial %t, late by split %t, ids %t, changed %d, random scheduling %t, batch mode %t, %d bytes for a task, seed %d",
		c.Parallelism, c.Chaining, c.BatchSize, c.Credit, c.Interval, c.Splits, c.Unbounded, c.Streaming, c.Untimed, c.OnDemand, c.Uneven, c.Align, c.Yield, c.Slow, c.Idle, c.Quiet, c.Partial, c.BySplit, c.IDs, c.Changed, c.Scheduling, c.Batch, c.TaskInput, c.Seed)
}
