package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// partitionRule says how some lake tables are partitioned when they are created. Neither format can drop a partition column later,
// so the source blocks a table whose reload would need that. The zero value partitions nothing.
type partitionRule struct {
	tables patterns
	// fields is the option 'partition-by' of a sink, and columns has those that it names.
	fields  string
	columns []string
}

// transformed matches a field such as bucket(id, 16).
var transformed = lazyregexp.New(`\w+\(([^(),]*)[^()]*\)`)

func (j *Job) partitionOption() string { return j.option("'partition-by'", "PartitionBy") }

func (j *Job) parsePartitions() error {
	for _, text := range splitUnquoted(j.PartitionBy, ';') {
		parts := splitUnquoted(text, ':')
		switch {
		case j.Target.lake == nil:
			return fmt.Errorf("%s applies only to Iceberg and Delta Lake; remove it", j.partitionOption())
		case len(parts) != 2:
			return fmt.Errorf("%s is invalid at %q: name tables and their fields, as in 'orders: region; events: day(at)'", j.partitionOption(), text)
		}
		tables, err := parsePatterns(SplitPatterns(parts[0]), j.Source.DefaultSchema)
		if err != nil {
			return err
		}
		fields := j.folded(parts[1])
		j.partitions = append(j.partitions, partitionRule{tables, fields, SplitPatterns(transformed.ReplaceAllString(fields, "$1"))})
	}
	return nil
}

func (j *Job) partitionRule(n Name) partitionRule {
	for _, rule := range j.partitions {
		if rule.tables.match(n) && !j.isSignal(n) {
			return rule
		}
	}
	return partitionRule{}
}

func equalsFolded(name string) func(string) bool {
	return func(other string) bool { return strings.EqualFold(name, other) }
}

// accepts is [Target.Accepts] with the limits of partition columns.
func (j *Job) accepts(t *Table, column int) func([]byte) bool {
	accepts := j.Target.Accepts(t, column)
	if accepts == nil && slices.ContainsFunc(j.partitionRule(t.Source).columns, equalsFolded(t.Columns[column].Name)) && j.Target.lake.EmptyPartitionIsNull {
		return func(text []byte) bool { return len(text) > 0 }
	}
	return accepts
}

// verifyPartitions checks the rules against the tables of a new job.
func (t *Tracker) verifyPartitions(names []Name) error {
	for _, rule := range t.partitions {
		for _, p := range rule.tables {
			if !slices.ContainsFunc(names, p.matches) {
				return failure("no table matches %s in %s: correct the pattern, in which case matters", p.text, t.partitionOption())
			}
		}
	}
	for _, n := range names {
		if fields := t.partitionRule(n).fields; fields != "" {
			next, _ := t.derive(nil, t.tables[n].definition)
			if err := t.Target.lake.checkSink(next, fields); err != nil {
				return failure("table %s cannot be partitioned by %s: %w", n, fields, err)
			}
		}
	}
	return nil
}

// mayRepartition reports whether a change might drop a partition column. A reload matches columns by name, so a rename counts
// during one. After a rename the rule does not tell which columns those are.
func (j *Job) mayRepartition(before, after *Table) bool {
	lost := func(c Column) bool {
		at := after.index(c.ID)
		return at < 0 || before.Loading && !sameColumn(c, after.Columns[at])
	}
	return slices.ContainsFunc(j.partitionRule(before.Source).columns, func(name string) bool {
		if at := slices.IndexFunc(before.Names(before.All()), equalsFolded(name)); at >= 0 {
			return lost(before.Columns[at])
		}
		return slices.ContainsFunc(before.Columns, lost)
	})
}

// preparePartitions reports whether the pending reload of a table may begin. Otherwise it blocks the table for a while.
func (c *Captured) preparePartitions(ctx context.Context) (ready bool, _ error) {
	t := c.tracker
	fields := t.partitionRule(c.Name).fields
	if fields == "" || c.Pending != Reload {
		return true, nil
	}
	lake := t.Target.lake
	next, _ := t.derive(c.Table, c.definition)
	existing, err := lake.Inspect(ctx, lake.define(next), claim.Origin{})
	if err != nil && flow.FailureOf(err).Retryable {
		return false, err
	}
	cause := ""
	if err != nil {
		cause = fmt.Sprintf("table %s of the target cannot be read: %v", next.Target, err)
	} else if existing != nil {
		for _, step := range alignment(existing.Columns, next, false) {
			if step.Kind == evolve.DropColumn && slices.Contains(existing.Partitions, step.Column.Name) {
				cause = fmt.Sprintf("table %s of the target is partitioned by the column %q, which it cannot drop or replace: "+
					"drop that table, so that the job creates it again", next.Target, step.Column.Name)
			}
		}
	} else if err := lake.checkSink(next, fields); err != nil {
		cause = fmt.Sprintf("it cannot be partitioned by %s (%v): change %s", fields, err, t.partitionOption())
	}
	if cause != "" {
		c.block(&obstacle{cause: cause}, &Table{}, nil)
		c.obstacle = nil
		c.pace.Retry = time.Now().Add(min(c.pace.Pause, probeWait))
	}
	return cause == "", nil
}

func (p *lakePlan) warnOfPartitions(existing *LakeTable) {
	for _, name := range p.job.partitionRule(p.after.Source).columns {
		if !slices.ContainsFunc(existing.Partitions, equalsFolded(name)) {
			p.log.Warn(fmt.Sprintf("table %s of the target keeps its partitioning, which lacks the column %q: correct %s; or drop that table, and %s",
				p.after.Target, name, p.job.partitionOption(), p.job.Reloading(p.after.Source)))
		}
	}
}
