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

// outputs is what executors have written to blocking exchanges: it lies in the agent's
// directory and is read from here, so that it outlives them.
type outputs struct {
	addr     string
	listener net.Listener
	server   *rpc.OutputServer
	store    *spill.Store
	once     sync.Once
}

// openOutputs listens at a port that the system chooses, beside those of executors, or at that
// of the agent before this one. What that has left stays, where it can be read: consumers find
// it at the old address, or their job's coordinator at the new one. What is of jobs that are
// over goes when a server says so.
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
	o.server = rpc.NewOutputServer(node.Serve(store), a.serverTLS(certs.Executor), ofJob, rpc.Options{Log: a.log})
	a.outputs = o
	a.onClose(func() error {
		o.close()
		return nil
	})
	return nil
}

// listen takes the port that is in the file, if nobody else has it, and notes the one that it
// has got.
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
		_ = o.listener.Close() // the server has closed it, if it had begun
	})
}

// ofJob lets an executor touch what is its job's.
func ofJob(cs *tls.ConnectionState, job string) error {
	of, err := certs.JobOf(cs)
	if err == nil && (of == "" || of != job) {
		err = fmt.Errorf("an executor of job %q may not access the shuffle outputs of %q", of, job)
	}
	return err
}

// jobs are those that have something here, in order.
func (o *outputs) jobs() (all []string) {
	for _, job := range o.store.Jobs() {
		all = append(all, string(job))
	}
	return all
}

// clear removes what jobs that are over have here.
func (o *outputs) clear(jobs []string, log *slog.Logger) {
	for _, job := range jobs {
		if err := o.store.RemoveJob(flow.JobID(job)); err != nil {
			log.Warn("cannot remove the shuffle outputs of an ended job", "job", job, "err", err)
		}
	}
}
