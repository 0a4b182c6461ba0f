package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/backup/dbcut"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/streamlog"
)

// Jobs and databases in a directory or a bucket join the cut of the streams in these steps:
//
//  1. Their storage is pinned, so that no file is deleted.
//  2. The streams hold back the commits of sinks, and the SQL server holds back the checkpoints of its own jobs.
//  3. The latest checkpoint of each job is read.
//  4. The SQL server pauses its commits, the streams are cut, and everything continues.
//
// Only step 4 affects clients. It writes nothing, and takes three round trips if the streams have several shards.
// Executors are not involved: a job may go on to further checkpoints after step 3, but
// cannot publish them, so the cut has neither their output nor less input than the captured checkpoint has read. Pausing the executors
// instead would let one slow host delay all others.

// Cluster is what a backup saves.
type Cluster struct {
	// Log is nil if the cluster stores no streams.
	Log *streamlog.Log
	// DatabaseStorage is "" if it has no SQL server. DialDatabase connects to [dbcut] on the primary.
	DatabaseStorage string
	DialDatabase    func() (net.Conn, error)
	DatabaseKey     []byte
	Registry        *registry.Registry
	ExcludeJobs     []string
	// HasRun reports whether a job must have a commit log.
	HasRun      func(*registry.Job) bool
	OpenStorage func(ctx context.Context, location string) (store.Storage, error)
	OpenProgram func(ctx context.Context, hash string) (io.ReadCloser, error)
}

// isExternal reports whether a location is outside the streams.
func isExternal(location string) bool { return location != "" && !weirstore.Is(location) }

// WithoutQuery removes what may be credentials from a location.
func WithoutQuery(location string) string {
	location, _, _ = strings.Cut(location, "?")
	return location
}

const (
	// pinLease is how long a pin outlasts a server that has died.
	pinLease = 10 * time.Minute
	// concurrentCaptures hides the latency of a bucket.
	concurrentCaptures = 32
)

var errJobsChanged = errors.New("jobs are being submitted all the time; take the backup again")

// Take returns the cluster as of one moment. A cluster must have only one open snapshot.
func Take(ctx context.Context, cluster Cluster) (*Snapshot, error) {
	for attempt := 1; ; attempt++ {
		c := &cutter{Cluster: cluster, s: &Snapshot{Summary: Summary{Format: format}}, storages: map[string]store.Storage{}, pinned: map[string]bool{}}
		err := c.run(ctx)
		if err == nil {
			return c.s, nil
		}
		c.s.Close()
		abandoned := errors.Is(err, streamlog.ErrCutAbandoned)
		if attempt == streamlog.CutAttempts || !abandoned && !errors.Is(err, errJobsChanged) {
			return nil, err
		}
		if abandoned && retry.Sleep(ctx, streamlog.CutPause) != nil {
			return nil, err
		}
	}
}

// cutter is one attempt to take a snapshot.
type cutter struct {
	Cluster
	s *Snapshot
	// storages and pinned are by location.
	storages map[string]store.Storage
	pinned   map[string]bool
	// database is nil unless the databases are in external storage.
	database *databaseSession
	// running are captured during the hold, and ended before it.
	running, ended []*capturedJob
	streams        *streamlog.Cut
	databaseFiles  []dbcut.File
}

type capturedJob struct {
	store.Capture
	job           *store.Job
	dir, location string
	mustExist     bool
}

func (c *cutter) run(ctx context.Context) error {
	exported := export(c.Registry.View(), c.ExcludeJobs)
	if err := c.prepareDatabases(ctx); err != nil {
		return fmt.Errorf("the databases: %w", err)
	}
	for i := range exported.Jobs {
		if err := c.prepareJob(ctx, &exported.Jobs[i]); err != nil {
			return err
		}
	}
	if err := capture(ctx, c.ended); err != nil {
		return err
	}
	if err := c.cut(ctx); err != nil {
		return err
	}
	if !exported.hasSameRuns(export(c.Registry.View(), c.ExcludeJobs)) {
		return errJobsChanged
	}
	for _, j := range slices.Concat(c.running, c.ended) {
		c.s.addJob(j)
	}
	for _, f := range c.databaseFiles {
		c.s.addDatabaseFile(c.storages[c.DatabaseStorage], f)
	}
	if err := c.addRegistry(exported); err != nil || c.Log == nil {
		return err
	}
	if err := c.Log.Confirm(ctx); err != nil { // The log of a former leader may be behind the jobs.
		return err
	}
	c.s.Log = fmt.Sprintf("%x", c.Log.ID())
	c.s.Streams = len(c.Log.Streams())
	return c.s.addStreams(ctx, c.streams)
}

// cut performs the steps from 2 on.
func (c *cutter) cut(ctx context.Context) error {
	held, err := c.database.call(dbcut.HoldJobs)
	if err != nil {
		return err
	}
	release := func() {}
	if c.Log != nil && len(c.running) > 0 {
		release = c.Log.HoldJobCommits()
	}
	defer release()
	for _, name := range held.Jobs {
		c.running = append(c.running, c.newJob(name, c.DatabaseStorage, databasesDir))
	}
	ctx, cancel := context.WithTimeout(ctx, dbcut.MaxHold)
	defer cancel()
	if err := capture(ctx, c.running); err != nil {
		return err
	}
	if _, err := c.database.call(dbcut.Pause); err != nil {
		return err
	}
	c.s.Time = time.Now().UTC()
	if c.Log != nil {
		c.streams, err = c.Log.Cut(ctx)
		if err != nil {
			return err
		}
		c.s.onClose(c.streams.Close)
	}
	release()
	resumed, err := c.database.call(dbcut.Resume)
	c.databaseFiles = resumed.Files
	c.s.Pause = resumed.Paused
	return err
}

