package database

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/backup/dbcut"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/sql/parse"
)

// ServeBackup takes part in one backup of the cluster, with the protocol of internal/backup/dbcut. It closes the connection.
func (s *Server) ServeBackup(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	s.backup.session.Lock()
	defer s.backup.session.Unlock()
	b := &backupSession{server: s, releaseJobs: func() {}, releaseCommits: func() {}}
	defer b.end(ctx)
	requests := json.NewDecoder(conn)
	for _, step := range []struct {
		name dbcut.Step
		run  func(context.Context, *dbcut.Reply) error
		// limit is the time until the next request, or 0.
		limit time.Duration
	}{{dbcut.Describe, b.describe, 0}, {dbcut.HoldJobs, b.holdJobs, dbcut.MaxHold}, {dbcut.Pause, b.pause, dbcut.MaxPause}, {dbcut.Resume, b.resume, 0}} {
		var requested dbcut.Step
		if requests.Decode(&requested) != nil || requested != step.name {
			return
		}
		var reply dbcut.Reply
		if err := step.run(ctx, &reply); err != nil {
			reply = dbcut.Reply{Error: err.Error()}
		}
		var deadline time.Time
		if step.limit > 0 {
			deadline = time.Now().Add(step.limit)
		}
		if conn.SetDeadline(deadline) != nil || json.NewEncoder(conn).Encode(reply) != nil || reply.Error != "" {
			return
		}
	}
	_ = requests.Decode(new(dbcut.Step)) // The client hangs up when it has copied the files.
}

// backupSession is the state of [Server.ServeBackup].
type backupSession struct {
	server                      *Server
	term                        *term
	releaseJobs, releaseCommits func()
	paused                      time.Time
	// tails has the lengths at the pause.
	tails map[string]int64
}

func (b *backupSession) describe(_ context.Context, reply *dbcut.Reply) error {
	s := b.server
	b.term = s.currentTerm()
	if b.term == nil {
		return errNotPrimaryForBackup
	}
	reply.Databases = []string{DefaultName}
	for _, local := range s.copies() {
		if !local.isLoaded() { // It is being created.
			continue
		}
		c := local.reader.catalog()
		for _, o := range c.Objects() {
			if o.Kind == metadata.Database {
				reply.Databases = append(reply.Databases, o.Name)
			}
			reply.Sealed += min(len(o.Sealed), 1)
			reply.Secrets = append(reply.Secrets, agentSecretsOf(c, o)...)
		}
	}
	return nil
}

// agentSecretsOf returns the secrets that an object names and its catalog lacks.
func agentSecretsOf(c *metadata.Catalog, o *metadata.Object) (names []string) {
	for _, match := range secretReference.FindAllStringSubmatch(fmt.Sprint(o.Options, o.Definition), -1) {
		if secretsIn(c, []metadata.Option{{Value: match[0]}}) == nil {
			names = append(names, match[1])
		}
	}
	return names
}

var (
	errStillWriting        = errors.New("a write to database.storage has not ended in time")
	errNotPrimaryForBackup = errors.New("this SQL server is no longer the primary")
)

func (b *backupSession) holdJobs(ctx context.Context, reply *dbcut.Reply) error {
	s := b.server
	s.backup.postponeDeletions()
	ctx, cancel := context.WithTimeoutCause(ctx, dbcut.MaxHold, errStillWriting)
	defer cancel()
	drained, release := s.backup.jobs.Close()
	b.releaseJobs = release
	select {
	case <-drained:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	jobs, err := store.Jobs(ctx, s.storage)
	for _, job := range jobs {
		if name := string(job); strings.HasPrefix(name, "database-") || strings.HasPrefix(name, "replication-") {
			reply.Jobs = append(reply.Jobs, name)
		}
	}
	return err
}

// pausePatience is how long the commits of other databases wait for a slow one at first. It grows if that is never enough.
const pausePatience = 50 * time.Millisecond

func (b *backupSession) pause(ctx context.Context, _ *dbcut.Reply) error {
	for began := time.Now(); time.Since(began) < dbcut.MaxHold && ctx.Err() == nil; {
		drained, release := b.server.backup.commits.Close()
		select {
		case <-drained:
			b.releaseCommits = release
			b.paused = time.Now()
			b.tails = b.server.backup.cut()
			return nil
		case <-time.After(max(pausePatience, time.Since(began)/20)):
			release()
		}
	}
	return errStillWriting
}

func (b *backupSession) resume(ctx context.Context, reply *dbcut.Reply) error {
	b.releaseCommits()
	b.releaseJobs()
	reply.Paused = time.Since(b.paused)
	for info, err := range b.server.storage.List(ctx, databasesPrefix) {
		if err != nil {
			return err
		}
		f := dbcut.File{Key: info.Key, Size: info.Size, Version: fmt.Sprint(info.Modified.UnixMicro(), "-", info.Size)}
		if length, open := b.tails[info.Key]; open {
			f = dbcut.File{Key: info.Key, Size: length, Version: "open"}
		}
		reply.Files = append(reply.Files, f)
	}
	later := b.server.backup.writtenSinceCut()
	reply.Files = slices.DeleteFunc(reply.Files, func(f dbcut.File) bool { return later[f.Key] })
	// The listing would include the writes and deletions of a successor, which claims the first database before the others.
	err := b.server.first.store.CheckClaim(ctx)
	if b.server.currentTerm() != b.term {
		return errNotPrimaryForBackup
	}
	return err
}

func (b *backupSession) end(ctx context.Context) {
	s := b.server
	b.releaseCommits()
	b.releaseJobs()
	for _, key := range s.backup.finish() {
		if err := s.storage.Delete(ctx, key); err != nil {
			s.o.Log.Warn("deleting the files that a backup has kept", "err", err)
			return
		}
	}
}

// afterRestoreOption lets a sink continue although its target is ahead of a restored backup. It is not stored, so it holds for one restore.
const afterRestoreOption = "after-restore"

func (r *resolver) resumeAfterRestore(ctx context.Context, o *metadata.Object, option parse.Option) error {
	if option.Value != "resume" {
		return errorAt(option.Place, "22023", "the only value of '%s' is 'resume'", afterRestoreOption)
	}
	r.d.resumedSinks.Store(workerName(&o.Version), true)
	return store.OpenJob(r.d.server.storage, r.d.jobOptions(o, &o.Version, false).Job, store.JobOptions{}).UnmarkRestored(ctx)
}

// sinkContext makes a sink compare its target with its checkpoint at every start, because the storage may be an older copy.
func (w *worker) sinkContext(fresh bool) context.Context {
	if _, resumed := w.d.resumedSinks.Load(w.name); resumed || fresh {
		return w.ctx
	}
	return afterrestore.Suspect(w.ctx)
}
