package replica

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// recordsFile has the records of the blocked tables of a lake. It lies in an empty table that is created with the first record,
// because a catalog offers no other location, and a savepoint lacks the committer's state.
const recordsFile = "/_weir_blocked"

func (j *Job) recordsTable() *connector.Definition {
	return j.Target.lake.define(&Table{Target: j.targetName(Name{j.Source.DefaultSchema, markerTable}),
		Columns: []Column{{Name: "unused", Type: table.Bool.Of()}}})
}

// lakeRecords returns no records if the job may not look for their table, because it cannot have stored any then.
func (j *Job) lakeRecords(ctx context.Context) (map[string]claim.Mark, error) {
	records := map[string]claim.Mark{}
	existing, err := j.Target.lake.Inspect(ctx, j.recordsTable(), claim.Origin{})
	if err != nil && flow.FailureOf(err).Retryable {
		return nil, err
	}
	if existing == nil {
		return records, nil
	}
	err = j.Target.lake.Files(ctx, j.recordsTable(), func(ctx context.Context, files Files, root string) error {
		data, err := files.Read(ctx, root+recordsFile)
		if err == nil {
			return json.Unmarshal(data, &records)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return records, err
}

// storeRecords applies the committer's records to the stored ones. That also restores those which another job has overwritten.
func (c *lakeCommitter) storeRecords(ctx context.Context) error {
	if len(c.records) == 0 {
		return nil
	}
	stored, err := c.job.lakeRecords(ctx)
	if err != nil {
		return err
	}
	next := maps.Clone(stored)
	maps.Copy(next, c.records)
	maps.DeleteFunc(next, func(_ string, m claim.Mark) bool { return m.Run == "" })
	if maps.Equal(next, stored) {
		return nil
	}
	data, err := json.Marshal(next)
	if err == nil {
		err = c.target.Create(ctx, c.job.recordsTable())
	}
	if err != nil {
		return err
	}
	return c.target.Files(ctx, c.job.recordsTable(), func(ctx context.Context, files Files, root string) error {
		return files.Set(ctx, root+recordsFile, data)
	})
}

// isolate blocks the table if an error concerns only that, and otherwise returns the error, which may be nil.
func (p *lakePlan) isolate(ctx context.Context, err error) error {
	if err == nil || !p.blockedBy(err) || errors.Is(err, p.target.Conflict) && p.isIntact(ctx) {
		return p.job.explain(p.after, err)
	}
	p.warnRejected(p.after, err)
	p.state = stateRejected
	return nil
}

// isIntact reports whether the table may still have all its columns. A conflict is then with rows that a reload would destroy.
func (p *lakePlan) isIntact(ctx context.Context) bool {
	existing, err := p.target.Inspect(ctx, p.target.define(p.after), claim.Origin{})
	return err != nil || existing != nil && !slices.ContainsFunc(p.after.Columns, func(c Column) bool {
		return !slices.ContainsFunc(existing.Columns, func(has LakeColumn) bool { return has.Name == c.Name })
	})
}
