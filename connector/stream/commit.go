package stream

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// committer owns the commit marker of one sink.
type committer struct {
	*session
	claim.Claim
	config *sinkConfig
	job    *operator.CommitterContext
	state  committerState
	// marker is the sink's own, or zero if it must be read.
	marker streams.Marker
	// finished is set by End, which precedes Recover when a finished job is started again.
	finished bool
}

// committerState is stored with each checkpoint. It reveals a stream that has lost the job's earlier output.
type committerState struct {
	Stream    string `json:"stream"`
	ID        string `json:"id"`
	Sink      string `json:"sink"`
	Committed uint64 `json:"committed"`
}

var _ interface {
	commitgroup.Committer
	operator.Recoverer
	operator.Totaler
	operator.Auditor
	operator.Ender
} = (*committer)(nil)

func (s *sinkConfig) Committer(job *operator.CommitterContext) (operator.Committer, error) {
	opened, err := s.open()
	if err != nil {
		return nil, err
	}
	own := claim.Origin{Job: string(job.Job), Operator: string(job.Operator)}
	return &committer{session: opened, Claim: claim.Claim{Own: own, Attempt: job.Attempt, Run: rand.Text()}, config: s, job: job}, nil
}

func (c *committer) Total() ([]byte, error) { return json.Marshal(c.state) }

func (c *committer) Resume(total []byte) error {
	if total == nil {
		return nil
	}
	if json.Unmarshal(total, &c.state) != nil || c.state.Stream != c.config.name {
		c.state = committerState{} // the sink had another target
	}
	return nil
}

func decodePrepared(data []byte) (p prepared, err error) {
	if err := unpack.Unmarshal(data, &p); err != nil || p.Stream == "" {
		return p, permanent("the pre-committed data is not that of a stream sink; stop the job with its previous sink first")
	}
	return p, nil
}

func (*committer) Records(all [][]byte) (n int64, err error) {
	for _, data := range all {
		p, err := decodePrepared(data)
		if err != nil {
			return 0, err
		}
		n += p.Records
	}
	return n, nil
}

// readMarker returns a write that expects the current marker of a sink.
func (c *committer) readMarker(ctx context.Context, server *client.Client, stream, id string, origin claim.Origin) (streams.Write, error) {
	w := streams.Write{Stream: stream, ID: id, Sink: origin.String()}
	if c.isOwn(w) && c.marker.Run != "" {
		w.Expected = c.marker
		return w, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	info, err := describe(ctx, server, stream, id)
	if i := slices.IndexFunc(info.Sinks, func(s streams.Sink) bool { return s.Name == w.Sink }); i >= 0 {
		w.Expected = info.Sinks[i].Marker
	}
	w.ID = info.ID
	if err == nil && c.isOwn(w) && w.Expected.Checkpoint < c.state.Committed && (!c.Claimed || w.Expected.Run == c.Run) {
		return w, flow.CodeTargetDiverged.Wrap(permanent("stream %q has the job's output only up to checkpoint %d, but the job has "+
			"committed checkpoint %d, as after a restore of the streams from a backup", stream, w.Expected.Checkpoint, c.state.Committed),
			freshRemedy)
	}
	return w, err
}

func (c *committer) isOwn(w streams.Write) bool { return w.ID == c.state.ID && w.Sink == c.state.Sink }

func (c *committer) ownMarker(checkpoint flow.Epoch) streams.Marker {
	return streams.Marker{Attempt: uint64(c.Attempt), Checkpoint: uint64(checkpoint), Run: c.Run, Expendable: c.job.Forgets || c.finished}
}

// Recover creates the stream if the job has never used it, and fences any earlier run.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	return c.retry(ctx, c.job.Log, requestTimeout, func(ctx context.Context, server *client.Client) error {
		w, err := c.readMarker(ctx, server, c.config.name, c.state.ID, c.Own)
		if hasCode(err, api.CodeNotFound) {
			if _, err = server.CreateStream(ctx, c.config.name, streams.Spec{Partitions: c.config.Partitions}); err == nil || hasCode(err, api.CodeConflict) {
				w, err = c.readMarker(ctx, server, c.config.name, "", c.Own)
			}
		}
		if err == nil {
			err = afterrestore.Check(ctx, fmt.Sprintf("stream %q", w.Stream), flow.Epoch(w.Expected.Checkpoint), restored)
		}
		if err != nil {
			return err
		}
		w.Next = c.ownMarker(restored)
		if err := c.send(ctx, server, []streams.Write{w}, nil); err != nil {
			return err
		}
		if c.job.Anew && w.Expected.Checkpoint > 0 && c.job.Tell != nil {
			c.job.Tell(fmt.Sprintf("stream %q has records of an earlier run of this job; they remain before the new records", w.Stream))
		}
		c.Claimed = true
		c.marker = w.Next
		c.state = committerState{w.Stream, w.ID, w.Sink, min(c.state.Committed, w.Next.Checkpoint)}
		return nil
	})
}

