package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/weirstore"
)

// Each case starts a server several times with one data directory.
func TestDefaultNeverHidesDatabases(t *testing.T) {
	const own, refused = "the data directory", "an error"
	type start struct{ streams, configured, want string }
	for name, starts := range map[string][]start{
		"new cluster":       {{config.StorageReplicated, "", weirstore.Databases}, {config.StorageReplicated, "", weirstore.Databases}},
		"single server":     {{config.StorageLocal, "", own}, {config.StorageReplicated, "", own}},
		"removed key":       {{config.StorageReplicated, "/shared", "/shared"}, {config.StorageReplicated, "", refused}},
		"moved to weir":     {{config.StorageLocal, "/shared", "/shared"}, {config.StorageLocal, "weir://", weirstore.Databases}, {config.StorageLocal, "", weirstore.Databases}},
		"moved to a bucket": {{config.StorageReplicated, "", weirstore.Databases}, {config.StorageReplicated, "s3://b", "s3://b"}, {config.StorageReplicated, "", refused}},
	} {
		a := &Agent{streams: new(streams)}
		a.o.Config.DataDir = t.TempDir()
		dir := a.dir(databaseStorageDir)
		for i, s := range starts {
			a.o.Config.Streams.Storage = s.streams
			a.o.Config.Database.Storage = s.configured
			got, err := a.databaseLocation()
			if err != nil {
				got = refused
			}
			err = os.MkdirAll(filepath.Dir(dir), 0o700)
			if got == dir {
				got = own
				err = errors.Join(os.MkdirAll(filepath.Join(dir, "1"), 0o700), os.WriteFile(filepath.Join(dir, storageIDFile), nil, 0o600))
			}
			if got != s.want || err != nil {
				t.Errorf("%s, start %d: got %s, want %s (%v)", name, i, got, s.want, err)
			}
		}
	}
}

func TestOnlyFinishedJobsAreCollected(t *testing.T) {
	ctx := t.Context()
	st := store.NewMem(vfs.NewMem())
	for _, name := range []flow.JobID{"cancelled", "finished", "known", "unstarted"} {
		job := store.OpenJob(st, name, store.JobOptions{})
		attempt, _, err := job.Claim(ctx, 1)
		m := &checkpoint.Manifest{Job: string(name), Attempt: uint64(attempt), Epoch: 1}
		if name != "cancelled" {
			m.Kind = uint8(flow.BarrierFinal)
		}
		if name != "unstarted" {
			err = errors.Join(err, job.Commit(ctx, m))
		}
		if err := errors.Join(err, job.Close()); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(since time.Time, want string) {
		t.Helper()
		failure := removeFinished(ctx, st, func(job string) bool { return job == "known" }, since)
		if left, err := store.Jobs(ctx, st); fmt.Sprint(left) != want || failure != nil {
			t.Errorf("the jobs %v remain, want %s: %v, %v", left, want, failure, err)
		}
	}
	expect(time.Now().Add(-time.Hour), "[cancelled finished known unstarted]")
	expect(time.Now().Add(time.Hour), "[cancelled known]")
}
