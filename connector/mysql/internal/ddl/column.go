package ddl

import (
	"cmp"
	"strconv"
	"strings"
)

// Column holds the parts of a column definition that determine which values the column can store.
type Column struct {
	// Type is the type with synonyms resolved. All integer types are "int", and all sizes of TEXT are "text". Binary
	// strings are "char", "varchar" or "text" with the character set "binary".
	Type string `json:"type"`
	// Length is the size in bytes of an integer, the size in bytes of the length prefix of a TEXT, the fractional digits
	// of a temporal type, or else the first argument of the type.
	Length        int      `json:"length,omitempty"`
	Scale         int      `json:"scale,omitempty"`
	Unsigned      bool     `json:"unsigned,omitempty"`
	Labels        []string `json:"labels,omitempty"`
	Charset       string   `json:"charset,omitempty"`
	Collation     string   `json:"collation,omitempty"` // "" for the default of Charset
	NotNull       bool     `json:"not_null,omitempty"`
	AutoIncrement bool     `json:"auto_increment,omitempty"`
	// Generated is the expression of a generated column.
	Generated string `json:"generated,omitempty"`
}

const (
	binaryCharset = "binary"
	utf8mb3       = "utf8mb3"
	utf8mb4       = "utf8mb4"
)

// synonyms maps type names to their defaults. A name that is missing is a type of its own.
var synonyms = map[string]Column{
	"bool": {Type: "int", Length: 1}, "boolean": {Type: "int", Length: 1},
	"tinyint": {Type: "int", Length: 1}, "int1": {Type: "int", Length: 1},
	"smallint": {Type: "int", Length: 2}, "int2": {Type: "int", Length: 2},
	"mediumint": {Type: "int", Length: 3}, "middleint": {Type: "int", Length: 3}, "int3": {Type: "int", Length: 3},
	"int": {Type: "int", Length: 4}, "integer": {Type: "int", Length: 4}, "int4": {Type: "int", Length: 4},
	"bigint": {Type: "int", Length: 8}, "int8": {Type: "int", Length: 8},

	"serial": {Type: "int", Length: 8, Unsigned: true, NotNull: true, AutoIncrement: true},

	"decimal": {Type: "decimal", Length: 10}, "dec": {Type: "decimal", Length: 10},
	"numeric": {Type: "decimal", Length: 10}, "fixed": {Type: "decimal", Length: 10},
	"float4": {Type: "float"}, "float8": {Type: "double"}, "real": {Type: "double"}, "bit": {Type: "bit", Length: 1},

	"char": {Type: "char", Length: 1}, "character": {Type: "char", Length: 1},
	"nchar": {Type: "char", Length: 1, Charset: utf8mb3}, "nvarchar": {Type: "varchar", Charset: utf8mb3},
	"binary": {Type: "char", Length: 1, Charset: binaryCharset}, "varbinary": {Type: "varchar", Charset: binaryCharset},
	"tinytext": {Type: "text", Length: 1}, "tinyblob": {Type: "text", Length: 1, Charset: binaryCharset},
	"text": {Type: "text", Length: 2}, "blob": {Type: "text", Length: 2, Charset: binaryCharset},
	"mediumtext": {Type: "text", Length: 3}, "mediumblob": {Type: "text", Length: 3, Charset: binaryCharset},
	"longtext": {Type: "text", Length: 4}, "longblob": {Type: "text", Length: 4, Charset: binaryCharset},
}

func (c *Column) isString() bool {
	return c.Type == "char" || c.Type == "varchar" || c.Type == "text" || c.Type == "enum" || c.Type == "set"
}

// parser holds the settings on which the meaning of a statement depends.
type parser struct {
	Server
	mode     Mode
	database string
}

