package session

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// NeedsDatabase reports whether a script that [Parse] has rejected with an error is meant for a database. If so, it also
// returns the syntax error that a database would report, if any.
func NeedsDatabase(script string, rejection error) (bool, error) {
	first, ok := errors.AsType[*parse.Error](rejection)
	if !ok || first.SQLState == parse.ProgramLimitExceeded || first.SQLState == parse.StatementTooComplex {
		return false, nil // The size of a script must not change its meaning.
	}
	_, err := parse.ParseCommands(script, nil)
	if second, ok := errors.AsType[*parse.Error](err); ok && second.In(script) <= first.In(script) {
		return false, nil
	}
	return true, err
}

// Dump passes to run the statements that give a database the session's settings, catalogs, tables and views.
func (n *Session) Dump(run func(statement string) error) error {
	var defaults Options
	for _, s := range settings {
		if value := s.get(&n.Options); value != s.get(&defaults) && value != "batch" { // The queries of a database always end.
			if err := run(parse.Print(&parse.Set{Option: parse.Option{Key: s.key, Value: value}})); err != nil {
				return err
			}
		}
	}
	for name, t := range n.catalog.MemoryTables() {
		if err := t.dump(run); err != nil {
			return fmt.Errorf("table %s: %w", name, err)
		}
	}
	n.forgetDiscovered()
	views := map[string]string{}
	for _, s := range n.catalog.Definitions() {
		if v, ok := s.(*parse.CreateView); ok {
			views[catalog.Name(v.Name)] = parse.Print(v)
		} else if err := run(parse.Print(s)); err != nil {
			return err
		}
	}
	return dumpViews(views, slices.Sorted(maps.Keys(views)), run)
}

// dumpViews runs and removes the pending statements of some views, each after those of the views that it reads.
func dumpViews(pending map[string]string, names []string, run func(string) error) error {
	for _, name := range names {
		statement, ok := pending[name]
		if !ok {
			continue
		}
		delete(pending, name)
		if err := dumpViews(pending, parse.TableNames(statement), run); err != nil {
			return err
		}
		if err := run(statement); err != nil {
			return fmt.Errorf("view %s: %w", name, err)
		}
	}
	return nil
}

func (t *memoryTable) dump(run func(string) error) (err error) {
	definition := *t.definition
	definition.Query = nil
	if t.definition.Query != nil {
		if definition.Columns, err = declare(definition.Place, t.Of.Columns); err != nil {
			return err
		}
	}
	if err := run(parse.Print(&definition)); err != nil {
		return err
	}
	for _, c := range t.Chunks {
		for row := 0; row < c.Rows; {
			var rows []string
			for size := 0; row < c.Rows && size < MaxSize/16; row++ {
				rows = append(rows, rowLiteral(t.Of.Columns, &c, row))
				size += len(rows[len(rows)-1])
			}
			if err := run("INSERT INTO " + parse.QuoteName(definition.Name...) + " VALUES " + strings.Join(rows, ", ")); err != nil {
				return err
			}
		}
	}
	return nil
}

func rowLiteral(columns []table.Column, c *table.Chunk, row int) string {
	values := make([]string, len(columns))
	for i, column := range columns {
		values[i] = "NULL"
		if v := &c.Columns[i]; !v.Null(row) {
			values[i] = parse.QuoteString(v.Text(column.Type, row))
		}
	}
	return "(" + strings.Join(values, ", ") + ")"
}
