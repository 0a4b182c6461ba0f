package orc

import (
	"fmt"
	"io"
)

// Reader reads some columns of a file, one stripe at a time.
type Reader struct {
	file    *File
	source  io.ReaderAt
	columns []*Column
	held    int64 // see maxBuffers
	header  [3]byte

	metadata    stream
	stripeStats [][]byte // nil until they are needed

	stripe    Stripe
	locations []location // by column id
	zoneName  string
	zone      *zone // nil until it is needed

	row      int64 // the first one of the batch
	rows     int
	used     int64 // the bytes of the batch
	mostRows int   // of the next batch
}

// The stream kinds that are read.
const (
	presentStream    = 0
	dataStream       = 1
	lengthStream     = 2
	dictionaryStream = 3
	secondaryStream  = 5
	indexStream      = 6
)

// location is what a stripe's footer says about a column.
type location struct {
	streams        [indexStream + 1]Range // by kind
	encoding       uint64
	dictionarySize int64
}

// The bits of ColumnEncoding.Kind.
const (
	dictionaryEncoding = 1
	v2Encoding         = 2
)

// NewReader returns a reader of the file whose bytes source has.
func (f *File) NewReader(source io.ReaderAt) *Reader {
	return &Reader{file: f, source: source, mostRows: 1024}
}

// Column adds column i of the file to those that are read. It must precede OpenStripe.
func (r *Reader) Column(i int) (*Column, error) {
	if err := r.file.Check(i); err != nil {
		return nil, err
	}
	c := newColumn(r, i)
	r.columns = append(r.columns, c)
	return c, nil
}

// hold accounts for buffers.
func (r *Reader) hold(bytes int64) error {
	r.held += bytes
	if r.held > maxBuffers {
		return unsupported("reading columns whose buffers and dictionaries exceed %d MiB", maxBuffers>>20)
	}
	return nil
}

// readMetadata returns the decompressed bytes of a range.
func (r *Reader) readMetadata(at Range) (all []byte, _ error) {
	s := &r.metadata
	for s.open(r, at); s.next < s.To; s.buf = nil {
		if err := s.load(); err != nil {
			return nil, err
		}
		if all = append(all, s.buf...); len(all) > maxMetadata {
			return nil, unsupported("metadata of more than %d MiB", maxMetadata>>20)
		}
	}
	return all, nil
}

// OpenStripe reads the footer of stripe i.
func (r *Reader) OpenStripe(i int) error {
	r.stripe = r.file.Stripes[i]
	if len(r.columns) == 0 {
		return nil
	}
	for _, c := range r.columns {
		c.reset()
	}
	message, err := r.readMetadata(Range{r.stripe.footer, r.stripe.To})
	if err == nil {
		err = r.parseStripeFooter(message)
	}
	if err != nil {
		return fmt.Errorf("the footer of stripe %d: %w", i, err)
	}
	return nil
}

func (r *Reader) parseStripeFooter(message []byte) error {
	var p parser
	r.locations = sized(r.locations, len(r.file.types))
	clear(r.locations)
	at := r.stripe.From
	encodings := 0
	zoneName := ""
	for x := range p.fields(message) {
		var n [4]int64 // the fields of a stream or of an encoding, by number
		if x.number <= 2 {
			for y := range p.fields(x.data) {
				if int(y.number) < len(n) {
					n[y.number] = y.count()
				}
			}
		}
		switch x.number {
		case 1:
			kind, id, length := n[1], n[2], n[3]
			if length > r.stripe.footer-at {
				return corrupt("the streams exceed the stripe")
			}
			if kind <= indexStream && id < int64(len(r.locations)) {
				r.locations[id].streams[kind] = Range{at, at + length}
			}
			at += length
		case 2:
			if encodings < len(r.locations) {
				r.locations[encodings].encoding = uint64(n[1])
				r.locations[encodings].dictionarySize = n[2]
			}
			encodings++
		case 3:
			zoneName = string(x.data)
		}
	}
	if p.err == nil && encodings != len(r.locations) {
		return corrupt("it has %d encodings for %d columns", encodings, len(r.locations))
	}
	if zoneName != r.zoneName {
		r.zoneName = zoneName
		r.zone = nil
	}
	return p.err
}

// GroupRows returns the number of rows in a row group of the current stripe. The last one may have fewer.
func (r *Reader) GroupRows() int64 {
	if r.file.stride == 0 {
		return r.stripe.Rows
	}
	return r.file.stride
}

// Batch begins a batch at a row of the current stripe, and returns its number of rows. That is between 1 and most, and
// depends on the size of the previous batch. The row must exist.
func (r *Reader) Batch(row int64, most int) int {
	if r.rows > 0 {
		r.mostRows = int(max(min(4*int64(r.mostRows), usualBatch*int64(r.rows)/max(r.used, 1), 1<<20), 1))
	}
	r.row, r.rows, r.used = row, int(min(int64(min(most, r.mostRows)), r.stripe.Rows-row)), 0
	return r.rows
}

// charge accounts for the strings and nested values of the batch.
func (r *Reader) charge(bytes int64) error {
	r.used += min(bytes, 1<<40)
	switch {
	case r.used > maxBatch && r.rows > 1:
		return ErrBatchTooLarge
	case r.used > maxRow:
		return unsupported("a row of more than %d MiB", maxRow>>20)
	}
	return nil
}
