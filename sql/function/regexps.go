package function

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var regexpFunctions = []Function{
	{Name: "regexp_like", Signatures: "text text ?text → boolean", New: regexpKernel},
	{Name: "regexp_count", Signatures: "text text ?integer ?text → integer", Revision: emptyMatches, New: regexpKernel},
	{Name: "regexp_substr", Signatures: "text text → text", Result: Nullable, New: regexpKernel},
	{Name: "regexp_match", Signatures: "text text ?text → text[]", Result: Nullable, New: regexpKernel},
	{Name: "regexp_replace", Signatures: "text text text ?text → text", Expands: true, Revision: emptyMatches, New: regexpKernel},
	{Name: "regexp_split_to_array", Signatures: "text text → text[]", New: regexpKernel},
	{Name: "regexp_extract", Signatures: "text text ?integer → text", Result: Nullable, Check: constantPattern, New: regexpExtract},
}

// Patterns caches the last regular expression, which is usually the same for all rows.
type Patterns struct {
	text, flags string
	re          *regexp.Regexp
	tree        *syntax.Regexp // of re, once it is needed
	matcher     *matcher
}

// Compile compiles a regular expression with PostgreSQL's flags.
func (p *Patterns) Compile(text, flags string) (*regexp.Regexp, error) {
	if p.re != nil && p.text == text && p.flags == flags {
		return p.re, nil
	}
	text = strings.Clone(text)
	modes := "s" // a dot also matches a newline
	for _, f := range flags {
		switch f {
		case 'i':
			modes += "i"
		case 'c', 's':
		case 'n', 'm':
			modes = strings.ReplaceAll(modes, "s", "") + "m"
		default:
			return nil, fmt.Errorf("%q is not a supported regular expression flag: use g, i, c, n or s", string(f))
		}
	}
	if len(text) > maxPattern {
		return nil, fmt.Errorf("the regular expression has %d bytes, and the limit is %d: split it", len(text), maxPattern)
	}
	translated, greedy := translatePattern(text)
	re, err := regexp.Compile("(?" + modes + ")" + translated)
	if err != nil {
		return nil, fmt.Errorf("%.40q %w: %w", text, errRegexp, err)
	}
	if greedy {
		re.Longest()
	}
	p.text = text
	p.flags = strings.Clone(flags)
	p.re = re
	p.tree = nil
	p.matcher = &matcher{re: re, longest: greedy}
	return re, nil
}

// maxPattern is the greatest size of a regular expression, in bytes.
const maxPattern = 1 << 20

// patternToken matches the parts of a regular expression that translatePattern has to recognise.
var patternToken = lazyregexp.New(`(?s)\\Q.*?(?:\\E|$)|\\[pP]\{.*?\}|\\.|\[:\w+:\]|\[\^?\]?|\]|[*+?}]\?`)

// unicodeClasses are the character classes that include all letters in PostgreSQL, but only ASCII in Go.
var unicodeClasses = map[string]string{
	`\w`: `\w\pL\pM\p{Nd}`, "[:alpha:]": `\pL\pM`, "[:alnum:]": `\pL\pM\p{Nd}`, "[:upper:]": `\p{Lu}`, "[:lower:]": `\p{Ll}`,
}

// translatePattern widens the character classes of a regular expression. It also reports whether all quantifiers are
// greedy, in which case PostgreSQL prefers the longest match.
func translatePattern(text string) (_ string, greedy bool) {
	greedy, inBrackets := true, false
	text = patternToken.ReplaceAllStringFunc(text, func(token string) string {
		switch {
		case inBrackets:
			inBrackets = token[0] == '\\' || strings.HasSuffix(token, ":]") || !strings.HasSuffix(token, "]")
			return cmp.Or(unicodeClasses[token], token)
		case token == `\w`:
			return "[" + unicodeClasses[token] + "]"
		case token == `\W`:
			return "[^" + unicodeClasses[`\w`] + "]"
		case token[0] == '[':
			inBrackets = !strings.HasSuffix(token, ":]")
		case token[0] != '\\' && strings.HasSuffix(token, "?"):
			greedy = false
		}
		return token
	})
	return text, greedy
}

