package beam

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"time"

	"github.com/weirflow/weir/flow"
)

// Options say where a server listens, and what its jobs may have.
type Options struct {
	// Listen is host:port. Default 127.0.0.1:8099.
	Listen string
	// Advertise is the address that SDK workers are told, host:port, where that is another
	// one. Default: where the server listens; on this host if that is everywhere.
	Advertise string
	// Memory is what the process may take, in bytes. Jobs keep their state on disk then,
	// behind a cache. Default 0: state is in memory, unless a job has a State.
	Memory int64
	// State is a directory or URL where jobs keep their epochs, from which they go on after
	// failures. The option weir_state of a job comes first. Default: nothing is kept.
	State string
	// Data is a directory for artifacts and working files; the server makes one of its own
	// in it, and removes that at the end. Default: that for temporary files.
	Data string
	// Parallelism is that of jobs that choose none. Default: the number of CPUs.
	Parallelism int
	// Epoch is the time between epochs of jobs that choose none. Default 1 s.
	Epoch time.Duration
	// Jobs is how many may run at a time. Default 100.
	Jobs int
	// Log gets what concerns the server, and what workers log. Default: nothing is logged.
	Log *slog.Logger
}

// LeastMemory is the least that Options.Memory may be.
const LeastMemory = 64_000_000

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	if o.Listen == "" {
		o.Listen = "127.0.0.1:8099"
	}
	if o.Parallelism == 0 {
		o.Parallelism = runtime.GOMAXPROCS(0)
	}
	if o.Epoch == 0 {
		o.Epoch = time.Second
	}
	if o.Jobs == 0 {
		o.Jobs = 100
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error if the options are invalid.
func (o *Options) Validate() error {
	if _, _, err := net.SplitHostPort(o.Listen); err != nil {
		return fmt.Errorf("the address to listen on must be host:port: %w", err)
	}
	if _, _, err := net.SplitHostPort(o.Advertise); o.Advertise != "" && err != nil {
		return fmt.Errorf("the advertised address must be host:port: %w", err)
	}
	switch {
	case o.Memory != 0 && o.Memory < LeastMemory:
		return errors.New("the memory limit must be at least 64 MB")
	case o.Parallelism < 0 || o.Parallelism > flow.MaxMaxParallelism:
		return fmt.Errorf("the parallelism must be from 1 to %d", flow.MaxMaxParallelism)
	case o.Epoch < 0 || o.Jobs < 0:
		return errors.New("the checkpoint interval and the number of jobs must be positive")
	}
	return nil
}
