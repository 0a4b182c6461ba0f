package file

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/avro"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/operator"
)

// Avro reads Avro object container files into T, which is usually a struct. Fields are matched by name or by the tag
// `avro:"name"`. The file's own schema is used. Fields of the schema that T lacks are skipped. Fields of T that the
// schema lacks keep their zero value; unless they are pointers, the log and the run summary report them. A field of
// type any accepts a union of several types. The supported codecs are null, deflate, snappy, bzip2 and zstandard.
//
// Large files are split at arbitrary byte offsets: a split begins with the first block whose sync marker lies within
// it. A record that cannot be decoded is a bad record, and the rest of its block is lost with it, because the start of
// the next record is unknown. If no record of a split can be decoded, the source fails.
func Avro[T any](path string, opts ...AvroOption) operator.Source[T] {
	var set settings
	for _, o := range opts {
		o.avro(&set)
	}
	s := newSource[T]("avro", path, set)
	s.plan = planUncompressed
	fields, err := avroFields[T]()
	if s.err == nil {
		s.err = err
	}
	s.open = func(in *input, d splitData, env *environment) (cursor[T], error) {
		return openAvro[T](in, d, env, fields)
	}
	return s
}

// planUncompressed cuts without looking at the file: its format is not compressed
// as a whole.
func planUncompressed(_ fileSystem, f found, set *settings) ([]extent, error) {
	return even(f.size, max(f.size/set.splitSize, 1)), nil
}

// avroOptions let decoded values be parts of the block, and pass over fields that T lacks.
var avroOptions = []avro.Opt{avro.AliasInput(), avro.SkipUnknown()}

// maxAvroBlock bounds a block, as stored and unpacked.
const maxAvroBlock = 64 << 20

// avroCursor reads blocks. A block belongs to the split in which the sync marker
// before it begins; the header ends with one.
type avroCursor[T any] struct {
	in  *avroInput
	d   splitData
	env *environment
	// decode reads the first record of a block, and skip passes over it. Both return the rest.
	decode func(block []byte, into *T) ([]byte, error)
	skip   func(block []byte) ([]byte, error)
	codec  unpacking
	sync   [16]byte
	end    int64 // a marker at or after it is the next split's

	mark   int64 // of the marker before the current block
	next   int64 // of the marker after it
	block  []byte
	count  int64 // records of the block
	row    int64 // those that were returned, or given up
	record int64 // number of the last record in the split
	loaded bool
	lost   bool // the marker has to be searched for from mark on

	good    bool  // a record was decoded
	damaged error // what was wrong with a block first

	fields []wanted
}

func (c *avroCursor[T]) wanted() []wanted { return c.fields }

func openAvro[T any](in *input, d splitData, env *environment, fields []wanted) (cursor[T], error) {
	c, text, err := openAvroBlocks[T](in, d, env)
	if err != nil {
		return nil, err
	}
	// Writers put names into files that the specification does not allow, such as "user-id".
	schema, err := avro.Parse(text, avro.WithLaxNames(nil))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: the Avro schema in the header: %w", errCorrupt, err), c.close())
	}
	if c.fields, err = matchFields(schema, fields, d.Path); err != nil {
		return nil, errors.Join(err, c.close())
	}
	c.decode = func(block []byte, into *T) ([]byte, error) { return decodeAvro(schema, block, into) }
	c.skip = func(block []byte) ([]byte, error) { return decodeAvro(schema, block, new(T)) }
	return c, nil
}

// openAvroBlocks returns a cursor without decode and skip, and the file's schema.
func openAvroBlocks[T any](in *input, d splitData, env *environment) (*avroCursor[T], string, error) {
	c := &avroCursor[T]{in: &avroInput{in: in}, d: d, env: env, end: d.End, record: d.At.Line, good: d.At.Line > 0}
	if d.End == d.Size {
		c.end = noEnd
	}
	in.ahead(object.Range{From: d.Start, To: d.End})
	schema, codec, after, err := c.header()
	if err == nil {
		c.codec, err = unpackingOf(codec, d.Path)
	}
	if err != nil {
		return nil, "", err
	}
	switch {
	case d.At.Started:
		c.mark = d.At.Offset
		c.row = d.At.Row
		c.lost = d.At.Lost
	case d.Start == 0:
		c.mark = after - int64(len(c.sync))
	default:
		c.mark = d.Start
		c.lost = true
	}
	return c, string(schema), nil
}

// read reads on. A part of which nothing could be read is no matter of single records, which a
// policy may pass over.
func (c *avroCursor[T]) read(into *operator.Records[T], max int) (bool, error) {
	done, err := c.readOn(into, max)
	if done && err == nil && !c.good && c.damaged != nil {
		return false, fmt.Errorf("%w: no record can be read: %w", errCorrupt, c.damaged)
	}
	return done, err
}

func (c *avroCursor[T]) readOn(into *operator.Records[T], max int) (bool, error) {
	if c.lost {
		if done, err := c.search(); err != nil || done {
			return done, err
		}
	}
	if !c.loaded {
		if c.mark >= c.end {
			return true, nil
		}
		if done, err := c.load(); err != nil || done {
			return done, c.tolerate(err)
		}
	}
	for len(into.Values) < max && c.row < c.count {
		n := len(into.Values)
		var zero T
		into.Values = append(into.Values, zero)
		c.record++
		rest, err := c.decode(c.block, &into.Values[n])
		if err != nil {
			into.Values[n] = zero
			into.Values = into.Values[:n]
			c.damage(err)
			err = c.env.bad(c.where(), c.block, fmt.Sprintf("%v; the remaining %d records of the block, including this one, are skipped", err, c.count-c.row))
			c.row = c.count
			c.block = nil
			if err != nil {
				return false, err
			}
			break
		}
		c.block = rest
		c.row++
		c.good = true
	}
	if c.row < c.count {
		return false, nil
	}
	if rest := c.block; len(rest) > 0 {
		c.block = nil
		if err := c.env.bad(c.where(), rest, fmt.Sprintf("the block has %d extra bytes after its last record", len(rest))); err != nil {
			return false, err
		}
	}
	c.mark = c.next
	c.row = 0
	c.loaded = false
	c.block = nil
	return false, nil
}

