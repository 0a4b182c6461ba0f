package pgwire

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/table"
)

// The types of the backend messages that have no body.
const (
	parseComplete      = '1'
	bindComplete       = '2'
	closeComplete      = '3'
	noData             = 'n'
	portalSuspended    = 's'
	emptyQueryResponse = 'I'
	copyDone           = 'c'
)

// signature is what a client may know of a prepared statement. It is the statement's attachment.
type signature struct {
	database.Description
	// oids are the parameters' types as the client has declared them, or else as they were inferred.
	oids []uint32
	// indirect is set for FETCH and EXECUTE, whose columns are those of whatever has the name at the time.
	indirect bool
	// definition is the text for the audit log, if any.
	definition string
}

func (c *conn) parse(body []byte) error {
	var m pgproto3.Parse
	if m.Decode(body) != nil {
		return malformed("Parse")
	}
	if m.Name == "" {
		c.db.Deallocate("")
	}
	statements, err := c.parseText(m.Query)
	if err != nil {
		return err
	} else if len(statements) > 1 {
		return database.Errorf("42601", "cannot insert multiple commands into a prepared statement")
	}
	var s *database.Statement
	if len(statements) == 1 {
		s = statements[0]
		sig, err := c.sign(s, m.ParameterOIDs)
		if err != nil {
			return err
		}
		sig.indirect = startsWith(m.Query, "fetch", "execute")
		sig.definition = c.definitions(m.Query, 1)[0]
	}
	if err := c.db.Prepare(m.Name, s); err != nil {
		return err
	}
	c.sendEmpty(parseComplete)
	return nil
}

func startsWith(text string, keywords ...string) bool {
	text = strings.TrimSpace(text)
	return slices.ContainsFunc(keywords, func(k string) bool { return strings.EqualFold(text[:min(len(k), len(text))], k) })
}

// sign describes a statement and attaches its signature.
func (c *conn) sign(s *database.Statement, oids []uint32) (*signature, error) {
	declared := make([]table.Type, len(oids))
	for i, oid := range oids {
		var ok bool
		if declared[i], ok = pgcatalog.TypeOf(oid); !ok && oid != 0 {
			return nil, database.Errorf("42704", "parameter $%d has the type with OID %d, which does not exist", i+1, oid).
				WithHint("send the value as a string")
		}
	}
	d, err := c.db.Describe(c.ctx, s, declared)
	if err != nil {
		return nil, err
	} else if len(d.Parameters) > math.MaxUint16 {
		return nil, database.Errorf("54000", "a statement can have at most %d parameters", math.MaxUint16)
	}
	sig := &signature{Description: *d, oids: make([]uint32, max(len(oids), len(d.Parameters)))}
	for i := range sig.oids {
		switch {
		case i < len(oids) && declared[i].Kind != 0:
			sig.oids[i] = oids[i]
		case i < len(d.Parameters):
			sig.oids[i] = pgcatalog.OIDOf(d.Parameters[i])
		default:
			sig.oids[i] = pgcatalog.TextOID
		}
	}
	s.Attachment = sig
	return sig, nil
}

// prepared returns a prepared statement, which is nil for an empty query.
func (c *conn) prepared(name string) (*database.Statement, *signature, error) {
	s, ok := c.db.Prepared(name)
	switch {
	case !ok && name == "":
		return nil, nil, database.Errorf("26000", "unnamed prepared statement does not exist")
	case !ok:
		return nil, nil, database.Errorf("26000", "prepared statement %q does not exist", name)
	case s == nil:
		return nil, &signature{}, nil
	}
	if sig, ok := s.Attachment.(*signature); ok {
		return s, sig, nil
	}
	sig, err := c.sign(s, nil) // It comes from the PREPARE statement.
	return s, sig, err
}

func (c *conn) bind(body []byte) error {
	var m pgproto3.Bind
	if m.Decode(body) != nil {
		return malformed("Bind")
	}
	s, sig, err := c.prepared(m.PreparedStatement)
	if err != nil {
		return err
	}
	if len(m.Parameters) != len(sig.oids) {
		return database.Errorf("08P01", "bind message supplies %d parameters, but prepared statement %q requires %d",
			len(m.Parameters), m.PreparedStatement, len(sig.oids))
	}
	p := &portal{statement: s, signature: sig, columns: sig.Columns, formats: m.ResultFormatCodes, size: len(body) + portalOverhead,
		definition: sig.definition, arguments: make([]database.Argument, len(m.Parameters))}
	if err := formats(m.ParameterFormatCodes).check(len(m.Parameters), "parameters"); err != nil {
		return err
	} else if err := p.formats.check(len(p.columns), "columns"); err != nil && p.columns != nil {
		return err
	}
	for i, value := range m.Parameters {
		if p.arguments[i], err = argument(value, sig.oids[i], formats(m.ParameterFormatCodes).binary(i), c.db.TimeInput); err != nil {
			return &contextError{err, fmt.Sprintf("parameter $%d", i+1)}
		}
	}
	p.arguments = p.arguments[:len(sig.Parameters)]
	if err := c.addPortal(m.DestinationPortal, p); err != nil {
		return err
	}
	c.sendEmpty(bindComplete)
	return nil
}

