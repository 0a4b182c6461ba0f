//go:build integration

package warehouse

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// takenBackup is a file or a directory whose latest backup was taken during an interval.
type takenBackup struct {
	interval
	path string
}

// backUp repeats the command until it succeeds, because a fault may interrupt it. An incremental backup continues the
// run's directory, of which it returns a copy.
func (r *faultRun) backUp(incremental bool) (b takenBackup, err error) {
	b.path = filepath.Join(r.backupDir, fmt.Sprint("backup-", len(r.backups)))
	target := b.path
	if incremental {
		target = filepath.Join(r.backupDir, "incremental") + "/"
	}
	for {
		b.interval, err = r.timed(func() error {
			_, err := r.Run(r.ctx, "backup", "create", target)
			return err
		})
		if err == nil {
			break
		}
		r.logf("%v", err)
		if retry.Sleep(r.ctx, 10*thinkTime) != nil {
			return b, err
		}
	}
	r.logf("%s was taken in %v (incremental: %t)", filepath.Base(b.path), b.done-b.call, incremental)
	if incremental {
		err = os.CopyFS(b.path, os.DirFS(target))
	}
	return b, err
}

// checkRestore restores a backup to a cluster with other names, addresses and certificates, and adds what it finds there
// to the history. It then continues the workload, whose results depend on the restored state of the views and the job.
func (r *faultRun) checkRestore(t *testing.T, b takenBackup, servers int) {
	o := selfContained(t, servers)
	o.NamePrefix = "restored-"
	o.Configure = func(_ int, c map[string]any) { c["database"] = map[string]any{"secret_key_file": r.DatabaseKey()} }
	o.Prepare = func(c *localcluster.Cluster) error {
		if _, err := c.Run(t.Context(), "backup", "verify", b.path); err != nil {
			return err
		}
		_, err := c.Run(t.Context(), "backup", "restore", b.path, "--data-dir", c.Servers()[r.random.IntN(servers)].Data())
		return errors.Join(err, c.StoreStreamCredentials(t.Context()))
	}
	c := start(t, o)
	found := c.checkContents()
	c.must(checkCut(r.appends, found, b.interval))
	read := access{interval: b.interval, client: filepath.Base(b.path)}
	c.eventually(func() error {
		return c.withSession(c.leader(), token.Data, func(conn *pgx.Conn) (err error) {
			read.read, err = queryRegisters(c.ctx, conn, "registers")
			return err
		})
	})
	r.record(read)

	w := c.newWorkload()
	w.unique.Store(r.unique.Load())
	var produced int64
	for _, it := range found {
		w.appends[it] = interval{}
		if it.relation == "numbers" {
			produced++
		}
	}
	for key, value := range read.read {
		if value != 0 {
			w.record(access{client: "the restore", key: key, written: value})
		}
	}
	w.run(produced)
	w.awaitProgress(c.Nodes())
	w.finish()
	c.must(checkLinearizable(w.accesses))
}
