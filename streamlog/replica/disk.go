package replica

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

const (
	epochFile     = "EPOCH"
	replicaSuffix = ".fragment"
)

var le = binary.LittleEndian

func replicaName(id uint64) string { return fmt.Sprintf("%020d%s", id, replicaSuffix) }

func parseReplicaName(name string) (id uint64, ok bool) {
	id, err := strconv.ParseUint(strings.TrimSuffix(name, replicaSuffix), 10, 64)
	return id, err == nil && name == replicaName(id)
}

// shardDir holds the replicas of one shard on a [Disk], and executes the requests of its leader.
type shardDir struct {
	dir journal.Dir
	// fence is held for reading during a request, so a new epoch waits for the writes of the old one.
	fence struct {
		sync.RWMutex
		closed  bool
		catalog string
		epoch   uint64
	}
	// repairs keeps a delayed deletion from removing a replica that the leader has restored since.
	repairs struct {
		sync.Mutex
		sequence uint64
	}
}

func (d *shardDir) loadEpoch() error {
	data, err := d.dir.ReadFile(epochFile)
	if errors.Is(err, fs.ErrNotExist) {
		if sizes, err := d.sizes(); err != nil || len(sizes) == 0 {
			return err
		}
	}
	if err != nil || len(data) < 8 {
		return fmt.Errorf("reading %s: %w; if the other agents are healthy, move the directory away, and the leader restores its replicas",
			epochFile, cmp.Or(err, journal.ErrCorrupt))
	}
	d.fence.epoch = le.Uint64(data)
	d.fence.catalog = string(data[8:])
	return nil
}

// close waits for the requests in progress, and rejects later ones.
func (d *shardDir) close() {
	d.fence.Lock()
	defer d.fence.Unlock()
	d.fence.closed = true
}

func (d *shardDir) handle(r *request) reply {
	out := reply{request: r}
	if out.err = d.adoptEpoch(r); out.err != nil {
		return out
	}
	d.fence.RLock()
	defer d.fence.RUnlock()
	if out.err = d.admitLocked(r); out.err == nil {
		out.err = d.execute(r, &out)
	}
	return out
}

func (d *shardDir) admitLocked(r *request) error {
	switch {
	case d.fence.closed:
		return errStopping
	case d.fence.catalog != "" && r.Catalog != d.fence.catalog:
		return fmt.Errorf("%s has the replicas of another cluster; join the agent to that cluster, or move the directory away", d.dir.Path)
	case r.Epoch < d.fence.epoch:
		return journal.ErrFenced
	case r.invalidPositions():
		return errors.New("the request has invalid positions")
	}
	return nil
}

// adoptEpoch persists the epoch of a request if it is new, or if the directory has been emptied while the agent runs.
func (d *shardDir) adoptEpoch(r *request) error {
	d.fence.RLock()
	known := r.Epoch <= d.fence.epoch
	d.fence.RUnlock()
	if known && (r.Op == opCreate || r.Op == opCopy || r.Op == opList) {
		_, err := d.dir.FS.Stat(d.dir.Join(epochFile))
		known = err == nil
	}
	if known {
		return nil
	}
	d.fence.Lock()
	defer d.fence.Unlock()
	if err := d.admitLocked(r); err != nil {
		return err
	}
	if r.Shard != rootShard {
		if err := d.create(); err != nil {
			return err
		}
	}
	if err := journal.WriteFile(d.dir, epochFile, &journal.Entry{Metadata: append(le.AppendUint64(nil, r.Epoch), r.Catalog...)}); err != nil {
		return err
	}
	if r.Epoch > d.fence.epoch {
		d.repairs.sequence = 0
	}
	d.fence.epoch = r.Epoch
	d.fence.catalog = r.Catalog
	return nil
}

// create makes the directory durable. It does not create that of the disk, which may have been unmounted.
func (d *shardDir) create() error {
	parent := journal.Dir{FS: d.dir.FS, Path: d.dir.FS.PathDir(d.dir.Path)}
	if _, err := parent.FS.Stat(parent.Path); err != nil {
		return err
	}
	return errors.Join(d.dir.FS.MkdirAll(d.dir.Path, 0o700), parent.Sync())
}

