package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/objectstore"
	"github.com/weirflow/weir/streamlog/service"
)

const program = "the program"

// site is a cluster with a stream, and with a job and its schedule in external storage.
type site struct {
	Cluster
	t          *testing.T
	log        streamlog.Options
	state      string
	job        *store.Job
	server     string
	repository *Repository
}

func (s *site) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) open(location string) store.Storage {
	st, err := store.Open(s.t.Context(), location)
	s.must(nil, err)
	return st
}

func (s *site) apply(r *registry.Registry, commands ...registry.Command) {
	for _, c := range commands {
		entry, err := registry.Encode(c, time.Now().UnixMicro(), "test")
		s.must(nil, err)
		result := r.Apply(r.Applied()+1, entry)
		s.must(nil, result.Err())
	}
}

func newSite(t *testing.T) *site {
	s := &site{t: t, log: streamlog.Options{FS: vfs.NewMem(), Dir: "/streams"}, state: "mem://" + rand.Text(), server: "a"}
	s.Cluster = Cluster{Registry: registry.New(), OpenStorage: store.Open, HasRun: func(*registry.Job) bool { return true },
		OpenProgram: func(context.Context, string) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(program)), nil
		}}
	s.repository = NewRepository(s.open("mem://" + rand.Text()))
	s.reopen()
	t.Cleanup(func() { s.must(nil, s.Log.Close()) })
	s.must((&service.Service{Log: s.Log}).Create(t.Context(), "events", streams.Spec{Partitions: 1}))
	spec := api.JobSpec{Name: "job", Parallelism: 1, State: s.state, Artifact: "sha256:" + digest([]byte(program)), Secrets: map[string]string{"KEY": "password"}}
	s.apply(s.Registry, &registry.PutArtifact{Hash: spec.Artifact, Size: int64(len(program))}, &registry.SubmitJob{Spec: spec}, &registry.SubmitJob{Spec: spec},
		&registry.PutSchedule{Spec: api.ScheduleSpec{Cron: "@daily", Job: spec}})
	s.job = store.OpenJob(s.open(s.state), "job", store.JobOptions{Retain: 1, Pinnable: true})
	s.must(s.job.Identity(t.Context()))
	s.must(s.job.ClaimFresh(t.Context(), 0))
	s.checkpoint()
	return s
}

func (s *site) reopen() {
	if s.Log != nil {
		s.must(nil, s.Log.Close())
	}
	var err error
	s.Log, err = streamlog.Open(s.log)
	s.must(nil, err)
}

// checkpoint commits one with a new file and a reservation, and returns the number of files that the job then deletes.
func (s *site) checkpoint() int {
	ctx := s.t.Context()
	w, err := s.job.Staging(1).Create(ctx, "rows")
	s.must(nil, err)
	s.must(io.CopyN(w, rand.Reader, 2000))
	f, err := w.Commit()
	s.must(nil, err)
	s.must(nil, s.job.Commit(ctx, &checkpoint.Manifest{Job: "job", Attempt: 1, Epoch: uint64(s.job.LastEpoch()) + 1, Reserved: 1000, MaxParallelism: 1,
		Committables: []checkpoint.Committable{{Files: []checkpoint.File{f}}}}))
	collected, err := s.job.Collect(ctx)
	s.must(nil, err)
	return collected.Blobs
}

func (s *site) produce(size int) {
	var value strings.Builder
	for value.Len() < size {
		value.WriteString(rand.Text())
	}
	s.must((&service.Service{Log: s.Log}).Produce(s.t.Context(), "events", streams.Produce{Records: []streams.Record{{Value: new(value.String())}}}))
}

func (s *site) write(to io.Writer, have []backups.File) error {
	snapshot, err := Take(s.t.Context(), s.Cluster)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	snapshot.Servers = []string{s.server}
	return snapshot.Write(s.t.Context(), to, have)
}

func (s *site) source(have []backups.File, read func(io.Reader) error) error {
	return Pipe(func(to io.Writer) error { return s.write(to, have) }, read)
}

func (s *site) verify(number uint64) error {
	return Pipe(func(to io.Writer) error { return s.repository.Export(s.t.Context(), to, number) }, func(from io.Reader) error {
		_, err := Verify(from, nil)
		return err
	})
}

// add returns the new bytes of the next backup.
func (s *site) add() int64 {
	s.t.Helper()
	saved, err := s.repository.Add(s.t.Context(), s.source, false, nil)
	s.must(nil, errors.Join(err, s.verify(0)))
	return saved.NewBytes
}

func (s *site) chunks() (keys []string) {
	for info, err := range s.repository.st.List(s.t.Context(), "chunks/") {
		s.must(nil, err)
		keys = append(keys, info.Key)
	}
	return keys
}

