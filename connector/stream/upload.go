package stream

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/operator"
)

const (
	// roundBytes is the size of the frames that an uploader collects while it sends the previous ones.
	roundBytes = 4 << 20
	// A round sends to roundStreams streams at once, and to roundShards leaders of each.
	roundStreams = 4
	roundShards  = 16
)

// uploader sends the batches of a task to the leaders of their partitions ahead of the commit, which then only names them.
//
// An upload is a disposable copy. If it were the only one, a savepoint would depend on the brokers, and they would have to keep and move the
// uploads of abandoned jobs for ever. The frames are therefore staged in checkpoint storage too, from where the committer sends them if an
// upload has failed or is lost. An uploader belongs to the goroutine of its task.
type uploader struct {
	*session
	log  *slog.Logger
	task context.Context
	stop context.CancelFunc

	pending map[*upload][][]byte
	bytes   int
	rounds  int64
	sending sync.WaitGroup
}

// upload is the output of one task for one stream and checkpoint.
type upload struct {
	uploaded
	router   *router
	streamID string
	failed   atomic.Bool
}

// uploaded is what a checkpoint stores about a complete upload.
type uploaded struct {
	Name    string `msgpack:"name"`
	Batches int64  `msgpack:"batches"`
}

func newUploader(c Connection, task *operator.WriterContext) (*uploader, error) {
	s, err := c.open()
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(task.Context)
	return &uploader{session: s, log: task.Log, task: ctx, stop: stop, pending: map[*upload][][]byte{}}, nil
}

// Close abandons the uploads in progress.
func (u *uploader) Close() error {
	u.stop()
	u.sending.Wait()
	return u.session.Close()
}

// begin returns nil if the batches would go to the same agent as the commit anyway.
func (u *uploader) begin(stream, id string) *upload {
	r := u.routerOf(stream, u.log)
	if at := r.current(u.task); len(at.Shards) == 0 || at.Relayed {
		return nil
	}
	return &upload{uploaded: uploaded{Name: rand.Text()}, router: r, streamID: id}
}

// add copies frames to an upload, which may be nil. It blocks while two rounds are full.
func (u *uploader) add(to *upload, frames []byte) {
	if to == nil || to.failed.Load() {
		return
	}
	u.bytes += len(frames)
	for rest := slices.Clone(frames); len(rest) > 0; to.Batches++ {
		_, size := streams.ParseFrameHeader(rest)
		u.pending[to] = append(u.pending[to], rest[:streams.FrameHeaderSize+size])
		rest = rest[streams.FrameHeaderSize+size:]
	}
	if u.bytes >= roundBytes {
		u.startRound()
	}
}

// startRound waits for the previous round, which keeps each partition in order, and starts to send the pending frames.
func (u *uploader) startRound() {
	if len(u.pending) == 0 {
		return
	}
	u.sending.Wait()
	u.rounds++
	sequence := u.rounds
	round := u.pending
	u.pending = map[*upload][][]byte{}
	u.bytes = 0
	u.sending.Go(func() {
		var group errgroup.Group
		group.SetLimit(roundStreams)
		for to, frames := range round {
			group.Go(func() error {
				to.send(u.task, sequence, frames)
				return nil
			})
		}
		_ = group.Wait() // Each upload has its own outcome.
	})
}

// finish waits for an upload, and returns nil unless the leaders have all of it.
func (u *uploader) finish(to *upload) *uploaded {
	u.startRound()
	u.sending.Wait()
	if to == nil || to.failed.Load() {
		return nil
	}
	return &to.uploaded
}

// send delivers frames, or marks the upload as failed.
func (to *upload) send(task context.Context, sequence int64, frames [][]byte) {
	if to.failed.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(task, requestTimeout)
	defer cancel()
	r := to.router
	at := r.current(ctx)
	frames, err := to.sendOnce(ctx, at, sequence, frames)
	// A leader that cannot be reached may have been replaced since the previous checkpoint.
	for tries := 1; tries < leaderTries && (hasCode(err, api.CodeUnavailable) || tries == 1 && errors.Is(err, errNoBroker)); tries++ {
		frames, err = to.sendOnce(ctx, r.afterRefusal(ctx, tries), sequence, frames)
	}
	to.failed.Store(err != nil)
	if err != nil && task.Err() == nil && !errors.Is(err, errNoBroker) { // The broker's connection has reported that.
		r.log.Warn("a broker has refused records, so those of this checkpoint pass through the cluster's leader", "stream", r.stream, "err", err)
	}
}

// sendOnce returns the frames that were not accepted.
func (to *upload) sendOnce(ctx context.Context, at *placement, sequence int64, frames [][]byte) (refused [][]byte, _ error) {
	byLeader := map[streams.Shard][][]byte{}
	for _, frame := range frames {
		partition, _ := streams.ParseFrameHeader(frame)
		leader := at.leader(int32(partition))
		byLeader[leader] = append(byLeader[leader], frame)
	}
	r := to.router
	request := streams.Upload{ID: to.streamID, Name: to.Name, Sequence: sequence}
	leaders := slices.Collect(maps.Keys(byLeader))
	errs := make([]error, len(leaders))
	var group errgroup.Group
	group.SetLimit(roundShards)
	for i, leader := range leaders {
		group.Go(func() error {
			errs[i] = r.session.toBroker(ctx, r.log, leader, func(c *client.Client) error {
				return c.UploadBatches(ctx, leader.Number, r.stream, request, byLeader[leader])
			})
			return errs[i]
		})
	}
	err := group.Wait()
	for i, leader := range leaders {
		if errs[i] != nil {
			refused = append(refused, byLeader[leader]...)
		}
	}
	return refused, err
}
