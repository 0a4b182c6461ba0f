package orc

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/weirflow/weir/table"
)

// Magic is the beginning of every ORC file.
const Magic = "ORC"

// File is the metadata of an ORC file.
type File struct {
	// Columns are the fields of the root struct. If the root has another type, there is one column named "value".
	Columns []table.Column
	Stripes []Stripe
	Rows    int64

	types       []fileType // by column id
	roots       []int      // the ids of Columns
	statistics  [][]byte   // by column id
	stripeStats Range      // where the statistics of the stripes are
	stride      int64      // the rows of a row group, or 0 if there is no row index

	codec         codec
	blockSize     int
	writer        uint64
	writerVersion uint64
	hybrid        bool // dates before 15 October 1582 are in the Julian calendar
	decimal64     bool // decimals of up to 18 digits are stored as integers
}

// Range is a range of bytes of a file.
type Range struct{ From, To int64 }

// Stripe locates a stripe.
type Stripe struct {
	Range
	Rows   int64
	footer int64 // the offset of its footer
}

const (
	javaWriter = 0

	tailGuess        = 16 << 10
	defaultBlockSize = 256 << 10
	maxBlockSize     = 1 << 23 // A chunk's header has 23 bits for its length.
)

// Open reads the metadata at the end of a file.
func Open(r io.ReaderAt, size int64) (*File, error) {
	if size <= int64(len(Magic)) {
		return nil, corrupt("the file has only %d bytes", size)
	}
	tail := &cachedTail{ReaderAt: r, from: max(size-tailGuess, 0), data: make([]byte, min(size, tailGuess))}
	if err := readAt(r, tail.data, tail.from); err != nil {
		return nil, err
	}
	f := &File{blockSize: defaultBlockSize}
	footer, err := f.parsePostscript(tail, size)
	if err != nil {
		return nil, err
	}
	message, err := f.NewReader(tail).readMetadata(footer)
	if err == nil {
		err = f.parseFooter(message)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// cachedTail saves the request for a footer that was read together with the postscript.
type cachedTail struct {
	io.ReaderAt
	from int64
	data []byte
}

func (t *cachedTail) ReadAt(p []byte, at int64) (int, error) {
	if at >= t.from && at-t.from+int64(len(p)) <= int64(len(t.data)) {
		return copy(p, t.data[at-t.from:]), nil
	}
	return t.ReaderAt.ReadAt(p, at)
}

func readAt(r io.ReaderAt, p []byte, at int64) error {
	n, err := r.ReadAt(p, at)
	switch {
	case n == len(p):
		return nil
	case errors.Is(err, io.EOF):
		return corrupt("the file ends at byte %d", at+int64(n))
	}
	return err
}

// parsePostscript returns the range of the footer.
func (f *File) parsePostscript(tail *cachedTail, size int64) (footer Range, _ error) {
	last := len(tail.data) - 1
	length := int(tail.data[last])
	var (
		p                            parser
		version                      []uint64
		magic                        string
		footerLength, metadataLength int64
	)
	for x := range p.fields(tail.data[max(last-length, 0):last]) {
		switch x.number {
		case 1:
			footerLength = x.count()
		case 2:
			f.codec = codec(x.value)
		case 3:
			f.blockSize = int(min(x.value, maxBlockSize+1))
		case 4:
			version = p.appendList(version, x)
		case 5:
			metadataLength = x.count()
		case 6:
			f.writerVersion = x.value
		case 8000:
			magic = string(x.data)
		}
	}
	if magic == "" && p.err == nil { // Hive 0.11 wrote it only at the beginning.
		head := make([]byte, len(Magic))
		if err := readAt(tail, head, 0); err != nil {
			return footer, err
		}
		magic = string(head)
	}
	footer.To = size - 1 - int64(length)
	footer.From = footer.To - footerLength
	f.stripeStats = Range{footer.From - metadataLength, footer.From}
	f.decimal64 = slices.Equal(version, []uint64{1, 9999}) // The draft of ORC v2 differs only in this.
	switch {
	case p.err != nil || magic != Magic || footerLength == 0 || f.stripeStats.From < 0:
		return footer, corrupt("the file does not end with a postscript")
	case len(version) >= 2 && !f.decimal64 && (version[0] > 0 || version[1] > 12):
		return footer, unsupported("the format version %d.%d", version[0], version[1])
	case f.codec >= codec(len(codecNames)):
		return footer, unsupported("the compression codec number %d", f.codec)
	case f.codec != uncompressed && (f.blockSize == 0 || f.blockSize > maxBlockSize):
		return footer, corrupt("the compression block size is out of range")
	}
	return footer, nil
}

func (f *File) parseFooter(message []byte) error {
	const unknownCalendar, julianGregorian = 0, 1
	var (
		p                          parser
		stripes, types, encryption [][]byte
		calendar                   uint64
	)
	for x := range p.fields(message) {
		switch x.number {
		case 3:
			stripes = p.appendMessage(stripes, x)
		case 4:
			types = p.appendMessage(types, x)
		case 6:
			f.Rows = x.count()
		case 7:
			f.statistics = p.appendMessage(f.statistics, x)
		case 8:
			f.stride = x.count()
		case 9:
			f.writer = x.value
		case 10:
			for variant := range p.fields(x.data) {
				if variant.number == 3 {
					encryption = p.appendMessage(encryption, variant)
				}
			}
		case 11:
			calendar = x.value
		}
	}
	// The Java library used the hybrid calendar before it recorded one.
	f.hybrid = calendar == julianGregorian || calendar == unknownCalendar && f.writer == javaWriter
	if p.err != nil {
		return p.err
	}
	if err := cmp.Or(f.parseStripes(stripes), f.parseTypes(types)); err != nil {
		return err
	}
	if slices.EqualFunc(f.Columns, acidColumns, func(c table.Column, name string) bool { return strings.EqualFold(c.Name, name) }) {
		return ErrTransactional
	}
	return f.markEncrypted(encryption)
}

var acidColumns = []string{"operation", "originalTransaction", "bucket", "rowId", "currentTransaction", "row"}

func (f *File) parseStripes(messages [][]byte) error {
	var p parser
	var rows int64
	for i, message := range messages {
		var n [6]int64 // by field number: the offset, the lengths of the index, the data and the footer, and the rows
		for x := range p.fields(message) {
			if int(x.number) < len(n) {
				n[x.number] = x.count()
			}
		}
		s := Stripe{Range: Range{n[1], n[1] + n[2] + n[3] + n[4]}, footer: n[1] + n[2] + n[3], Rows: n[5]}
		if s.Rows > 0 && s.To > f.stripeStats.From {
			return corrupt("stripe %d ends at byte %d, beyond the file's data", i, s.To)
		}
		f.Stripes = append(f.Stripes, s)
		rows += s.Rows
		if rows > 1<<56 {
			return corrupt("stripe %d has %d rows", i, s.Rows)
		}
	}
	if p.err == nil && f.Rows != 0 && f.Rows != rows { // A footer may omit the number.
		return corrupt("the stripes do not have the %d rows that the footer declares", f.Rows)
	}
	f.Rows = rows
	return p.err
}

// markEncrypted records which columns are encrypted. Their unencrypted streams have masked values, which are valid.
func (f *File) markEncrypted(variants [][]byte) error {
	var p parser
	for _, message := range variants {
		var root int64
		for x := range p.fields(message) {
			if x.number == 1 {
				root = x.count()
			}
		}
		if root >= int64(len(f.types)) {
			return corrupt("the encrypted column %d does not exist", root)
		}
		f.types[root].encrypted = true
	}
	return p.err
}
