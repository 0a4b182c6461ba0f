package replica

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

const (
	// The replicas of rootShard are in the directory of the disk, and those of the others in subdirectories.
	rootShard   = 0
	shardPrefix = "shard-"
	maxShard    = 1 << 16
)

var errStopping = errors.New("the agent is stopping")

// Disk holds the replicas of one node, and executes the requests of the shards' leaders. A request reaches only the
// directory of its shard, so no leader can list, fence or delete the replicas of another. It is safe for concurrent use.
type Disk struct {
	node string
	dir  journal.Dir
	// slots bounds the requests that the leaders on this node may abandon.
	slots chan struct{}
	mu    struct {
		sync.Mutex
		lock   io.Closer // nil after Close
		shards map[int]*shardDir
	}
}

// OpenDisk opens or creates the directory of a node's replicas.
func OpenDisk(files vfs.FS, path, node string) (_ *Disk, err error) {
	d := &Disk{node: node, dir: journal.Dir{FS: files, Path: path}, slots: make(chan struct{}, 16)}
	d.mu.shards = map[int]*shardDir{rootShard: {dir: d.dir}}
	d.mu.lock, err = d.dir.Lock()
	if err == nil {
		err = d.loadShards()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening the stream replicas in %s: %w", path, err), d.Close())
	}
	return d, nil
}

func shardDirName(shard int) string { return shardPrefix + strconv.Itoa(shard) }

func (d *Disk) newShardDir(shard int) *shardDir {
	return &shardDir{dir: journal.Dir{FS: d.dir.FS, Path: d.dir.Join(shardDirName(shard))}}
}

func (d *Disk) loadShards() error {
	names, err := d.dir.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		shard, _ := strconv.Atoi(strings.TrimPrefix(name, shardPrefix))
		if shard <= rootShard || name != shardDirName(shard) {
			continue
		}
		s := d.newShardDir(shard)
		// A process that was killed may have replaced the epoch without syncing that.
		if err := errors.Join(s.dir.Sync(), s.loadEpoch()); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		d.mu.shards[shard] = s
	}
	return d.mu.shards[rootShard].loadEpoch()
}

// Close waits for the requests in progress, and rejects later ones.
func (d *Disk) Close() error {
	d.mu.Lock()
	lock := d.mu.lock
	d.mu.lock = nil
	d.mu.Unlock()
	for _, s := range d.mu.shards { // The map no longer changes.
		s.close()
	}
	if lock == nil {
		return nil
	}
	return lock.Close()
}

func (d *Disk) handle(r *request) reply {
	s, err := d.route(r)
	switch {
	case err != nil:
		return reply{request: r, err: err}
	case s == nil:
		return reply{request: r, Free: d.dir.Free()}
	}
	return s.handle(r)
}

// route returns the directory for a request. It returns nil for the survey of a shard that has none, so that a disk has
// directories only for the shards that use it.
func (d *Disk) route(r *request) (*shardDir, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.mu.lock == nil:
		return nil, errStopping
	case r.Node != d.node:
		return nil, fmt.Errorf("its address now belongs to %s", d.node)
	case r.Shard < rootShard || r.Shard > maxShard:
		return nil, fmt.Errorf("the request has the invalid shard %d", r.Shard)
	case d.mu.shards[r.Shard] == nil && r.Op != opList:
		d.mu.shards[r.Shard] = d.newShardDir(r.Shard)
	}
	return d.mu.shards[r.Shard], nil
}
