package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/backup"
	"github.com/weirflow/weir/runtime/artifact"
	"github.com/weirflow/weir/web"
)

// clusterBackups is the agent's part in backups and restores. It implements [web.Backups].
type clusterBackups struct {
	agent *Agent
	// turn has an element while a backup runs.
	turn chan struct{}
	// restore is set until a restored data directory has been imported.
	restore atomic.Pointer[backup.Plan]

	mu struct {
		sync.Mutex
		status backups.Status
		// since is when this server began to take the scheduled backups. It is zero while it takes none.
		since time.Time
	}
}

// Backup implements [web.Backups].
func (b *clusterBackups) Backup(ctx context.Context, r backups.Request, to io.Writer) error {
	err := b.write(ctx, r, to)
	if _, classified := errors.AsType[*api.Error](err); err == nil || classified {
		return err
	}
	return api.Errorf(api.CodeConflict, "%v", err)
}

func (b *clusterBackups) write(ctx context.Context, r backups.Request, to io.Writer) error {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	a := b.agent
	move := a.raft.Registry().View().Storage().Move
	// The old location may be closed before the registry records the last phase of a move.
	if phase := move.Progress.Phase; phase == moves.Copying || phase == moves.Finishing {
		return errors.New("weir storage move is running; take the backup after it")
	}
	cluster, err := b.cluster(r.ExcludeJobs)
	if err != nil {
		return err
	}
	s, err := backup.Take(ctx, cluster)
	if err != nil {
		return err
	}
	defer s.Close()
	if !a.Leads() || a.raft.Registry().View().Storage().Move.Revision != move.Revision {
		return api.Errorf(api.CodeNoLeader, "the leader has changed, or storage has been moved, during the backup").WithHint("take it again")
	}
	s.Release = a.o.Version
	s.Servers = b.servers()
	s.Needs.Tokens = a.tokens != nil
	a.log.Debug("taking a backup", "time", s.Time, "pause", s.Pause)
	return s.Write(ctx, to, r.Have)
}

func (b *clusterBackups) servers() (ids []string) {
	for _, server := range b.agent.raft.Servers() {
		ids = append(ids, server.ID)
	}
	return ids
}

func (b *clusterBackups) cluster(exclude []string) (backup.Cluster, error) {
	a := b.agent
	c := backup.Cluster{Registry: a.raft.Registry(), ExcludeJobs: exclude, HasRun: hasRun, OpenStorage: a.openStorage, OpenProgram: b.openProgram}
	if !a.Leads() || b.restore.Load() != nil {
		return c, api.Errorf(api.CodeNoLeader, "this server is not the leader, or is still importing a restored backup")
	}
	if a.streams != nil {
		open := a.streams.open.Load()
		if open == nil {
			return c, api.Errorf(api.CodeNoLeader, "%v", errStreamsNotOpen)
		}
		c.Log = open.Log
	}
	if s := a.database; s != nil {
		c.DatabaseStorage = s.location()
		c.DatabaseKey = s.key
		c.DialDatabase = func() (net.Conn, error) {
			child := s.child.Load()
			if child == nil {
				return nil, api.Errorf(api.CodeNoLeader, "the SQL server is unavailable; try again in a moment")
			}
			return child.DialBackup()
		}
	}
	return c, nil
}

func (b *clusterBackups) openProgram(ctx context.Context, hash string) (io.ReadCloser, error) {
	a := b.agent
	h, err := artifact.ParseHash(hash)
	if err != nil {
		return nil, err
	}
	_, release, err := a.artifacts.Use(ctx, h, a.sources(api.JobSpec{})...) // This fetches and verifies it.
	if err != nil {
		return nil, err
	}
	defer release()
	return a.artifacts.Get(ctx, h)
}

// ResumeAfterRestore implements [web.Backups].
func (b *clusterBackups) ResumeAfterRestore(ctx context.Context, name string) (api.Done, error) {
	cluster := &backend{b.agent}
	j, err := cluster.exited(ctx, name)
	if err != nil {
		return api.Done{}, err
	} else if !j.Status.Ended() || j.Spec().State == "" {
		return api.Done{}, api.Errorf(api.CodeConflict, "job %q is %s, and no sink has stopped it after a restore", name, j.Status)
	}
	st, err := b.agent.openStorage(ctx, j.Spec().State)
	if err == nil {
		err = errors.Join(store.OpenJob(st, flow.JobID(name), store.JobOptions{}).UnmarkRestored(ctx), st.Close())
	}
	if err != nil {
		return api.Done{}, api.Errorf(api.CodeConflict, "the leader cannot write to the checkpoints of job %q: %v", name, err)
	}
	result, err := cluster.commit(ctx, &registry.SetWish{Job: name, Wish: api.WishRun})
	return api.Done{Index: result.Index, Message: "resuming from the restored checkpoint"}, err
}

var _ web.Backups = (*clusterBackups)(nil)