func (c *conn) describe(body []byte) error {
	var m pgproto3.Describe
	if m.Decode(body) != nil || m.ObjectType != 'S' && m.ObjectType != 'P' {
		return malformed("Describe")
	}
	if m.ObjectType == 'S' {
		_, sig, err := c.prepared(m.Name)
		if err != nil {
			return err
		}
		c.send(&pgproto3.ParameterDescription{ParameterOIDs: sig.oids})
		return c.describeRows(sig.Columns, nil)
	}
	p := c.portals[m.Name]
	if p == nil {
		cursor := c.db.Cursor(m.Name)
		if cursor == nil {
			return noPortal(m.Name)
		}
		return c.describeRows(cursor.Columns, cursorFormats(cursor))
	}
	if p.signature.indirect && p.result == nil {
		d, err := c.db.Describe(c.ctx, p.statement, p.signature.Parameters)
		if err != nil {
			return err
		} else if err := p.formats.check(len(d.Columns), "columns"); err != nil {
			return err
		}
		p.columns = d.Columns
	}
	return c.describeRows(p.columns, p.formats)
}

func noPortal(name string) error { return database.Errorf("34000", "portal %q does not exist", name) }

func (c *conn) execute(body []byte) error {
	var m pgproto3.Execute
	if m.Decode(body) != nil {
		return malformed("Execute")
	}
	limit := max(0, int64(int32(m.MaxRows)))
	p := c.portals[m.Portal]
	switch {
	case p == nil:
		return c.executeCursor(m.Portal, limit)
	case p.statement == nil:
		c.sendEmpty(emptyQueryResponse)
		return nil
	case p.result == nil:
		if err := c.open(p); err != nil {
			c.closePortal(m.Portal)
			return err
		}
		if p.result.Rows != nil && p.result.Copy == nil && !slices.EqualFunc(p.columns, p.result.Columns, sameColumnType) {
			c.closePortal(m.Portal)
			return errResultChanged
		}
	case c.db.Status() == 'E':
		return errAborted
	case p.result.Rows == nil || p.result.Copy != nil:
		return database.Errorf("55000", "portal %q cannot be run again", m.Portal)
	}
	n, err := c.run(p, limit)
	if err != nil {
		c.closePortal(m.Portal)
		return err
	}
	if p.finished {
		c.complete(p.result, n)
	} else {
		c.sendEmpty(portalSuspended)
	}
	return nil
}

func sameColumnType(a, b table.Column) bool {
	return a.Type.Kind == b.Type.Kind && (a.Type.Element == nil || pgcatalog.OIDOf(a.Type) == pgcatalog.OIDOf(b.Type))
}

func cursorFormats(cursor *database.Result) formats {
	if cursor.Binary {
		return allBinary
	}
	return nil
}

// cursorCommand returns a portal for a statement that ends with the name of a cursor.
func (c *conn) cursorCommand(command, name string) (*portal, error) {
	statements, err := c.db.Parse(command + ` "` + strings.ReplaceAll(name, `"`, `""`) + `"`)
	if err != nil {
		return nil, err
	}
	p := &portal{statement: statements[0]}
	return p, c.open(p)
}

// executeCursor reads from a cursor of DECLARE. It uses FETCH, so that the cursor has only one position.
func (c *conn) executeCursor(name string, limit int64) error {
	cursor := c.db.Cursor(name)
	if cursor == nil {
		return noPortal(name)
	}
	count := "ALL"
	if limit > 0 {
		count = strconv.FormatInt(limit, 10)
	}
	p, err := c.cursorCommand("FETCH "+count+" FROM", name)
	if err != nil {
		return err
	}
	defer p.close()
	p.formats = cursorFormats(cursor)
	n, err := c.run(p, 0)
	switch {
	case err != nil:
	case limit > 0 && n == limit:
		c.sendEmpty(portalSuspended)
	default:
		c.complete(&database.Result{Tag: "SELECT", Counted: true}, n)
	}
	return err
}

// closeObject handles a Close message. It is no error if the object does not exist.
func (c *conn) closeObject(body []byte) error {
	var m pgproto3.Close
	switch {
	case m.Decode(body) != nil || m.ObjectType != 'S' && m.ObjectType != 'P':
		return malformed("Close")
	case m.ObjectType == 'S':
		c.db.Deallocate(m.Name)
	case c.portals[m.Name] != nil:
		c.closePortal(m.Name)
	case c.db.Status() != 'E' && c.db.Cursor(m.Name) != nil:
		if _, err := c.cursorCommand("CLOSE", m.Name); err != nil {
			return err
		}
	}
	c.sendEmpty(closeComplete)
	return nil
}
