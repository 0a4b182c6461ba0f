package file

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unsafe"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// lines cuts a split into lines.
//
// It reads blocks into memory and hands out parts of them. A block is written
// only behind what was handed out: into its unused end, as long as there is one.
// What is left of a line when a block is full is copied to the next. So a
// line is valid for good, and costs no allocation; what keeps one keeps its block. With
// reuse there is one block, which is written anew.
//
//	block    |handed out|at      rest of a line|full     unused|
//	file     base                                ^base+full
type lines struct {
	in   *input
	src  io.ReadCloser // in or a decoder over it
	env  *environment
	d    splitData
	kind codec

	block []byte
	base  int64 // offset in the uncompressed file of block[0]
	skip  int64 // bytes to pass over before base, of a compressed file that was read before
	prev  int   // the last line began here, unless the block was filled since
	at    int   // the next line begins here
	seen  int   // no newline between at and seen
	full  int
	eof   bool

	loaded int // bytes read since next has last made a pause

	end      int64 // a line that begins at or after it is the next split's
	line     int64 // lines of the split before at
	first    int64 // where the last line handed out began
	extended bool  // the next line is joined to the one before
	tooLong  bool  // within a line above MaxRecord
	start    int64 // where that began
	refused  int64 // where a line begins that was handed over as bad before a restart, -1 for none
	reuse    bool  // a line is good until the next one is asked for

	// lent, if set, provides the further blocks, and a line is then valid until the next chunk begins. borrowed says that
	// block is one of them.
	lent     *rowVectors
	borrowed bool

	form
	text []byte // the last record in UTF-8, at its end, where the file is in another encoding
	done int    // the bytes of the record that text has

	valid int // from the last record that was looked at to here the block is UTF-8
}

// noEnd is the end of a split that ends with its file.
const noEnd = int64(1)<<62 - 1

// mark is UTF-8's byte order mark.
var mark = []byte("\xef\xbb\xbf")

// skipStep is how many bytes of lines are read from one pause to the next: many large
// records must not be held in memory at once, nor keep the task from its mail.
const skipStep = 1 << 20

// errOpenRecord is returned by next for a record that was extended and is longer
// than MaxRecord. It begins at block[at].
var errOpenRecord = errors.New("record exceeds MaxRecord")

// openLines stands where d.At says.
func openLines(in *input, d splitData, env *environment) (*lines, error) {
	l := &lines{in: in, d: d, env: env, end: noEnd, line: d.At.Line, refused: -1}
	if d.At.Refused {
		l.refused = d.At.Offset
	}
	if d.End < d.Size {
		l.end = d.End
	}
	if env.set.convert != nil {
		var err error
		if l.src, err = env.set.convert(in); err != nil {
			return nil, err
		}
		l.kind = converted
		l.form = form{charset: plainText, newline: plainText.newline}
		return l, l.seek()
	}
	in.ahead(object.Range{From: d.Start, To: d.End})
	head, err := beginning(in, headSize)
	if err != nil {
		return nil, err
	}
	if d.whole() {
		l.kind = codecIn(head)
	}
	if l.src, err = decompress(in, l.kind); err != nil {
		return nil, err
	}
	if err = l.learn(head); err == nil && env.documents && d.whole() && isDocument(l.begins) {
		err = l.convertDocument()
	}
	if err == nil {
		err = l.seek()
	}
	if err != nil {
		return nil, errors.Join(err, l.src.Close())
	}
	return l, nil
}

// seek goes to the first line of the split, or to where reading was left.
func (l *lines) seek() error {
	width := int64(len(l.newline)) // characters begin at multiples of it
	switch {
	case l.d.At.Started:
		l.base = (l.d.At.Offset + width - 1) / width * width
	case l.d.Start > 0:
		// The line that begins at Start is ours, and then a newline comes before it.
		l.base = (l.d.Start - 1) / width * width
	}
	switch {
	case l.base == 0:
	case l.kind == plain:
		if _, err := l.in.Seek(l.base, io.SeekStart); err != nil {
			return external(true, fmt.Errorf("seeking to byte %d of %s: %w", l.base, l.in.path, err))
		}
	default:
		l.skip = l.base
	}
	if l.d.At.Started || l.d.Start == 0 {
		return nil
	}
	return l.skipPartial()
}

