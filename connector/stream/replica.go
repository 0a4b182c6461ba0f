package stream

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/internal/replica/topicformat"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/streamlog/batch"
)

// Replica is stream storage as the target of a replication; see package replicate. Each table has a stream, with a record for
// each new row and a tombstone for each deleted key. The records of a checkpoint become visible at the same moment. options
// are those of SQL, such as address and format.
func Replica(options map[string]string) connector.DatabaseTarget {
	return replica.FromOptions(options, driver{}.writeDatabase)
}

func (v driver) writeDatabase(d *connector.Definition) (connector.DatabaseTarget, error) {
	c, err := v.connection(d)
	r := d.Reader()
	r.Check(err)
	o := SinkOptions{c, int32(r.Int("partitions", 0, 1, math.MaxInt32))}
	if err := r.Err(); err != nil {
		return nil, err
	}
	encoding := topicformat.Of(d)
	encoding.Registry = func() (connector.Registry, error) {
		s, err := c.open()
		if err != nil {
			return connector.Registry{}, err
		}
		return s.registry(), nil
	}
	t := replica.NewTopicTarget(encoding.Encoder, streamsReader{c}, func(task *operator.WriterContext) (replica.Topics, error) {
		uploads, err := newUploader(c, task)
		if err != nil {
			return nil, err
		}
		return &streamsWriter{SinkOptions: o, task: task, uploads: uploads, open: map[string]*encodingWriter[connector.Message]{}}, nil
	})
	t.Info = operator.SinkInfo{Kind: "stream", Attrs: []graph.Attr{{Key: "address", Value: c.withDefaults().Address}}}
	t.Committer = func(_ *replica.Job, job *operator.CommitterContext) (operator.Committer, error) {
		s, err := c.open()
		if err != nil {
			return nil, err
		}
		return &streamsCommitter{sender: &committer{session: s, job: job}, run: rand.Text()}, nil
	}
	return t, nil
}

// streamsWriter implements [replica.Topics].
type streamsWriter struct {
	SinkOptions
	task    *operator.WriterContext
	uploads *uploader
	open    map[string]*encodingWriter[connector.Message]
	headers Headers // of the messages that are being written
}

func (w *streamsWriter) Create(name string, keyed bool) error {
	spec := streams.Spec{Partitions: w.Partitions}
	if keyed {
		spec.Config = map[string]string{"cleanup.policy": "compact"}
	}
	return w.uploads.retry(w.task.Context, w.task.Log, requestTimeout, func(ctx context.Context, server *client.Client) error {
		info, err := server.Stream(ctx, name)
		if one := w.open[name]; one != nil && err == nil {
			one.maxBatch = maxBatchOf(info)
		}
		if hasCode(err, api.CodeNotFound) {
			if _, err = server.CreateStream(ctx, name, spec); hasCode(err, api.CodeConflict) {
				return nil
			}
		}
		return err
	})
}

func (w *streamsWriter) Write(name, writer string, messages []connector.Message) error {
	w.headers = Headers{}
	if writer != "" {
		w.headers = w.headers.With(replica.WriterHeader, []byte(writer))
	}
	if w.open[name] == nil {
		one, err := newWriter(name, w.uploads, w.task)
		if err != nil {
			return err
		}
		one.batchSize = min(one.batchSize, replicaBatchBytes)
		w.open[name] = &encodingWriter[connector.Message]{one, func(m connector.Message) (Message, error) {
			return Message{Key: m.Key, Value: m.Value, Headers: w.headers}, nil
		}}
	}
	return w.open[name].Write(&flow.Batch[connector.Message]{Values: messages})
}

// replicaBatchBytes is the size of a partition's open batch. A replication may have thousands.
const replicaBatchBytes = 32 << 10

// Prepare returns an array with the data of each stream.
func (w *streamsWriter) Prepare(b flow.Barrier) ([]byte, error) {
	var all [][]byte
	for _, name := range slices.Sorted(maps.Keys(w.open)) {
		data, err := w.open[name].Prepare(b)
		if err != nil {
			return nil, err
		}
		if data != nil {
			all = append(all, data)
		}
	}
	if all == nil {
		return nil, nil
	}
	return msgpack.Marshal(all)
}

func (*streamsWriter) Empty() ([]byte, error) { return msgpack.Marshal([][]byte{}) }
func (*streamsWriter) Idle() error            { return nil }
func (*streamsWriter) Tick(flow.Time) error   { return nil }

func (w *streamsWriter) Close() error {
	for _, one := range w.open {
		one.abort()
	}
	return w.uploads.Close()
}

