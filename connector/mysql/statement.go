package mysql

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirflow/weir/connector/mysql/internal/ddl"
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
	statement, err := d.statement(e)
	if err != nil {
		return err
	}
	result := d.schema.Apply(statement)
	if err := d.report(statement, result); err != nil {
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
	case ddl.Other:
		d.schema.writers = nil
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

// report passes a statement to the consumer. DML in statement format may also write to a captured table through a view, a trigger or
// a stored function, and the binlog would not have those rows either.
func (d *decoder) report(s ddl.Statement, result ddl.Result) error {
	if d.xa.rereading != nil {
		return nil // The first connection has checked the statement.
	}
	if err := d.consumer.executed(s, result); err != nil || result.Kind != ddl.Write {
		return err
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
		if i := slices.IndexFunc(result.Invoked, func(name string) bool { return d.schema.writers[t.Name][name] }); i >= 0 {
			findings = append(findings, ddl.Finding{Table: t.Name, Effect: ddl.StatementFormat, Reason: "a session with binlog_format = " +
				"STATEMENT or MIXED may have written to the table through the view, function or triggers of " + quoted(result.Invoked[i])})
		}
	}
	if len(findings) == 0 && !d.schema.warned {
		d.schema.warned = true
		d.logger.Warn("mysql: a session writes to other tables with binlog_format = STATEMENT or MIXED; if it changes a captured table " +
			"through a view, trigger or function that this user has no privilege to see, the change is missed")
	}
	return d.consumer.executed(s, ddl.Result{Kind: ddl.Write, Findings: findings})
}
