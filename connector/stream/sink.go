package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/streamlog/batch"
)

// SinkOptions configure a [Sink].
type SinkOptions struct {
	Connection
	// Partitions is the number of partitions, if the sink creates the stream. Default: the agent's streams.partitions.
	Partitions int32
}

// Sink writes to a stream exactly once, and creates the stream if it does not exist.
//
// Records are staged in the job's checkpoint storage. When their checkpoint has completed, they become visible at the
// same moment as those of the job's other stream sinks with the same [Connection]. A sink never deletes records, so
// a second run over the same input writes them again.
func Sink[T any](name string, encode Encoder[T], o SinkOptions) operator.Sink[T] {
	return &sink[T]{sinkConfig{name, o}, encode}
}

type sinkConfig struct {
	name string
	SinkOptions
}

type sink[T any] struct {
	sinkConfig
	encode Encoder[T]
}

// Validate checks the options before the job runs.
func (s *sink[T]) Validate() error {
	if s.name == "" || s.encode == nil {
		return errors.New("stream: a sink needs the name of a stream, and an encoder such as stream.ToJSON")
	}
	return nil
}

func (s *sinkConfig) Info() operator.SinkInfo {
	return operator.SinkInfo{Kind: "stream", Attrs: []graph.Attr{{Key: "stream", Value: s.name}}, Guarantee: graph.ExactlyOnce}
}

func (s *sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	uploads, err := newUploader(s.Connection, ctx)
	if err != nil {
		return nil, err
	}
	w, err := newWriter(s.name, uploads, ctx)
	if err != nil {
		_ = uploads.Close() // It cannot fail.
		return nil, err
	}
	return &encodingWriter[T]{w, s.encode}, nil
}

// prepared is what a writer has staged for a checkpoint: frames as in [streams.Write], inline or in a file.
type prepared struct {
	Job      string           `msgpack:"job"`
	Operator string           `msgpack:"operator"`
	Attempt  flow.Attempt     `msgpack:"attempt"`
	Stream   string           `msgpack:"stream"`
	ID       string           `msgpack:"id"`
	Records  int64            `msgpack:"records"`
	Bytes    int64            `msgpack:"bytes"`
	Frames   []byte           `msgpack:"frames,omitempty"`
	File     *checkpoint.File `msgpack:"file,omitempty"`
	// Upload is set if the leaders have received a copy of the file.
	Upload *uploaded `msgpack:"upload,omitempty"`
}

const (
	// defaultMaxBatch is the default of a stream's max.message.bytes.
	defaultMaxBatch = 1048588
	// The open batches of a writer share writerBytes, and each has at most batchBytes.
	writerBytes = 16 << 20
	batchBytes  = 256 << 10
	// inlineBytes is the size up to which frames are stored in the checkpoint's manifest.
	inlineBytes = 16 << 10
)

// writer is the part of a sink's writer that does not depend on the type of the records.
type writer struct {
	task                *operator.WriterContext
	batchSize, maxBatch int
	builders            []batch.Builder
	partitioner         kgo.TopicPartitioner
	keyed               kgo.Record
	// sticky is the partition of the records without a key, until its batch is full.
	sticky int

	next prepared
	file operator.StagedWriter
	// upload is the copy of file, or nil.
	upload  *upload
	uploads *uploader
}