// checkRestore restores the backup of a new site.
func (s *site) checkRestore(archive io.Reader) {
	ctx := s.t.Context()
	dir := s.t.TempDir()
	state := s.t.TempDir()
	s.must(Restore(ctx, archive, RestoreOptions{DataDir: dir, State: state}))
	plan, err := Pending(dir)
	s.must(nil, err)
	r := registry.New()
	s.apply(r, slices.Repeat(plan.Registry.Commands(), 2)...)
	spec := r.View().Job("job").Spec()
	code, _ := os.ReadFile(ProgramPath(dir, spec.Artifact))
	job := store.OpenJob(s.open(spec.State), "job", store.JobOptions{})
	_, m, err := job.Claim(ctx, 0)
	s.must(nil, err)
	s.must(nil, job.CopyFile(ctx, io.Discard, m.Committables[0].Files[0]))
	marked, _ := job.IsRestored(ctx)
	got := fmt.Sprintln(plan.Backup.Streams, plan.Backup.Needs.Secrets, spec.Version, string(code), m.Epoch, m.Reserved, marked, r.View().Schedule("job").Spec.Job.State)
	if want := fmt.Sprintln(1, "[password]", 2, program, 1, 0, true, state); got != want {
		s.t.Errorf("got %swant %s", got, want)
	}
}

func TestJobContinuesDuringCopy(t *testing.T) {
	s := newSite(t)
	snapshot, err := Take(t.Context(), s.Cluster)
	s.must(nil, err)
	during := s.checkpoint() + s.checkpoint()
	var archive bytes.Buffer
	s.must(nil, snapshot.Write(t.Context(), &archive, nil))
	snapshot.Close()
	if after := s.checkpoint(); during != 0 || after != 3 {
		t.Errorf("the job has deleted %d files during the backup, and %d after it", during, after)
	}
	s.checkRestore(&archive)
}

// hookedStorage calls a function before each read.
type hookedStorage struct {
	store.Storage
	hook func()
}

func (s hookedStorage) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	s.hook()
	return s.Storage.Get(ctx, key)
}

func TestCaptureHoldsOnlySinks(t *testing.T) {
	s := newSite(t)
	s.OpenStorage = func(_ context.Context, location string) (store.Storage, error) {
		return hookedStorage{s.open(location), func() {
			s.produce(1)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			txn, _ := s.Log.Begin(nil, 0)
			defer txn.Close()
			_, ended := s.Log.EndTxn(ctx, streamlog.TxnProducer{Name: "weir-job"}, streamlog.TxnAborted)
			if err := txn.Commit(ctx); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(ended, context.DeadlineExceeded) {
				t.Errorf("the commits of sinks returned %v and %v", err, ended)
			}
			if s.Registry.View().Job("late") == nil {
				s.apply(s.Registry, &registry.SubmitJob{Spec: api.JobSpec{Name: "late", Parallelism: 1}})
			}
		}}, nil
	}
	snapshot, err := Take(t.Context(), s.Cluster)
	s.must(nil, err)
	snapshot.Close()
	if snapshot.Jobs != 2 {
		t.Error("the backup lacks a job that was submitted before its cut")
	}
}

func TestLeftoversOfMove(t *testing.T) {
	s := newSite(t)
	st, err := objectstore.Open(s.Log, "weir://")
	s.must(nil, err)
	s.must(nil, store.OpenJob(st, "job", store.JobOptions{}).MarkMoved(t.Context(), &store.MovedError{ID: "1", To: s.state}))
	var archive bytes.Buffer
	s.must(nil, s.write(&archive, nil))
	s.checkRestore(bytes.NewReader(archive.Bytes()))
	dir := t.TempDir()
	s.must(Restore(t.Context(), &archive, RestoreOptions{DataDir: dir}))
	s.must(nil, streamlog.Edit(streamlog.Options{Dir: filepath.Join(dir, logDir)}, func(l *streamlog.Log) error {
		st, err := objectstore.Open(l, "weir://")
		s.must(nil, err)
		_, _, err = store.OpenJob(st, "job", store.JobOptions{}).Claim(t.Context(), 0)
		return err
	}))
}

func TestInvisibleJob(t *testing.T) {
	s := newSite(t)
	s.apply(s.Registry, &registry.SubmitJob{Spec: api.JobSpec{Name: "far", Parallelism: 1, State: t.TempDir()}})
	if err := s.write(io.Discard, nil); !strings.Contains(fmt.Sprint(err), "--exclude-job") {
		t.Errorf("got %v", err)
	}
	s.ExcludeJobs = []string{"far"}
	s.add()
}

func TestIncrements(t *testing.T) {
	s := newSite(t)
	for range 10 {
		s.produce(900_000)
	}
	s.add()
	var earlier bytes.Buffer
	s.must(nil, s.Log.Backup(t.Context(), &earlier))
	for name, change := range map[string]func(){"nothing": func() {}, "a restart": s.reopen, "a record": func() { s.produce(3000) }, "a checkpoint": func() { s.checkpoint() }} {
		change()
		if n := s.add(); n > 4000 {
			t.Errorf("after %s, a backup has copied %d bytes", name, n)
		}
	}
	// The log loses its end, and gets another.
	s.log.FS = vfs.NewMem()
	s.must(streamlog.Restore(s.log, &earlier))
	s.reopen()
	s.produce(200_000)
	if n := s.add(); n < 1e6 {
		t.Errorf("a backup has copied only %d bytes of a file that has changed", n)
	}
}