func (c *cutter) newJob(name, location, dir string) *capturedJob {
	return &capturedJob{job: store.OpenJob(c.storages[location], flow.JobID(name), store.JobOptions{}), dir: dir, location: location}
}

func (c *cutter) prepareJob(ctx context.Context, j *registry.Job) error {
	location := j.Spec().State
	if !isExternal(location) {
		return nil
	}
	if err := c.open(ctx, location); err != nil {
		return jobError(j.Name, location, err)
	}
	captured := c.newJob(j.Name, location, jobsDir)
	if j.Status.Ended() {
		c.ended = append(c.ended, captured)
	} else {
		c.running = append(c.running, captured)
		captured.mustExist = c.HasRun(j)
	}
	if c.pinned[location] {
		return nil
	}
	// A directory must be created by the job, whose user may be another.
	for _, err := range c.storages[location].List(ctx, "jobs/") {
		if err == nil {
			err = c.pin(ctx, location)
		}
		return jobError(j.Name, location, err)
	}
	return nil
}

func jobError(name, location string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the checkpoints of job %s at %s: %w; let the servers read and write that location, or omit the job with --exclude-job "+
		"or backup.exclude_jobs", name, WithoutQuery(location), err)
}

func capture(ctx context.Context, jobs []*capturedJob) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrentCaptures)
	for _, j := range jobs {
		g.Go(func() (err error) {
			j.Capture, err = j.job.Capture(ctx)
			if err != nil && j.dir == databasesDir {
				return fmt.Errorf("the databases' job %s: %w", j.job.ID(), err)
			} else if err == nil && j.mustExist && len(j.Values) == 0 {
				err = errors.New("the leader finds none")
			}
			return jobError(string(j.job.ID()), j.location, err)
		})
	}
	return g.Wait()
}

func (c *cutter) open(ctx context.Context, location string) error {
	if c.storages[location] != nil {
		return nil
	}
	st, err := c.OpenStorage(ctx, location)
	if err == nil {
		c.storages[location] = store.Retry(st, store.RetryPolicy{})
		c.s.onClose(func() { _ = st.Close() }) // It has nothing to flush.
	}
	return err
}

// pin renews its pin until the snapshot is closed. A pin that fails later can only make the copy fail.
func (c *cutter) pin(ctx context.Context, location string) error {
	st := c.storages[location]
	if err := store.Pin(ctx, st, time.Now().Add(pinLease)); err != nil {
		return err
	}
	c.pinned[location] = true
	renewal, stop := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for retry.Sleep(renewal, pinLease/5) == nil {
			_ = store.Pin(renewal, st, time.Now().Add(pinLease))
		}
	})
	c.s.onClose(func() {
		stop()
		renewing.Wait()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		_ = store.Unpin(ctx, st) // Otherwise it expires.
	})
	return nil
}

func (c *cutter) prepareDatabases(ctx context.Context) error {
	if c.DatabaseStorage == "" {
		return nil
	}
	c.s.DatabaseStorage = WithoutQuery(c.DatabaseStorage)
	session, described, err := c.describeDatabases(ctx)
	c.s.Databases = described.Databases
	c.s.Needs.Secrets = described.Secrets
	if err != nil || described.Sealed > 0 {
		c.s.Needs.DatabaseKey = Fingerprint(c.DatabaseKey)
	}
	if !isExternal(c.DatabaseStorage) {
		return nil // The streams have the databases, even while the SQL server is down.
	} else if err != nil {
		return err
	}
	c.database = session
	if err := c.open(ctx, c.DatabaseStorage); err != nil {
		return err
	}
	return c.pin(ctx, c.DatabaseStorage)
}

func (c *cutter) describeDatabases(ctx context.Context) (*databaseSession, dbcut.Reply, error) {
	conn, err := c.DialDatabase()
	if err != nil {
		return nil, dbcut.Reply{}, err
	}
	hangUp := func() { _ = conn.Close() } // The server has received everything.
	stop := context.AfterFunc(ctx, hangUp)
	c.s.onClose(func() {
		stop()
		hangUp()
	})
	session := &databaseSession{conn, json.NewDecoder(conn)}
	described, err := session.call(dbcut.Describe)
	return session, described, err
}

// databaseSession is the client of [dbcut]. A nil session does nothing.
type databaseSession struct {
	conn    net.Conn
	replies *json.Decoder
}

// stepTimeout leaves time to list the files of large databases.
const stepTimeout = 10 * time.Minute

func (s *databaseSession) call(step dbcut.Step) (r dbcut.Reply, _ error) {
	if s == nil {
		return r, nil
	}
	err := s.conn.SetDeadline(time.Now().Add(stepTimeout))
	if err == nil {
		err = json.NewEncoder(s.conn).Encode(step)
	}
	if err == nil {
		err = s.replies.Decode(&r)
	}
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	if err != nil {
		return r, fmt.Errorf("the SQL server has not completed the step %s: %w; take the backup again", step, err)
	}
	return r, nil
}
