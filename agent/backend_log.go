package agent

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// maxLogs limits a request to the logs of the job's most recent executors.
const maxLogs = 64

// Logs reads the logs of the job's executors from their agents, one after another. In follow mode it reads them
// concurrently, and adds new executors until the job ends.
func (b *backend) Logs(ctx context.Context, name string, q web.LogQuery, emit func(api.LogLine) error) error {
	l := &jobLogs{b: b, job: name, q: q, lines: make(chan api.LogLine)}
	switch v := b.view(); {
	case v.Job(name) == nil:
		return web.NoJob(name)
	case q.Alloc != "" && len(l.selected(v)) == 0:
		return api.Errorf(api.CodeNotFound, "job %q has no executor %q", name, q.Alloc).WithHint("weir job status %s lists them", name)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer close(l.lines)
		l.readAll(ctx)
	}()
	var refused error
	for line := range l.lines {
		if refused == nil {
			if refused = emit(line); refused != nil {
				cancel()
			}
		}
	}
	switch {
	case refused != nil:
		return refused
	case l.mu.read == 0 && l.mu.err != nil && ctx.Err() == nil:
		return api.Errorf(api.CodeNotFound, "job %q: %v", name, l.mu.err)
	}
	return ctx.Err()
}

// jobLogs sends the output of a job's executors to lines.
type jobLogs struct {
	b     *backend
	job   string
	q     web.LogQuery
	lines chan api.LogLine
	mu    struct {
		sync.Mutex
		read int   // the number of logs that were read completely
		err  error // the last read error
	}
}

// selected returns the known executors that the query selects.
func (l *jobLogs) selected(v *registry.View) []*registry.Alloc {
	all := slices.DeleteFunc(v.AllocsOf(l.job), func(a *registry.Alloc) bool { return l.q.Alloc != "" && a.Alloc.ID != l.q.Alloc })
	return all[max(0, len(all)-maxLogs):]
}

func (l *jobLogs) readAll(ctx context.Context) {
	tail := l.q.Tail
	if tail == 0 {
		tail = -1 // an agent treats 0 as the whole log
	}
	if !l.q.Follow {
		v := l.b.view()
		var errs []error
		for _, a := range l.selected(v) {
			_, err := l.read(ctx, v, a, tail)
			errs = append(errs, err)
		}
		l.recordResults(ctx, errs...)
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	known := map[api.AllocID]bool{}
	for {
		v := l.b.view()
		for _, a := range l.selected(v) {
			if id, tail := a.Alloc.ID, tail; !known[id] {
				known[id] = true
				wg.Go(func() { l.recordResults(ctx, l.follow(ctx, id, tail)) })
			}
		}
		tail = 0 // executors that start later are read from the beginning
		if j := v.Job(l.job); j == nil || j.Status.Ended() || l.q.Alloc != "" || l.b.Wait(ctx, v.Index()) != nil {
			return
		}
	}
}

// recordResults counts the logs that were read. It reports failures as log lines, whichever stream was requested, so
// that partial output does not look complete. If no log was read, Logs returns the error instead, except in follow
// mode.
func (l *jobLogs) recordResults(ctx context.Context, errs ...error) {
	l.mu.Lock()
	for _, err := range errs {
		if err == nil {
			l.mu.read++
		} else {
			l.mu.err = err
		}
	}
	read := l.mu.read
	l.mu.Unlock()
	for _, err := range errs {
		if err != nil && ctx.Err() == nil && (read > 0 || l.q.Follow) {
			_ = l.emit(ctx, api.LogLine{Stream: "stderr", Time: time.Now().UnixMicro(), Text: err.Error()}) // fails only if ctx has ended
		}
	}
}

func (l *jobLogs) emit(ctx context.Context, line api.LogLine) error {
	select {
	case l.lines <- line:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// follow reads an executor's log to its end. It retries while a newly placed executor has no log yet.
func (l *jobLogs) follow(ctx context.Context, id api.AllocID, tail int) error {
	for {
		v := l.b.view()
		a := v.Alloc(id)
		if a == nil {
			return nil
		}
		begun, err := l.read(ctx, v, a, tail)
		if begun || err == nil || !a.Live() {
			return err
		}
		if err := l.b.Wait(ctx, v.Index()); err != nil {
			return err
		}
	}
}

// read reads the last tail lines of a log, and reports whether there were any.
func (l *jobLogs) read(ctx context.Context, v *registry.View, a *registry.Alloc, tail int) (begun bool, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot read the log of %s on %s: %w", a.Alloc.ID, nodeName(v, a), err)
		}
	}()
	r, err := l.b.a.openAt(ctx, v, a, &rpc.Read{Log: a.Alloc.ID, Tail: tail, Stream: l.q.Stream, Follow: l.q.Follow && a.Live()})
	if err != nil {
		return false, err
	}
	defer r.Close()
	err = scanLog(r, func(line api.LogLine) error {
		begun = true
		line.Alloc = a.Alloc.ID
		if l.q.Stream != "" && line.Stream != l.q.Stream {
			return nil
		}
		return l.emit(ctx, line)
	})
	return begun, err
}

// scanLog parses the log format of executor.Manager: time, stream, text.
func scanLog(r io.Reader, f func(api.LogLine) error) error {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 64<<10), 1<<20)
	for s.Scan() {
		at, rest, _ := strings.Cut(s.Text(), " ")
		stream, text, _ := strings.Cut(rest, " ")
		l := api.LogLine{Stream: "stderr", Text: text}
		if strings.EqualFold(stream, "O") {
			l.Stream = "stdout"
		}
		if t, err := time.Parse(time.RFC3339Nano, at); err == nil {
			l.Time = t.UnixMicro()
		}
		if err := f(l); err != nil {
			return err
		}
	}
	return s.Err()
}