// streamsCommitter commits the records of all streams in one transaction. Streams appear while the job runs, so it cannot claim
// them at the start. Their commit markers order the runs of a job by their attempts instead.
type streamsCommitter struct {
	sender *committer
	run    string
}

func (c *streamsCommitter) Close() error { return c.sender.Close() }

func (c *streamsCommitter) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

// CommitAll implements [operator.AtomicCommitter].
func (c *streamsCommitter) CommitAll(ctx context.Context, all []operator.Committable) error {
	byStream := map[string][]prepared{}
	size := int64(0)
	for _, committable := range all {
		for _, data := range committable.Prepared {
			var parts [][]byte
			if err := unpack.Unmarshal(data, &parts); err != nil {
				return permanent("the pre-committed data is not that of a replication to streams; stop the job with its previous sink first")
			}
			for _, part := range parts {
				p, err := decodePrepared(part)
				if err != nil {
					return err
				}
				byStream[p.Stream] = append(byStream[p.Stream], p)
				size += p.Bytes
			}
		}
	}
	s := c.sender
	checkpoint := uint64(all[len(all)-1].Epoch)
	return s.retry(ctx, s.job.Log, requestTimeout+time.Duration(size/slowestCommit)*time.Second, func(ctx context.Context, server *client.Client) error {
		var writes []streams.Write
		var parts [][]prepared
		for _, name := range slices.Sorted(maps.Keys(byStream)) {
			from := byStream[name][0]
			w, err := s.readMarker(ctx, server, name, from.ID, claim.Origin{Job: from.Job, Operator: from.Operator})
			if err != nil {
				return fmt.Errorf("stream %q: %w", name, err)
			}
			w.Next = streams.Marker{Attempt: uint64(from.Attempt), Checkpoint: checkpoint, Run: c.run}
			if now := w.Expected; now.Attempt > w.Next.Attempt || now.Attempt == w.Next.Attempt && now.Checkpoint >= checkpoint {
				continue
			}
			writes = append(writes, w)
			parts = append(parts, byStream[name])
		}
		if len(writes) == 0 {
			return nil
		}
		return s.send(ctx, server, writes, parts)
	})
}

// streamsReader implements [replica.TopicReader].
type streamsReader struct{ Connection }

// describe returns the zero value for a stream that does not exist.
func (r streamsReader) describe(ctx context.Context, name string) (info streams.Info, _ error) {
	err := r.request(ctx, nil, func(ctx context.Context, server *client.Client) (err error) {
		info, err = server.Stream(ctx, name)
		if hasCode(err, api.CodeNotFound) {
			return nil
		}
		return err
	})
	return info, err
}

func (r streamsReader) Ranges(ctx context.Context, name string) (ranges []replica.Range, _ error) {
	info, err := r.describe(ctx, name)
	for _, p := range info.Ranges {
		ranges = append(ranges, replica.Range{Partition: p.Partition, Start: p.Start, End: p.End})
	}
	return ranges, err
}

func (r streamsReader) Limit(ctx context.Context, name string) int {
	info, _ := r.describe(ctx, name) // The zero value has the default.
	return maxBatchOf(info) - batch.Overhead - new(batch.Record).Size()
}

func (r streamsReader) Read(ctx context.Context, name string, of replica.Range, visit func(key, value, writer []byte) error) error {
	s, err := r.open()
	if err != nil {
		return err
	}
	defer s.Close()
	info, err := r.describe(ctx, name)
	var decoder batch.Decoder
	for of.Start < of.End && err == nil {
		splits := []streams.Split{{Partition: of.Partition, Start: of.Start, End: of.End}}
		var batches map[int][]batch.Batch
		err = s.retry(ctx, nil, requestTimeout, func(ctx context.Context, server *client.Client) error {
			frames, err := s.routerOf(name, nil).read(ctx, server, streams.Read{ID: info.ID, Splits: splits, WaitMillis: int(longPoll.Milliseconds())})
			if err == nil {
				batches, err = parseFrames(frames, splits)
			}
			return err
		})
		for _, b := range batches[0] {
			invalid := decoder.Records(b, func(record batch.Record) {
				if err == nil && record.Offset >= of.Start && record.Offset < of.End {
					var writer []byte
					for key, value := range record.Headers.All {
						if string(key) == replica.WriterHeader {
							writer = value
						}
					}
					err = visit(record.Key, record.Value, writer)
				}
			})
			err = cmp.Or(err, invalid)
			of.Start = b.End()
		}
	}
	return err
}
