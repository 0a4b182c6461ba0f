package parse

import (
	"encoding/json"
	"slices"
)

// Copy is COPY (query) TO 'path' (options).
type Copy struct {
	Place
	Query *Query
	// Options begin with the path.
	Options []Option
}

// Summarize is SUMMARIZE query.
type Summarize struct {
	Place
	Query *Query
}

// fileReaders maps the table functions that read files to their formats.
var fileReaders = map[string]string{
	"read_csv": "csv", "read_csv_auto": "csv", "read_json": "json", "read_json_auto": "json", "read_ndjson": "json",
	"read_parquet": "parquet", "read_orc": "orc", "read_avro": "avro", "read_xlsx": "xlsx",
}

// filePath parses the path of a table.
func (p *parser) filePath() *Table {
	t := &Table{Place: p.tok.Place, Path: p.tok.value}
	if p.tok.kind != text {
		p.unexpected("one path or pattern in single quotes")
	} else if t.Path == "" {
		p.failAt(p.tok, "write the path of a file, or a pattern such as 'clicks/*.jsonl'", "is an empty path")
	}
	p.paths = append(p.paths, t.Path)
	p.advance()
	return t
}

// startsFiles reports whether a path or a call such as read_csv(…) follows.
func (p *parser) startsFiles() bool {
	return p.tok.kind == text || p.tok.isName() && fileReaders[p.tok.value] != "" && p.ahead.is("(")
}

// files parses a path, or a call such as read_csv('path', header = false).
func (p *parser) files() *Table {
	if p.tok.kind == text {
		return p.filePath()
	}
	format := Option{Place: p.tok.Place, Key: "format", Value: fileReaders[p.tok.value]}
	p.advance()
	p.advance()
	t := p.filePath()
	for t.Options = []Option{format}; p.take(","); {
		o := Option{Place: p.position(), Key: p.label("the name of an option")}
		if !p.take("=>") {
			p.expect("=")
		}
		o.Value = p.optionValue()
		t.Options = p.addOption(t.Options, o)
	}
	p.expect(")")
	return t
}

func (p *parser) addOption(all []Option, o Option) []Option {
	if slices.ContainsFunc(all, func(other Option) bool { return other.Key == o.Key }) {
		p.fail(Errorf(o.Place, o.Key, "is already set").Instead("remove it"))
	}
	return append(all, o)
}

// optionValue parses a constant or a word, or a list of them in brackets or parentheses, which becomes a JSON array.
func (p *parser) optionValue() string {
	one := func() string {
		sign := iff(p.ahead.kind == number && p.take("-"), "-")
		value := p.tok.value
		if k := p.tok.kind; k != text && k != number && k != word && k != quoted {
			p.unexpected("a string in single quotes, a number, true or false")
		}
		p.advance()
		return sign + value
	}
	for _, brackets := range []string{"[]", "()"} {
		if p.take(brackets[:1]) {
			array, _ := json.Marshal(list(p, one)) // Strings cannot fail.
			p.expect(brackets[1:])
			return string(array)
		}
	}
	return one()
}

// copyTo parses what follows COPY.
func (p *parser) copyTo(at Place) *Copy {
	c := &Copy{Place: at}
	if p.take("(") {
		c.Query = p.query()
		p.expect(")")
	} else {
		c.Query = p.queryOrTable()
	}
	return p.copyTarget(c)
}

// copyTarget parses the TO clause of COPY.
func (p *parser) copyTarget(c *Copy) *Copy {
	if p.tok.is("from") {
		p.failUnsupported(p.tok, "write INSERT INTO name SELECT * FROM 'path'", "is not supported in COPY")
	}
	p.expect("to")
	if p.tok.kind != text {
		p.unexpected("a path in single quotes")
	}
	c.Options = []Option{{Place: p.tok.Place, Key: "path", Value: p.tok.value}}
	p.advance()
	if !p.take("with") && !p.tok.is("(") {
		return c
	}
	p.expect("(")
	list(p, func() bool {
		o := Option{Place: p.position(), Key: p.label("the name of an option"), Value: "true"}
		if p.take("=") || !p.tok.is(",") && !p.tok.is(")") {
			o.Value = p.optionValue()
		}
		c.Options = p.addOption(c.Options, o)
		return true
	})
	p.expect(")")
	return c
}

func (p *parser) startsQuery() bool {
	return p.oneOf("select", "with", "values", "table") || p.tok.is("(") || p.startsPivot()
}

// namedTable parses the name of a table, or its files.
func (p *parser) namedTable() *Table {
	if p.startsFiles() {
		return p.files()
	}
	return p.reference("the name of a table, or a file path in single quotes")
}

// queryOrTable parses a query, or a table as the query of all its rows.
func (p *parser) queryOrTable() *Query {
	if p.startsQuery() {
		return p.query()
	}
	return SelectAll(p.namedTable())
}

// SelectAll returns SELECT * FROM from.
func SelectAll(from From) *Query {
	at := from.At()
	return &Query{Place: at, Body: &Select{Place: at, Items: []Item{{Expr: &Star{Place: at}}}, From: []From{from}}}
}

func (c *Copy) print(p *printer) {
	p.write("copy (", c.Query, ") to ", literal(c.Options[0].Value))
	if len(c.Options) > 1 {
		p.write(" (")
		p.options(c.Options[1:])
		p.write(")")
	}
}

func (p *printer) options(all []Option) {
	each(p, all, func(o Option) { p.write(quote(o.Key), " = ", literal(o.Value)) })
}

func (s *Summarize) print(p *printer) { p.write("summarize ", s.Query) }