// flagsAt returns the flags in an optional argument.
func flagsAt(a []*table.Vector, at, i int) string {
	if at < len(a) {
		return a[at].Texts[i]
	}
	return ""
}

// regexpKernel returns the kernel of a function that takes a regular expression.
func regexpKernel(e *Call) (Kernel, error) {
	var p Patterns
	if c := e.Args[1]; c.Value != nil && !c.Null() { // report an invalid pattern before the query runs
		if _, err := p.Compile(c.Value.Texts[0], ""); err != nil {
			return nil, parse.Errorf(c.At(), "", "%v", err).WithState(SQLState(err))
		}
	}
	switch e.Name {
	case "regexp_like":
		return func(a []*table.Vector, to *table.Vector, i int) error {
			_, err := p.Compile(a[1].Texts[i], flagsAt(a, 2, i))
			if err == nil {
				to.Bools[i] = p.matcher.matches(a[0].Texts[i])
			}
			return err
		}, nil
	case "regexp_count":
		return func(a []*table.Vector, to *table.Vector, i int) error {
			s := a[0].Texts[i]
			if len(a) > 2 {
				if a[2].Integers[i] < 1 {
					return fmt.Errorf("the start position of regexp_count must be at least 1, not %d", a[2].Integers[i])
				}
				s = runeSlice(s, a[2].Integers[i]-1, int64(len(s)))
			}
			_, err := p.Compile(a[1].Texts[i], flagsAt(a, 3, i))
			if err == nil {
				to.Integers[i] = int64(len(p.withEmptyMatches(s, p.matcher.all(s, -1), e.Revised)))
			}
			return err
		}, nil
	case "regexp_substr", "substring from":
		return func(a []*table.Vector, to *table.Vector, i int) error {
			if _, err := p.Compile(a[1].Texts[i], ""); err != nil {
				return err
			}
			m := p.matcher.first(a[0].Texts[i])
			if len(m) > 2 && e.Name != "regexp_substr" { // substring returns the first group, if there is one.
				m = m[2:]
			}
			if m != nil && m[0] >= 0 {
				to.Texts[i] = a[0].Texts[i][m[0]:m[1]]
			} else {
				to.SetNull(i, len(to.Texts))
			}
			return nil
		}, nil
	case "regexp_match":
		return func(a []*table.Vector, to *table.Vector, i int) error {
			re, err := p.Compile(a[1].Texts[i], flagsAt(a, 2, i))
			if err != nil {
				return err
			}
			if m := p.matcher.first(a[0].Texts[i]); m != nil {
				to.Texts[i] = groupsOf(re, a[0].Texts[i], m)
			} else {
				to.SetNull(i, len(to.Texts))
			}
			return nil
		}, nil
	case "regexp_split_to_array":
		var b arrayBuffer
		return func(a []*table.Vector, to *table.Vector, i int) error {
			_, err := p.Compile(a[1].Texts[i], "")
			if err == nil {
				b.elements = p.Split(b.elements, a[0].Texts[i])
				to.Texts[i] = b.write(e, b.elements)
			}
			return err
		}, nil
	}
	return regexpReplace(e, &p), nil
}

func regexpReplace(e *Call, p *Patterns) Kernel {
	var b bytes.Buffer
	return func(a []*table.Vector, to *table.Vector, i int) error {
		flags := flagsAt(a, 3, i)
		most := 1
		if strings.Contains(flags, "g") {
			most = -1
			flags = strings.ReplaceAll(strings.Trim(flags, "g"), "g", "")
		}
		if _, err := p.Compile(a[1].Texts[i], flags); err != nil {
			return err
		}
		s := a[0].Texts[i]
		by := a[2].Texts[i]
		from := 0
		b.Reset()
		for _, m := range p.withEmptyMatches(s, p.matcher.all(s, most), e.Revised && most < 0) {
			b.WriteString(s[from:m[0]])
			from = m[1]
			if b.Len() > MaxString {
				return errTooLong
			}
			expand(&b, by, s, m)
		}
		b.WriteString(s[from:])
		to.Texts[i] = e.Strings.Clone(vector.String(b.Bytes()))
		if b.Cap() > maxScratch {
			b = bytes.Buffer{}
		}
		return nil
	}
}