// pass goes a step on the way to base.
func (l *lines) pass() error {
	n, err := io.CopyN(io.Discard, l.src, min(l.skip, skipStep))
	l.skip -= n
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: it ends at byte %d, but had been read up to byte %d", errCorrupt, l.base-l.skip, l.base)
	}
	return err
}

// skipPartial passes over the end of a line that began in an earlier split.
func (l *lines) skipPartial() error {
	for {
		if i := l.find(l.at); i >= 0 {
			l.at = i + len(l.newline)
			l.seen = l.at
			return nil
		}
		if l.eof {
			l.at, l.seen = l.full, l.full
			return nil
		}
		l.at = l.complete()
		l.seen = l.at
		if l.offset() >= l.end {
			return nil
		}
		if err := l.fill(); err != nil {
			return err
		}
	}
}

// offset is where the next line begins.
func (l *lines) offset() int64 { return l.base + int64(l.at) }

// next returns the next line with its end removed. more is false when there is
// none to hand out: at the end if done, else after a step.
func (l *lines) next() (line []byte, more, done bool, err error) {
	if l.skip > 0 {
		if err := l.pass(); err != nil || l.skip > 0 {
			return nil, false, false, err
		}
	}
	for {
		if l.tooLong {
			if done, err := l.skipLong(); err != nil || !done {
				return nil, false, false, err
			}
			continue
		}
		if l.offset() >= l.end {
			return nil, false, true, nil
		}
		if i := l.find(l.seen); i >= 0 {
			line = l.block[l.at:i:i]
			l.took(i + len(l.newline))
		} else {
			l.seen = l.complete()
			if !l.eof {
				if l.full-l.at > l.env.set.maxRecord {
					if l.extended {
						return nil, false, false, errOpenRecord
					}
					if err := l.startLong(); err != nil {
						return nil, false, false, err
					}
					continue
				}
				if l.loaded > skipStep {
					l.loaded = 0
					return nil, false, false, nil
				}
				if err := l.fill(); err != nil {
					return nil, false, false, err
				}
				continue
			} else if l.at < l.full {
				line = l.block[l.at:l.full:l.full]
				l.took(l.full)
			} else {
				return nil, false, true, nil
			}
		}
		if len(line) > l.env.set.maxRecord {
			if l.extended {
				l.at, l.seen = l.prev, l.prev
				return nil, false, false, errOpenRecord
			}
			if err := l.badLong(l.line, l.first, line); err != nil {
				return nil, false, false, err
			}
			continue
		}
		if l.charset.decoder != nil {
			line = l.decode(line)
		}
		l.extended = false
		if l.first == 0 && bytes.HasPrefix(line, mark) {
			if line = line[len(mark):]; len(line) == 0 && l.ended() && l.offset() == int64(l.mark) {
				return nil, false, true, nil // nothing but the mark
			}
		}
		if n := len(line); n > 0 && line[n-1] == '\r' {
			line = line[:n-1]
		}
		return line, true, false, nil
	}
}

// took moves on to the line that begins at block[to].
func (l *lines) took(to int) {
	l.first = l.offset()
	l.prev = l.at
	l.at, l.seen = to, to
	l.line++
}

// extend makes the next line begin where the last one did, for a record that goes
// on. It must follow next at once.
func (l *lines) extend() {
	l.at = l.prev
	l.extended = true
}

// retreat goes on n bytes behind the beginning of the record that was handed out
// last or was being extended. line is the number of lines then.
func (l *lines) retreat(from int, n int, line int64) {
	l.at = from + n
	l.seen = from + n
	l.line = line
	l.extended = false
}

// ended reports whether the last line was the file's last.
func (l *lines) ended() bool { return l.eof && l.at == l.full }

// startLong refuses a line that is too long to hold, and begins to pass over it: its end may be far, if it has one.
func (l *lines) startLong() error {
	l.tooLong, l.start = true, l.offset()
	err := l.badLong(l.line+1, l.start, l.block[l.at:l.full])
	l.drop()
	return err
}

// drop forgets the block: nothing of it from at on was handed out.
func (l *lines) drop() {
	to := l.complete()
	l.base += int64(to)
	l.block = l.block[to:]
	l.at = 0
	l.seen = 0
	l.full -= to
	l.valid = 0
}

