package beam

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/rpc"
	"os"
	"sync"

	"github.com/apache/beam/sdks/v2/go/container/tools"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/runtime/harness"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/util/grpcx"

	"github.com/weirflow/weir/beam/statecache"
)

// jobAddress is the environment variable that makes a process a harness: where its job hears
// calls.
const jobAddress = "WEIR_TESTKIT_BEAM_JOB"

// keepsState is set for harnesses that keep state, see Job.StateCache.
const keepsState = "WEIR_TESTKIT_BEAM_STATECACHE"

// job is the connection of a harness to its job.
var job *rpc.Client

// Harness reports whether a Job has started this process as a harness. It has been one then, and
// all that is left to do is to exit. It comes first in the TestMain of a package that runs jobs.
func Harness() bool {
	at := os.Getenv(jobAddress)
	if at == "" {
		return false
	}
	if err := work(at); err != nil {
		fmt.Fprintln(os.Stderr, err) // its job logs it
	}
	return true
}

// work does what Beam's boot program and the worker that it starts do.
func work(at string) (err error) {
	var flags flag.FlagSet
	id := flags.String("id", "", "the worker's id")
	provision := flags.String("provision_endpoint", "", "where the worker asks for the other endpoints")
	if err := flags.Parse(os.Args[1:]); err != nil {
		return err
	}
	if os.Getenv(keepsState) != "" {
		statecache.Enable()
	}
	if job, err = rpc.Dial("tcp", at); err != nil {
		return err
	}
	if err := job.Call("Job.Begin", os.Getpid(), &struct{}{}); err != nil {
		return err
	}
	ctx := grpcx.WriteWorkerID(context.Background(), *id)
	info, err := tools.ProvisionInfo(ctx, *provision)
	if err != nil {
		return err
	}
	return harness.MainWithOptions(ctx, info.GetLoggingEndpoint().GetUrl(), info.GetControlEndpoint().GetUrl(),
		harness.Options{StatusEndpoint: info.GetStatusEndpoint().GetUrl(), RunnerCapabilities: info.GetRunnerCapabilities()})
}

// Call calls the Hook of the job with a word and returns its error. It is for functions of the
// pipeline, as Note is.
func Call(word string) error { return job.Call("Job.Hook", word, &struct{}{}) }

// Note gives the job a result, in place of the one before: a bundle may be tried again.
func Note(result map[string]int) error { return job.Call("Job.Note", result, &struct{}{}) }

// calls are what harnesses call of their job.
type calls struct{ job *Job }

// Begin is the first call of a harness, with its process id.
func (c calls) Begin(pid int, _ *struct{}) error {
	p, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	c.job.mu.Lock()
	defer c.job.mu.Unlock()
	c.job.mu.harnesses = append(c.job.mu.harnesses, p)
	return nil
}

// Hook is what Call calls.
func (c calls) Hook(word string, _ *struct{}) error {
	if c.job.Hook == nil {
		return nil
	}
	return c.job.Hook(word)
}

// Note is what the function of that name calls.
func (c calls) Note(result map[string]int, _ *struct{}) error {
	c.job.mu.Lock()
	defer c.job.mu.Unlock()
	c.job.mu.result = result
	return nil
}

// serve answers calls on a port of this host until stop, which waits for harnesses to hang up.
func (c calls) serve() (address string, stop func() error, err error) {
	server := rpc.NewServer()
	if err := server.RegisterName("Job", c); err != nil {
		return "", nil, err
	}
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := lis.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { server.ServeConn(conn) })
		}
	})
	return lis.Addr().String(), func() error {
		err := lis.Close()
		serving.Wait()
		return err
	}, nil
}
