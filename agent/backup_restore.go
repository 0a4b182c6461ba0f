package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/backup"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/runtime/artifact"
)

// acceptedBucketFile has the streams.bucket that was found unused, and which the restored cluster may have written to since.
const acceptedBucketFile = backup.PendingDir + "/bucket"

// openBackups checks a restored data directory against the configuration. It must precede the first access to any storage.
func (a *Agent) openBackups() error {
	c := &a.o.Config
	a.backups = &clusterBackups{agent: a, turn: make(chan struct{}, 1)}
	plan, err := backup.Pending(c.DataDir)
	if err != nil {
		return err
	}
	if plan != nil {
		if err := a.acceptRestore(plan); err != nil {
			return fmt.Errorf("the data directory has a restored backup: %w", err)
		}
		a.backups.restore.Store(plan)
	}
	if c.Server.Enabled && c.Backup.Location != "" {
		return a.scrapes.own.Register(a.backups)
	}
	return nil
}

func (a *Agent) acceptRestore(plan *backup.Plan) error {
	c := &a.o.Config
	if err := checkRestore(c, plan); err != nil {
		return err
	}
	bucket := backup.WithoutQuery(c.Streams.Bucket)
	if accepted, _ := os.ReadFile(a.dir(acceptedBucketFile)); bucket != "" && string(accepted) != bucket+"\n" {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := backup.CheckUnused(ctx, c.Streams.Bucket, "journal/", "shards/", plan.Backup.Log+"/"); err != nil {
			return fmt.Errorf("streams.bucket: %w", err)
		} else if err := writeLine(a.dir(acceptedBucketFile), bucket); err != nil {
			return err
		}
	}
	if weirstore.Is(plan.DatabaseStorage) {
		if err := UseClusterStorage(c.DataDir); err != nil {
			return err
		}
	}
	return errors.Join(a.giveToExecutors(plan.DatabaseStorage), a.giveToExecutors(plan.State))
}

// checkRestore rejects a configuration that would not find the restored data.
func checkRestore(c *config.Config, plan *backup.Plan) error {
	normal := func(location string) string {
		if weirstore.Is(location) {
			return weirstore.Root
		}
		return strings.TrimRight(strings.TrimPrefix(backup.WithoutQuery(location), "file://"), "/")
	}
	databases := normal(plan.DatabaseStorage)
	unset := filepath.Join(c.DataDir, databaseStorageDir)
	if weirstore.Is(databases) {
		unset = databases
	}
	switch {
	case c.Server.BootstrapExpect == 0:
		return errors.New("it must belong to one of the first servers of a new cluster; set server.enabled and server.bootstrap_expect")
	case plan.Backup.HasStreams() && c.Listen.Kafka == "":
		return errors.New("it has streams; set listen.kafka")
	case databases != "" && c.Listen.Postgres == "":
		return errors.New("it has databases; set listen.postgres")
	case c.Server.BootstrapExpect > 1 && strings.HasPrefix(databases, c.DataDir+"/"):
		return errors.New("its databases are in the data directory, where the other servers would not find them; " +
			"restore the backup again with --database-storage, which may be weir://")
	case databases != "" && databases != normal(cmp.Or(c.Database.Storage, unset)):
		return fmt.Errorf("its databases were restored to %s; set database.storage to that, or restore the backup again to another location", databases)
	}
	return nil
}

// giveToExecutors makes executor_user the owner of a restored directory.
func (a *Agent) giveToExecutors(location string) error {
	if a.user == nil || !filepath.IsAbs(location) {
		return nil
	}
	if err := os.MkdirAll(location, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(location)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, int(a.user.UID), int(a.user.GID))
	})
}

// finishRestore imports the jobs and schedules of a restored data directory, as soon as the cluster can take them.
func (b *clusterBackups) finishRestore(ctx context.Context) {
	a := b.agent
	plan := b.restore.Load()
	if plan == nil {
		return
	}
	if want := plan.Backup.Needs.DatabaseKey; want != "" && a.database != nil && backup.Fingerprint(a.database.key) != want {
		a.log.Error("the secrets of the restored databases were encrypted with another key; restart the servers with the original "+
			"database.secret_key_file, or run CREATE OR REPLACE SECRET", "needed", want, "found", backup.Fingerprint(a.database.key))
	}
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}
	for logged := time.Now(); backoff.Wait(ctx) == nil; {
		err := b.importPlan(ctx, plan)
		if err == nil {
			b.restore.Store(nil)
			a.log.Info("the backup has been restored", "time", plan.Backup.Time, "jobs", plan.Backup.Jobs, "schedules", plan.Backup.Schedules)
			return
		}
		if time.Since(logged) > 30*time.Second {
			logged = time.Now()
			a.log.Warn("the jobs and schedules of the restored backup have not been imported yet", "err", err)
		}
	}
}

func (b *clusterBackups) importPlan(ctx context.Context, plan *backup.Plan) error {
	a := b.agent
	v := a.raft.Registry().View()
	_, err := os.Stat(a.dir(localStreamsDir))
	switch {
	case v.Node(a.node.ID) == nil:
		return errors.New("this server has not joined a cluster")
	case slices.ContainsFunc(v.Nodes(), func(n *registry.Node) bool { return plan.Backup.IsOf([]string{string(n.Info.ID)}) }):
		return errors.New("this server has joined the original cluster; correct its key join, and restore the backup again")
	case err == nil && a.o.Config.Streams.Storage != config.StorageLocal:
		return errors.New("the streams have not been imported; that requires a new cluster, all of whose servers are up")
	}
	for _, p := range plan.Registry.Programs {
		if err := b.importProgram(ctx, p); err != nil {
			return fmt.Errorf("program %s: %w", p.Hash, err)
		}
	}
	for _, command := range plan.Registry.Commands() {
		if _, err := (&backend{a}).commit(ctx, command); err != nil {
			return err
		}
	}
	return backup.Complete(a.o.Config.DataDir)
}

func (b *clusterBackups) importProgram(ctx context.Context, p registry.Artifact) error {
	a := b.agent
	want, err := artifact.ParseHash(p.Hash)
	if err != nil || a.artifacts.Has(want) {
		return err
	}
	f, err := os.Open(backup.ProgramPath(a.o.Config.DataDir, p.Hash))
	if err != nil {
		return err
	}
	defer f.Close()
	if got, _, err := a.artifacts.Put(ctx, f, p.Size); err != nil {
		return err
	} else if got != want {
		return errors.New("its file is corrupt; restore the backup again")
	}
	a.replicateProgram(ctx, want)
	return nil
}
