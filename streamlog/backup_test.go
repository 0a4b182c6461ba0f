package streamlog

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// restore replaces the disk by one that is restored from a backup and then loses power.
func (r *rig) restore(backup []byte) error {
	r.close()
	r.disk = vfs.NewCrashableMem()
	if _, err := Restore(Options{Dir: "/streams", FS: r.disk}, bytes.NewReader(backup)); err != nil {
		return err
	}
	r.disk = r.disk.CrashClone(vfs.CrashCloneCfg{})
	return r.open()
}

type writeHook func()

func (f writeHook) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// A backup has the state at its start, although everything is deleted while it runs.
func TestBackupPinsFiles(t *testing.T) {
	sealedRig(t, func(r *rig, p Partition, want []string) {
		ctx := r.t.Context()
		r.must(r.offload(ctx))
		r.write(p, "sealed")
		r.must(r.sealActive(ctx))
		r.write(p, "active")
		var backup bytes.Buffer
		r.must(r.Backup(ctx, io.MultiWriter(&backup, writeHook(sync.OnceFunc(func() {
			r.write(p, "too late")
			r.must(errors.Join(r.Delete(ctx, r.Streams()[0]), r.Maintain(ctx), r.offload(ctx)))
		})))))
		r.must(r.offload(ctx))
		if len(r.bucket().objects) > 0 || len(r.files()) != 2 {
			r.t.Errorf("%d objects and %d files remain after the backup", len(r.bucket().objects), len(r.files()))
		}
		r.options.Bucket = nil
		r.must(r.restore(backup.Bytes()))
		r.expect(p, 0, append(want, "sealed", "active")...)
	})
}

func TestRestoredLogKeepsOriginalObjects(t *testing.T) {
	sealedRig(t, func(r *rig, p Partition, want []string) {
		ctx, original := r.t.Context(), r.disk
		var backup bytes.Buffer
		r.must(errors.Join(r.offload(ctx), r.Backup(ctx, &backup)))
		r.must(r.restore(backup.Bytes()))
		r.must(errors.Join(r.offload(ctx), r.Delete(ctx, r.Streams()[0]), r.Maintain(ctx), r.offload(ctx)))
		r.close()
		r.disk = original
		r.must(r.open())
		r.expect(p, 0, want...)
	})
}

func storedBackup(r *rig) []byte {
	r.must(r.openFiles(storedFiles(r)))
	var backup bytes.Buffer
	r.must(r.Backup(r.t.Context(), &backup))
	return backup.Bytes()
}

// Only the padding of a backup can be damaged without an error. A failed restore leaves no file.
func TestDamagedBackup(t *testing.T) {
	r := newRig(t, Options{})
	backup := storedBackup(r)
	for at := 0; at < len(backup); at += 16 {
		flipped := bytes.Clone(backup)
		flipped[at] ^= 1
		for _, damaged := range [][]byte{backup[:at], flipped} {
			err, verified := r.restore(damaged), VerifyBackup(bytes.NewReader(damaged))
			if (err == nil) != (verified == nil) || err == nil && backup[at] != 0 || err != nil && len(r.files()) > 0 {
				t.Fatalf("byte %d: restoring: %v; verifying: %v; %d files", at, err, verified, len(r.files()))
			}
			if err == nil {
				r.expect(storedPartition, 2, storedValues...)
			}
		}
	}
}

// After an interrupted restore, the log is complete, has never had a record, or does not open.
func TestInterruptedRestore(t *testing.T) {
	r := newRig(t, Options{})
	backup, disk := storedBackup(r), vfs.NewCrashableMem()
	var crashes []*vfs.MemFS
	o := Options{Dir: "/streams", FS: errorfs.Wrap(disk, errorfs.InjectorFunc(func(errorfs.Op) error {
		crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{}))
		return nil
	}))}
	_, err := Restore(o, bytes.NewReader(backup))
	r.must(err)
	if _, err := Restore(o, bytes.NewReader(backup)); err == nil || !strings.Contains(err.Error(), "is not empty") {
		t.Errorf("restoring twice: %v", err)
	}
	for _, crashed := range crashes {
		r.close()
		r.disk = crashed
		if err := r.open(); err != nil {
			r.fails(err, ErrCorrupt)
		} else if len(r.Streams()) > 0 {
			r.expect(storedPartition, 2, storedValues...)
		}
	}
	r.expect(storedPartition, 2, storedValues...)
}
