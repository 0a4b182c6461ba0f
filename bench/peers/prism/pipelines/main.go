//go:build unix

// Command pipelines runs a pipeline of Beam's Go SDK on a runner that it starts and ends, and
// prints a line of JSON with the names that `weir bench -o json` has:
//
//	pipelines --pipeline=group --n=1000000 --environment_type=LOOPBACK -- bin/weir beam --dev --listen 127.0.0.1:PORT
//
// The workers are in this process: cpu_s and peak_rss_mb are the runner's alone, worker_cpu_s is
// that of this process.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/log"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/options/jobopts"
	_ "github.com/apache/beam/sdks/v2/go/pkg/beam/runners/universal"

	"github.com/weirflow/weir/beam/statecache"
	"github.com/weirflow/weir/internal/base/retry"
)

// result is what is printed.
type result struct {
	Case       string            `json:"case"`
	Events     int               `json:"events"`
	WallS      float64           `json:"wall_s"` // from the submission to the end
	EventsPerS float64           `json:"events_per_s"`
	CPUS       float64           `json:"cpu_s"`
	WorkerCPUS float64           `json:"worker_cpu_s"`
	PeakRSSMB  float64           `json:"peak_rss_mb"`
	Versions   map[string]string `json:"versions"`
}

func main() {
	name := flag.String("pipeline", "", "one of "+strings.Join(slices.Sorted(maps.Keys(pipelines)), ", "))
	var z sizes
	flag.IntVar(&z.n, "n", 1_000_000, "number of elements")
	flag.IntVar(&z.keys, "keys", 10_000, "number of keys")
	within := flag.Duration("within", 5*time.Minute, "end it after this time")
	flag.Parse()
	if *name == "state-cache" {
		statecache.Enable()
	}
	beam.Init()
	log.SetupLogging("warn", "text")
	if pipelines[*name] == nil || flag.NArg() == 0 || z.n <= 0 || z.keys <= 0 {
		flag.Usage()
		os.Exit(2)
	}
	// Who ends this process ends the runner too.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(ctx, *within)
	r, err := measure(ctx, *name, z, flag.Args())
	cancel()
	stop()
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(r)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s on %s: %v\n", *name, flag.Arg(0), err)
		os.Exit(1)
	}
}

// measure starts the runner, runs the pipeline on it, and ends it. The runner listens on the port
// that is put in place of PORT in its command.
func measure(ctx context.Context, name string, z sizes, runner []string) (result, error) {
	r := result{Case: name, Events: z.n, Versions: map[string]string{"Beam": core.SdkVersion}}
	port, err := freePort()
	if err != nil {
		return r, err
	}
	*jobopts.Endpoint = "127.0.0.1:" + port
	var command []string
	for _, arg := range runner {
		command = append(command, strings.ReplaceAll(arg, "PORT", port))
	}
	server := exec.Command(command[0], command[1:]...)
	server.Stderr = os.Stderr
	if err := server.Start(); err != nil {
		return r, fmt.Errorf("starting it: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ended := make(chan struct{})
	go func() {
		cancel(fmt.Errorf("the runner has ended: %w", server.Wait()))
		close(ended)
	}()
	err = listens(ctx, *jobopts.Endpoint)
	if err == nil {
		err = r.run(ctx, name, z)
	}
	if ctx.Err() != nil {
		err = errors.Join(err, context.Cause(ctx))
	}
	_ = server.Process.Kill() // it has nothing to keep, and may have ended
	<-ended
	if err != nil {
		return r, err
	}
	r.CPUS = (server.ProcessState.UserTime() + server.ProcessState.SystemTime()).Seconds()
	if u, ok := server.ProcessState.SysUsage().(*syscall.Rusage); ok {
		r.PeakRSSMB = float64(u.Maxrss) * 1024 / 1e6
	}
	return r, nil
}

func freePort() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("looking for a free port: %w", err)
	}
	_, port, err := net.SplitHostPort(l.Addr().String())
	return port, errors.Join(err, l.Close())
}

// run runs the pipeline and checks what came out.
func (r *result) run(ctx context.Context, name string, z sizes) error {
	p, s := beam.NewPipelineWithRoot()
	elements, sum := pipelines[name](s, z)
	began, before := time.Now(), processCPU()
	if _, err := beam.Run(ctx, "universal", p); err != nil {
		return err
	}
	r.WallS = time.Since(began).Seconds()
	r.WorkerCPUS = (processCPU() - before).Seconds()
	r.EventsPerS = float64(z.n) / r.WallS
	if n := seen.elements.Load(); elements >= 0 && n != int64(elements) {
		return fmt.Errorf("%d elements came out, want %d", n, elements)
	}
	if n := seen.sum.Load(); n != int64(sum) {
		return fmt.Errorf("the sum of what came out is %d, want %d", n, sum)
	}
	return nil
}

// listens waits until a server takes connections.
func listens(ctx context.Context, address string) error {
	for {
		c, err := net.Dial("tcp", address)
		if err == nil {
			return c.Close()
		}
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("nobody listens: %w", err)
		}
	}
}

// processCPU is the user and system time of this process so far.
func processCPU() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
