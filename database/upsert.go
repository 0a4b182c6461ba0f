package database

import (
	"context"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// upsert applies ON CONFLICT to the rows of an INSERT.
type upsert struct {
	*writer
	pending *pending
	// update computes the new values, and then the condition, from the existing and the excluded row. It is nil for DO NOTHING.
	update *rowProgram
	// seen has the keys of the statement's earlier rows.
	seen map[string]bool
}

// conflictQuery returns the query from which [upsert.update] is compiled.
func conflictQuery(s *parse.Modify, o *metadata.Object) (*parse.Query, []int, error) {
	items, generated, err := assigned(s, o, s.Conflict.Set)
	var condition parse.Expr = &parse.Bool{Place: s.Place, True: true}
	if where := s.Conflict.Where; where != nil {
		condition = &parse.Is{Place: where.At(), X: where, What: "true"}
	}
	excluded := &parse.Table{Place: s.Conflict.Place, Name: s.Target.Name, Alias: parse.Alias{Name: "excluded"}}
	body := &parse.Select{Place: s.Place, Items: append(items, parse.Item{Expr: condition}), From: []parse.From{s.Target, excluded}}
	return &parse.Query{Place: s.Conflict.Place, Body: body}, generated, err
}

func (w *writer) newUpsert(ctx context.Context, s *parse.Modify) (u *upsert, err error) {
	o, named := w.table, s.Conflict.Columns
	isKey := o.Unique && len(named) == len(o.Key) && !slices.ContainsFunc(o.Key, func(i int) bool { return !slices.Contains(named, o.Columns[i].Name) })
	if named != nil && !isKey || s.Conflict.Set != nil && !o.Unique {
		return nil, errorAt(s.Conflict.Place, "42P10", "there is no unique constraint matching the ON CONFLICT specification").
			Instead("name the columns of the primary key")
	}
	u = &upsert{writer: w, seen: map[string]bool{}}
	if u.pending, err = w.r.conn.txn.read(w.r.snapshot, o); err != nil || s.Conflict.Set == nil {
		return u, err
	}
	q, generated, err := conflictQuery(s, o)
	if err == nil && generated != nil {
		err = errorAt(s.Conflict.Place, "0A000", "ON CONFLICT cannot set an identity column to DEFAULT")
	}
	if err == nil {
		u.update, err = w.r.compileRow(ctx, q, "ON CONFLICT")
	}
	return u, err
}

func (u *upsert) add(ctx context.Context, c *table.Chunk) error {
	if !u.table.Unique {
		return u.insert(ctx, c)
	}
	get := u.r.snapshot.reader()
	key := keyOf(rowKeys, u.table.Storage)
	existing := zset.NewDecoder(u.layout.Types, zset.All(len(u.layout.Types)))
	fresh, conflicting := []int32{}, []int32{}
	for row := range c.Rows {
		if key = u.layout.AppendKey(key[:prefixLength], c, row); u.seen[string(key)] && u.update != nil {
			return Errorf("21000", "ON CONFLICT DO UPDATE command cannot affect row a second time").WithHint("remove the duplicate keys from the inserted rows")
		} else if u.seen[string(key)] {
			continue
		}
		u.seen[string(key)] = true
		switch stored, count, err := u.pending.current(u.layout, get, key); {
		case err != nil:
			return err
		case count == 0:
			fresh = append(fresh, int32(row))
		case u.update != nil:
			existing.Add(stored, false)
			conflicting = append(conflicting, int32(row))
		}
	}
	if err := u.r.conn.txn.reserve(int64(len(u.seen) * (len(key) + entryOverhead/2))); err != nil {
		return err
	} else if err := u.insert(ctx, &table.Chunk{Rows: c.Rows, Chosen: fresh, Columns: c.Columns}); err != nil || len(conflicting) == 0 {
		return err
	}
	old, width := existing.Take(), len(c.Columns)
	updated, err := u.update.run(&table.Chunk{Rows: old.Rows, Columns: slices.Concat(old.Columns, pick(c, conflicting, width).Columns)})
	if err != nil {
		return err
	}
	old.Chosen = []int32{}
	for row, applies := range updated.Columns[width].Bools[:old.Rows] {
		if applies {
			old.Chosen = append(old.Chosen, int32(row))
		}
	}
	if err := u.writer.add(ctx, old, -1); err != nil {
		return err
	}
	return u.insert(ctx, &table.Chunk{Rows: old.Rows, Chosen: old.Chosen, Columns: updated.Columns[:width]})
}
