package streamlog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/internal/base/retry"
)

// A cut of several shards is what a power failure of all brokers would leave at one instant, so a restored cluster finishes
// its moves and commits as after any crash:
//
//  1. The root prepares all other shards. If one is down, none is held.
//  2. It orders them to cut. Each pins its files, and from then on applies no entry.
//  3. When all have confirmed, the root cuts itself. At that instant, each shard still has the state of its own cut.
//  4. It orders them to resume, and each confirms that its hold has lasted.
//
// These two orders bypass the queues. A held shard cannot apply a queued order, so resume could wait behind one for ever.
// They also need no commit, so the pause is a round trip even with a bucket, and a restored queue has no trace of them.

// ErrCutAbandoned means that a shard was down or slow, or has changed its owner. Another attempt may succeed.
var ErrCutAbandoned = errors.New("the backup has been abandoned")

// CutAttempts is how often a backup tries to cut the shards, and CutPause the time between two attempts.
const (
	CutAttempts = 10
	CutPause    = time.Second
)

// Cut returns all shards as of one moment. It must be called on the root, and does no I/O if that is the only shard.
func (l *Log) Cut(ctx context.Context) (*Cut, error) {
	if l.o.Shard != Root {
		return nil, fmt.Errorf("%w: only the root takes backups", ErrNotLeader)
	}
	remote := &remoteCuts{log: l, id: rand.Text()}
	var c *Cut
	l.inspect(func(s *state) {
		remote.shards = s.otherShards()
		if len(remote.shards) == 0 {
			c = l.cutLocked()
		}
	})
	if c != nil {
		return c, nil
	}
	remote.start()
	c, err := remote.take(ctx)
	if err != nil {
		remote.close()
		return nil, fmt.Errorf("%w: %w", ErrCutAbandoned, err)
	}
	c.remote = remote
	return c, nil
}

func (s *state) otherShards() []Shard {
	return slices.DeleteFunc(slices.Clone(s.shardNumbers()), func(n Shard) bool { return n == Root })
}

// remoteCuts is the root's side of the other shards' parts of a backup.
type remoteCuts struct {
	log      *Log
	id       string
	shards   []Shard
	stop     context.CancelFunc
	renewing sync.WaitGroup
}

// start renews the leases until close is called. One that expires makes the next request fail.
func (r *remoteCuts) start() {
	ctx, stop := context.WithCancel(r.log.ctx)
	r.stop = stop
	r.renewing.Go(func() {
		for retry.Sleep(ctx, cutLease/6) == nil {
			_ = r.broadcast(ctx, renewCutMethod, cutLease/6)
		}
	})
}

func (r *remoteCuts) close() {
	r.stop()
	r.renewing.Wait()
	_ = r.broadcast(r.log.ctx, closeCutMethod, maxCutHold/4) // Otherwise the holds and the leases expire.
}

func (r *remoteCuts) take(ctx context.Context) (c *Cut, err error) {
	if err := r.broadcast(ctx, prepareCutMethod, maxCutHold); err != nil {
		return nil, err
	}
	if err := r.broadcast(ctx, cutMethod, maxCutHold); err != nil {
		return nil, err
	}
	r.log.inspect(func(s *state) {
		c = r.log.cutLocked()
		if !slices.Equal(r.shards, s.otherShards()) {
			err = shardFailure{errors.New("a broker has joined; take the backup again")}
		}
	})
	if err := errors.Join(err, r.broadcast(ctx, resumeMethod, maxCutHold)); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (r *remoteCuts) broadcast(ctx context.Context, m Method[cutRequest, cutReply], limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var all errgroup.Group
	for _, shard := range r.shards {
		all.Go(func() error {
			_, err := m.Call(ctx, r.log, shard, cutRequest{ID: r.id})
			return explainCut(shard, err)
		})
	}
	return all.Wait()
}

// shardFailure is an [ErrUnavailable] whose text is not about writes.
type shardFailure struct{ error }

func (shardFailure) Is(target error) bool { return target == ErrUnavailable }

func explainCut(shard Shard, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrCorrupt), errors.Is(err, ErrBucket):
		return fmt.Errorf("shard %d: %w", shard, err)
	}
	return shardFailure{fmt.Errorf("shard %d: %w; take the backup again when weir stream status shows that all brokers are up", shard, err)}
}

// cutReadTimeout leaves time to list the archived files of a shard.
const cutReadTimeout = 10 * time.Minute

// read repeats a request that has got no answer, so that a broken connection does not end a long backup.
func (r *remoteCuts) read(ctx context.Context, m Method[cutRequest, cutReply], shard Shard, q cutRequest) (cutReply, error) {
	ctx, cancel := context.WithTimeout(ctx, cutReadTimeout)
	defer cancel()
	q.ID = r.id
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}
	for attempt := 1; ; attempt++ {
		out, err := m.Call(ctx, r.log, shard, q)
		if !errors.Is(err, ErrUnreachable) || attempt == CutAttempts || backoff.Wait(ctx) != nil {
			return out, explainCut(shard, err)
		}
	}
}

func (r *remoteCuts) files(ctx context.Context) (files []*CutFile, _ error) {
	for _, shard := range r.shards {
		for first := 0; ; first += cutPage {
			page, err := r.read(ctx, listCutMethod, shard, cutRequest{File: first})
			if err != nil {
				return nil, err
			}
			for i, f := range page.Files {
				files = append(files, &CutFile{Name: path.Join(shardDirName(shard), f.Name), Version: page.Version, Stable: f.Stable, Size: f.Size,
					source: remoteCutFile{r, shard, first + i}})
			}
			if len(page.Files) < cutPage {
				break
			}
		}
	}
	return files, nil
}

type remoteCutFile struct {
	cuts  *remoteCuts
	shard Shard
	index int
}

func (r remoteCutFile) copyTo(ctx context.Context, to io.Writer, f *CutFile, from int64) error {
	if from == f.Size {
		return nil
	}
	for {
		chunk, err := r.cuts.read(ctx, copyCutMethod, r.shard, cutRequest{File: r.index, Position: from})
		switch {
		case err != nil:
			return err
		case len(chunk.Data) == 0 && from != f.Size:
			return fmt.Errorf("%w: %s ends after %d of its %d bytes", ErrCorrupt, f.Name, from, f.Size)
		case len(chunk.Data) == 0:
			return nil
		}
		if _, err := to.Write(chunk.Data); err != nil {
			return err
		}
		from += int64(len(chunk.Data))
	}
}

func (r remoteCutFile) readAt(ctx context.Context, p []byte, position int64) error {
	out, err := r.cuts.read(ctx, peekCutMethod, r.shard, cutRequest{File: r.index, Position: position, Size: len(p)})
	copy(p, out.Data)
	return err
}
