package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// boundsQuery selects the partitions of those of the tables $1 that are partitioned by one column in its default order, with the
// number of that column and their bounds. Equal values of the column must have equal text. It takes no lock.
const boundsQuery = `SELECT inhrelid, partattrs[0]::int, pg_get_expr(relpartbound, 0)
	FROM pg_partitioned_table JOIN pg_opclass o ON o.oid = partclass[0] JOIN pg_inherits ON inhparent = partrelid JOIN pg_class c ON c.oid = inhrelid
	WHERE partrelid = ANY ($1::int8[]::oid[]) AND partstrat <> 'h' AND partnatts = 1 AND opcdefault
		AND opcintype = ANY ('{int2,int4,int8,date,timestamp,timestamptz,text,uuid,anyenum}'::regtype[])
		AND NOT EXISTS (SELECT FROM pg_collation WHERE oid = partcollation[0] AND NOT collisdeterministic)`

// boundValue matches a value in the bounds of a partition, except NULL, which no key has.
var boundValue = lazyregexp.New(`'((?:[^']|'')*)'|(-?\d+)|MINVALUE|MAXVALUE`)

// readBounds returns the bounds of partitions by their OIDs, with the numbers of the columns instead of their IDs.
func readBounds(ctx context.Context, tx pgx.Tx, tables []int64) (map[uint32]replica.Bounds, error) {
	all := map[uint32]replica.Bounds{}
	var oid uint32
	var num int
	var text string
	rows, _ := tx.Query(ctx, boundsQuery, tables) // ForEachRow returns its error.
	_, err := pgx.ForEachRow(rows, []any{&oid, &num, &text}, func() error {
		b := replica.Bounds{Column: num, Range: strings.HasPrefix(text, "FOR VALUES FROM")}
		for _, m := range boundValue.FindAllStringSubmatch(text, -1) {
			b.Values = append(b.Values, strings.ReplaceAll(m[1], "''", "'")+m[2])
		}
		if b.Values != nil && !strings.Contains(text, `\`) { // The meaning of a backslash depends on a setting.
			all[oid] = b
		}
		return nil
	})
	return all, err
}

// takeRemoved moves the partitions that have left the table from the baseline to Removed, if the target can delete their rows.
func (t *replicatedTable) takeRemoved(state *tableState) {
	present := map[uint32]bool{}
	for _, p := range state.Partitions {
		present[p.OID] = true
	}
	t.Baseline.Partitions = slices.DeleteFunc(t.Baseline.Partitions, func(p partitionBaseline) bool {
		removed := !present[p.OID] && p.Written && p.Bounds != nil && t.captured.Removes(*p.Bounds)
		if removed {
			t.Removed = append(t.Removed, p)
		}
		return removed
	})
}

func (t *replicatedTable) noteBounds(all map[uint32]replica.Bounds) {
	for i, p := range t.Baseline.Partitions {
		b := all[p.OID]
		t.Baseline.Partitions[i].Bounds = nil
		if at := slices.IndexFunc(t.Columns, func(c replicatedColumn) bool { return c.Num == b.Column }); at >= 0 {
			b.Column = t.Columns[at].ID
			t.Baseline.Partitions[i].Bounds = &b
		}
	}
}

// Next also deletes the rows of removed partitions, once the WAL has no more changes of them.
func (l *databaseLog) Next(ctx context.Context, deadline time.Time) (bool, error) {
	c := l.catalog
	if c.removed {
		c.removed = false
		l.removing = true
		return true, l.Mark(ctx)
	}
	if !l.removing || l.open || !l.Reached() {
		return l.walReader.Next(ctx, deadline)
	}
	l.removing = false
	c.modified = true
	for _, t := range c.tables {
		for _, p := range t.Removed {
			why := "partition " + p.Name + " was dropped or detached"
			if !l.isVacant(ctx, t, *p.Bounds) {
				t.captured.RowsRemoved(why + ", and other partitions may have rows within its bounds")
			} else if err := t.captured.PartitionRemoved(*p.Bounds, why); err != nil {
				return false, err
			}
		}
		t.Removed = nil
	}
	return true, nil
}

// isVacant reports whether a table certainly has no rows within some bounds.
func (l *databaseLog) isVacant(ctx context.Context, t *replicatedTable, b replica.Bounds) bool {
	at := slices.IndexFunc(t.Columns, func(c replicatedColumn) bool { return c.ID == b.Column })
	if at < 0 || len(l.unseen) > 0 {
		return false
	}
	column := quoted(pgx.Identifier{t.Columns[at].Name})
	condition := fmt.Sprint(b.Range)
	for i, value := range b.Values {
		if !b.Range {
			condition += " OR " + column + " = " + literal(value)
		} else if value != "" {
			condition += " AND " + column + []string{" >= ", " < "}[i] + literal(value)
		}
	}
	tag, err := l.watcher.conn.Exec(ctx, "SET LOCAL lock_timeout = 1000; SELECT FROM "+t.Baseline.Name+" WHERE "+condition+" LIMIT 1")
	return err == nil && tag.RowsAffected() == 0
}
