package ddl

import (
	"slices"
	"strings"
)

// Mode is the sql_mode of the session that ran a statement, as the bit set that the binlog records.
type Mode uint64

// The bits of a Mode that affect the meaning of a statement. They are the same in MySQL and MariaDB.
const (
	RealAsFloat        Mode = 1 << 0
	ANSIQuotes         Mode = 1 << 2
	NoBackslashEscapes Mode = 1 << 20
	// Strict is STRICT_TRANS_TABLES and STRICT_ALL_TABLES, which are equivalent for a transactional table.
	Strict Mode = 1<<21 | 1<<22
)

type tokenKind uint8

const (
	word       tokenKind = iota + 1 // a keyword, a number or an unquoted identifier
	identifier                      // a quoted identifier
	literal                         // a string
	symbol
)

type token struct {
	kind tokenKind
	text string // without quotes and escapes
}

// is reports whether the token is one of the keywords or symbols.
func (t token) is(keywords ...string) bool {
	return (t.kind == word || t.kind == symbol) && slices.ContainsFunc(keywords, func(k string) bool { return strings.EqualFold(t.text, k) })
}

func (t token) isName() bool { return t.kind == word || t.kind == identifier }

// maxTokens bounds the memory for one statement.
const maxTokens = 1 << 19

// tokenize splits a statement into tokens, and reports whether all of them fit. It skips comments, but not executable
// comments: the server disables those that it did not execute before it logs a statement.
func tokenize(sql string, mode Mode, mariadb bool) (all tokens, complete bool) {
	executable := false
	for sql != "" {
		if len(all) == maxTokens {
			return all, false
		}
		n := 1
		switch b := sql[0]; {
		case strings.HasPrefix(sql, "/*!"), mariadb && strings.HasPrefix(sql, "/*M!"):
			executable = true
			n = strings.IndexByte(sql, '!') + 1
			if digits := len(sql[n:]) - len(strings.TrimLeft(sql[n:], "0123456789")); digits >= 5 { // a server version
				n += min(digits, 6)
			}
		case strings.HasPrefix(sql, "/*"):
			n = 2 + lengthThrough(sql[2:], "*/")
		case executable && strings.HasPrefix(sql, "*/"):
			executable = false
			n = 2
		case b == '#', strings.HasPrefix(sql, "--") && (len(sql) == 2 || sql[2] <= ' '):
			n = lengthThrough(sql, "\n")
		case b == '`' || b == '"' || b == '\'':
			t := token{kind: literal}
			if b == '`' || b == '"' && mode&ANSIQuotes != 0 {
				t.kind = identifier
			}
			t.text, n = unquote(sql, t.kind == literal && mode&NoBackslashEscapes == 0)
			all = append(all, t)
		case inWord(b):
			for n < len(sql) && inWord(sql[n]) {
				n++
			}
			all = append(all, token{word, sql[:n]})
		case b > ' ' && b != ';':
			all = append(all, token{symbol, sql[:1]})
		}
		sql = sql[n:]
	}
	return all, true
}

func lengthThrough(text, end string) int {
	if i := strings.Index(text, end); i >= 0 {
		return i + len(end)
	}
	return len(text)
}

func inWord(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' || b == '_' || b == '$' || b >= 0x80
}

var escapes = map[byte]string{'0': "\x00", 'b': "\b", 'n': "\n", 'r': "\r", 't': "\t", 'Z': "\x1a", '%': `\%`, '_': `\_`}

// unquote returns the content of the quoted token at the start of sql, and the token's length.
func unquote(sql string, backslashes bool) (content string, n int) {
	var text strings.Builder
	for n = 1; n < len(sql); n++ {
		if sql[n] == sql[0] {
			n++
			if n == len(sql) || sql[n] != sql[0] { // A doubled quote is an escaped quote.
				break
			}
		} else if backslashes && sql[n] == '\\' && n+1 < len(sql) {
			n++
			if escaped, ok := escapes[sql[n]]; ok {
				text.WriteString(escaped)
				continue
			}
		}
		text.WriteByte(sql[n])
	}
	return text.String(), n
}

// tokens is the unparsed rest of a statement or clause. Methods with a pointer receiver consume from its start.
type tokens []token

func (p tokens) peek() token {
	if len(p) == 0 {
		return token{}
	}
	return p[0]
}

func (p *tokens) next() token {
	t := p.peek()
	*p = (*p)[min(1, len(*p)):]
	return t
}

// accept consumes a sequence of keywords, if it comes next.
func (p *tokens) accept(sequence ...string) bool {
	if len(*p) < len(sequence) {
		return false
	}
	for i, keyword := range sequence {
		if !(*p)[i].is(keyword) {
			return false
		}
	}
	*p = (*p)[len(sequence):]
	return true
}

// acceptAny consumes one of the keywords, if it comes next.
func (p *tokens) acceptAny(keywords ...string) bool {
	found := p.peek().is(keywords...)
	if found {
		p.next()
	}
	return found
}

// acceptCondition consumes IF EXISTS or IF NOT EXISTS.
func (p *tokens) acceptCondition() bool {
	return p.accept("IF", "EXISTS") || p.accept("IF", "NOT", "EXISTS")
}

// lower consumes a name that is not case-sensitive, such as that of a column, an index or a character set.
func (p *tokens) lower() string { return strings.ToLower(p.next().text) }

// table consumes a table name, and the lock timeout that may follow it in MariaDB.
func (p *tokens) table(database string) Name {
	p.accept(".")
	n := Name{database, p.next().text}
	if p.accept(".") {
		n = Name{n.Table, p.next().text}
	}
	if p.accept("WAIT") {
		p.next()
	}
	p.accept("NOWAIT")
	return n
}

// group consumes a parenthesised group, if it comes next, and returns its content.
func (p *tokens) group() tokens {
	if !p.accept("(") {
		return nil
	}
	content := p.until(")")
	p.accept(")")
	return content
}

// index returns where a sequence of keywords first occurs outside parentheses, or else the number of tokens.
func (p tokens) index(sequence ...string) int {
	depth := 0
	for i, t := range p {
		if rest := p[i:]; depth == 0 && rest.accept(sequence...) {
			return i
		}
		if t.is("(") {
			depth++
		} else if t.is(")") {
			depth--
		}
	}
	return len(p)
}

func (p tokens) has(sequence ...string) bool { return p.index(sequence...) < len(p) }

// until consumes and returns the tokens before a sequence of keywords that is outside parentheses.
func (p *tokens) until(sequence ...string) tokens {
	i := p.index(sequence...)
	before := (*p)[:i]
	*p = (*p)[i:]
	return before
}

// list splits the tokens at the commas outside parentheses.
func (p tokens) list() (items []tokens) {
	for len(p) > 0 {
		items = append(items, p.until(","))
		p.accept(",")
	}
	return items
}

// names returns everything among the tokens that could be a table name.
func (p tokens) names(database string) (all []Name) {
	for i, t := range p {
		switch {
		case !t.isName():
		case i >= 2 && p[i-1].is(".") && p[i-2].isName():
			all = append(all, Name{p[i-2].text, t.text})
		default:
			all = append(all, Name{database, t.text})
		}
	}
	return all
}

// canonical returns a text that is the same for tokens that differ only in case, quoting and spacing.
func (p tokens) canonical() string {
	texts := make([]string, len(p))
	for i, t := range p {
		texts[i] = strings.ToLower(t.text)
		if t.kind == literal {
			texts[i] = "'" + strings.ReplaceAll(t.text, "'", "''") + "'"
		}
	}
	return strings.Join(texts, " ")
}
