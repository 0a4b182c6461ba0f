package database

import (
	"context"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

// lockedQuery runs SELECT … FOR UPDATE, which takes the locks that an UPDATE of its tables would.
func (c *Conn) lockedQuery(ctx context.Context, q *parse.Query) (result *Result, _ error) {
	if err := c.checkWritable(); err != nil {
		return nil, err
	}
	for result == nil {
		var wanted []metadata.ID
		err := c.withResolver(ctx, func(r *resolver) (err error) {
			if wanted, err = r.lockedTables(q); err != nil {
				return err
			}
			// The query needs a snapshot from after the locks were granted.
			if wanted = slices.DeleteFunc(wanted, func(id metadata.ID) bool { return c.txn.locked[id] >= updateLock }); len(wanted) == 0 {
				result, err = r.read(ctx, q)
			}
			return err
		})
		slices.Sort(wanted) // Two such queries cannot deadlock.
		for i := 0; i < len(wanted) && err == nil; i++ {
			if q.Locking.NoWait {
				err = c.lockNow(wanted[i])
			} else {
				err = c.lock(ctx, wanted[i], updateLock)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return result, nil
}

func (c *Conn) lockNow(table metadata.ID) error {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(Errorf("55P03", "could not obtain the lock of a table, which another transaction holds").WithHint("try again, or remove NOWAIT"))
	return c.txn.lock(ctx, table, updateLock)
}

// lockedTables returns the tables to which the locking clause of a query applies.
func (r *resolver) lockedTables(q *parse.Query) (tables []metadata.ID, _ error) {
	body, ok := q.Body.(*parse.Select)
	if !ok {
		return nil, errorAt(q.Locking.Place, "0A000", "a locking clause is supported only directly in a SELECT").Instead("lock the tables with separate queries")
	}
	unmatched := slices.Clone(q.Locking.Of)
	all := q.Locking.Of == nil
	for from := slices.Clone(body.From); len(from) > 0; from = from[1:] {
		switch f := from[0].(type) {
		case *parse.Join:
			from = append(from, f.Left, f.Right)
		case *parse.Table:
			alias := aliasOf(&parse.Modify{Target: f})
			isCTE := len(f.Name) == 1 && slices.ContainsFunc(q.With, func(w parse.With) bool { return w.Name == f.Name[0] })
			if isCTE || !all && !slices.Contains(q.Locking.Of, alias) {
				continue
			}
			o, err := r.find(f.Place, f.Name)
			if err != nil {
				return nil, err
			} else if o.Kind != metadata.Table {
				return nil, errorAt(f.Place, "0A000", "cannot lock rows in %s", r.catalog.Describe(o)).Instead("name the tables in FOR UPDATE OF")
			}
			tables = append(tables, o.ID)
			unmatched = slices.DeleteFunc(unmatched, func(name string) bool { return name == alias })
		case *parse.Function: // It has no rows to lock.
		default:
			if all {
				return nil, errorAt(q.Locking.Place, "0A000", "cannot lock the rows of a subquery").Instead("name the tables in FOR UPDATE OF")
			}
		}
	}
	if len(unmatched) > 0 {
		return nil, errorAt(q.Locking.Place, "42P01", "%q in the locking clause is not a table of the FROM clause", unmatched[0])
	}
	return tables, nil
}
