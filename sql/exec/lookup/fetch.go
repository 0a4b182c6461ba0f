package lookup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The time limits of a query for some keys, and of one for the whole table.
const (
	keysTimeout  = time.Minute
	tableTimeout = 10 * time.Minute
)

// fetch reads rows into the entries of their keys. With a full cache it adds entries, and otherwise it ignores other keys.
func (j *join) fetch(conditions []table.Condition, into map[string]*entry) error {
	ctx := j.Task.Context()
	for attempt := int64(0); ; attempt++ {
		err := j.query(ctx, conditions, into)
		if _, inQuery := errors.AsType[*parse.Error](err); err == nil || inQuery {
			return err
		} else if attempt == j.options.Retries || !flow.FailureOf(err).Retryable {
			return fmt.Errorf("looking up rows of table %s: %w", j.node.Table.TableName(), err)
		}
		for _, e := range into {
			e.rows = nil
			e.count = 0
		}
		// The first failure is usually an idle connection that was closed.
		if retry.Sleep(ctx, time.Duration(min(attempt, 10))*time.Second) != nil {
			return err
		}
	}
}

// isCurrent reports whether the full cache is known to have the table's rows.
func (j *join) isCurrent() bool {
	r, ok := j.client.(*rescan)
	if !ok || !j.options.SkipUnchanged || j.full == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(j.Task.Context(), tableTimeout)
	defer cancel()
	return r.unchanged(ctx)
}

func (j *join) query(ctx context.Context, conditions []table.Condition, into map[string]*entry) error {
	timeout := keysTimeout
	if j.options.Full {
		timeout = tableTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	j.read, j.bad = 0, 0
	bytes := int64(0)
	return j.client.Read(ctx, conditions, func(stored *table.Chunk) error {
		j.read += int64(stored.Len())
		c, err := j.project(stored)
		if err != nil {
			return err
		}
		key, err := eval.EvaluateAll(j.rightKeys, &c)
		if err != nil {
			return err
		}
		for _, r := range j.encoder.Encode(&c, key) {
			e := into[r.Key]
			if e == nil && j.options.Full {
				e = &entry{}
				bytes = bytes + int64(len(r.Key)+entryOverhead)
				into[strings.Clone(r.Key)] = e
			}
			if e != nil {
				e.rows = append(e.rows, r.Row...)
				e.count++
				bytes = bytes + int64(len(r.Row))
			}
		}
		if bytes > j.options.MaxBytes {
			return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf(
				"the rows take more than %d bytes; select fewer columns, or raise 'lookup.max-memory'", j.options.MaxBytes)}
		}
		return nil
	})
}

// refuse applies the table's policy to a record that the current query cannot read.
func (j *join) refuse(r operator.BadRecord) error {
	j.Metrics.Bad.Add(1)
	j.bad++
	if err := j.options.Bad.Check(r, j.bad, j.read+j.bad); err != nil {
		return &flow.Failure{Domain: flow.DomainUser, Cause: err}
	}
	return nil
}
