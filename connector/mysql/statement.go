package mysql

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// query handles a query event: a transaction boundary, DDL, or DML in statement format.
func (d *decoder) query(e *replication.QueryEvent) error {
	switch string(e.Query) {
	case "BEGIN":
		d.open = true
		return nil
	case "COMMIT":
		return d.commit()
	}
	if err := d.adoptCatalog(); err != nil {
		return err
	}
	statement, err := d.statement(e)
	if err != nil {
		return err
	}
	result := d.schema.Apply(statement)
	if d.database != nil && result.Kind == ddl.Other {
		d.database.altered(result.Columns)
	}
	if err := d.enforce(statement, result.Findings); err != nil {
		return err
	}
	switch result.Kind {
	case ddl.Rollback, ddl.RollbackToSavepoint:
		// The server logs a rollback only if the transaction also changed a non-transactional table.
		if d.open && (d.Read > 0 || d.xa.current != nil && d.xa.current.captured) {
			return d.gap("the binlog contains a transaction that was rolled back, at least in part")
		}
		if result.Kind == ddl.Rollback {
			d.open = false
		}
	case ddl.XAStart:
		d.beginXA()
	case ddl.XAEnd:
		if d.xa.current != nil {
			d.xa.current.XID = result.XID
		}
	case ddl.XACommit, ddl.XARollback:
		return d.completeXA(result.XID, result.Kind == ddl.XACommit)
	case ddl.Write:
		if err := d.checkIndirectWrite(statement, result.Invoked); err != nil {
			return err
		}
	case ddl.Other:
		d.schema.writers = nil
		if err := d.storeSchema(); err != nil {
			return err
		}
	}
	if d.open {
		return nil
	}
	return d.commit()
}

// statement returns the text of a query event in UTF-8, with the settings of its session.
func (d *decoder) statement(e *replication.QueryEvent) (ddl.Statement, error) {
	mode, collation := sessionSettings(e.StatusVars)
	text := e.Query
	// The text is in the client's character set, unless the server generated it.
	if name, known := d.about.collations[collation]; known && !utf8.Valid(text) {
		set, err := d.charset(name)
		if err != nil {
			return ddl.Statement{}, err
		}
		text, _ = set.decode(nil, text)
	}
	return ddl.Statement{Text: string(text), Database: string(e.Schema), Mode: mode}, nil
}

// sessionSettings returns sql_mode and the collation id of character_set_client from the status variables of a query
// event. Both servers write the variables below first, in this order.
func sessionSettings(b []byte) (mode ddl.Mode, collation uint64) {
	const flags2, sqlMode, catalog, autoIncrement, characterSets = 0, 1, 6, 3, 4
	for len(b) > 0 {
		switch b[0] {
		case flags2, autoIncrement:
			b = b[1+4:]
		case sqlMode:
			mode = ddl.Mode(binary.LittleEndian.Uint64(b[1:]))
			b = b[1+8:]
		case catalog:
			b = b[2+int(b[1]):]
		case characterSets:
			return mode, uint64(binary.LittleEndian.Uint16(b[1:]))
		default:
			return mode, 0
		}
	}
	return mode, 0
}

// enforce fails for the first finding that the source's options do not skip, and otherwise logs them.
func (d *decoder) enforce(s ddl.Statement, findings []ddl.Finding) error {
	if len(findings) == 0 {
		return nil
	}
	if d.database != nil {
		return d.database.handleFindings(findings)
	}
	text := operator.Excerpt(strings.Join(strings.Fields(s.Text[:min(len(s.Text), 4096)]), " "), 300)
	for _, f := range findings {
		i := slices.IndexFunc(d.tables, func(t *sourceTable) bool { return t.name.qualified() == f.Table })
		if remedies := d.remedies(d.tables[i], f.Effect); remedies != nil {
			remedies[0] = remedies[0].Prefix("to continue, ")
			return flow.CodeSourceChanged.Wrap(userFailure("the binlog does not record how a statement changes the rows of table %v: %s. "+
				"The statement is: %s", f.Table, f.Reason, text), remedies...)
		}
	}
	for _, f := range findings {
		message := "mysql: ignoring a statement whose row changes the binlog does not record, as configured"
		if f.Effect == ddl.CutOver {
			message = "mysql: following an online schema change"
		}
		d.logger.Warn(message, "table", f.Table.String(), "reason", f.Reason, "statement", text)
	}
	return nil
}

// remedies returns what the user can do about an effect on a table, or nil if the job continues.
func (s *source) remedies(t *sourceTable, effect ddl.Effect) []flow.Remedy {
	switch {
	case effect == ddl.RowsReplaced && !s.skipTruncate:
		return []flow.Remedy{dbrow.Resnapshot.
			Suffix("; or set %s to ignore such statements and keep the rows that they remove", t.option(skipTruncateOption))}
	case effect == ddl.ValuesChanged && !s.skipAlter:
		return []flow.Remedy{dbrow.Resnapshot.
			Suffix("; or, if you know that no value changed, set %s to ignore such statements", t.option(skipAlterOption))}
	case effect == ddl.CascadeAdded && !s.skipCascades:
		return []flow.Remedy{dbrow.Resnapshot.Prefix("change the key's action to RESTRICT and ").
			Suffix("; or set %s to accept that its changes are missed", t.option(skipCascadesOption))}
	case effect == ddl.ColumnDropped && t.SQL(): // SQL cannot keep the state of a changelog source whose columns change.
		return []flow.Remedy{dbrow.Resnapshot.Prefix("%s and the query, unless it exists again, and ", t.Exclusion())}
	case effect == ddl.ColumnDropped:
		return []flow.Remedy{{Before: t.Exclusion(), Action: flow.Restart}, dbrow.Resnapshot.Prefix("or, if the column exists again, ")}
	case effect == ddl.ColumnRenamed:
		return []flow.Remedy{dbrow.Resnapshot.Prefix("make the job read the columns by their current names, and ")}
	case effect == ddl.StatementFormat:
		return []flow.Remedy{dbrow.Resnapshot.Prefix("make all sessions use binlog_format = ROW, and ")}
	}
	return nil
}

// checkIndirectWrite handles DML in statement format that names no captured table as its target. A view, a trigger or a
// stored function may still write to one, and the binlog would not have those rows either.
func (d *decoder) checkIndirectWrite(s ddl.Statement, invoked []string) error {
	if d.xa.rereading != nil {
		return nil // The first connection has checked the statement.
	}
	if d.schema.writers == nil {
		objects, err := d.schema.listObjects()
		if err != nil {
			return fmt.Errorf("listing views, triggers and stored routines: %w", err)
		}
		d.schema.writers = map[ddl.Name]map[string]bool{}
		for _, t := range d.schema.Tables {
			d.schema.writers[t.Name] = d.schema.Writers(t.Name.Table, objects)
		}
	}
	var findings []ddl.Finding
	for _, t := range d.schema.Tables {
		if i := slices.IndexFunc(invoked, func(name string) bool { return d.schema.writers[t.Name][name] }); i >= 0 {
			findings = append(findings, ddl.Finding{Table: t.Name, Effect: ddl.StatementFormat, Reason: "a session with binlog_format = " +
				"STATEMENT or MIXED may have written to the table through the view, function or triggers of " + quoted(invoked[i])})
		}
	}
	if len(findings) == 0 && !d.schema.warned {
		d.schema.warned = true
		d.logger.Warn("mysql: a session writes to other tables with binlog_format = STATEMENT or MIXED; if it changes a captured table " +
			"through a view, trigger or function that this user has no privilege to see, the change is missed")
	}
	return d.enforce(s, findings)
}
