package database

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/streamref"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

// An append-only source over one of the cluster's own streams stores references to records instead of rows:
//
//	stream_ingest.go    makes the references in the source's job
//	stream_rows.go      resolves them for all readers of the change log, with the decoder in stream_decoding.go
//	stream_hold.go      keeps the stream from deleting their records, and stream_holds.go watches those holds
//	stream_copy.go      replaces references by rows when the stream wants to delete the records after all
//
// So a source has the same rows as if it had copied them at once, and it copies only those that it keeps for longer than its stream.

// streamRows resolves the references of one source to its stream, preferably in their order. It belongs to one goroutine.
type streamRows struct {
	// columns are those that the reader needs, or nil for all. The others are NULL.
	columns []int
	// lost, if set, receives the references whose records are gone, which are then no error.
	lost func(zset.Part, error)

	decoder  *recordDecoder
	decoding int
}

// open returns the rows of a part of a change log. key is that of its record, or nil if the part is not committed yet.
func (r *streamRows) open(ctx context.Context, s *snapshot, log metadata.ID, key []byte, p zset.Part) (blockReader, error) {
	if p.Kind != zset.InStream {
		return s.openPart(log, p), nil
	}
	blocks, err := r.blocks(ctx, s, s.catalog.Retained(log), key, p)
	if err != nil {
		return nil, err
	}
	return &blockList{blocks}, nil
}

func (r *streamRows) blocks(ctx context.Context, s *snapshot, o *metadata.Object, key []byte, p zset.Part) (_ []string, err error) {
	if r.columns != nil && len(r.columns) == 0 {
		return []string{string(zset.Entry{Weight: p.Rows}.Append(nil))}, nil
	}
	ref := streamref.Decode(p.Data)
	if r.decoder == nil || r.decoding != ref.Decoding {
		if s.d.server.holds.client == nil {
			return nil, Errorf("55000", "%s has its rows in stream %q, but this server stores no streams", s.catalog.Describe(o), streamOf(o)).
				WithHint("open the database in its own cluster, with listen.kafka set")
		}
		r.decoding = ref.Decoding
		r.decoder, err = s.d.newRecordDecoder(ctx, o, &o.Decodings[ref.Decoding], r.columns)
		if err != nil {
			return nil, err
		}
	}
	blocks, err := r.decoder.blocks(ctx, ref)
	if !errors.Is(err, stream.ErrGone) {
		return blocks, err
	}
	if copied, err := s.d.copiedBlocks(ctx, o, key); copied != nil || err != nil {
		return copied, err
	}
	lost := Errorf("XX001", "%s has lost rows that stream %q has stored: %v", s.catalog.Describe(o), streamOf(o), err).
		WithHint("the streams or the database were restored from an older backup, or the stream's holds were released; " +
			"restore backups that match, or create another source, and move the views to it with CREATE OR REPLACE MATERIALIZED VIEW")
	if r.lost == nil {
		return nil, lost
	}
	r.lost(p, lost)
	return nil, nil
}

// copiedBlocks returns the rows that have replaced a reference since an earlier snapshot, or nil. A hold does not wait for old snapshots,
// because an idle transaction would then stop the retention of the stream.
func (d *database) copiedBlocks(ctx context.Context, o *metadata.Object, key []byte) (blocks []string, _ error) {
	if key == nil {
		return nil, nil
	}
	if d.primary() == nil { // The commit that has let the stream delete the records may not have arrived yet.
		if err := d.confirm(ctx); err != nil {
			return nil, err
		}
	}
	latest := d.acquire()
	defer latest.release()
	value, found, err := latest.reader()(key)
	if err != nil {
		return nil, err
	} else if !found {
		err := Errorf("72000", "both %s and its stream have deleted rows of this snapshot", o.Name).WithHint("run the transaction again")
		return nil, &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: err.Error(), Cause: err}
	}
	p := decodeLogRecord(string(value)).part
	if p.Kind == zset.InStream {
		return nil, nil
	}
	err = latest.readPart(ctx, o.ID, p, &streamRows{}, func(block string) error {
		blocks = append(blocks, block)
		return nil
	})
	return blocks, err
}

// checkReferences refuses the parts of a job's checkpoint whose decodings the database lacks, because it is an older copy.
func checkReferences(o *metadata.Object, parts []zset.Part) error {
	for _, p := range parts {
		if p.Kind == zset.InStream && streamref.Decode(p.Data).Decoding >= len(o.Decodings) {
			return fmt.Errorf("%w, so it cannot decode its last records", dataflow.ErrPosition)
		}
	}
	return nil
}

// blockList is a [blockReader] of blocks in memory.
type blockList struct{ blocks []string }

func (l *blockList) next(context.Context) (block string, _ error) {
	if len(l.blocks) > 0 {
		block = l.blocks[0]
		l.blocks = l.blocks[1:]
	}
	return block, nil
}

func (*blockList) close() {}
