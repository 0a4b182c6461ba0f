package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/atomicfile"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/objectstore"
)

// The directories of an agent that a restore fills.
const (
	// PendingDir has what the agent must still import. Without planFile in it, the restore is incomplete.
	PendingDir = "restore"
	planFile   = "plan.json"

	logDir             = "streams"
	defaultDatabaseDir = "database/storage"
	// KeyFile is the default database.secret_key_file, which the directory may have already.
	KeyFile = "database.key"
)

// RestoreOptions say where a backup goes. The locations apply to what was not on weir://. DatabaseStorage defaults to the
// data directory, and State to weir://.
type RestoreOptions struct {
	DataDir, DatabaseStorage, State string
	// Reading reports on the archive, and Storing on the files that go to the two locations.
	Reading, Storing Progress
}

// Plan is the outcome of a restore.
type Plan struct {
	Backup Summary `json:"backup"`
	// DatabaseStorage is where the databases are now, and State where the jobs from external storage are. They are "" if there are none.
	DatabaseStorage string   `json:"database_storage,omitempty"`
	State           string   `json:"state,omitempty"`
	Registry        Registry `json:"registry"`
}

// HasStreams reports whether the backup has stream storage.
func (s *Summary) HasStreams() bool { return s.Log != "" || s.Format == 0 }

// Restore fills an empty data directory from a full archive. After an error, it empties the directory again.
func Restore(ctx context.Context, from io.Reader, o RestoreOptions) (_ *Plan, err error) {
	r := &restorer{RestoreOptions: o}
	if err := r.checkTargets(ctx); err != nil {
		return nil, err
	}
	if err := errors.Join(os.MkdirAll(r.DataDir, 0o700), os.Mkdir(r.path(PendingDir), 0o700)); err != nil {
		return nil, err
	}
	if err = r.run(ctx, from); err == nil {
		return &r.plan, nil
	}
	for _, dir := range []string{logDir, filepath.Dir(defaultDatabaseDir), PendingDir} {
		if failed := os.RemoveAll(r.path(dir)); failed != nil {
			return nil, errors.Join(err, failed)
		}
	}
	return nil, err
}

type restorer struct {
	RestoreOptions
	plan Plan
	// staged has the files that wait in PendingDir until the whole archive has been verified.
	staged []member
}

func (r *restorer) path(names ...string) string {
	return filepath.Join(r.DataDir, filepath.Join(names...))
}

// checkTargets also makes the paths absolute.
func (r *restorer) checkTargets(ctx context.Context) (err error) {
	if r.DataDir, err = filepath.Abs(r.DataDir); err != nil {
		return err
	}
	entries, err := os.ReadDir(r.DataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" && e.Name() != KeyFile }) {
		return fmt.Errorf("%s is not empty; move it away, or restore into another data directory", r.DataDir)
	}
	if r.DatabaseStorage, err = checkLocation(ctx, r.DatabaseStorage, weirstore.Databases); err != nil {
		return fmt.Errorf("--database-storage: %w", err)
	}
	if r.State, err = checkLocation(ctx, r.State, weirstore.Root); err != nil {
		return fmt.Errorf("--state: %w", err)
	}
	return nil
}

// checkLocation returns the normal form of a location that no cluster uses.
func checkLocation(ctx context.Context, location, inCluster string) (_ string, err error) {
	location = strings.TrimPrefix(location, "file://")
	switch {
	case location == "":
		return "", nil
	case location == weirstore.Root || location == inCluster:
		return inCluster, nil
	case weirstore.Is(location):
		return "", fmt.Errorf("the cluster's own storage is %s, without a path", weirstore.Root)
	case !strings.Contains(location, "://"):
		if location, err = filepath.Abs(location); err != nil {
			return "", err
		}
	}
	return location, CheckUnused(ctx, location, "jobs/", "databases/")
}

// CheckUnused returns an error if a location has a key with one of some prefixes.
func CheckUnused(ctx context.Context, location string, prefixes ...string) error {
	st, err := store.Open(ctx, location)
	if err != nil {
		return err
	}
	defer st.Close()
	for _, prefix := range prefixes {
		for info, err := range st.List(ctx, prefix) {
			if err != nil {
				return err
			}
			return fmt.Errorf("%s already has %s, which may belong to the original cluster; name an empty location", WithoutQuery(location), info.Key)
		}
	}
	return nil
}

func (r *restorer) run(ctx context.Context, from io.Reader) (err error) {
	log := streamlog.Options{Dir: r.path(logDir)}
	var streams []streamlog.Stream
	r.plan.Backup, err = unpack(from, r.Reading, func(archive io.Reader) (err error) {
		streams, err = streamlog.Restore(log, archive)
		return err
	}, r.stage)
	if err != nil {
		return err
	}
	r.plan.Backup.Streams = len(streams)
	if err := r.chooseLocations(); err != nil {
		return err
	}
	if r.plan.Backup.HasStreams() {
		err = streamlog.Edit(log, func(l *streamlog.Log) error { return r.fill(ctx, l) })
	} else {
		err = r.fill(ctx, nil)
	}
	if err != nil {
		return err
	}
	plan, err := json.Marshal(&r.plan)
	if err := errors.Join(err, os.RemoveAll(r.path(PendingDir, databasesDir)), os.RemoveAll(r.path(PendingDir, jobsDir))); err != nil {
		return err
	}
	return atomicfile.WriteFile(r.path(PendingDir, planFile), plan, 0o600)
}

