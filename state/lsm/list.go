package lsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/record"

	"github.com/weirflow/weir/flow"
)

// list is Pebble's list of tables, its MANIFEST, as far as a store writes one: tables of
// entries and deletions, some of which are a piece of a file that other tables have pieces
// of too. The file is a row of edits, each a row of tags with their fields, in a form that
// Pebble has from LevelDB and RocksDB.
type list struct {
	last  uint64 // no table has a greater sequence number
	next  uint64 // no file has this number or a greater one
	files map[uint64]int64
	all   map[place]*listed
}

// place is where a table is in the list.
type place struct {
	level  uint64
	number uint64
}

// listed is one table.
type listed struct {
	size              uint64
	smallest, largest []byte // keys, with eight bytes of Pebble's behind each
	seqs              [2]uint64
	created           uint64
	piece             bool   // of file
	file              uint64 // the number of its file
}

// Tags of an edit, and of the fields at the end of a table.
const (
	tagComparer     = 1
	tagLog          = 2
	tagNext         = 3
	tagLast         = 4
	tagDeleted      = 6
	tagPreviousLog  = 9
	tagTable        = 100
	tagTableFields  = 103
	tagFile         = 105
	tagFileRemoved  = 106
	fieldsEnd       = 1
	fieldCompact    = 2
	fieldCreated    = 6
	fieldPiece      = 66
	keyTrailer      = 8
	levels          = 7
	comparerDefault = "leveldb.BytewiseComparator"
)

// errUnknown is wrapped by what is said of a list that holds what is not known here:
// Pebble has to read it.
var errUnknown = errors.New("the list of SSTables has unrecognised contents")

// readList reads a list.
func readList(r io.Reader) (*list, error) {
	l := &list{files: map[uint64]int64{}, all: map[place]*listed{}}
	for records := record.NewReader(r, 0); ; {
		one, err := records.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			var edit []byte
			if edit, err = io.ReadAll(one); err == nil {
				err = l.edit(edit)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errUnknown, err)
		}
	}
	if l.next == 0 {
		return nil, fmt.Errorf("%w: its beginning is missing", errUnknown)
	}
	for at, t := range l.all {
		if _, ok := l.files[t.file]; t.piece && !ok || at.number >= l.next || t.file >= l.next {
			return nil, fmt.Errorf("%w: table %d of file %d, which is not listed", errUnknown, at.number, t.file)
		}
	}
	return l, nil
}

// edit takes one edit in.
func (l *list) edit(b []byte) error {
	f := &fields{rest: b}
	for len(f.rest) > 0 && f.err == nil {
		switch tag := f.number(); tag {
		case tagComparer:
			if name := f.bytes(); string(name) != comparerDefault {
				return fmt.Errorf("keys are compared by %q", name)
			}
		case tagLog, tagPreviousLog:
			f.number()
		case tagNext:
			l.next = f.number()
		case tagLast:
			l.last = f.number()
		case tagDeleted:
			delete(l.all, place{f.number(), f.number()})
		case tagFile:
			n := f.number()
			l.files[n] = int64(f.number())
		case tagFileRemoved:
			delete(l.files, f.number())
		case tagTable, tagTableFields:
			l.table(f, tag)
		default:
			return fmt.Errorf("tag %d", tag)
		}
	}
	return f.err
}

func (l *list) table(f *fields, tag uint64) {
	at := place{f.number(), f.number()}
	t := &listed{size: f.number(), smallest: f.bytes(), largest: f.bytes(), seqs: [2]uint64{f.number(), f.number()}, file: at.number}
	for tag == tagTableFields && f.err == nil {
		switch field := f.number(); field {
		case fieldsEnd:
			tag = tagTable
		case fieldCompact:
			f.bytes() // a wish, which may be forgotten
		case fieldCreated:
			t.created, _ = binary.Uvarint(f.bytes())
		case fieldPiece:
			t.piece = true
			t.file = f.number()
		default:
			f.fail(fmt.Errorf("field %d of a table", field))
		}
	}
	if at.level >= levels || len(t.smallest) < keyTrailer || len(t.largest) < keyTrailer {
		f.fail(fmt.Errorf("table %d in level %d from %x to %x", at.number, at.level, t.smallest, t.largest))
	}
	l.all[at] = t
}

// bounds are the first and the last key in t, or behind it.
func (t *listed) bounds() (first, last []byte) {
	return t.smallest[:len(t.smallest)-keyTrailer], t.largest[:len(t.largest)-keyTrailer]
}

// in reports whether some key of t may be in the key groups of g, and whether all are.
func (t *listed) in(g flow.KeyGroupRange) (some, all bool) {
	from, end := borders(g)
	first, last := t.bounds()
	some = bytes.Compare(first, end) < 0 && bytes.Compare(last, from) >= 0
	return some, bytes.Compare(first, from) >= 0 && bytes.Compare(last, end) < 0
}

// borders are the first key of the key groups of g, and the first behind them.
func borders(g flow.KeyGroupRange) (from, end []byte) {
	return binary.BigEndian.AppendUint16(nil, uint16(g.First)), binary.BigEndian.AppendUint16(nil, uint16(g.End))
}

// places are those of all tables, in an order of their own.
func (l *list) places() []place {
	all := make([]place, 0, len(l.all))
	for at := range l.all {
		all = append(all, at)
	}
	slices.SortFunc(all, func(a, b place) int {
		if a.number != b.number {
			return int(int64(a.number) - int64(b.number))
		}
		return int(a.level) - int(b.level)
	})
	return all
}

// write writes the list as one edit.
func (l *list) write(w io.Writer) error {
	b := appendBytes([]byte{tagComparer}, []byte(comparerDefault))
	b = appendNumbers(b, tagNext, l.next)
	for n, size := range l.files {
		b = appendNumbers(b, tagFile, n, uint64(size))
	}
	b = appendNumbers(b, tagLast, l.last)
	for _, at := range l.places() {
		t := l.all[at]
		b = appendNumbers(b, tagTableFields, at.level, at.number, t.size)
		b = appendBytes(appendBytes(b, t.smallest), t.largest)
		b = appendNumbers(b, t.seqs[:]...)
		if t.created != 0 {
			b = appendBytes(appendNumbers(b, fieldCreated), binary.AppendUvarint(nil, t.created))
		}
		if t.piece {
			b = appendNumbers(b, fieldPiece, t.file)
		}
		b = appendNumbers(b, fieldsEnd)
	}
	to := record.NewWriter(w)
	_, err := to.WriteRecord(b)
	return errors.Join(err, to.Close())
}

func appendNumbers(b []byte, n ...uint64) []byte {
	for _, n := range n {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendBytes(b, value []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// fields takes an edit apart. After an error all is 0.
type fields struct {
	rest []byte
	err  error
}

func (f *fields) fail(err error) {
	if f.err == nil {
		f.err = err
	}
	f.rest = nil
}

func (f *fields) number() uint64 {
	v, n := binary.Uvarint(f.rest)
	if n <= 0 {
		f.fail(io.ErrUnexpectedEOF)
		return 0
	}
	f.rest = f.rest[n:]
	return v
}

func (f *fields) bytes() []byte {
	n := f.number()
	if n > uint64(len(f.rest)) {
		f.fail(io.ErrUnexpectedEOF)
		return nil
	}
	v := f.rest[:n:n]
	f.rest = f.rest[n:]
	return v
}