// End lets the server evict the marker of a finished job. A failure only keeps the marker, so it is not reported.
func (c *committer) End(ctx context.Context, finished bool) error {
	w := streams.Write{Stream: c.state.Stream, ID: c.state.ID, Sink: c.state.Sink, Expected: c.marker, Next: c.marker}
	c.finished = finished
	if finished && c.Claimed && !c.marker.Expendable {
		w.Next.Expendable = true
		c.marker = streams.Marker{}
		c.state.Committed = 0
		_ = c.try(ctx, firstContactLimit, func(ctx context.Context, server *client.Client) error {
			return c.send(ctx, server, []streams.Write{w}, nil)
		})
	}
	return nil
}

func (c *committer) CommitGroup() string {
	connection := c.config.withDefaults()
	return fmt.Sprintf("the streams at %s (credentials %08x)", connection.Address, crc32.ChecksumIEEE([]byte(connection.Credentials)))
}

func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, all [][]byte) error {
	return c.CommitTogether(ctx, []commitgroup.Member{{Committer: c, Committables: []operator.Committable{{Epoch: epoch, Prepared: all}}}})
}

// slowestCommit is the rate in bytes a second below which a commit times out.
const slowestCommit = 1 << 20

// CommitTogether gives all markers the same checkpoint, so that it names a version of each stream.
func (c *committer) CommitTogether(ctx context.Context, members []commitgroup.Member) error {
	outputs := make([][]prepared, len(members))
	checkpoint := flow.Epoch(0)
	size := int64(0)
	for i, m := range members {
		for _, committable := range m.Committables {
			checkpoint = max(checkpoint, committable.Epoch)
			for _, data := range committable.Prepared {
				p, err := decodePrepared(data)
				if err != nil {
					return err
				}
				outputs[i] = append(outputs[i], p)
				size += p.Bytes
			}
		}
	}
	return c.retry(ctx, c.job.Log, requestTimeout+time.Duration(size/slowestCommit)*time.Second, func(ctx context.Context, server *client.Client) error {
		var writes []streams.Write
		var parts [][]prepared
		planned := make([]streams.Write, len(members))
		for i, m := range members {
			w, err := m.Committer.(*committer).plan(ctx, server, checkpoint, outputs[i])
			if err != nil {
				return err
			}
			planned[i] = w
			if w.Next != w.Expected {
				writes = append(writes, w)
				parts = append(parts, outputs[i])
			}
		}
		err := c.send(ctx, server, writes, parts)
		for i, m := range members {
			m.Committer.(*committer).settle(planned[i], err)
		}
		return err
	})
}

// plan returns the write for the output of a checkpoint. It leaves the marker unchanged if there is nothing to do. All
// output comes from one attempt, which may belong to the job of a savepoint.
func (c *committer) plan(ctx context.Context, server *client.Client, checkpoint flow.Epoch, output []prepared) (streams.Write, error) {
	from := prepared{Job: c.Own.Job, Operator: c.Own.Operator, Attempt: c.Attempt, Stream: c.state.Stream, ID: c.state.ID}
	if len(output) > 0 {
		from = output[0]
	} else if !c.Claimed {
		return streams.Write{}, nil
	}
	if c.Claimed {
		from.ID = c.state.ID // the stream may have been replaced before the writer looked it up
	}
	origin := claim.Origin{Job: from.Job, Operator: from.Operator}
	at := claim.Mark{Attempt: from.Attempt, Epoch: checkpoint}
	w, err := c.readMarker(ctx, server, from.Stream, from.ID, origin)
	if err != nil {
		return w, err
	}
	now := claim.Mark{Attempt: flow.Attempt(w.Expected.Attempt), Epoch: flow.Epoch(w.Expected.Checkpoint), Run: w.Expected.Run}
	written, err := c.Written(origin, now, now.Run != "", at)
	if err == nil && now.Attempt < at.Attempt { // that attempt had claimed the sink, so an older one has reset the marker
		err = claim.ErrUnknown
	}
	w.Next = w.Expected
	switch {
	case errors.Is(err, claim.ErrReplaced):
		return w, permanent("stream %q: %w; give each job its own name", w.Stream, err)
	case err != nil:
		return w, flow.CodeTargetDiverged.Wrap(permanent("stream %q: %w, so it is unknown whether checkpoint %d was written", w.Stream,
			err, checkpoint),
			freshRemedy)
	case !written:
		w.Next.Attempt, w.Next.Checkpoint, w.Next.Run = uint64(at.Attempt), uint64(at.Epoch), c.Next(origin, now, at).Run
	}
	return w, nil
}

