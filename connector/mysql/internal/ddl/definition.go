package ddl

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Definition holds the parts of a table definition that are needed to classify later statements.
type Definition struct {
	Engine    string `json:"engine,omitempty"`
	Charset   string `json:"charset,omitempty"`
	Collation string `json:"collation,omitempty"`
	// Columns holds the captured columns by their lower-case names. A column whose definition is unknown is missing.
	Columns map[string]Column `json:"columns,omitempty"`
	// Unique holds the key parts of each unique index, by its lower-case name.
	Unique map[string][]string `json:"unique,omitempty"`
	// Cascade is the name of a foreign key that deletes or updates rows of the table, if there is one.
	Cascade string `json:"cascade,omitempty"`
	// Empty is true for a shadow table that has received no rows, and that shows no sign of a tool that copies them.
	Empty bool `json:"empty,omitempty"`
	// Hazards holds the effects that the alterations of a shadow table will have at the cut-over.
	Hazards []Finding `json:"hazards,omitempty"`
}

func (d *Definition) clone() *Definition {
	c := *d
	c.Columns = maps.Clone(d.Columns)
	c.Unique = maps.Clone(d.Unique)
	return &c
}

func (d *Definition) setColumn(name string, c Column) {
	if d.Columns == nil {
		d.Columns = map[string]Column{}
	}
	d.Columns[name] = c
}

// ParseDefinition parses the result of SHOW CREATE TABLE. It keeps the captured columns only.
func (s Server) ParseDefinition(createTable string, captured Captured) *Definition {
	p, _ := tokenize(createTable, 0, s.MariaDB)
	p.until("(")
	return parser{Server: s}.definition(p, captured)
}

// definition parses what follows the table name in CREATE TABLE.
func (s parser) definition(p tokens, captured Captured) *Definition {
	d := &Definition{Charset: unknownCharset}
	elements := p.group().list()
	for len(p) > 0 && d.option(&p) {
		p.accept(",")
	}
	for _, e := range elements {
		if isConstraint(e) {
			for _, name := range d.addConstraint(e) {
				if c, ok := d.Columns[name]; ok {
					c.NotNull = true
					d.Columns[name] = c
				}
			}
			continue
		}
		name := e.lower()
		d.addInlineConstraints(name, e)
		if _, ok := captured[name]; ok {
			d.setColumn(name, s.column(e, d))
		}
	}
	return d
}

// harmlessOptions are the table options, and the clauses of ALTER TABLE with the same syntax, that affect no row.
var harmlessOptions = strings.Fields(`ALGORITHM LOCK AUTOEXTEND_SIZE AUTO_INCREMENT AVG_ROW_LENGTH CHECKSUM TABLE_CHECKSUM COMMENT
	COMPRESSION DELAY_KEY_WRITE ENCRYPTED ENCRYPTION ENCRYPTION_KEY_ID ENGINE_ATTRIBUTE INSERT_METHOD KEY_BLOCK_SIZE MAX_ROWS MIN_ROWS
	PACK_KEYS PAGE_CHECKSUM PAGE_COMPRESSED PAGE_COMPRESSION_LEVEL ROW_FORMAT SECONDARY_ENGINE SECONDARY_ENGINE_ATTRIBUTE
	STATS_AUTO_RECALC STATS_PERSISTENT STATS_SAMPLE_PAGES STORAGE TABLESPACE TRANSACTIONAL`)

// option consumes and applies a table option, and reports whether a known one came next.
func (d *Definition) option(rest *tokens) bool {
	p := *rest
	value := func() string {
		p.accept("=")
		return p.lower()
	}
	p.accept("DEFAULT")
	switch {
	case p.acceptCharset():
		d.Charset, d.Collation = charsetName(value()), ""
	case p.accept("COLLATE"):
		d.Collation = value()
		d.Charset = cmp.Or(charsetOfCollation(d.Collation), d.Charset)
	case p.accept("ENGINE"), p.accept("STORAGE", "ENGINE"):
		d.Engine = value()
	case p.accept("DATA", "DIRECTORY"), p.accept("INDEX", "DIRECTORY"):
		value()
	case p.peek().isName() && slices.Contains(harmlessOptions, strings.ToUpper(p.peek().text)): // MariaDB quotes some.
		p.next()
		value()
	default:
		return false
	}
	*rest = p
	return true
}

