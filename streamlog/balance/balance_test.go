package balance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/streamlog/internal/orders"
)

const megabyte = 1e6

// cluster carries out the moves of a balancer, each within a step.
type cluster struct {
	*Balancer
	t          *testing.T
	now        time.Time
	shards     []Shard
	partitions []Partition
	streams    uint32
}

func newCluster(t *testing.T, brokers int, o Options) *cluster {
	c := &cluster{Balancer: New(o), t: t, now: time.Unix(1e9, 0)}
	c.join(brokers)
	c.run(Interval)
	return c
}

func (c *cluster) join(brokers int) {
	for range brokers {
		c.shards = append(c.shards, Shard{uint32(len(c.shards)), fmt.Sprint(len(c.shards)), Home})
	}
}

// create deals out a stream before it has any load.
func (c *cluster) create(partitions int, load func() float64) {
	candidates := make([]orders.Candidate, len(c.shards))
	for i := range candidates {
		candidates[i].Shard = orders.Shard(i)
	}
	for _, p := range c.partitions {
		candidates[p.Shard].Partitions++
	}
	c.streams++
	for i, shard := range orders.Deal(candidates, partitions) {
		c.partitions = append(c.partitions, Partition{ID: ID{c.streams, int32(i)}, Shard: uint32(shard), Load: load()})
	}
}

func constant(load float64) func() float64 { return func() float64 { return load } }

// run returns the number of moves.
func (c *cluster) run(d time.Duration) (moves int) {
	for range d / Interval {
		c.now = c.now.Add(Interval)
		step := c.Step(c.now, c.shards, c.partitions)
		for _, m := range step {
			p := &c.partitions[slices.IndexFunc(c.partitions, func(p Partition) bool { return p.ID == m.ID })]
			from := c.shards[p.Shard].Role
			if from == Visiting || c.shards[m.To].Role != Home || p.Manual && from != Orphan || p.Shard == m.To || len(step) > MaxMoves {
				c.t.Fatalf("one of %d moves takes %+v to shard %d", len(step), *p, m.To)
			}
			p.Shard = m.To
		}
		moves += len(step)
	}
	return moves
}

// expect checks the moves within some time, and the numbers of partitions afterwards.
func (c *cluster) expect(d time.Duration, moves int, counts ...int) {
	c.t.Helper()
	moved := c.run(d)
	got := make([]int, len(c.shards))
	for _, p := range c.partitions {
		got[p.Shard]++
	}
	if moved != moves || counts != nil && !slices.Equal(got, counts) {
		c.t.Fatalf("%d moves have led to %v, want %d and %v", moved, got, moves, counts)
	}
}

// extremes returns the loads of the idlest and the busiest shard, relative to the mean.
func (c *cluster) extremes() (idlest, busiest float64) {
	loads := make([]float64, len(c.shards))
	var mean float64
	for _, p := range c.partitions {
		loads[p.Shard] += p.Load
		mean += p.Load / float64(len(loads))
	}
	return slices.Min(loads) / mean, slices.Max(loads) / mean
}

func (c *cluster) on(shard uint32, change func(*Partition)) {
	for i := range c.partitions {
		if c.partitions[i].Shard == shard {
			change(&c.partitions[i])
		}
	}
}

func TestNewBrokersTakeTheirShares(t *testing.T) {
	for _, load := range []float64{0, 1000, megabyte} {
		c := newCluster(t, 3, Options{})
		c.create(48, constant(load))
		c.expect(time.Minute, 0, 16, 16, 16)
		c.join(1)
		c.expect(5*time.Second, 12, 12, 12, 12, 12)
		c.join(4) // The partitions of the fourth broker are still resting.
		c.expect(5*time.Second, 24, slices.Repeat([]int{6}, 8)...)
		c.expect(time.Hour, 0)
		if c.Waiting() != (load > 0) {
			t.Errorf("with the load %v, waiting is %v", load, c.Waiting())
		}
	}
}

func TestNewBrokerTakesFromEachStream(t *testing.T) {
	c := newCluster(t, 2, Options{})
	c.create(6, constant(0))
	c.create(6, constant(0))
	c.join(1)
	c.expect(time.Minute, 4, 4, 4, 4)
	counts := map[uint32]int{}
	c.on(2, func(p *Partition) { counts[p.Stream]++ })
	if counts[1] != 2 {
		t.Errorf("it has %v", counts)
	}
}

func TestIdlePartitionsDoNotPushAStreamToOneBroker(t *testing.T) {
	for load, want := range map[float64]int{800: 0, 3000: 3, 50_000: 3, megabyte: 3} {
		c := newCluster(t, 3, Options{})
		c.create(12, constant(load))
		c.create(3000, constant(0))
		c.run(time.Minute)
		c.join(1)
		c.run(2 * time.Minute)
		counts := map[uint32]int{}
		c.on(3, func(p *Partition) { counts[p.Stream]++ })
		if counts[1] != want {
			t.Errorf("the new broker has %d of 12 partitions with the load %v, want %d", counts[1], load, want)
		}
		c.expect(time.Minute, 0)
	}
}

