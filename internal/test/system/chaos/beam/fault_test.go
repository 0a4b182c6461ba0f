//go:build integration

package beam

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/web/token"
)

// faults carries all out, unless ctx ends before.
func (r *run) faults(ctx context.Context) error {
	if !r.begun(ctx) {
		return nil
	}
	if err := r.lie(ctx); err != nil {
		return err
	}
	began := time.Now()
	var back sync.WaitGroup
	defer back.Wait()
	for _, f := range r.Faults {
		select {
		case <-time.After(time.Until(began.Add(f.At))):
		case <-ctx.Done():
			r.say("too late to kill the %s", f.Victim)
			return nil
		}
		switch f.Victim {
		case anSDKWorker, aFrozenWorker, anExecutor, theCoordinator:
			r.killProcess(ctx, f.Victim)
		default:
			n := r.gateway
			switch f.Victim {
			case anAgent:
				n = r.c.Workers()[r.rnd.IntN(workers)]
			case theLeader:
				var err error
				if n, err = r.c.Leader(ctx); err != nil {
					return nil //nolint:nilerr // the job has ended, or its client will say what there is
				}
			}
			r.mu.Lock()
			r.killed = r.killed || n == r.gateway
			r.mu.Unlock()
			if err := n.Kill(); err != nil {
				return err
			}
			back.Go(func() {
				select {
				case <-time.After(f.Down):
				case <-ctx.Done():
				}
				if err := n.Start(context.WithoutCancel(ctx)); err != nil {
					r.say("%v", err)
				}
			})
		}
	}
	return nil
}

// killProcess kills one that an agent, or an executor, has started.
func (r *run) killProcess(ctx context.Context, v victim) {
	until(ctx, func() bool {
		asking, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		var pids []int
		if v == anSDKWorker || v == aFrozenWorker {
			for pid, words := range r.c.Processes() {
				if strings.Contains(words, "--provision_endpoint=") {
					pids = append(pids, pid)
				}
			}
		} else if l, err := r.c.Client(token.Data).Jobs(asking, client.Page{}, client.Wait{}); err == nil && len(l.Items) == 1 {
			j, err := r.c.Client(token.Data).Job(asking, l.Items[0].Spec.Name, client.Wait{})
			if err != nil {
				return false
			}
			for _, a := range j.Allocs {
				if a.Status.State == api.AllocRunning && a.Alloc.Coordinator == (v == theCoordinator) {
					pids = append(pids, a.Status.PID)
				}
			}
		}
		if len(pids) == 0 {
			return false
		}
		pid := pids[r.rnd.IntN(len(pids))]
		words, ours := r.c.Processes()[pid]
		if !ours {
			return false // what a server tells may be old
		}
		how := os.Kill
		if v == aFrozenWorker {
			how = syscall.SIGSTOP
		}
		p, err := os.FindProcess(pid)
		if err != nil || p.Signal(how) != nil {
			return false
		}
		r.say("killed the %s, process %d: %s", v, pid, words)
		return true
	})
}

// until waits for something, and says whether it has come before ctx has ended.
func until(ctx context.Context, is func() bool) bool {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !is() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// wishes is the directory of what workers are to do; "" where they are left alone.
func (r *run) wishes() string {
	if len(r.Lies) == 0 {
		return ""
	}
	return filepath.Join(r.dir, "wishes")
}

// lie has workers lie, one after the other.
func (r *run) lie(ctx context.Context) error {
	for _, l := range r.Lies {
		wish := filepath.Join(r.wishes(), l)
		if err := errors.Join(os.MkdirAll(r.wishes(), 0o700), os.WriteFile(wish, nil, 0o600)); err != nil {
			return err
		}
		if !until(ctx, func() bool { _, err := os.Stat(wish); return err != nil }) {
			return nil
		}
		r.say("%s", l)
		select {
		case <-time.After(300 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	return nil
}

// begun waits for the first result, and says whether it has come.
func (r *run) begun(ctx context.Context) bool {
	come := until(ctx, func() bool { lines, err := written(r.out()); return err == nil && len(lines) > 0 })
	if come {
		r.say("the first result")
	}
	return come
}

// save ends the job with a savepoint, some time after its first result.
func (r *run) save(ctx context.Context) error {
	if !r.begun(ctx) {
		return nil
	}
	select {
	case <-time.After(time.Duration(r.rnd.IntN(2500)) * time.Millisecond):
	case <-ctx.Done():
		return nil
	}
	l, err := r.c.Client(token.Data).Jobs(ctx, client.Page{}, client.Wait{})
	if err != nil {
		return err
	}
	_, err = r.c.Client(token.Submit).Save(ctx, l.Items[0].Spec.Name, api.SaveRequest{Stop: true, Location: r.saved()})
	r.say("saved: %v", err)
	return err
}

func (r *run) saved() string { return filepath.Join(r.dir, "saved") }