// skipLong reads on in a line that is too long; done when its end was found.
func (l *lines) skipLong() (done bool, err error) {
	for read := 0; read < skipStep; {
		if err := l.fill(); err != nil {
			return false, err
		}
		read += l.full
		i := l.find(0)
		switch {
		case i >= 0:
			l.at = i + len(l.newline)
			l.seen = l.at
		case l.eof:
			l.at, l.seen = l.full, l.full
		default:
			l.drop()
			continue
		}
		l.tooLong = false
		l.line++
		return true, nil
	}
	return false, nil
}

// badLong hands over a line above MaxRecord, once.
func (l *lines) badLong(line, from int64, raw []byte) error {
	if from == l.refused {
		return nil
	}
	return l.env.bad(l.place(line, from), l.readable(raw),
		fmt.Sprintf("the line has more than %d bytes, the limit of %s", l.env.set.maxRecord, l.env.set.maxRecordName()))
}

// fill reads at least one byte more, or notes the end.
func (l *lines) fill() error {
	if l.full == len(l.block) {
		l.grow()
	}
	n, err := io.ReadAtLeast(l.src, l.block[l.full:], min(len(l.block)-l.full, 32<<10))
	l.full += n
	l.loaded += n
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		l.eof = true
		return l.checkEnd()
	}
	// What came before the error are good lines: they are handed out first, and
	// the error comes again with the next read.
	if n > 0 {
		return nil
	}
	return err
}

// checkEnd refuses a file that ends before it did when it was found.
func (l *lines) checkEnd() error {
	if l.kind == plain && l.base+int64(l.full) < l.d.Size {
		return l.in.check(l.base + int64(l.full))
	}
	return nil
}

// grow makes room for a new block and takes the rest of a line along.
func (l *lines) grow() {
	rest := l.block[l.at:l.full]
	size := max(l.env.set.testing.blockSize, 2*len(rest))
	if l.kind == plain {
		// One more byte than there is makes the end of the file show itself.
		left := l.d.Size - (l.base + int64(l.full)) + 1
		size = int(min(int64(size), int64(len(rest))+max(left, 1)))
	}
	block := l.block
	if !l.reuse || size > len(block) {
		if l.borrowed {
			l.lent.retire(block)
		}
		block = l.lent.block(size)
		l.borrowed = l.lent != nil
	}
	block = block[:size]
	copy(block, rest)
	l.base += int64(l.at)
	l.seen -= l.at
	l.full = len(rest)
	l.at, l.valid = 0, 0
	l.block = block
}

// grown lets a followed file go on to size, behind the end of a line.
func (l *lines) grown(size int64) {
	l.d.Size = size
	l.d.End = size
	l.eof = false
}

// park holds no memory while a followed file has nothing more.
func (l *lines) park() {
	if l.at == l.full {
		l.drop()
		l.block = nil
	}
}

// rest is what has been read and not handed out.
func (l *lines) rest() []byte { return l.block[l.at:l.full] }

// place says where a line is: its number where that is known, its bytes else.
func (l *lines) place(line, offset int64) string {
	if l.kind == converted && l.env.json {
		return fmt.Sprintf("%s: record %d", l.d.Path, line)
	}
	if l.d.Start == 0 {
		return fmt.Sprintf("%s:%d", l.d.Path, line)
	}
	return fmt.Sprintf("%s: byte %d (line %d of the split that begins at byte %d)", l.d.Path, offset, line, l.d.Start)
}

// where is the place of the last line.
func (l *lines) where() string { return l.place(l.line, l.first) }

// position is the beginning of the next line.
func (l *lines) position() position {
	p := position{Started: true, Offset: l.offset(), Line: l.line}
	if l.tooLong {
		// A long line is begun again, but not handed over again.
		p.Offset = l.start
		p.Refused = true
	}
	if l.kind == plain {
		p.Read = min(max(p.Offset-l.d.Start, 0), l.d.End-l.d.Start)
	} else {
		p.Read = min(l.in.read, l.d.Size)
	}
	return p
}

func (l *lines) close() error { return l.src.Close() }

// stringOf makes a string of a line without copying. It is valid as long as the line is.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