// decodeAvro reads one record. What it holds of strings and bytes are parts of the
// block, which is never written again.
func decodeAvro(s *avro.Schema, block []byte, v any) (rest []byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("decoder panicked: %v", r)
		}
	}()
	return s.Decode(block, v, avroOptions...)
}

// load reads the block after the marker at mark. done at the end of the file.
func (c *avroCursor[T]) load() (done bool, err error) {
	at := c.mark + int64(len(c.sync))
	if at == c.d.Size {
		return true, nil
	}
	head, err := c.in.peek(at, 20)
	if err != nil {
		return false, err
	}
	count, n := binary.Varint(head)
	size, m := binary.Varint(head[max(n, 0):])
	switch {
	case n <= 0 || m <= 0 || count < 0 || size < 0:
		return false, fmt.Errorf("%w: no Avro block begins at byte %d", errCorrupt, at)
	case size > maxAvroBlock:
		return false, fmt.Errorf("%w: the Avro block at byte %d has %d bytes, more than %d", errCorrupt, at, size, maxAvroBlock)
	case size == 0 && count > 1<<20:
		return false, fmt.Errorf("%w: the Avro block at byte %d has %d records but no data", errCorrupt, at, count)
	}
	body := at + int64(n+m)
	c.next = body + size
	if c.next+int64(len(c.sync)) > c.d.Size {
		return false, fmt.Errorf("%w: the Avro block at byte %d is truncated: it should end at byte %d, but the file size is %d; was the file copied completely?",
			errCorrupt, at, c.next+int64(len(c.sync)), c.d.Size)
	}
	block := make([]byte, size+int64(len(c.sync)))
	if err := c.in.full(block, body); err != nil {
		return false, err
	}
	if !bytes.Equal(block[size:], c.sync[:]) {
		return false, fmt.Errorf("%w: the Avro block at byte %d does not end with the file's sync marker", errCorrupt, at)
	}
	c.block = block[:size:size]
	if c.codec != nil {
		if c.block, err = c.codec.DecompressBounded(c.block, maxAvroBlock); err != nil {
			return false, fmt.Errorf("%w: the Avro block at byte %d cannot be decompressed (%s): %w", errCorrupt, at, c.codec.Name(), err)
		}
	}
	c.count = count
	c.loaded = true
	// Go on within the block, if it was left there.
	for i := int64(0); i < min(c.row, c.count) && len(c.block) > 0; i++ {
		rest, err := c.skip(c.block)
		if err != nil {
			return false, fmt.Errorf("%w: record %d of the Avro block at byte %d: %w", errCorrupt, i+1, at, err)
		}
		c.block = rest
	}
	return false, nil
}

// tolerate hands over what is wrong with a block. If the policy lets it pass,
// reading goes on behind the next marker.
func (c *avroCursor[T]) tolerate(err error) error {
	if !errors.Is(err, errCorrupt) {
		return err
	}
	if cerr := c.in.in.check(c.mark); cerr != nil {
		return cerr
	}
	c.damage(err)
	raw, _ := c.in.peek(c.mark+int64(len(c.sync)), operator.MaxBadRaw)
	if err := c.env.bad(c.where(), raw, err.Error()+"; reading continues at the next block that can be found"); err != nil {
		return err
	}
	c.mark++
	c.row = 0
	c.loaded = false
	c.lost = true
	return nil
}

func (c *avroCursor[T]) damage(err error) {
	if c.damaged == nil {
		c.damaged = err
	}
}

// search finds the first marker at or after mark. done if it is not this split's.
func (c *avroCursor[T]) search() (done bool, err error) {
	const window = 64 << 10
	for step := 0; step < skipStep/window; step++ {
		if c.mark >= c.end || c.mark+int64(len(c.sync)) > c.d.Size {
			c.mark = min(c.end, c.d.Size)
			return true, nil
		}
		buf, err := c.in.peek(c.mark, window)
		if err != nil {
			return false, err
		}
		if i := bytes.Index(buf, c.sync[:]); i >= 0 {
			c.mark += int64(i)
			c.lost = false
			return c.mark >= c.end, nil
		}
		c.mark += int64(max(len(buf)-len(c.sync)+1, 1))
	}
	return false, nil
}

func (c *avroCursor[T]) where() string {
	if c.d.Start == 0 {
		return fmt.Sprintf("%s: record %d (block at byte %d)", c.d.Path, c.record, c.mark+int64(len(c.sync)))
	}
	return fmt.Sprintf("%s: block at byte %d, record %d of the split that begins at byte %d", c.d.Path, c.mark+int64(len(c.sync)), c.record, c.d.Start)
}

func (c *avroCursor[T]) position() position {
	return position{
		Started: !c.lost || c.mark > c.d.Start, Offset: c.mark, Row: c.row, Line: c.record, Lost: c.lost,
		Read: min(max(c.mark-c.d.Start, 0), c.d.End-c.d.Start),
	}
}

func (c *avroCursor[T]) close() error {
	if c.codec != nil {
		return c.codec.Close()
	}
	return nil
}
