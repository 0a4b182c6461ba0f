package streamlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

const shardDirPrefix = "shard-"

func shardDirName(shard Shard) string { return shardDirPrefix + strconv.Itoa(int(shard)) }

func parseShardDir(name string) (Shard, bool) {
	n, _ := strconv.Atoi(strings.TrimPrefix(name, shardDirPrefix))
	return Shard(n), n > 0 && n < MaxShards && name == shardDirName(Shard(n))
}

// ShardDir returns where [Restore] puts a shard, given the directory of the root.
func ShardDir(dir string, shard Shard) string {
	if shard == Root {
		return dir
	}
	return filepath.Join(dir, shardDirName(shard))
}

// LocalShards returns the sorted shards, other than the root, that a directory has. A missing directory has none.
func LocalShards(files vfs.FS, dir string) (shards []Shard, _ error) {
	names, err := files.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, name := range names {
		if shard, ok := parseShardDir(name); ok {
			shards = append(shards, shard)
		}
	}
	slices.Sort(shards)
	return shards, nil
}

// Restore fills the directory of the options, which must be empty or missing, from a backup, and returns the streams in
// it. The directory may be a mount point, so Restore writes in place. If it is interrupted, the root does not open.
func Restore(o Options, from io.Reader) (streams []Stream, err error) {
	o.EnsureDefaults()
	o.Bucket = nil
	o.Store = nil
	r := restoration{o: o}
	lock, err := r.dir(Root).Lock()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.undo())
		}
		err = errors.Join(err, lock.Close())
	}()
	names, err := o.FS.List(o.Dir)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(names, func(name string) bool { return name != journal.LockFile && name != "lost+found" }) {
		return nil, fmt.Errorf("%s is not empty; move it away, or restore into another data directory", o.Dir)
	}
	if err := readBackup(from, r.store); err != nil {
		return nil, err
	}
	for _, shard := range r.shards {
		if _, err := r.check(shard); err != nil {
			return nil, fmt.Errorf("shard %d: %w", shard, err)
		}
	}
	return r.check(Root)
}

type restoration struct {
	o Options
	// shards are those besides the root, and created the entries of the root's directory.
	shards  []Shard
	created []string
}

func (r *restoration) dir(shard Shard) journal.Dir {
	return journal.Dir{FS: r.o.FS, Path: ShardDir(r.o.Dir, shard)}
}

func (r *restoration) store(shard Shard, name string, copyTo func(io.Writer) error) error {
	dir := r.dir(shard)
	if shard == Root {
		r.created = append(r.created, dir.Join(name))
	} else if name == durableFile {
		r.created = append(r.created, dir.Path)
		r.shards = append(r.shards, shard)
		if err := errors.Join(dir.FS.MkdirAll(dir.Path, 0o700), r.dir(Root).Sync()); err != nil {
			return err
		}
	}
	handle, err := dir.FS.Create(dir.Join(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	return errors.Join(copyTo(handle), handle.Sync(), handle.Close(), dir.Sync())
}

// undo removes durableFile last.
func (r *restoration) undo() error {
	for _, path := range slices.Backward(r.created) {
		if err := r.o.FS.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// check recovers a shard, and returns its streams.
func (r *restoration) check(shard Shard) (_ []Stream, err error) {
	o := r.o
	o.Shard = shard
	o.Dir = ShardDir(o.Dir, shard)
	l := newLog(o)
	defer l.stop()
	defer func() { err = errors.Join(err, l.closeFiles()) }()
	if err := l.recoverFiles(); err != nil {
		return nil, err
	}
	if found := l.mu.state.shard; found != shard {
		return nil, fmt.Errorf("%w: the files are those of shard %d", ErrCorrupt, found)
	}
	if n := l.Stats().CorruptFiles; n > 0 {
		return nil, fmt.Errorf("%w: the backup lacks %d of its files", ErrCorrupt, n)
	}
	if want := l.mu.state.otherShards(); shard == Root && !slices.Equal(want, r.shards) {
		return nil, fmt.Errorf("%w: the backup has the shards %v instead of %v", ErrCorrupt, r.shards, want)
	}
	return l.Streams(), nil
}