// isConstraint distinguishes an index or a constraint from a column definition.
func isConstraint(p tokens) bool {
	return p.peek().is("CONSTRAINT", "PRIMARY", "UNIQUE", "FOREIGN", "CHECK", "INDEX", "KEY", "FULLTEXT", "SPATIAL") ||
		p.accept("PERIOD", "FOR") || p.accept("VECTOR", "INDEX") || p.accept("VECTOR", "KEY")
}

// addConstraint records an index or a constraint. For a primary key it returns the columns, which become NOT NULL.
func (d *Definition) addConstraint(p tokens) (primaryKey []string) {
	name := ""
	if p.accept("CONSTRAINT") {
		p.acceptCondition()
		if !p.peek().is("PRIMARY", "UNIQUE", "FOREIGN", "CHECK") {
			name = p.next().text
		}
	}
	if cascades(p) {
		d.Cascade = cmp.Or(name, "(unnamed)")
	}
	primary := p.accept("PRIMARY")
	if !primary && !p.accept("UNIQUE") {
		return nil
	}
	p.acceptAny("KEY", "INDEX")
	p.acceptCondition()
	if p.peek().isName() && !p.peek().is("USING") {
		name = p.next().text
	}
	p.until("(")
	var parts []string
	for _, part := range p.group().list() {
		if primary {
			name = "primary"
			primaryKey = append(primaryKey, strings.ToLower(part.peek().text))
		}
		part = part.until("ASC")
		parts = append(parts, part.until("DESC").canonical())
	}
	d.addUnique(strings.ToLower(name), parts)
	return primaryKey
}

// addInlineConstraints records the constraints in a column definition.
func (d *Definition) addInlineConstraints(column string, p tokens) {
	if cascades(p) {
		d.Cascade = "(unnamed)"
	}
	if p.has("UNIQUE") {
		d.addUnique("", []string{column})
	} else if p.has("KEY") {
		d.addUnique("primary", []string{column})
	}
}

func (d *Definition) addUnique(name string, parts []string) {
	if len(parts) == 0 {
		return
	}
	if d.Unique == nil {
		d.Unique = map[string][]string{}
	}
	if name == "" { // The server names the index after its first column.
		name, _, _ = strings.Cut(parts[0], " ")
		for d.Unique[name] != nil {
			name += "_2"
		}
	}
	d.Unique[name] = parts
}

// guarantees reports whether the table's rows are certain to be unique in the given key parts.
func (d *Definition) guarantees(parts []string) bool {
	for _, key := range d.Unique {
		if !slices.ContainsFunc(key, func(part string) bool { return !slices.Contains(parts, part) }) {
			return true
		}
	}
	return false
}

// keyColumns returns the columns of all unique indexes.
func (d *Definition) keyColumns() (names []string) {
	for _, parts := range d.Unique {
		for _, part := range parts {
			name, _, _ := strings.Cut(part, " (")
			names = append(names, name)
		}
	}
	return names
}

// cascades reports whether a definition has a referential action that changes the referencing rows.
func cascades(p tokens) bool {
	return p.has("REFERENCES") && (p.has("CASCADE") || p.has("SET", "NULL") || p.has("SET", "DEFAULT"))
}

// Undefined returns the captured columns whose definitions are unknown.
func (t *Table) Undefined() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Captured)), func(name string) bool {
		_, ok := t.Definition.Columns[name]
		return ok
	})
}

// Complete takes the unknown parts of the table's definitions from the server's catalog.
func (t *Table) Complete(catalog *Table) {
	t.Definition.complete(catalog.Definition)
	for name, d := range catalog.Shadows {
		if t.Shadows == nil {
			t.Shadows = map[string]*Definition{}
		}
		t.Shadows[name] = cmp.Or(t.Shadows[name], d)
		t.Shadows[name].complete(d)
	}
}

func (d *Definition) complete(from *Definition) {
	if d.Engine == "" || len(d.Columns) == 0 {
		d.Engine = from.Engine
		d.Unique = from.Unique
	}
	if d.Charset == "" {
		d.Charset, d.Collation = from.Charset, from.Collation
	}
	for name, c := range from.Columns {
		if _, ok := d.Columns[name]; !ok {
			d.setColumn(name, c)
		}
	}
}