func newWriter(name string, uploads *uploader, task *operator.WriterContext) (*writer, error) {
	if task.Staging == nil {
		return nil, errors.New("stream: this run has no storage in which to stage records until their checkpoint completes")
	}
	var info streams.Info
	err := uploads.retry(task.Context, task.Log, requestTimeout, func(ctx context.Context, c *client.Client) (err error) {
		info, err = c.Stream(ctx, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	w := &writer{
		uploads: uploads,
		task:    task, builders: make([]batch.Builder, max(info.Partitions, 1)), partitioner: kgo.StickyKeyPartitioner(nil).ForTopic(info.Name),
		next: prepared{Job: string(task.Job), Operator: string(task.Operator), Attempt: task.Attempt, Stream: info.Name, ID: info.ID},
	}
	w.maxBatch = maxBatchOf(info)
	w.batchSize = min(batchBytes, writerBytes/len(w.builders), w.maxBatch)
	w.sticky = task.Subtask % len(w.builders)
	return w, nil
}

// request runs one request, with retries, in a session of its own.
func (c Connection) request(ctx context.Context, log *slog.Logger, do func(context.Context, *client.Client) error) error {
	s, err := c.open()
	if err != nil {
		return err
	}
	defer s.Close()
	return s.retry(ctx, log, requestTimeout, do)
}

func maxBatchOf(info streams.Info) int {
	if n, err := strconv.Atoi(cmp.Or(info.Config["max.message.bytes"], info.Defaults["max.message.bytes"])); err == nil {
		return n
	}
	return defaultMaxBatch
}

func (w *writer) add(r *batch.Record) error {
	p := w.sticky
	w.keyed.Key = r.Key
	if r.Key != nil {
		p = w.partitioner.Partition(&w.keyed, len(w.builders))
	}
	b := &w.builders[p]
	if !b.Fits(r, w.batchSize) {
		if err := w.flush(p); err != nil {
			return err
		}
		w.sticky = (w.sticky + 1) % len(w.builders)
	}
	w.next.Records++
	b.Add(r)
	if b.Size() <= w.batchSize {
		return nil
	}
	err := w.flush(p)
	*b = batch.Builder{} // the memory of a large record is not kept for each partition
	return err
}

// flush moves the batch of a partition to the frames, and those to a file once they are too large for the manifest.
func (w *writer) flush(partition int) (err error) {
	if w.builders[partition].Size() == 0 {
		return nil
	}
	b := w.builders[partition].Finish(batch.NoProducer)
	w.next.Frames = append(streams.AppendFrameHeader(w.next.Frames, partition, len(b)), b...)
	w.next.Bytes += int64(streams.FrameHeaderSize + len(b))
	if w.next.Bytes <= inlineBytes {
		return nil
	}
	if w.file == nil {
		if w.file, err = w.task.Staging.Create(w.task.Context, "stream"); err != nil {
			return err
		}
		w.upload = w.uploads.begin(w.next.Stream, w.next.ID)
	}
	w.uploads.add(w.upload, w.next.Frames)
	_, err = w.file.Write(w.next.Frames)
	w.next.Frames = w.next.Frames[:0]
	return err
}

func (w *writer) Prepare(flow.Barrier) ([]byte, error) {
	if w.next.Records == 0 {
		return nil, nil
	}
	for p := range w.builders {
		if err := w.flush(p); err != nil {
			return nil, err
		}
	}
	p := w.next
	if w.file != nil {
		w.uploads.startRound()
		file, err := w.file.Commit()
		if err != nil {
			return nil, err
		}
		p.File = &file
		p.Upload = w.uploads.finish(w.upload)
		w.file = nil
	}
	w.next.Records = 0
	w.next.Bytes = 0
	w.next.Frames = w.next.Frames[:0]
	w.sticky = (w.sticky + 1) % len(w.builders)
	return msgpack.Marshal(&p)
}

func (*writer) Idle() error          { return nil }
func (*writer) Tick(flow.Time) error { return nil }

func (w *writer) abort() {
	if w.file != nil {
		w.file.Abort()
	}
}

func (w *writer) Close() error {
	w.abort()
	return w.uploads.Close()
}

type encodingWriter[T any] struct {
	*writer
	encode Encoder[T]
}

func (w *encodingWriter[T]) Write(b *flow.Batch[T]) error {
	now := time.Now().UnixMilli()
	for i, v := range b.Values {
		m, err := w.encode(v)
		r := batch.Record{Timestamp: now, Key: m.Key, Value: m.Value, Headers: m.Headers.encoded}
		if t := cmp.Or(m.Time, b.Time(i)); t >= 0 && t != flow.MaxTime {
			r.Timestamp = int64(t) / 1000
		}
		if err == nil && r.Size()+batch.Overhead > w.maxBatch {
			err = fmt.Errorf("the record has %d bytes, and max.message.bytes of stream %q is %d; raise it with weir stream alter", r.Size(), w.next.Stream, w.maxBatch)
		}
		if err != nil {
			err = w.task.Refuse(i, v, b.Time(i), &flow.Failure{Domain: flow.DomainUser, Cause: err})
		} else {
			err = w.add(&r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
