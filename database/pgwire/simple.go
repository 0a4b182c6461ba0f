package pgwire

import (
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
)

// query handles a message of the simple query protocol, except for the final ReadyForQuery.
func (c *conn) query(body []byte) error {
	var m pgproto3.Query
	if m.Decode(body) != nil {
		return malformed("Query")
	}
	executed := c.executed
	c.executed = 0
	c.db.Deallocate("")
	c.closePortal("")
	statements, err := c.parseText(m.String)
	if err != nil {
		return err
	} else if len(statements) == 0 {
		c.sendEmpty(emptyQueryResponse)
	}
	definitions := c.definitions(m.String, len(statements))
	for i, s := range statements {
		if i < executed {
			continue
		} else if c.mustMove() {
			return c.move('Q', body, i)
		}
		p := portal{statement: s, definition: definitions[i]}
		n, err := c.runSimple(&p)
		if err == nil && i == len(statements)-1 {
			err = c.sync() // The client must not see the command complete if the commit fails.
		}
		if err != nil {
			return err
		}
		c.complete(p.result, n)
	}
	return nil
}

func (c *conn) parseText(text string) ([]*database.Statement, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	return c.db.Parse(text)
}

func (c *conn) runSimple(p *portal) (rows int64, err error) {
	defer p.close()
	if err := c.open(p); err != nil {
		return 0, err
	}
	if p.result.Binary {
		p.formats = allBinary
	}
	if p.result.Rows != nil && p.result.Copy == nil {
		if err := c.describeRows(p.result.Columns, p.formats); err != nil {
			return 0, err
		}
	}
	return c.run(p, 0)
}
