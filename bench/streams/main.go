//go:build unix

// Command streams measures stream storage beside Kafka and the bare disk, for bench/report:
//
//	streams CASE [weir|kafka|kafka-fsync|disk]
//
// It runs in the root of a checkout, uses bin/weir, keeps its data in .cache, and prints one line of JSON. The case baseline
// compares bin/weir with bin/weir-baseline, which is a build of another revision. This form prints such a comparison for any cases:
//
//	streams compare [-rounds N] [-records N] CASE...
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/peers/server"
	"github.com/weirflow/weir/internal/test/localcluster"
)

var cases = map[string]func(*rig) error{
	"throughput": (*rig).throughput, "scan": (*rig).scan, "disk": (*rig).disk,
	"replicated": (*rig).replicated, "bucket": (*rig).bucket, "idle": (*rig).idle,
	"transactions": (*rig).transactions, "compaction": (*rig).compaction, "share": (*rig).share, "baseline": (*rig).baseline,
}

// rig is one run of a case on one side.
type rig struct {
	Figures  []bench.Figure    `json:"figures"`
	Versions map[string]string `json:"versions,omitempty"`

	ctx       context.Context
	side, dir string
	binary    string
	brokers   []string
	// pid is that of the first broker. cluster is nil for Kafka.
	pid     int
	cluster *localcluster.Cluster
	stop    func() error
}

func main() {
	if err := measure(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "streams:", err)
		os.Exit(1)
	}
}

func measure(args []string) error {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if len(args) > 1 && args[0] == "compare" {
		return compare(ctx, args[1:])
	}
	if len(args) != 2 {
		return errors.New("the arguments are a case, and weir, kafka, kafka-fsync or disk")
	}
	r := &rig{ctx: ctx, side: args[1], binary: "bin/weir"}
	if err := r.run(args[0]); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}

// run runs a case, and then removes its brokers and their data.
func (r *rig) run(name string) (err error) {
	if cases[name] == nil {
		return fmt.Errorf("the cases are %v", slices.Sorted(maps.Keys(cases)))
	}
	r.stop = func() error { return nil }
	if r.dir, err = os.MkdirTemp(".cache", "streams"); err != nil {
		return err
	}
	err = cases[name](r)
	return errors.Join(err, r.stop(), os.RemoveAll(r.dir))
}

func (r *rig) report(what string, value float64, unit string) {
	r.Figures = append(r.Figures, bench.Figure{What: what, Value: value, Unit: unit})
}

func (r *rig) reportMedian(what string, all []time.Duration) {
	slices.Sort(all)
	r.report(what, all[len(all)/2].Seconds()*1000, "ms")
}

// start starts one broker of the side. The properties apply to Kafka.
func (r *rig) start(properties ...string) error {
	if r.side == "weir" {
		return r.startWeir(localcluster.Options{Streams: map[string]any{}})
	}
	kafka, pid, err := server.Kafka(r.ctx, 2048, properties...)
	r.Versions = map[string]string{"Kafka": server.KafkaVersion}
	r.brokers = []string{kafka.Address}
	r.pid = pid
	r.stop = kafka.Close
	return err
}

func (r *rig) startWeir(o localcluster.Options) (err error) {
	if o.Binary, err = filepath.Abs(cmp.Or(o.Binary, r.binary)); err != nil {
		return err
	}
	o.Dir = r.dir
	if r.cluster, err = localcluster.Start(r.ctx, o); err != nil {
		return err
	}
	r.stop, r.pid = r.cluster.Close, r.cluster.Servers()[0].PID()
	for _, n := range r.cluster.Servers() {
		r.brokers = append(r.brokers, n.Kafka)
	}
	return nil
}

// timed returns the seconds that some work takes, and the CPU seconds of the broker meanwhile.
func (r *rig) timed(work func() error) (wall, cpu float64, err error) {
	started, before := time.Now(), bench.CPUOf(r.pid)
	err = work()
	return time.Since(started).Seconds(), (bench.CPUOf(r.pid) - before).Seconds(), err
}
