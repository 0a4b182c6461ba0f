package agent

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/internal/node/storagemove"
)

// leadMoves runs the move that the registry records, until ctx ends. Each change of the record starts it again.
func (a *Agent) leadMoves(ctx context.Context) {
	r := a.raft.Registry()
	for ctx.Err() == nil {
		v := r.View()
		m := v.Storage().Move
		running, stop := context.WithCancel(ctx)
		var moving sync.WaitGroup
		if m.Progress.Phase.Active() {
			moving.Go(func() { a.runMove(running, m) })
		}
		for ; ctx.Err() == nil && v.Storage().Move.Revision == m.Revision; v = r.View() {
			select {
			case <-r.Watch(v.Index()):
			case <-ctx.Done():
			}
		}
		stop()
		moving.Wait()
		if a.database != nil {
			a.database.changes.notify()
		}
	}
}

// runMove repeats the next step of a move until it is recorded.
func (a *Agent) runMove(ctx context.Context, m moves.Move) {
	defer a.move.Store(nil)
	shown := m
	report := func(p moves.Progress) {
		if p.Phase.Active() { // The end counts only when it is recorded.
			shown.Progress = p
			a.move.Store(new(shown))
		}
	}
	backoff := retry.Backoff{Min: 200 * time.Millisecond, Max: 10 * time.Second}
	for {
		err := a.advanceMove(ctx, m, report)
		if err == nil || ctx.Err() != nil {
			return
		}
		a.log.Error("a move between storages has failed, and is repeated", "job", m.Request.Job, "from", m.From, "to", m.Request.To, "err", err)
		shown.Progress.Error = err.Error()
		report(shown.Progress)
		if backoff.Wait(ctx) != nil {
			return
		}
	}
}

func (a *Agent) advanceMove(ctx context.Context, m moves.Move, report func(moves.Progress)) (err error) {
	task := storagemove.Task{Request: m.Request, From: m.From}
	switched := m.Progress.Phase == moves.Deleting
	task.DeleteSource = switched
	if task.Job == "" && !task.Cancel && a.database != nil && filepath.IsAbs(task.To) {
		if _, missing := os.Stat(task.To); errors.Is(missing, fs.ErrNotExist) {
			if err := a.database.makeChildDir(task.To); err != nil {
				return err
			}
		}
	}
	if switched && task.Cancel {
		m.Progress.Phase = moves.Done
	} else if m.Progress, err = a.runMoveTask(ctx, task, report); err != nil {
		return err
	}
	v := a.raft.Registry().View()
	cmd := &registry.PutStorageMove{Move: m, Switch: !switched && m.Progress.Phase == moves.Done, At: v.Index()}
	if !switched {
		cmd.Restart = restartAfterMove(v.Job(task.Job), m)
	}
	if cmd.Switch && m.Request.DeleteSource {
		cmd.Move.Progress.Phase = moves.Deleting
	}
	_, err = a.raft.Apply(ctx, cmd, "leader")
	return err
}

// restartAfterMove returns the next version of a job that the move may have fenced, or nil. j may be nil.
func restartAfterMove(j *registry.Job, m moves.Move) *registry.SubmitJob {
	if j == nil || j.Wish != api.WishRun || j.Spec().State != m.From {
		return nil
	}
	if failedMeanwhile := j.Status == api.JobFailed && j.Since >= m.Started; j.Status.Ended() && !failedMeanwhile {
		return nil
	}
	latest := j.Versions[len(j.Versions)-1]
	spec := latest.Spec
	if latest.Ran {
		spec = spec.Again()
	}
	spec.Submitted = 0
	return &registry.SubmitJob{Spec: spec, If: latest.Spec.Version}
}

// runMoveTask gives the child the user and the credentials of the SQL server, and access to the part of weir:// that it moves.
func (a *Agent) runMoveTask(ctx context.Context, t storagemove.Task, report func(moves.Progress)) (moves.Progress, error) {
	cmd := exec.CommandContext(ctx, a.o.Program)
	cmd.Env = sqlserver.InheritedEnv()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: a.user.Credential()}
	if weirstore.Is(t.From) || weirstore.Is(t.To) {
		scope := weirstore.JobScope(t.Job, "")
		if t.Job == "" {
			prefix, _ := weirstore.Prefix(weirstore.Databases) // The constant is valid.
			scope = weirstore.Scope{Who: "the move of the databases", Write: []string{prefix}}
		}
		access := a.storage.access(scope)
		if access == nil {
			return moves.Progress{}, errors.New("the leader's processes cannot use weir://; its log has the reason")
		}
		cmd.Env = append(cmd.Env, access...)
	}
	return t.RunChild(cmd, report)
}