// openAt sends a read request to the agent of an allocation.
func (a *Agent) openAt(ctx context.Context, v *registry.View, x *registry.Alloc, q *rpc.Read) (io.ReadCloser, error) {
	n := v.Node(x.Alloc.Node)
	if n == nil {
		return nil, errors.New("its agent is no longer in the cluster")
	}
	return a.openNode(ctx, n.Info.ID, n.Info.RPC, q)
}

// openNode sends a read request to an agent, which may be this one.
func (a *Agent) openNode(ctx context.Context, id api.NodeID, addr string, q *rpc.Read) (io.ReadCloser, error) {
	if id == a.node.ID {
		return a.read(ctx, q)
	}
	c, err := a.dialNode(addr)
	if err != nil {
		return nil, err
	}
	r, err := c.Open(ctx, q)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &clientStream{r, c}, nil
}

func (a *Agent) dialNode(addr string) (*rpc.NodeClient, error) {
	return rpc.NewNodeClient(addr, a.clientTLS(certs.Server, certs.Agent), rpc.Options{Dial: a.o.Host.Dial})
}

// askTimeout is how long an executor may take to answer.
const askTimeout = 5 * time.Second

// askAt sends a request to an executor through its agent. over is the time that the request is expected to take.
func (a *Agent) askAt(ctx context.Context, v *registry.View, x *registry.Alloc, what string, over time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, over+askTimeout)
	defer cancel()
	q := &rpc.Read{Ask: what, Of: x.Alloc.ID}
	if n := v.Node(x.Alloc.Node); n != nil && n.Info.ID != a.node.ID {
		return a.conns.ask(ctx, n.Info.RPC, q)
	}
	r, err := a.openAt(ctx, v, x, q)
	if err != nil {
		return "", err
	}
	return readAnswer(r)
}

// pendingRequests are this agent's unanswered requests to its executors. Their IDs have the bit localRequest set, which
// distinguishes them from the leader's requests.
type pendingRequests struct {
	mu   sync.Mutex
	last uint64
	wait map[uint64]chan api.Answer
}

const localRequest = 1 << 63

// ask sends a request to a local executor, and returns the request ID and the answer.
func (a *Agent) ask(ctx context.Context, id api.AllocID, what string, within time.Duration) (uint64, string, error) {
	c := make(chan api.Answer, 1)
	a.requests.mu.Lock()
	a.requests.last++
	number := a.requests.last | localRequest
	if a.requests.wait == nil {
		a.requests.wait = map[uint64]chan api.Answer{}
	}
	a.requests.wait[number] = c
	a.requests.mu.Unlock()
	defer func() {
		a.requests.mu.Lock()
		delete(a.requests.wait, number)
		a.requests.mu.Unlock()
	}()
	a.executors.Ask(api.Request{ID: number, Alloc: id, Ask: what})
	timer := time.NewTimer(within)
	defer timer.Stop()
	select {
	case x := <-c:
		if x.Error != "" {
			return number, "", errors.New(x.Error)
		}
		return number, x.Answer, nil
	case <-timer.C:
		return number, "", errors.New("the executor does not respond")
	case <-ctx.Done():
		return number, "", context.Cause(ctx)
	}
}

// answer routes an executor's answer to the local caller or to the leader.
func (a *Agent) answer(x api.Answer) {
	if x.ID&localRequest == 0 {
		a.link.answered(x)
		return
	}
	a.requests.mu.Lock()
	c := a.requests.wait[x.ID]
	a.requests.mu.Unlock()
	if c != nil {
		offer(c, x)
	}
}
