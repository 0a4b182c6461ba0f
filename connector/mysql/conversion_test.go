//go:build integration

package mysql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/mysql/internal/ddl"
)

// typeFamilies holds related column types, and values that a conversion between them is likely to alter.
var typeFamilies = []struct{ types, values []string }{
	{[]string{"tinyint", "tinyint unsigned", "int NOT NULL", "bigint", "bigint unsigned", "decimal(3,0)", "decimal(5,2)", "decimal(22,2)",
		"decimal(20,0) unsigned", "float", "float(6,1)", "double", "bit(7)", "bit(8)", "year"},
		[]string{"NULL", "0", "-1.26", "0.1", "255", "-1e30", "1e30"}},
	{[]string{"char(3)", "char(6)", "varchar(3)", "varchar(6) NOT NULL", "varchar(200)", "varchar(200) CHARSET latin1",
		"varchar(6) CHARSET utf8mb3", "tinytext", "tinytext CHARSET latin1", "text", "binary(3)", "binary(6)", "varbinary(6)", "tinyblob",
		"enum('a','é')", "enum('é','b','a')", "enum('A','é')", "set('a','é')", "set('é','a')", "set('a','b','é')"},
		[]string{"NULL", "'a'", "'a     '", "'é'", "'a,é'", "'😀'", "REPEAT('é', 200)"}},
	{[]string{"date", "datetime", "datetime NOT NULL", "datetime(3)", "timestamp NULL", "timestamp(3) NULL", "timestamp NOT NULL",
		"time", "time(3)"},
		[]string{"NULL", "'2026-01-02 03:04:05.678'"}},
}

// TestHarmlessConversions performs each conversion that the classifier accepts, and compares the values.
func TestHarmlessConversions(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		o := newOwner(t)
		accepts := func(from, to string, mode ddl.Mode) bool {
			server, captured := ddl.Server{MariaDB: o.mariadb}, ddl.Captured{"v": {AsText: true}}
			definition := server.ParseDefinition("CREATE TABLE t (v "+from+") CHARSET utf8mb4", captured)
			tracker := ddl.Tracker{Server: server, Tables: []*ddl.Table{{Name: ddl.Name{Table: "t"}, Captured: captured, Definition: definition}}}
			return len(tracker.Apply(ddl.Statement{Text: "ALTER TABLE t MODIFY v " + to, Mode: mode}).Findings) == 0
		}
		for _, family := range typeFamilies {
			var always, ifStrict [][2]string
			for _, from := range family.types {
				for _, to := range family.types {
					if accepts(from, to, 0) {
						always = append(always, [2]string{from, to})
					} else if accepts(from, to, ddl.Strict) {
						ifStrict = append(ifStrict, [2]string{from, to})
					}
				}
			}
			if len(always) < len(family.types) || len(ifStrict) == 0 {
				t.Fatalf("the classifier accepts only %v and %v", always, ifStrict)
			}
			if !o.convert(always, family.values, "") {
				t.Errorf("the server rejects one of %v", always)
			}
			// One value that strict mode rejects must not hide another that it alters.
			for _, pair := range ifStrict {
				o.convert([][2]string{pair}, family.values, "STRICT_TRANS_TABLES")
			}
		}
	})
}

// convert changes the types of a table's columns, and checks that no value changes. If the server rejects a value, it
// deletes the row and tries again. It reports whether all rows remain.
func (o *owner) convert(pairs [][2]string, values []string, mode string) bool {
	var columns, changes, texts []string
	for i, p := range pairs {
		columns, changes = append(columns, fmt.Sprintf("c%d %s", i, p[0])), append(changes, fmt.Sprintf("MODIFY c%d %s", i, p[1]))
		text := fmt.Sprintf("CONVERT(c%d USING utf8mb4)", i)
		if strings.Contains(p[0], "bi") || strings.Contains(p[0], "blob") {
			text = fmt.Sprintf("CONCAT(c%d)", i)
		}
		texts = append(texts, "COALESCE(HEX("+text+"), 'NULL')")
	}
	rows := make([]string, len(values))
	for i, v := range values {
		rows[i] = fmt.Sprintf("(%d%s)", i, strings.Repeat(", "+v, len(pairs)))
	}
	// A temporary table is converted by the same code, and much faster.
	o.run("CREATE TEMPORARY TABLE t (id int PRIMARY KEY, " + strings.Join(columns, ", ") + "); INSERT IGNORE INTO t VALUES " +
		strings.Join(rows, ", ") + "; SET SESSION sql_mode = '" + mode + "'")
	defer o.run("DROP TABLE t")
	for remaining := len(values); remaining > 0; remaining-- {
		query := "SELECT " + strings.Join(texts, ", ") + " FROM t ORDER BY id"
		before, err := o.ask(o.t.Context(), query)
		check(o.t, err)
		if err := o.do(o.t.Context(), "ALTER TABLE t "+strings.Join(changes, ", ")); err != nil {
			row := 1 // The error for a NULL has no row number, and NULL is the first value.
			if _, number, ok := strings.Cut(err.Error(), " at row "); ok {
				_, err = fmt.Sscan(number, &row)
				check(o.t, err)
			}
			id, err := o.one(o.t.Context(), fmt.Sprintf("SELECT id FROM t ORDER BY id LIMIT 1 OFFSET %d", min(row, remaining)-1))
			check(o.t, err)
			o.run("DELETE FROM t WHERE id = " + id)
			continue
		}
		after, err := o.ask(o.t.Context(), query)
		check(o.t, err)
		for i, p := range pairs {
			if !slices.EqualFunc(before, after, func(a, b []string) bool { return a[i] == b[i] }) {
				o.t.Errorf("with sql_mode = '%s', the conversion from %s to %s changes a value", mode, p[0], p[1])
			}
		}
		return remaining == len(values)
	}
	return false
}
