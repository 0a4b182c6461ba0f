package database

import (
	"context"
	"errors"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

// Insertions do not wait for each other, so another transaction may commit a key that this one has inserted. This one then fails at its
// commit or, so that it never sees both rows, when it next reads the table.

// checkKeys returns an error if a snapshot has a key that the transaction has inserted. It looks only at the keys that others have
// changed since its last call, as long as the change log has them.
func (t *transaction) checkKeys(s *snapshot, o *metadata.Object, p *pending) error {
	checked := t.checked[o.ID]
	if !o.Unique || s.stats.of(o.ID).Changed <= checked {
		return nil
	}
	l := layoutOf(o, &o.Version)
	get := s.reader()
	key := keyOf(rowKeys, o.Storage)
	check := func() error {
		if p.rows[string(key[prefixLength:])] == nil {
			return nil
		}
		row, count, err := p.current(l, get, key)
		if err == nil && count > 1 {
			err = t.describeConflict(&zset.Violation{Entry: zset.Entry{Row: row}}, s, o)
		}
		return err
	}
	rows := zset.NewDecoder(l.Types, zset.All(len(l.Types)))
	err := s.replay(context.Background(), []metadata.ID{o.ID}, checked, func(_ metadata.ID, block string, _ flow.Time) (err error) {
		for block != "" {
			var e zset.Entry
			if e, block = zset.Cut(block); e.Weight > 0 {
				rows.Add(e.Row, false)
			}
		}
		for c, row := rows.Take(), 0; row < c.Rows && err == nil; row++ {
			key = l.AppendKey(key[:prefixLength], c, row)
			err = check()
		}
		return err
	}, nil)
	if errors.Is(err, errExpired) {
		err = nil
		for inserted := range p.rows {
			key = append(key[:prefixLength], inserted...)
			if err == nil {
				err = check()
			}
		}
	}
	if err == nil {
		t.checked[o.ID] = s.epoch
	}
	return err
}

// describeConflict is [describeViolation] for a snapshot from after the statement. ON CONFLICT would have handled the duplicate key if
// it had seen the other row, so that transaction can be retried.
func (t *transaction) describeConflict(err error, s *snapshot, o *metadata.Object) error {
	violation, isViolation := errors.AsType[*zset.Violation](err)
	if epoch, upserted := t.upserted[o.ID]; isViolation && !violation.Missing && upserted && s.stats.of(o.ID).Changed > epoch {
		return errConcurrentUpdate
	}
	return describeViolation(err, o, &o.Version)
}

// remember adds the epoch of a table to a map, which may be nil, unless that has an earlier one.
func remember(epochs *map[metadata.ID]uint64, table metadata.ID, epoch uint64) {
	if *epochs == nil {
		*epochs = map[metadata.ID]uint64{}
	}
	if _, earlier := (*epochs)[table]; !earlier {
		(*epochs)[table] = epoch
	}
}
