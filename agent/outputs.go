package agent

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/shuffle/spill"
)

// outputs stores and serves the partitions that executors write to blocking exchanges. The agent owns them, like an
// external shuffle service, so that they outlive the executors.
type outputs struct {
	addr     string
	listener net.Listener
	server   *rpc.OutputServer
	store    *spill.Store
	once     sync.Once
}

// openOutputs starts the output server on the host of listen.executors, if possible on the port of the previous agent
// process. That process's readable outputs are retained: consumers find them at the old address, or the job's
// coordinator finds them at the new one. The outputs of ended jobs are deleted when the leader orders it.
func (a *Agent) openOutputs() error {
	c := &a.o.Config
	store, err := spill.Open(vfs.Default, a.dir("outputs"), spill.StoreOptions{Budget: int64(c.Limits.Spill)})
	if err != nil {
		return err
	}
	a.onClose(store.Close)
	o := &outputs{store: store}
	for _, err := range store.Broken() {
		a.log.Warn("removed a corrupt shuffle output left by a previous agent process", "err", err)
	}
	if jobs := o.jobs(); len(jobs) > 0 {
		a.log.Info("found shuffle outputs of a previous agent process", "jobs", jobs, "bytes", store.Used())
	}
	l, err := o.listen(a.o.Host.At, c.Listen.Executors, a.dir("outputs.port"))
	if err != nil {
		return fmt.Errorf("listen.executors: %w", err)
	}
	o.addr = a.advertised(l)
	o.listener = l
	o.server = rpc.NewOutputServer(node.Serve(store), a.serverTLS(certs.Executor), authorizeJob, rpc.Options{Log: a.log})
	a.outputs = o
	a.onClose(func() error {
		o.close()
		return nil
	})
	return nil
}

// listen listens on the port in the file, or on any port if that one is in use, and writes the port to the file.
func (o *outputs) listen(at func(string) (net.Listener, error), host, file string) (net.Listener, error) {
	var l net.Listener
	err := errors.New("no port")
	if text, rerr := os.ReadFile(file); rerr == nil {
		if port, perr := strconv.ParseUint(string(text), 10, 16); perr == nil && port > 0 {
			l, err = at(net.JoinHostPort(host, strconv.FormatUint(port, 10)))
		}
	}
	if err != nil {
		if l, err = at(net.JoinHostPort(host, "0")); err != nil {
			return nil, err
		}
	}
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err == nil {
		err = os.WriteFile(file, []byte(port), 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (o *outputs) serve() error { return o.server.Serve(o.listener) }

func (o *outputs) close() {
	o.once.Do(func() {
		o.server.Close()
		_ = o.listener.Close() // already closed if the server had started
	})
}

// authorizeJob restricts an executor to the outputs of its own job.
func authorizeJob(cs *tls.ConnectionState, job string) error {
	of, err := certs.JobOf(cs)
	if err == nil && (of == "" || of != job) {
		err = fmt.Errorf("an executor of job %q may not access the shuffle outputs of %q", of, job)
	}
	return err
}

// jobs returns the sorted names of the jobs that have outputs on this agent.
func (o *outputs) jobs() (all []string) {
	for _, job := range o.store.Jobs() {
		all = append(all, string(job))
	}
	return all
}

// clear deletes the outputs of ended jobs.
func (o *outputs) clear(jobs []string, log *slog.Logger) {
	for _, job := range jobs {
		if err := o.store.RemoveJob(flow.JobID(job)); err != nil {
			log.Warn("cannot remove the shuffle outputs of an ended job", "job", job, "err", err)
		}
	}
}