func (d *shardDir) execute(r *request, out *reply) (err error) {
	if r.Op == opVerify || r.Op == opCopy || r.Op == opDelete {
		d.repairs.Lock()
		defer d.repairs.Unlock()
		if r.Sequence < d.repairs.sequence {
			return errors.New("the request has been superseded")
		}
		d.repairs.sequence = r.Sequence
	}
	switch r.Op {
	case opList:
		out.Free = d.dir.Free()
		out.data, err = d.sizes()
		return err
	case opCreate, opCopy:
		out.Free = d.dir.Free()
		return errors.Join(d.write(r), d.dir.Sync())
	case opAppend:
		if info, err := d.dir.FS.Stat(d.path(r)); err != nil || r.Start+info.Size() != r.Position {
			return errors.Join(errAbsent, err)
		}
		return d.write(r)
	case opConfirm:
		if _, err := d.dir.FS.Stat(d.path(r)); err != nil {
			return errors.Join(errAbsent, err)
		}
		return nil
	case opDelete:
		return d.dir.Remove(replicaName(r.Fragment))
	case opRead, opReadEntries, opVerify, opInspect:
		return d.read(r, out)
	}
	return fmt.Errorf("this release does not support the operation %.40q", r.Op)
}

func (d *shardDir) path(r *request) string { return d.dir.Join(replicaName(r.Fragment)) }

// write also syncs what earlier requests may have left unsynced.
func (d *shardDir) write(r *request) error {
	handle, err := d.dir.FS.OpenReadWrite(d.path(r), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if len(r.data) > 0 {
		_, err = handle.WriteAt(r.data, r.Position-r.Start)
	}
	return errors.Join(err, handle.SyncData(), handle.Close())
}

func (d *shardDir) read(r *request, out *reply) error {
	out.End = r.Position
	out.Condition = damaged
	handle, err := d.dir.FS.Open(d.path(r))
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && (r.Op == opVerify || r.Op == opInspect):
		return nil
	case missing:
		return errAbsent
	case err != nil:
		return err
	}
	defer handle.Close()
	part := journal.Part{Data: badSectors{handle}, Start: r.Start}
	out.End = r.End
	if r.Op != opRead {
		info, err := handle.Stat()
		if err != nil {
			return err
		}
		part.End = r.Start + info.Size()
		if out.End, err = part.Walk(r.Position, cmp.Or(r.End, part.End), nil); err != nil && !errors.Is(err, journal.ErrCorrupt) {
			return err
		}
		out.Corrupt = err != nil && out.End < part.End
	}
	if r.Op == opInspect {
		if out.End == part.End {
			out.Condition = intact
		} else if followed, err := part.HasEntryAfter(out.End); err == nil && !followed {
			out.Condition = torn
		}
	}
	if r.Op == opVerify || r.Op == opInspect {
		return errors.Join(d.write(r), d.dir.Sync())
	}
	if out.End <= r.Position {
		return nil
	}
	out.data = resize(r.into, out.End-r.Position)
	if err = journal.ReadAt(part, out.data, r.Position); errors.Is(err, journal.ErrCorrupt) {
		return errAbsent
	}
	return err
}

// badSectors reports an unreadable sector as corruption, so that a repair overwrites it.
type badSectors struct{ io.ReaderAt }

func (f badSectors) ReadAt(b []byte, position int64) (int, error) {
	n, err := f.ReaderAt.ReadAt(b, position)
	if errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", journal.ErrCorrupt, err)
	}
	return n, err
}

func resize(b []byte, n int64) []byte { return slices.Grow(b[:0], int(n))[:n] }

// sizes returns the id and the size of each replica, in 8 bytes each.
func (d *shardDir) sizes() (list []byte, err error) {
	names, err := d.dir.List()
	slices.Sort(names)
	for _, name := range names {
		if id, ok := parseReplicaName(name); ok {
			if info, err := d.dir.FS.Stat(d.dir.Join(name)); err == nil {
				list = le.AppendUint64(le.AppendUint64(list, id), uint64(info.Size()))
			}
		}
	}
	return list, err
}
