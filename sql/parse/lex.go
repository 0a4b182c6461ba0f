package parse

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// kind is the class of a token.
type kind uint8

const (
	end       kind = iota
	word           // a name or a keyword, in lower case
	quoted         // a name in quotes
	text           // a string; the token's value has no quotes
	number         // without a sign
	sign           // an operator or punctuation
	parameter      // $1; the token's value is the number
)

type token struct {
	Place
	kind    kind
	value   string
	raw     string        // as written
	offset  int           // in bytes
	hints   []hintComment // the STATE_TTL hints before it
	options *hintComment  // the OPTIONS hint before it
}

func (t *token) is(v string) bool { return (t.kind == word || t.kind == sign) && t.value == v }

// lexer splits text into tokens by PostgreSQL's rules.
type lexer struct {
	text string
	at   int
	line int
	// column is the number of characters on the line before the offset counted.
	column, counted int
	hints           []hintComment // since the previous token
	options         *hintComment
}

// position returns the position of a byte offset. Offsets must not decrease from one call to the next.
func (l *lexer) position(at int) Place {
	if at > l.counted {
		l.column += utf8.RuneCountInString(l.text[l.counted:at])
		l.counted = at
	}
	return Place{l.line, l.column + 1}
}

// newlines counts the line breaks in text[from:l.at].
func (l *lexer) newlines(from int) {
	for i := from; i < l.at; i++ {
		if l.text[i] == '\n' {
			l.line++
			l.column, l.counted = 0, i+1
		}
	}
}

// skip skips white space and comments.
func (l *lexer) skip() *Error {
	for l.at < len(l.text) {
		start := l.at
		switch c := l.text[l.at]; {
		case c == ' ' || c >= '\t' && c <= '\r':
			l.at++
			l.newlines(start)
		case strings.HasPrefix(l.text[l.at:], "--"):
			if i := strings.IndexByte(l.text[l.at:], '\n'); i >= 0 {
				l.at += i
			} else {
				l.at = len(l.text)
			}
		case strings.HasPrefix(l.text[l.at:], "/*"):
			at := l.position(start)
			open := 0
			for {
				rest := l.text[l.at:]
				switch {
				case rest == "":
					return Errorf(at, "/*", "begins a comment that is not closed").Instead("close it with */")
				case strings.HasPrefix(rest, "/*"):
					open, l.at = open+1, l.at+2
				case strings.HasPrefix(rest, "*/"):
					open, l.at = open-1, l.at+2
				default:
					l.at++
				}
				if open == 0 {
					break
				}
			}
			l.newlines(start)
			if body, ok := strings.CutPrefix(l.text[start:l.at-2], "/*+"); ok && stateTTL.MatchString(body) {
				l.hints = append(l.hints, hintComment{at, body})
			} else if ok && optionsHint.MatchString(body) {
				l.options = &hintComment{at, body}
			}
		default:
			return nil
		}
	}
	return nil
}

func (l *lexer) next() (token, *Error) {
	if err := l.skip(); err != nil {
		return token{}, err
	}
	start := l.at
	t := token{Place: l.position(start), offset: start, hints: l.hints, options: l.options}
	l.hints = nil
	l.options = nil
	if start == len(l.text) {
		return t, nil
	}
	var err *Error
	switch c := l.text[start]; {
	case c == '\'':
		t.kind = text
		t.value, err = l.string(t.Place, '\'', false)
	case (c|0x20 == 'e' || c|0x20 == 'n') && strings.HasPrefix(l.text[start+1:], "'"): // with escapes, or of national characters
		l.at++
		t.kind = text
		t.value, err = l.string(t.Place, '\'', c|0x20 == 'e')
	case c == '"' || c == '`':
		t.kind = quoted
		if t.value, err = l.string(t.Place, c, false); err == nil && t.value == "" {
			err = Errorf(t.Place, l.text[start:l.at], "is an empty identifier")
		}
	case c == '$' && l.dollar() != "":
		t.kind = text
		mark := l.dollar()
		i := strings.Index(l.text[start+len(mark):], mark)
		if i < 0 {
			return t, Errorf(t.Place, mark, "begins a string that is not closed").Instead("close it with %s", mark)
		}
		t.value = l.text[start+len(mark) : start+len(mark)+i]
		l.at += i + 2*len(mark)
	case c == '$' && start+1 < len(l.text) && digit(l.text[start+1]):
		for l.at++; l.at < len(l.text) && digit(l.text[l.at]); {
			l.at++
		}
		t.kind = parameter
		t.value = l.text[start+1 : l.at]
	case letter(c):
		for l.at < len(l.text) && (letter(l.text[l.at]) || digit(l.text[l.at]) || l.text[l.at] == '$') {
			l.at++
		}
		t.kind = word
		t.value = lower(l.text[start:l.at])
	case digit(c) || c == '.' && start+1 < len(l.text) && digit(l.text[start+1]):
		t.kind = number
		t.value, err = l.number()
	default:
		t.kind = sign
		if t.value = l.operator(); t.value == "" {
			_, n := utf8.DecodeRuneInString(l.text[start:])
			return t, Errorf(t.Place, l.text[start:start+n], "is not valid in SQL")
		}
	}
	t.raw = l.text[start:l.at]
	l.newlines(start)
	return t, err
}

func letter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' || c >= 0x80 }
func digit(c byte) bool  { return c >= '0' && c <= '9' }