func TestExpiry(t *testing.T) {
	s := newSite(t)
	ctx := t.Context()
	lost := errors.New("the connection was lost")
	for range 4 {
		s.produce(100_000)
		s.checkpoint()
		_, err := s.repository.Add(ctx, func(have []backups.File, read func(io.Reader) error) error {
			return errors.Join(s.source(have, read), lost)
		}, false, nil)
		if !errors.Is(err, lost) {
			t.Fatal(err)
		}
		s.checkpoint()
		s.add()
	}
	s.add()
	all, err := s.repository.List(ctx)
	s.must(nil, err)
	s.must(nil, errors.Join(s.repository.Expire(ctx, all[2].Time), s.verify(3), s.verify(4)))
	if err := s.verify(2); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("an expired backup: %v", err)
	}
	s.must(nil, errors.Join(s.repository.Expire(ctx, time.Now().Add(time.Hour)), s.verify(5)))
	if m, _ := s.repository.load(ctx, 0, true); len(m.chunks()) != len(s.chunks()) {
		t.Errorf("%d chunks remain, and %d are needed", len(s.chunks()), len(m.chunks()))
	}

	s.must(nil, s.repository.st.Put(ctx, s.chunks()[0], strings.NewReader("x"), 1))
	if err := s.verify(0); !errors.Is(err, ErrDamaged) {
		t.Errorf("a corrupt chunk: %v", err)
	}
	s.must(s.repository.Add(ctx, s.source, true, nil))
	s.must(nil, s.verify(0))
}

func TestOtherWriters(t *testing.T) {
	s := newSite(t)
	_, err := s.repository.Add(t.Context(), func(have []backups.File, read func(io.Reader) error) error {
		s.add()
		return s.source(have, read)
	}, false, nil)
	s.server = "b"
	if _, other := s.repository.Add(t.Context(), s.source, false, nil); !errors.Is(err, ErrOvertaken) || !errors.Is(other, ErrOtherCluster) {
		t.Errorf("got %v and %v", err, other)
	}
}

func TestDamagedArchive(t *testing.T) {
	s := newSite(t)
	var buffer bytes.Buffer
	s.must(nil, s.write(&buffer, nil))
	archive := buffer.Bytes()
	for at := 0; at < len(bytes.TrimRight(archive, "\x00")); at += 127 {
		if _, err := Verify(bytes.NewReader(archive[:at]), nil); err == nil {
			t.Fatalf("the first %d bytes pass", at)
		}
		flipped := bytes.Clone(archive)
		flipped[at] ^= 0x40
		if _, err := Verify(bytes.NewReader(flipped), nil); err == nil && archive[at] != 0 { // A zero may be padding.
			t.Fatalf("a change of byte %d passes", at)
		}
	}
	o := RestoreOptions{DataDir: t.TempDir(), State: t.TempDir()}
	_, err := Restore(t.Context(), bytes.NewReader(archive[:len(archive)-1536]), o)
	if left, _ := filepath.Glob(filepath.Dir(o.State) + "/*/*"); !errors.Is(err, ErrDamaged) || left != nil {
		t.Errorf("got %v, and the files %q", err, left)
	}
	if _, err := Restore(t.Context(), bytes.NewReader(archive), RestoreOptions{DataDir: o.DataDir, State: s.state}); err == nil {
		t.Error("a restore has written to the original location")
	}
	s.must(Restore(t.Context(), bytes.NewReader(archive), o))
	if _, err := Restore(t.Context(), bytes.NewReader(archive), RestoreOptions{DataDir: o.DataDir}); err == nil {
		t.Error("a restore has written to a data directory that is in use")
	}
}

// TestStoredBackups restores the backups in testdata, which every release must read. WEIR_UPDATE=1 writes them if they are missing.
func TestStoredBackups(t *testing.T) {
	s := newSite(t)
	var archive bytes.Buffer
	s.repository = NewRepository(s.open("testdata/repository"))
	if os.Getenv("WEIR_UPDATE") != "" && os.Mkdir("testdata", 0o755) == nil {
		s.add()
		s.must(nil, errors.Join(s.write(&archive, nil), os.WriteFile("testdata/archive", archive.Bytes(), 0o644)))
		archive.Reset()
	}
	s.must(nil, s.repository.Export(t.Context(), &archive, 0))
	s.checkRestore(&archive)
	stored, err := os.ReadFile("testdata/archive")
	s.must(nil, err)
	s.checkRestore(bytes.NewReader(stored))
}
