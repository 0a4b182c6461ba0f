package file

import (
	"strings"

	"github.com/weirflow/weir/operator"
)

// Text reads lines: each line of the files at path is one record, without its line ending. A line ends with "\n" or
// "\r\n", or with "\r" if the file has no other line endings. Empty lines are records. The bytes need not be UTF-8,
// unless [Encoding] is set. A file with a UTF-16 or UTF-32 byte order mark is decoded accordingly. The byte order mark
// is removed.
//
// The strings from one block of 256 KB share its memory. To retain a few of them for a long time, for example in your
// own map, copy them with strings.Clone.
func Text(path string, opts ...TextOption) operator.Source[string] {
	var set settings
	for _, o := range opts {
		o.text(&set)
	}
	s := newSource[string]("text", path, set)
	s.plan = planBytes
	s.open = openText
	return s
}

type textCursor struct {
	*lines
	checked bool // an encoding was named: lines are texts
}

func openText(in *input, d splitData, env *environment) (cursor[string], error) {
	l, err := openLines(in, d, env)
	if err != nil {
		return nil, err
	}
	return textCursor{l, env.set.encoding != ""}, nil
}

func (c textCursor) read(into *operator.Records[string], max int) (bool, error) {
	values := into.Values
	for len(values) < max {
		n := len(values)
		if values = c.run(values, max); len(values) > n {
			continue
		}
		line, more, done, err := c.next()
		if err != nil || !more {
			into.Values = values
			return done, err
		}
		if c.checked {
			if reason := c.misread(line); reason != "" {
				if err := c.env.bad(c.where(), line, reason); err != nil {
					into.Values = values
					return false, err
				}
				continue
			}
		}
		values = append(values, stringOf(line))
	}
	into.Values = values
	return false, nil
}

// run appends the lines that lie in the block, as far as there is nothing to say
// about them: it is what next does, for many lines at once. The file's first line
// is left to next, and so is one that is too long or not complete.
func (c textCursor) run(values []string, max int) []string {
	l := c.lines
	if l.tooLong || l.offset() == 0 || c.checked || l.charset.decoder != nil {
		return values
	}
	block := stringOf(l.block[:l.full])
	at := l.at
	begin := l.prev
	stop := min(l.end-l.base, int64(len(block))) // a line that begins there is not ours
	lines := 0
	for int64(at) < stop && len(values) < max {
		n := strings.IndexByte(block[at:], l.newline[0])
		if n < 0 || n > l.env.set.maxRecord {
			break
		}
		begin = at
		at += n + 1
		if n > 0 && block[begin+n-1] == '\r' {
			n--
		}
		values = append(values, block[begin:begin+n])
		lines++
	}
	if lines > 0 {
		l.first = l.base + int64(begin)
		l.prev = begin
		l.at, l.seen = at, at
		l.line += int64(lines)
	}
	return values
}
