package mysql

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/table"
)

// shape describes the table of a sink or a replication.
type shape struct {
	table         name
	columns, keys []string // those that are written
	changes       bool     // rows may be deleted, and the spelling of their keys may change
	binary        []bool   // by field: the column takes bytes, and not strings
	textual       []bool   // the column has strings, so a number is compared with it as a string
	bits          []bool   // the column has the type BIT
	guarded       bool     // the table has unique indexes beside that of the keys
	collated      bool     // a key column has strings
	key           []dbrow.KeyColumn
	keyLengths    []int  // by field: the length of a varchar in a key that is checked, or 0
	generatedKey  string // the key column with AUTO_INCREMENT, or ""
}

const epochColumns = " (name varchar(500) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY, mark varchar(255) NOT NULL, written timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP)"

// look inspects the table, and checks that it is what the sink needs and that the user may write to it.
func (s *sink) look(ctx context.Context, c *session) (*shape, error) {
	n := len(s.fields)
	found := &shape{table: s.qualified(s.table), columns: dbrow.Columns(s.fields), keys: s.keys, changes: s.changes,
		binary: make([]bool, n), textual: make([]bool, n), bits: make([]bool, n), keyLengths: make([]int, n)}
	of := found.table.listed()
	rows, err := c.ask(ctx, "SELECT COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, NUMERIC_PRECISION, NUMERIC_SCALE, DATETIME_PRECISION,"+
		" COLLATION_NAME, EXTRA, CHARACTER_MAXIMUM_LENGTH FROM information_schema.COLUMNS WHERE "+of)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, userFailure("table %v does not exist, or the user has no privileges on it; create it first, or correct the name", found.table)
	}
	for i, f := range s.fields {
		at := slices.IndexFunc(rows, func(r []string) bool { return strings.EqualFold(r[0], f.Column) })
		if at < 0 {
			return nil, userFailure("table %v has no column %q; add the column, correct its name, or %s", found.table, f.Column, leaveOut)
		}
		kind := rows[at][1]
		found.textual[i] = strings.HasSuffix(kind, "char") || strings.HasSuffix(kind, "text") || kind == "enum" || kind == "set"
		found.binary[i] = !found.textual[i] && takesBytes(kind)
		found.bits[i] = kind == "bit"
		if !slices.Contains(s.keys, f.Column) {
			continue
		}
		key := keyColumnOf(f.Column, rows[at], strings.Contains(c.GetServerVersion(), "MariaDB"))
		found.collated, found.key = found.collated || found.textual[i], append(found.key, key)
		if strings.Contains(rows[at][7], "auto_increment") {
			found.generatedKey = f.Column
		}
		if s.keyCheck != nil && kind == "varchar" && key.ExactString == "" {
			found.keyLengths[i], _ = strconv.Atoi(rows[at][8]) // A varchar has a length.
		}
	}
	if err := c.checkEngine(ctx, found.table); err != nil {
		return nil, err
	}
	if len(s.keys) > 0 {
		// A prefix of a column is no key, nor is an expression.
		rows, err := c.ask(ctx, "SELECT GROUP_CONCAT(IF(SUB_PART IS NULL, COALESCE(COLUMN_NAME, ''), '') SEPARATOR '\n') FROM information_schema.STATISTICS WHERE NON_UNIQUE = 0 AND "+of+" GROUP BY INDEX_NAME")
		if err != nil {
			return nil, err
		}
		matching := 0
		for _, r := range rows {
			if sameNames(strings.Split(r[0], "\n"), s.keys) {
				matching++
			}
		}
		if matching == 0 {
			return nil, userFailure("table %v has no primary key or unique index on exactly the columns that Key names (in SQL, the PRIMARY KEY clause): %s", found.table, strings.Join(s.keys, ", "))
		}
		found.guarded = len(rows) > matching
	}
	return found, s.tryWrite(ctx, c, found)
}

func (c *session) checkEngine(ctx context.Context, table name) error {
	engine, err := c.one(ctx, "SELECT t.ENGINE FROM information_schema.TABLES AS t JOIN information_schema.ENGINES AS e ON e.ENGINE = t.ENGINE"+
		" WHERE e.TRANSACTIONS = 'NO' AND "+table.listed())
	if engine != "" {
		return userFailure("table %v uses the engine %s, which has no transactions, so rows could be duplicated after a failure; "+
			"run ALTER TABLE %[1]v ENGINE = InnoDB", table, engine)
	}
	return err
}

// keyColumnOf describes a key column from its row in the query of [sink.look].
func keyColumnOf(name string, row []string, mariaDB bool) dbrow.KeyColumn {
	kind, collation := row[1], row[6]
	c := dbrow.KeyColumn{Name: name, Native: row[2], Type: typeOf(kind, row[2], row[3], row[4])}
	c.TimeDigits, _ = strconv.Atoi(row[5]) // Other types have none.
	switch {
	case kind == "uuid":
		c.Type = table.UUID.Of()
	case kind == "year", kind == "set", kind == "binary", c.Type.Kind == table.Text && collation == "":
		c.Type = table.Type{}
	case (kind == "float" || kind == "double") && row[4] != "": // It rounds to a scale.
		c.Type = typeOf("decimal", "", row[3], row[4])
	}
	if collation == "" || collation == "binary" {
		return c
	}
	// The other binary collations ignore trailing spaces, and so does char with any collation.
	c.Native += " COLLATE " + collation
	if kind == "char" || !strings.HasSuffix(collation, "_nopad_bin") && !strings.HasSuffix(collation, "_0900_bin") {
		c.ExactString = "varchar with COLLATE " + exactCollation(mariaDB)
	}
	return c
}

// exactCollation returns the collation in which only identical strings are equal.
func exactCollation(mariaDB bool) string {
	if mariaDB {
		return "utf8mb4_nopad_bin"
	}
	return "utf8mb4_0900_bin"
}

// takesBytes reports whether a type that is not a string type takes bytes as they are. For a number x'31' is 49, and not 1.
func takesBytes(kind string) bool {
	switch kind {
	case "tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "float", "double", "year", "date", "datetime", "timestamp", "time", "json":
		return false
	}
	return true
}

// tryWrite prepares the statements of a commit, to find a missing privilege.
func (s *sink) tryWrite(ctx context.Context, c *session, found *shape) error {
	defer c.within(ctx)()
	values := "(" + strings.Repeat(", ?", len(s.fields))[2:] + ")"
	upsert := found.upsert(false)
	statements := []string{upsert.head + values + upsert.tail}
	if s.changes {
		statements = append(statements, "DELETE FROM "+found.table.String()+" WHERE "+quoted(s.keys[0])+" = ?")
	}
	for _, sql := range statements {
		p, err := c.Prepare(sql)
		if err != nil {
			return err
		}
		if err := p.Close(); err != nil {
			return err
		}
	}
	return nil
}

func sameNames(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(x string) bool {
		return !slices.ContainsFunc(b, func(y string) bool { return strings.EqualFold(x, y) })
	})
}
