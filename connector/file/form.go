package file

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// form is how a file's bytes are lines and characters. It is found out from the file's beginning each time that a part of it
// is opened, and so is the same for all parts, and after a restart.
type form struct {
	charset *charset
	newline []byte // what ends a line
	mark    int    // how long the byte order mark is
	begins  []byte // of JSON: the file's first bytes in UTF-8, without the mark
}

// beginning reads the first bytes of a file, wherever reading stands.
func beginning(in *input, size int) ([]byte, error) {
	if !in.follows {
		size = int(min(int64(size), in.size))
	}
	head := make([]byte, size)
	n, err := in.inFile.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, external(true, fmt.Errorf("reading the beginning of %s: %w", in.path, err))
	}
	return head[:n], nil
}

// longHead is how far it is looked for the end of the first line.
const longHead = 64 << 10

// learn finds out the form. head is the file's beginning, as it is stored.
func (l *lines) learn(head []byte) error {
	more := func() (_ []byte, err error) { return beginning(l.in, longHead) }
	if l.kind != plain {
		ahead := &again{ReadCloser: l.src}
		l.src = ahead
		more = func() ([]byte, error) { return ahead.peek(longHead) }
		var err error
		if head, err = ahead.peek(headSize); err != nil {
			return err
		}
	}
	if what, advice := l.env.set.formatOf(head); what != "" {
		return refused(l.d.Path, "is %s: %s", what, advice)
	}
	if _, l.mark = byMark(head); l.mark == 0 && l.env.set.encoding == "" {
		if name := wide(head); name != "" {
			return refused(l.d.Path, "is in UTF-16 without a byte order mark: read it with the option %s", encodingOption(l.env.set.sql, name))
		}
	}
	var err error
	if l.charset, err = charsetIn(head, l.env.set.encoding); err != nil {
		return err
	}
	l.newline = l.charset.newline
	text := l.readable(head[l.mark:])
	if l.env.json {
		l.begins = text
	}
	if l.in.follows {
		return nil // its first line may not be complete
	}
	cr, sure := macLines(text, l.env.quotes)
	if !sure && len(head) == headSize {
		if head, err = more(); err != nil {
			return err
		}
		cr, _ = macLines(l.readable(head), l.env.quotes)
	}
	if cr {
		l.newline = l.charset.cr
	}
	return nil
}

// macLines reports whether lines end in "\r" alone, as old Macs and Excel's "CSV (Macintosh)" write them: there is no "\n".
// With quotes it is only looked at what stands outside of them, since within them such files have "\n". It is sure once it has seen a line of another form.
func macLines(text []byte, quotes bool) (cr, sure bool) {
	quoted := false
	for i, c := range text {
		switch {
		case c == '"' && quotes:
			quoted = !quoted
		case quoted:
		case c == '\n':
			return false, true
		case c == '\r' && i+1 < len(text) && text[i+1] != '\n':
			cr = true
		}
	}
	return cr, false
}

// again reads what was looked at before once more.
type again struct {
	io.ReadCloser
	head []byte
}

// peek looks at the first bytes. What is wrong with a file shows when it is read.
func (a *again) peek(size int) ([]byte, error) {
	from := len(a.head)
	a.head = append(a.head, make([]byte, size-from)...)
	n, err := io.ReadFull(a.ReadCloser, a.head[from:])
	a.head = a.head[:from+n]
	if errors.Is(err, errCorrupt) || errors.Is(err, errCutOff) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return a.head, err
}

func (a *again) Read(p []byte) (int, error) {
	if len(a.head) > 0 {
		n := copy(p, a.head)
		a.head = a.head[n:]
		return n, nil
	}
	return a.ReadCloser.Read(p)
}

// find finds the end of a line in the block from byte from on, where a character begins; -1 if it is not there.
func (l *lines) find(from int) int {
	end := l.newline
	if len(end) == 1 {
		if i := bytes.IndexByte(l.block[from:l.full], end[0]); i >= 0 {
			return from + i
		}
		return -1
	}
	for {
		i := bytes.Index(l.block[from:l.full], end)
		if i < 0 {
			return -1
		}
		if i%len(end) == 0 {
			return from + i
		}
		from += i - i%len(end) + len(end) // these are parts of two characters
	}
}

// complete is the end of the last character in the block that is complete.
func (l *lines) complete() int { return l.full - (l.full-l.at)%len(l.newline) }

// decode makes UTF-8 of the last line, or of a record of several lines: only of what has come since it was extended.
func (l *lines) decode(line []byte) []byte {
	if !l.extended {
		l.done = 0
		if l.reuse {
			l.text = l.text[:0]
		} else {
			l.text = l.text[len(l.text):] // what was handed out is never written again
		}
	}
	raw := line[l.done:]
	l.done = len(line)
	if room := 4*len(raw) + 16; cap(l.text)-len(l.text) < room {
		text := make([]byte, len(l.text), max(l.env.set.testing.blockSize, 2*(len(l.text)+room)))
		copy(text, l.text)
		l.text = text
	}
	l.text = l.charset.decode(l.text, raw)
	return l.text[:len(l.text):len(l.text)]
}

// readable is a part of the file as people can read it.
func (l *lines) readable(raw []byte) []byte {
	if l.charset.decoder == nil {
		return raw
	}
	return l.charset.decode(nil, raw[:min(len(raw), longHead)])
}

// misread says what is wrong with the characters of the record that was handed out last; "" if nothing is.
func (l *lines) misread(record []byte) string {
	if l.at <= l.valid {
		return ""
	}
	return l.look(record)
}

// ready is the block as far as it is sure to be UTF-8, which lines that are not complete are not.
func (l *lines) ready() []byte {
	if l.tooLong || l.offset() == 0 {
		return nil // the file's first line may begin with a mark
	}
	if l.valid <= l.at {
		l.valid = l.at + validTo(l.block[l.at:l.full])
	}
	return l.block[:l.valid]
}

func (l *lines) look(record []byte) string {
	switch {
	case l.charset.decoder == nil:
		// Far ahead at once, so that most records cost one comparison.
		if l.valid = l.prev + validTo(l.block[l.prev:l.full]); l.at > l.valid {
			return notUTF8(record, l.block[l.prev:l.full], l.env.set.sql)
		}
	case !l.charset.unicode && bytes.Contains(record, []byte("\uFFFD")):
		return fmt.Sprintf("it has bytes that are invalid in the encoding %s, which was detected or specified for the file", l.charset.name)
	}
	return ""
}
