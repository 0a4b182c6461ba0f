package dbrow

import (
	"cmp"
	"context"
	"fmt"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Session is a connection that runs one query of a table after another, each in its own transaction.
type Session interface {
	Query(ctx context.Context, where *Pushdown) error
	// Next reads some rows of the query, and reports whether they were the last.
	Next(ctx context.Context, to To) (done bool, err error)
	Close() error
}

// Lookup implements [connector.LookupTable].
func (p *Provider) Lookup(task *operator.ReaderContext, columns []string) connector.Lookup {
	return &lookup{converter: converter{p.shape(columns), task, map[int]bool{}, nil}}
}

type lookup struct {
	converter
	session Session // or nil
	scans   bool    // the user has been warned
}

func (l *lookup) Read(ctx context.Context, conditions []table.Condition, emit func(*table.Chunk) error) (err error) {
	if l.session == nil {
		if l.session, err = l.provider.Connect(ctx, l.Shape, l.task.Log); err != nil {
			return err
		}
	}
	err = l.session.Query(ctx, &Pushdown{request: table.ScanRequest{Predicates: []table.Predicate{{Conditions: conditions}}},
		read: table.Schema{Columns: l.Columns}, unsent: l.warnOfScan})
	for done := false; !done && err == nil; {
		done, err = l.readPage(ctx, emit)
	}
	if err != nil {
		_ = l.Close() // The connection may be in the middle of a result.
	}
	return err
}

func (l *lookup) warnOfScan(c table.Condition) {
	if !l.scans {
		l.scans = true
		l.task.Log.Warn(fmt.Sprintf("the database cannot search column %q of table %s by its declared type, so each lookup may read the whole table; "+
			"declare the type that the column has in the database, or set 'lookup.cache' = 'FULL'", c.Column, l.provider.Name))
	}
}

func (l *lookup) readPage(ctx context.Context, emit func(*table.Chunk) error) (done bool, err error) {
	to := &lookupPage{Rows: Rows[Held, struct{}]{Page: &connector.Page[Held, struct{}]{}}, task: l.task}
	if done, err = l.session.Next(ctx, to); err != nil || to.err != nil {
		return false, cmp.Or(err, to.err)
	}
	c, err := l.chunk(len(to.Page.Values), func(i int) Held { return to.Page.Values[i] })
	if err != nil {
		return false, err
	}
	return done, emit(&c)
}

func (l *lookup) Close() error {
	s := l.session
	l.session = nil
	if s == nil {
		return nil
	}
	return s.Close()
}

type lookupPage struct {
	Rows[Held, struct{}]
	task *operator.ReaderContext
	err  error
}

func (p *lookupPage) Refuse(rec operator.BadRecord) { p.err = cmp.Or(p.err, p.task.Bad(rec)) }