// settle records the outcome of a write.
func (c *committer) settle(w streams.Write, err error) {
	c.marker = (streams.Marker{})
	if err == nil && c.Claimed {
		c.marker = w.Next
		c.state.Committed = w.Next.Checkpoint
	}
}

// send executes writes, whose outputs have the same indexes. After a conflict, the next attempt reads the markers again.
func (c *committer) send(ctx context.Context, server *client.Client, writes []streams.Write, outputs [][]prepared) error {
	named, hasUploads := nameUploads(outputs)
	err := c.transfer(ctx, server, writes, named)
	if hasUploads && hasCode(err, api.CodeConflict, api.CodeInvalid, api.CodeNotFound) {
		cmp.Or(c.job.Log, slog.Default()).Info("the uploaded records cannot be committed, as after a move or a failover; sending them from the checkpoint",
			"err", withoutHint(err))
		err = c.transfer(ctx, server, writes, outputs)
	}
	if hasCode(err, api.CodeConflict, api.CodeNotFound) {
		return transient(err)
	}
	return err
}

// nameUploads replaces each file that has been uploaded by a frame with the name of its upload.
func nameUploads(outputs [][]prepared) (named [][]prepared, found bool) {
	for _, output := range outputs {
		output = slices.Clone(output)
		for i, p := range output {
			if p.Upload != nil {
				frame := streams.AppendUploadFrame(nil, p.Upload.Name, p.Upload.Batches)
				output[i] = prepared{Frames: frame, Bytes: int64(len(frame))}
				found = true
			}
		}
		named = append(named, output)
	}
	return named, found
}

// transfer sends one request with the writes and their frames.
func (c *committer) transfer(ctx context.Context, server *client.Client, writes []streams.Write, outputs [][]prepared) error {
	writes = slices.Clone(writes)
	for i, output := range outputs {
		for _, p := range output {
			writes[i].Bytes += p.Bytes
		}
	}
	parts := slices.Concat(outputs...)
	ctx, fail := context.WithCancelCause(ctx)
	var copying sync.WaitGroup
	defer copying.Wait()
	defer fail(nil)
	err := server.CommitBatches(ctx, writes, func() io.ReadCloser {
		r, w := io.Pipe()
		context.AfterFunc(ctx, func() { r.CloseWithError(ctx.Err()) })
		copying.Go(func() {
			err := c.copyFrames(ctx, w, parts)
			if err != nil && !errors.Is(err, io.ErrClosedPipe) {
				fail(transient(fmt.Errorf("reading the staged records: %w", err)))
			}
			w.CloseWithError(err)
		})
		return r
	})
	if err != nil && !hasCode(err, api.CodeConflict, api.CodeNotFound) {
		return cmp.Or(context.Cause(ctx), err)
	}
	return err
}

// copyFrames holds back its last bytes until all files have been verified, so that a corrupt one is never committed.
func (c *committer) copyFrames(ctx context.Context, to io.Writer, parts []prepared) error {
	out := bufio.NewWriterSize(to, 64<<10)
	for _, p := range parts {
		if _, err := out.Write(p.Frames); err != nil {
			return err
		}
		if p.File != nil {
			if err := c.copyFile(ctx, out, p); err != nil {
				return err
			}
		}
	}
	return out.Flush()
}

func (c *committer) copyFile(ctx context.Context, to io.Writer, p prepared) error {
	file, err := c.job.Staging.Open(ctx, *p.File)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := io.CopyN(to, file, p.Bytes-1); err != nil {
		return err
	}
	last, err := io.ReadAll(io.LimitReader(file, 2))
	if err == nil {
		_, err = to.Write(last)
	}
	return err
}
