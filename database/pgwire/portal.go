package pgwire

import (
	"context"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/table"
)

const (
	// maxPortalBytes limits the portals of a connection. Each counts as its Bind message and portalOverhead.
	maxPortalBytes = 2 * maxMessage
	portalOverhead = 16 << 10
	// maxRowSize is the longest message that libpq and JDBC can be relied on to read.
	maxRowSize = 1 << 30
)

// formats are the format codes of parameters or columns: none for text, one for all, or one for each.
type formats []int16

var allBinary = formats{pgproto3.BinaryFormat}

func (f formats) binary(i int) bool {
	return len(f) > 0 && f[min(i, len(f)-1)] == pgproto3.BinaryFormat
}

func (f formats) check(n int, what string) error {
	if len(f) > 1 && len(f) != n {
		return database.Errorf("08P01", "bind message has %d formats for %d %s", len(f), n, what)
	}
	for _, code := range f {
		if code != pgproto3.TextFormat && code != pgproto3.BinaryFormat {
			return database.Errorf("22023", "unsupported format code: %d", code)
		}
	}
	return nil
}

// portal is a statement with its arguments and, once it has run, the position in its result.
type portal struct {
	statement *database.Statement
	signature *signature
	arguments []database.Argument
	columns   []table.Column // as the client expects them
	formats   formats
	size      int
	// definition is the text for the audit log, if any.
	definition string

	result   *database.Result
	chunk    *table.Chunk
	row      int // the next row of chunk
	finished bool
}

func (p *portal) close() {
	if p.result != nil && p.result.Rows != nil && !p.finished {
		p.result.Rows.Close()
	}
	p.chunk = nil
	p.finished = true
}

func (c *conn) addPortal(name string, p *portal) error {
	if name == "" {
		c.closePortal(name)
	} else if c.portals[name] != nil || c.db.Cursor(name) != nil {
		return database.Errorf("42P03", "portal %q already exists", name)
	}
	if c.portalBytes+p.size > maxPortalBytes {
		return database.Errorf("54000", "too many open portals").WithHint("close portals, or end the transaction")
	}
	c.portals[name] = p
	c.portalBytes += p.size
	return nil
}

func (c *conn) closePortal(name string) {
	if p := c.portals[name]; p != nil {
		p.close()
		c.portalBytes -= p.size
		delete(c.portals, name)
	}
}

func (c *conn) closePortals() {
	for name := range c.portals {
		c.closePortal(name)
	}
}

// open executes the portal's statement. If that ends the transaction, all portals are closed.
func (c *conn) open(p *portal) error {
	inBlock := c.db.Status() != 'I'
	r, err := c.db.Execute(c.ctx, p.statement, p.arguments)
	if (inBlock || err == nil && (r.Tag == "COMMIT" || r.Tag == "ROLLBACK")) && c.db.Status() == 'I' {
		c.closePortals()
	}
	if err == nil {
		p.result = r
	}
	c.audit(p, err)
	return err
}

// run transfers the rows of an open portal and returns their number. It sends at most limit DataRow messages, unless
// that is 0.
func (c *conn) run(p *portal, limit int64) (rows int64, err error) {
	r := p.result
	switch {
	case r.Load != nil:
		defer p.close()
		return c.copyIn(r)
	case r.Rows == nil:
		p.close()
		return 0, nil
	case r.Copy != nil:
		return c.copyOut(p)
	}
	e := encoder{zone: c.db.Zone()}
	return c.sendRows(p, limit, 'D', func(b []byte, chunk *table.Chunk, row int) ([]byte, error) {
		return e.appendTuple(b, r.Columns, p.formats, chunk, row)
	})
}

// sendRows sends a message of some kind for each row, with the body that appendRow appends.
func (c *conn) sendRows(p *portal, limit int64, kind byte, appendRow func([]byte, *table.Chunk, int) ([]byte, error)) (n int64, err error) {
	for ; !p.finished && (limit == 0 || n < limit); n++ {
		if p.chunk == nil || p.row == p.chunk.Rows {
			if p.result.Live {
				if err := c.flush(); err != nil {
					return n, err
				}
			}
			if p.chunk, err = p.result.Rows.Next(c.ctx); err != nil || p.chunk == nil {
				p.close()
				return n, err
			}
			p.row = 0
		}
		start := len(c.out)
		out, err := appendRow(append(c.out, kind, 0, 0, 0, 0), p.chunk, p.row)
		if err != nil {
			return n, err
		} else if len(out)-start > maxRowSize {
			return n, database.Errorf("54000", "a row of the result exceeds 1 GB")
		}
		c.out = endMessage(out, start)
		p.row++
		if len(c.out) >= flushSize {
			if err := c.flush(); err != nil {
				return n, err
			} else if c.ctx.Err() != nil {
				return n, context.Cause(c.ctx)
			}
		}
	}
	return n, nil
}

// endMessage sets the length of the message that begins at start.
func endMessage(b []byte, start int) []byte {
	binary.BigEndian.PutUint32(b[start+1:], uint32(len(b)-start-1))
	return b
}

// complete sends CommandComplete.
func (c *conn) complete(r *database.Result, rows int64) {
	start := len(c.out)
	c.out = append(append(c.out, 'C', 0, 0, 0, 0), r.Tag...)
	if r.Counted {
		c.out = strconv.AppendInt(append(c.out, ' '), rows, 10)
	}
	c.out = endMessage(append(c.out, 0), start)
}

func checkWidth(columns []table.Column) error {
	if len(columns) > math.MaxInt16 {
		return database.Errorf("54011", "a result can have at most %d columns", math.MaxInt16)
	}
	return nil
}

// describeRows sends RowDescription, or NoData if columns is nil. It does not allocate, because libpq asks for the
// description with every execution.
func (c *conn) describeRows(columns []table.Column, f formats) error {
	if columns == nil {
		c.sendEmpty(noData)
		return nil
	} else if err := checkWidth(columns); err != nil {
		return err
	}
	start := len(c.out)
	b := be.AppendUint16(append(c.out, 'T', 0, 0, 0, 0), uint16(len(columns)))
	for i := range columns {
		t := columns[i].Type
		b = append(append(b, cString(columns[i].Name)...), 0)
		b = append(b, 0, 0, 0, 0, 0, 0) // no table, no column number
		b = be.AppendUint32(b, pgcatalog.OIDOf(t))
		b = be.AppendUint16(b, uint16(pgcatalog.Length(t)))
		b = be.AppendUint32(b, uint32(pgcatalog.Modifier(t)))
		b = append(b, 0, boolByte(f.binary(i)))
	}
	c.out = endMessage(b, start)
	return nil
}