// lower converts ASCII letters to lower case.
func lower(s string) string {
	for i := range len(s) {
		if s[i] >= 'A' && s[i] <= 'Z' {
			b := []byte(s)
			for ; i < len(b); i++ {
				if b[i] >= 'A' && b[i] <= 'Z' {
					b[i] += 'a' - 'A'
				}
			}
			return string(b)
		}
	}
	return s
}

// dollar returns the tag of a dollar-quoted string, or "".
func (l *lexer) dollar() string {
	for i := l.at + 1; i < len(l.text); i++ {
		switch c := l.text[i]; {
		case c == '$':
			return l.text[l.at : i+1]
		case !letter(c) && !(digit(c) && i > l.at+1):
			return ""
		}
	}
	return ""
}

// string reads up to the closing quote. Two quotes in a row stand for one.
func (l *lexer) string(at Place, quote byte, escapes bool) (string, *Error) {
	var b strings.Builder
	for i := l.at + 1; i < len(l.text); i++ {
		c := l.text[i]
		switch {
		case c == quote && i+1 < len(l.text) && l.text[i+1] == quote:
			i++
		case c == quote:
			l.at = i + 1
			if b.Len() > 0 && !utf8.ValidString(b.String()) {
				return "", Errorf(at, "", "the string is not valid UTF-8")
			}
			return b.String(), nil
		case c == '\\' && escapes && i+1 < len(l.text):
			i++
			if j := strings.IndexByte("bfnrt", l.text[i]); j >= 0 {
				b.WriteByte("\b\f\n\r\t"[j])
				continue
			}
			if value, length := numericEscape(l.text[i-1:]); length > 0 && value != "\x00" {
				b.WriteString(value)
				i += length - 2
				continue
			} else if length > 0 || l.text[i] == 'u' || strings.HasPrefix(l.text[i:], "U0") {
				return "", Errorf(at, l.text[i-1:i+1], "begins an invalid escape").Instead(`write \uXXXX with a code point other than 0`)
			}
			c = l.text[i]
		}
		b.WriteByte(c)
	}
	what := "a string"
	if quote != '\'' {
		what = "a name"
	}
	return "", Errorf(at, string(quote), "begins %s that is not closed", what).Instead("close it with %c", quote)
}

var escapePattern = lazyregexp.New(`^\\(?:[0-7]{1,3}|x[[:xdigit:]]{1,2}|U[[:xdigit:]]{8}|` +
	`u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|u[[:xdigit:]]{4})`)

// numericEscape decodes the byte or the code point that is escaped at the start of s. length is 0 if there is no valid one.
func numericEscape(s string) (value string, length int) {
	escape := escapePattern.FindString(s)
	number := func(digits string, base int) rune {
		n, _ := strconv.ParseUint(digits, base, 32) // The pattern has checked the digits.
		return rune(n)
	}
	switch {
	case escape == "":
		return "", 0
	case digit(escape[1]):
		return string([]byte{byte(number(escape[1:], 8))}), len(escape)
	case escape[1] == 'x':
		return string([]byte{byte(number(escape[2:], 16))}), len(escape)
	}
	first, second, pair := strings.Cut(escape[2:], `\u`)
	r := number(first, 16)
	if pair {
		r = utf16.DecodeRune(r, number(second, 16))
	}
	if !utf8.ValidRune(r) {
		return "", 0
	}
	return string(r), len(escape)
}

// number reads an unsigned number, whose digits may be separated by underscores.
func (l *lexer) number() (string, *Error) {
	start := l.at
	digits := func() {
		for l.at < len(l.text) &&
			(digit(l.text[l.at]) || l.text[l.at] == '_' && l.at+1 < len(l.text) && digit(l.text[l.at+1]) && digit(l.text[l.at-1])) {
			l.at++
		}
	}
	digits()
	if strings.HasPrefix(l.text[l.at:], ".") && !strings.HasPrefix(l.text[l.at:], "..") {
		l.at++
		digits()
	}
	if l.at < len(l.text) && l.text[l.at]|0x20 == 'e' {
		i := l.at + 1
		if i < len(l.text) && (l.text[i] == '+' || l.text[i] == '-') {
			i++
		}
		if i < len(l.text) && digit(l.text[i]) {
			l.at = i
			digits()
		}
	}
	if l.at < len(l.text) && letter(l.text[l.at]) {
		at, from := l.position(start), start
		for l.at < len(l.text) && (letter(l.text[l.at]) || digit(l.text[l.at])) {
			l.at++
		}
		return "", Errorf(at, l.text[from:l.at], "is neither a number nor a name").
			Instead("a name that begins with a digit needs double quotes")
	}
	return lower(strings.ReplaceAll(l.text[start:l.at], "_", "")), nil
}

// operators are the operators, longest first.
var operators = []string{
	"||/", "|/", "->>", "!~*", "#>>", "#>", "@>", "<@", "<<", ">>", "<=", ">=", "<>", "!=", "||", "::", "->", "=>", "==", "&&",
	"~*", "!~", "(", ")", "[", "]", ",", ";", ".", ":", "+", "-", "*", "/", "%", "^", "<", ">", "=", "~", "!", "?", "&", "|",
	"#", "@", "{", "}",
}

func (l *lexer) operator() string {
	for _, s := range operators {
		if strings.HasPrefix(l.text[l.at:], s) {
			l.at += len(s)
			return s
		}
	}
	return ""
}