func (r *restorer) stage(name string, contents io.Reader) error {
	path := r.path(PendingDir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	write := func(to io.Writer) error {
		size, err := io.Copy(to, contents)
		r.staged = append(r.staged, member{Name: name, Size: size})
		return err
	}
	if strings.HasPrefix(name, programsDir) { // The storage syncs the other files.
		return atomicfile.Write(path, 0o600, write)
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := write(f); err != nil {
		_ = f.Close() // The first error says more.
		return err
	}
	return f.Close()
}

func (r *restorer) chooseLocations() error {
	p := &r.plan
	if p.Backup.Format == 0 {
		return nil
	}
	encoded, err := os.ReadFile(r.path(PendingDir, registryName))
	if err == nil {
		err = json.Unmarshal(encoded, &p.Registry)
	}
	if err != nil || slices.ContainsFunc(p.Registry.Jobs, hasNoVersion) {
		return errors.Join(fmt.Errorf("%w: %s is invalid", ErrDamaged, registryName), err)
	}
	if state := cmp.Or(r.State, weirstore.Root); p.Registry.relocate(state) {
		p.State = state
	}
	p.DatabaseStorage = p.Backup.DatabaseStorage
	switch {
	case isExternal(p.DatabaseStorage):
		p.DatabaseStorage = cmp.Or(r.DatabaseStorage, r.path(defaultDatabaseDir))
	case p.DatabaseStorage != "" && isExternal(r.DatabaseStorage):
		return fmt.Errorf("the backup has its databases at %s; restore it without --database-storage, and then run weir storage move", weirstore.Root)
	}
	if !p.Backup.HasStreams() && (weirstore.Is(p.State) || weirstore.Is(p.DatabaseStorage)) {
		return fmt.Errorf("the backup has no stream storage, which %s requires; name a directory or a bucket with --state or --database-storage", weirstore.Root)
	}
	return nil
}

// fill stores the staged files, and marks all jobs as restored. log is nil if there are no streams.
func (r *restorer) fill(ctx context.Context, log *streamlog.Log) error {
	files := slices.DeleteFunc(r.staged, func(f member) bool { return f.Name == registryName || strings.HasPrefix(f.Name, programsDir) })
	progress := newMeter(r.Storing, files)
	type target struct{ location, dir string }
	targets := []target{{r.plan.DatabaseStorage, databasesDir}, {r.plan.State, jobsDir}}
	if log != nil {
		targets = append(targets, target{weirstore.Root, streamsDir}, target{weirstore.Databases, streamsDir}) // No staged file is in that directory.
	}
	for _, t := range targets {
		location := t.location
		var st store.Storage
		var err error
		switch {
		case location == "":
			continue
		case weirstore.Is(location):
			st, err = objectstore.Open(log, location)
		default:
			st, err = store.Open(ctx, location)
		}
		if err == nil {
			err = errors.Join(r.fillStorage(ctx, store.Retry(st, store.RetryPolicy{}), t.dir, files, progress), st.Close())
		}
		if err != nil {
			return fmt.Errorf("writing to %s: %w; delete what it has received before you restore the backup again", WithoutQuery(location), err)
		}
	}
	return nil
}

func (r *restorer) fillStorage(ctx context.Context, st store.Storage, dir string, files []member, progress *meter) error {
	files = slices.DeleteFunc(slices.Clone(files), func(f member) bool { return !strings.HasPrefix(f.Name, dir) })
	if err := removeLeftovers(ctx, st, dir, files); err != nil {
		return err
	}
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(transfers)
	for _, f := range files {
		g.Go(func() error { return st.PutFile(running, f.Name[len(dir):], r.path(PendingDir, f.Name)) })
		progress.add(f.Size)
	}
	if err := g.Wait(); err != nil {
		return err
	}
	jobs, err := store.Jobs(ctx, st)
	for i := 0; i < len(jobs) && err == nil; i++ {
		err = store.OpenJob(st, jobs[i], store.JobOptions{}).MarkRestored(ctx)
	}
	return err
}

// removeLeftovers deletes the keys of the jobs and databases to which some files belong. The restored streams may have such keys, from
// before a move or from an earlier job of the same name.
func removeLeftovers(ctx context.Context, st store.Storage, dir string, files []member) error {
	owner := func(key string) string {
		names := strings.SplitN(key, "/", 3)
		return strings.Join(names[:len(names)-1], "/")
	}
	owners := map[string]bool{}
	for _, f := range files {
		owners[owner(f.Name[len(dir):])] = true
	}
	for prefix := range owners {
		for info, err := range st.List(ctx, prefix+"/") {
			if err == nil {
				err = st.Delete(ctx, info.Key)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Pending returns the plan that the agent of a data directory must still carry out, or nil.
func Pending(dataDir string) (*Plan, error) {
	if _, err := os.Stat(filepath.Join(dataDir, PendingDir)); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	encoded, err := os.ReadFile(filepath.Join(dataDir, PendingDir, planFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the restore into %s is incomplete; wait for it, or empty the directory and run weir backup restore again", dataDir)
	} else if err != nil {
		return nil, err
	}
	p := &Plan{}
	return p, json.Unmarshal(encoded, p)
}

// ProgramPath returns the file of one of the programs of a pending plan.
func ProgramPath(dataDir, hash string) string {
	return filepath.Join(dataDir, PendingDir, programName(hash))
}

// Complete removes a plan that has been carried out.
func Complete(dataDir string) error {
	done := filepath.Join(dataDir, PendingDir+".done")
	if err := os.Rename(filepath.Join(dataDir, PendingDir), done); err != nil {
		return err
	}
	return os.RemoveAll(done)
}
