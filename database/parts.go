package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

const (
	// fileBytes is the size from which the changes of a relation in one epoch get a block file. Smaller ones are inline, so that a
	// trickle creates no files.
	fileBytes = 256 << 10
	// extentBytes is the size after which a part of a block file ends. A query reads several parts in parallel.
	extentBytes = 2 << 20
	// chunkShare is the inverse of the part of the server's memory in which sources keep chunks for their views.
	chunkShare = 10
	// loopOwner is the owner of the block files that no job writes.
	loopOwner = "0"
)

func (d *database) fileBytes() int { return cmp.Or(d.server.o.testing.fileBytes, fileBytes) }

// blockReader reads the changes of a part.
type blockReader interface {
	// next returns a block that the caller may retain, or "" at the end.
	next(ctx context.Context) (string, error)
	close()
}

// openPart returns a reader of a part that the database stores itself. It must be closed before the snapshot is released.
func (s *snapshot) openPart(log metadata.ID, p zset.Part) blockReader {
	switch p.Kind {
	case zset.Inline:
		return &singleBlock{block: p.Data}
	case zset.InFile:
		x := storage.DecodeExtent(p.Data)
		return fileBlocks{s, x.File, s.d.store.ReadBlocks(x)}
	}
	return &singleBlock{err: fmt.Errorf("change log %d has a reference of the unknown kind %d; upgrade this server", log, p.Kind)}
}

// readPart passes the blocks of a part to f.
func (s *snapshot) readPart(ctx context.Context, log metadata.ID, p zset.Part, stream *streamRows, f func(block string) error) error {
	r, err := stream.open(ctx, s, log, nil, p)
	if err != nil {
		return err
	}
	defer r.close()
	for {
		block, err := r.next(ctx)
		if block == "" || err != nil {
			return err
		} else if err := f(block); err != nil {
			return err
		}
	}
}

type singleBlock struct {
	block string
	err   error
}

func (r *singleBlock) next(context.Context) (string, error) {
	block := r.block
	r.block = ""
	return block, r.err
}

func (*singleBlock) close() {}

type fileBlocks struct {
	snapshot *snapshot
	file     string
	reader   *storage.BlockReader
}

func (r fileBlocks) next(ctx context.Context) (string, error) {
	block, err := r.reader.Next(ctx)
	if d := r.snapshot.d; errors.Is(err, store.ErrNotFound) && d.primary() == nil {
		err = d.explainMissingFile(r.file, err)
	}
	return rowenc.Lent(block), err
}

func (r fileBlocks) close() { r.reader.Close() }

// endsBlock reports whether a block of some size ends after an entry. It keeps the halves of an update together.
func endsBlock(size, limit int, last zset.Entry) bool {
	return size >= limit && (last.Weight > 0 || size >= 2*limit)
}

// blockWriter turns entries into parts: those of a block file or, if they are few, an inline one.
type blockWriter struct {
	d     *database
	owner string
	file  *storage.BlockFile
	// limit is the size at which block is written.
	limit int
	block []byte
	// open has the measures of the entries after parts, and openBytes their size. bytes is that of all entries.
	parts            []zset.Part
	open             zset.Part
	openBytes, bytes int64
}

// newBlockWriter returns a writer for the loop, or for the job in whose checkpoints the parts are until they are committed.
func (d *database) newBlockWriter(owner string) *blockWriter {
	return &blockWriter{d: d, owner: owner, limit: d.fileBytes()}
}

// add appends an entry, without its sort key.
func (w *blockWriter) add(e zset.Entry) error {
	e.Key = ""
	before := len(w.block)
	w.block = e.Append(w.block)
	w.bytes += int64(len(w.block) - before)
	w.open.Rows += e.Weight
	w.open.Size += e.Weight * int64(len(e.Row))
	if !endsBlock(len(w.block), w.limit, e) {
		return nil
	}
	return w.flush()
}

// addBlock appends the entries of a block.
func (w *blockWriter) addBlock(block string) error {
	var e zset.Entry
	for block != "" {
		e, block = zset.Cut(block)
		if err := w.add(e); err != nil {
			return err
		}
	}
	if e.Weight < 0 {
		return nil
	}
	return w.endLargePart()
}

func (w *blockWriter) flush() (err error) {
	if len(w.block) == 0 {
		return nil
	}
	if w.file == nil {
		if w.file, err = w.d.store.CreateBlockFile(w.owner); err != nil {
			return err
		}
		w.limit = min(w.limit, zset.BlockSize)
	}
	err = w.file.Append(w.block)
	w.openBytes += int64(len(w.block))
	w.block = w.block[:0]
	return err
}

func (w *blockWriter) endLargePart() error {
	if w.openBytes < int64(w.d.fileBytes())*(extentBytes/fileBytes) {
		return nil
	}
	return w.endPart()
}

func (w *blockWriter) endPart() error {
	if err := w.flush(); err != nil || w.openBytes == 0 {
		return err
	}
	w.open.Kind = zset.InFile
	w.open.Data = w.file.Cut().Encode()
	w.parts = append(w.parts, w.open)
	w.open = zset.Part{}
	w.openBytes = 0
	return nil
}

// seal returns the parts, whose file is then durable, and empties the writer.
func (w *blockWriter) seal(ctx context.Context) ([]zset.Part, error) {
	defer w.close()
	if w.bytes == 0 {
		return nil, nil
	} else if w.file == nil {
		w.open.Data = string(w.block)
		return []zset.Part{w.open}, nil
	}
	if err := w.endPart(); err != nil {
		return nil, err
	} else if err := w.file.Commit(ctx); err != nil {
		return nil, err
	}
	w.file = nil
	return w.parts, nil
}

// close empties the writer.
func (w *blockWriter) close() {
	if w.file != nil {
		w.file.Abort()
	}
	*w = blockWriter{d: w.d, owner: w.owner, limit: w.d.fileBytes(), block: w.block[:0]}
}

// partWriter returns the writer of an append-only source, or nil if the format does not allow one yet.
func (w *worker) partWriter(l *zset.Layout) dataflow.PartWriter {
	if !w.d.storesParts() {
		return nil
	}
	return &fileParts{blocks: w.d.newBlockWriter(w.name), layout: l}
}

// fileParts is the [dataflow.PartWriter] that writes block files.
type fileParts struct {
	blocks *blockWriter
	layout *zset.Layout
	row    []byte
}

func (p *fileParts) Add(_ context.Context, c *table.Chunk) error {
	err := eval.EachRow(c.Chosen, c.Rows, func(row int) error {
		p.row = p.layout.AppendRow(p.row[:0], c, row)
		return p.blocks.add(zset.Entry{Weight: 1, Row: rowenc.Lent(p.row)})
	})
	if err != nil {
		return err
	}
	return p.blocks.endLargePart()
}

func (p *fileParts) Seal(ctx context.Context) ([]zset.Part, error) {
	if p.blocks.file == nil {
		return p.blocks.seal(ctx)
	}
	parts, err := p.blocks.seal(ctx)
	// A successor takes the files of this server for abandoned, so no checkpoint may refer to one that is newer than its claim.
	return parts, errors.Join(err, p.blocks.d.checkClaim())
}

func (p *fileParts) Bytes() int64 { return p.blocks.bytes }
func (p *fileParts) Close()       { p.blocks.close() }