// column parses a column definition that follows the column's name.
func (s parser) column(p tokens, table *Definition) Column {
	c := s.dataType(&p)
	p = p.until("AFTER")
	p = p.until("REFERENCES")
	collation, null := "", false
	for len(p) > 0 {
		switch {
		case p.acceptAny("UNSIGNED", "ZEROFILL"):
			c.Unsigned = true
		case p.acceptCharset():
			c.Charset = charsetName(p.lower())
		case p.accept("COLLATE"):
			collation = p.lower()
		case p.accept("BINARY"):
			collation = "_bin"
		case p.accept("ASCII"):
			c.Charset = "latin1"
		case p.accept("UNICODE"):
			c.Charset = "ucs2"
		case p.accept("BYTE"):
			c.Charset = binaryCharset
		case p.accept("AUTO_INCREMENT"), p.accept("SERIAL", "DEFAULT", "VALUE"):
			c.AutoIncrement, c.NotNull = true, true
		case p.accept("UNIQUE", "KEY"), p.accept("DEFAULT", "NULL"):
		case p.accept("NOT", "NULL"), p.accept("KEY"): // KEY is [PRIMARY] KEY.
			c.NotNull = true
		case p.accept("NULL"):
			null = true
		case p.accept("AS"):
			c.Generated = cmp.Or(withoutParentheses(p).canonical(), "?")
		case p.peek().is("("):
			p.group()
		default:
			p.next()
		}
	}
	if c.Type == "timestamp" && s.ImplicitNotNull && !null {
		c.NotNull = true
	}
	if c.isString() {
		c.Collation = collation
		if c.Charset == "" && collation == "" {
			c.Collation = table.Collation
		}
		c.Charset = cmp.Or(c.Charset, charsetOfCollation(collation), table.Charset)
	}
	return c
}

// withoutParentheses returns the content of the group at the start of p, without redundant outer parentheses.
func withoutParentheses(p tokens) tokens {
	content := p.group()
	for {
		rest := content
		inner := rest.group()
		if len(inner) == 0 || len(rest) > 0 {
			return content
		}
		content = inner
	}
}

func (s parser) dataType(p *tokens) Column {
	national := p.accept("NATIONAL")
	name := p.lower()
	c, ok := synonyms[name]
	if !ok {
		c.Type = name
	}
	switch {
	case c.Type == "char" && p.acceptAny("VARYING", "VARCHAR"):
		c.Type = "varchar"
	case name == "real" && s.mode&RealAsFloat != 0:
		c.Type = "float"
	case name == "json" && s.MariaDB:
		c = Column{Type: "text", Length: 4, Charset: utf8mb4}
	}
	if national {
		c.Charset = utf8mb3
	}
	p.accept("PRECISION")
	arguments := p.group().list()
	switch {
	case len(arguments) == 0, c.Type == "int", c.Type == "year": // The argument is a display width.
	case c.Type == "enum" || c.Type == "set":
		for _, a := range arguments {
			label := strings.TrimRight(a.peek().text, " ")
			if len(a) != 1 || a[0].kind != literal { // a hexadecimal or concatenated label
				label = "\x00" + a.canonical()
			}
			c.Labels = append(c.Labels, label)
		}
	case c.Type == "text": // The size of TEXT(n) depends on the character set.
		c.Type = name + "(" + arguments[0].canonical() + ")"
	case c.Type == "float" && len(arguments) == 1: // The argument is a number of bits.
		if number(arguments[0]) > 24 {
			c.Type = "double"
		}
	default:
		c.Length = number(arguments[0])
		if len(arguments) > 1 {
			c.Scale = number(arguments[1])
		}
	}
	return c
}

func number(p tokens) int {
	n, _ := strconv.Atoi(p.peek().text) // The server has accepted the statement.
	return n
}

func (p *tokens) acceptCharset() bool {
	return p.accept("CHARACTER", "SET") || p.accept("CHAR", "SET") || p.accept("CHARSET")
}

// unknownCharset stands for a default that a statement takes from the database.
const unknownCharset = "default"

func charsetName(name string) string {
	if name == "utf8" {
		return utf8mb3
	}
	return name
}

// charsetOfCollation returns "" for a collation that does not imply a character set.
func charsetOfCollation(collation string) string {
	prefix, _, _ := strings.Cut(collation, "_")
	if strings.HasPrefix(prefix, "uca") || prefix == "default" {
		return ""
	}
	return charsetName(prefix)
}