func TestReluctance(t *testing.T) {
	c := newCluster(t, 2, Options{})
	c.create(20, constant(megabyte))
	setLoad := func(shard uint32, load float64) { c.on(shard, func(p *Partition) { p.Load = load }) }
	setLoad(0, 1.6*megabyte) // 23 % above the mean
	c.expect(10*time.Minute, 0)
	setLoad(0, megabyte)
	c.expect(time.Minute, 0)
	setLoad(0, 3*megabyte) // a burst
	c.expect(15*time.Second, 0)
	setLoad(0, megabyte)
	c.expect(time.Minute, 0)
	setLoad(0, 3*megabyte)
	c.expect(30*time.Second, 0)
	c.expect(10*time.Second, 3, 7, 13)
	setLoad(0, 0)
	c.on(1, func(p *Partition) { // Only the partitions that have just moved stay in use.
		if p.Load == megabyte {
			p.Load = 0
			p.Manual = true
		}
	})
	c.expect(9*time.Minute, 0)
	c.expect(2*time.Minute, 1)
}

func TestUselessMoves(t *testing.T) {
	c := newCluster(t, 3, Options{})
	c.create(9, constant(0))
	c.on(0, func(p *Partition) { p.Load = 10_000 })
	c.expect(time.Hour, 0) // a trickle
	c.partitions[0].Load = 100 * megabyte
	c.expect(time.Hour, 0) // one hot partition
}

func TestFailuresMoveNothing(t *testing.T) {
	c := newCluster(t, 3, Options{})
	c.create(30, constant(megabyte))
	c.on(2, func(p *Partition) { p.Load *= 0.75 })
	c.shards[2] = Shard{2, "0", Visiting}
	c.expect(5*time.Minute, 0)
	c.Balancer = New(Options{})
	c.expect(time.Minute, 0)
	c.shards[2] = Shard{2, "2", Home}
	c.expect(5*time.Minute, 0)
}

func TestLoadIsThatOfTheBroker(t *testing.T) {
	c := newCluster(t, 3, Options{})
	c.create(12, constant(megabyte))
	c.shards[1].Broker = "0"
	c.expect(time.Minute, 2, 3, 3, 6)
}

func TestManualAndBusyPartitions(t *testing.T) {
	c := newCluster(t, 2, Options{})
	c.create(12, constant(megabyte))
	c.on(0, func(p *Partition) { p.Manual = true })
	c.on(1, func(p *Partition) { p.Busy = true })
	c.join(1)
	c.expect(15*time.Second, 0)
	c.expect(15*time.Second, 3, 6, 3, 3)
	c.expect(time.Hour, 0)
	c.shards[0].Role = Orphan
	c.expect(5*time.Second, 6, 0, 6, 6)
}

func TestSpreading(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		c := newCluster(t, 1, Options{Disabled: disabled})
		c.create(600, constant(megabyte))
		c.shards[0].Role = Orphan
		c.expect(time.Minute, 0)
		for range 3 {
			c.join(1)
			c.expect(Interval, 0)
		}
		c.expect(time.Minute, 600, 0, 200, 200, 200)
		c.join(1)
		if moves := c.run(time.Minute); (moves == 0) != disabled {
			t.Errorf("%d moves, with disabled = %v", moves, disabled)
		}
	}
}

// TestPlacement simulates clusters of WEIR_STREAM_AGENTS brokers, with 50 partitions each. The loads of the streams differ
// by orders of magnitude.
func TestPlacement(t *testing.T) {
	for _, size := range strings.Fields("10 " + os.Getenv("WEIR_STREAM_AGENTS")) {
		agents, _ := strconv.Atoi(size)
		random := rand.New(rand.NewPCG(1, 2))
		around := func(x, spread float64) float64 { return x * (1 + spread*(2*random.Float64()-1)) }
		c := newCluster(t, agents*4/5, Options{})
		for len(c.partitions) < 50*agents {
			rate := min(math.Exp(1.5*random.NormFloat64()), 60) * megabyte / 3
			c.create([]int{1, 6, 12, 48}[random.IntN(4)], func() float64 { return around(rate, 0.2) })
		}
		_, dealt := c.extremes()
		c.run(2 * time.Minute)
		_, balanced := c.extremes()
		c.join(agents / 5)
		moved := float64(c.run(time.Minute)) / float64(len(c.partitions))
		idlest, grown := c.extremes()
		c.now = c.now.Add(time.Hour)
		for i := range c.partitions {
			c.partitions[i].Load = around(c.partitions[i].Load, 0.1)
		}
		noise := c.run(time.Minute)
		t.Logf("%d agents: busiest / mean %.2f as dealt, %.2f balanced; a minute after a quarter more have joined, %.2f to %.2f, "+
			"with %.1f %% of the partitions moved; then %d moves for 10 %% of noise", agents, dealt, balanced, idlest, grown, 100*moved, noise)
		if balanced > 1.25 || grown > 1.15 || idlest < 0.8 || moved > 0.1 || noise > 0 {
			t.Error("the balancer has missed its goals")
		}
	}
}