// expand writes the replacement for a match, in which \1 stands for the first group and \& for the whole match.
func expand(b *bytes.Buffer, by, s string, m []int) {
	for len(by) > 0 {
		before, after, found := strings.Cut(by, `\`)
		b.WriteString(before)
		if !found || after == "" {
			return
		}
		group := -1
		switch c := after[0]; {
		case c == '&':
			group = 0
		case c >= '1' && c <= '9':
			group = int(c - '0')
		case c == '\\':
			b.WriteByte('\\')
		default:
			b.WriteString(after[:1])
		}
		by = after[1:]
		if group >= 0 && 2*group < len(m) && m[2*group] >= 0 {
			b.WriteString(s[m[2*group]:m[2*group+1]])
		}
	}
}

// Split splits s at the matches of the last pattern. An empty match splits between characters. It overwrites memory.
func (p *Patterns) Split(memory []table.Element, s string) []table.Element {
	parts := arraytext.Reuse(memory)
	from := 0
	for _, m := range p.matcher.all(s, -1) {
		if m[1] == 0 || m[0] == len(s) && m[0] == m[1] {
			continue
		}
		parts = append(parts, table.Element{Text: s[from:m[0]]})
		from = m[1]
	}
	return append(parts, table.Element{Text: s[from:]})
}

// Matches returns an array of groups for each of the first matches of the last pattern, or for all if most is -1. It
// overwrites memory.
func (p *Patterns) Matches(memory []table.Element, s string, most int) []table.Element {
	all := arraytext.Reuse(memory)
	for _, m := range p.matcher.all(s, most) {
		all = append(all, table.Element{Text: groupsOf(p.re, s, m)})
	}
	return all
}

// similar implements SIMILAR TO, by translating its pattern into a regular expression.
func similar(e *Call) (Kernel, error) {
	if len(e.Args) > 2 && e.Args[2].Null() {
		return func([]*table.Vector, *table.Vector, int) error { return nil }, nil // every result is NULL
	}
	escape, err := escapeOf(e, "SIMILAR TO")
	if err != nil {
		return nil, err
	}
	var p Patterns
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if p.re != nil && e.Args[1].Value != nil {
			to.Bools[i] = p.matcher.matches(a[0].Texts[i])
			return nil
		}
		var b strings.Builder
		b.WriteString("^(?:")
		taken, within := false, false
		for _, r := range a[1].Texts[i] {
			switch {
			case taken && r == '"' && !within: // a capture marker, which matters only to substring
				taken = false
			case taken:
				b.WriteString(regexp.QuoteMeta(string(r)))
				taken = false
			case r == escape:
				taken = true
			case within:
				b.WriteRune(r)
				within = r != ']'
			case r == '[':
				b.WriteRune(r)
				within = true
			case r == '%':
				b.WriteString(".*")
			case r == '_':
				b.WriteByte('.')
			case strings.ContainsRune(`.^$\`, r):
				b.WriteString(regexp.QuoteMeta(string(r)))
			default:
				b.WriteRune(r)
			}
		}
		_, err := p.Compile(b.String()+")$", "")
		if err == nil {
			to.Bools[i] = p.matcher.matches(a[0].Texts[i])
		}
		return err
	}, nil
}

func groupsOf(re *regexp.Regexp, s string, m []int) string {
	from := 1
	if re.NumSubexp() == 0 {
		from = 0
	}
	var all []table.Element
	for g := from; g <= re.NumSubexp(); g++ {
		if m[2*g] < 0 {
			all = append(all, table.Element{Null: true})
			continue
		}
		all = append(all, table.Element{Text: s[m[2*g]:m[2*g+1]]})
	}
	return table.ArrayText(all)
}
