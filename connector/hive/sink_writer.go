package hive

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// committable is what a writer prepares for a checkpoint; see docs/format/file.md.
type committable struct {
	// Root is the directory of the table, and Files the pre-commit data of package file.
	Root  string `msgpack:"root"`
	Files []byte `msgpack:"files,omitempty"`
	// Watermark is that of the writer, which is one of Writers.
	Watermark flow.Time `msgpack:"watermark"`
	Writers   int       `msgpack:"writers"`
}

// writer writes rows to the directories of their partitions.
type writer struct {
	operator.Writer[connector.Row]
	w      *writing
	ctx    *operator.WriterContext
	client *metastore.Client
	to     *target

	names map[string]string // of the partitions that were checked, by their encoded values
	key   []byte
	err   error // of a partition in the current batch
}

const (
	// maxNames bounds the cache of partition names.
	maxNames = 1 << 14
	// maxName is the length of a file name that most file systems allow.
	maxName = 255
)

// Writer implements operator.Sink.
func (w *writing) Writer(ctx *operator.WriterContext) (_ operator.Writer[connector.Row], err error) {
	own := &writer{w: w, ctx: ctx, client: w.id.client(), names: map[string]string{}}
	if own.to, err = w.load(ctx.Context, own.client); err == nil {
		directory := own.partitionOf
		if len(own.to.keys) == 0 {
			directory = nil
		}
		own.Writer, err = own.to.files(w, directory).Writer(ctx)
	}
	if err != nil {
		return nil, w.id.failed("writing to", errors.Join(err, own.client.Close()))
	}
	return own, nil
}

func (w *writing) load(ctx context.Context, c *metastore.Client) (*target, error) {
	t, err := w.id.load(ctx, c)
	if err != nil {
		return nil, err
	}
	return w.bind(t)
}

func (w *writer) Write(b *flow.Batch[connector.Row]) error {
	for _, at := range w.to.tiny {
		for i, row := range b.Values {
			if v := row[at]; !v.Null && (v.Integer < math.MinInt8 || v.Integer > math.MaxInt8) {
				return operator.AtRecord(i, w.w.id.failed("writing to", rejected("%d is out of range for its tinyint column %q", v.Integer, w.w.columns[at].Name)))
			}
		}
	}
	if err := w.Writer.Write(b); w.err == nil {
		return err
	}
	return w.w.id.failed("writing to", w.err)
}

// partitionOf returns the name of a row's partition. After an error it returns "", and the task fails before the file
// there is published.
func (w *writer) partitionOf(row connector.Row) string {
	w.key = w.key[:0]
	for _, at := range w.to.keys {
		if v := &row[at]; v.Null {
			w.key = append(w.key, 0)
		} else {
			w.key = append(binary.AppendVarint(binary.AppendUvarint(w.key, uint64(len(v.Text))+1), v.Integer), v.Text...)
		}
	}
	name, ok := w.names[string(w.key)]
	if !ok && w.err == nil {
		if len(w.names) == maxNames {
			clear(w.names)
		}
		if name, w.err = w.newPartition(row); w.err != nil {
			return ""
		}
		w.names[string(w.key)] = name
	}
	return name
}

// newPartition checks that the partition of a row can be written and committed.
func (w *writer) newPartition(row connector.Row) (name string, err error) {
	values := make([]string, len(w.to.keys))
	for i, at := range w.to.keys {
		v, t := row[at], w.w.columns[at].Type
		values[i] = v.Text
		if t.Kind != table.Text && t.Kind != table.Decimal {
			values[i] = (&table.Vector{Bools: []bool{v.Integer != 0}, Integers: []int64{v.Integer}}).Text(t, 0)
		}
		if v.Null || values[i] == "" {
			values[i] = metastore.DefaultPartition
		}
	}
	if name = metastore.PartitionName(w.to.PartitionKeys, values); len(name) > maxName {
		return "", rejected("the name of the partition %.60s… has more than %d bytes; shorten its values", name, maxName)
	} else if w.w.byTime {
		if _, _, err := w.w.extractor.timeOf(w.to.PartitionKeys, values); err != nil {
			return "", inPartition(name, err)
		}
	}
	return name, w.client.Partitions(w.ctx.Context, w.to.Table, []string{name}, func(p *metastore.Partition) error {
		return w.to.checkPartition(name, p)
	})
}

// Prepare also returns a committable without files, because a checkpoint may complete a partition that is pending.
func (w *writer) Prepare(b flow.Barrier) ([]byte, error) {
	files, err := w.Writer.Prepare(b)
	if err != nil || files == nil && (len(w.to.keys) == 0 || !w.w.byTime && w.w.delay == 0) {
		return nil, err
	}
	// The task stores the watermark of each of its operators there, on this goroutine.
	watermark := flow.Time(w.ctx.Metrics.Watermark.Load())
	return msgpack.Marshal(&committable{Root: w.to.root, Files: files, Watermark: watermark, Writers: w.ctx.Parallelism})
}

func (w *writer) Close() error { return errors.Join(w.Writer.Close(), w.client.Close()) }
