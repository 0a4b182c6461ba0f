package exec

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// BadRecordTable is a table whose options say what happens to bad records.
type BadRecordTable interface {
	BadRecords() *BadRecords
}

// BadRecords is how a scan handles bad records.
type BadRecords struct {
	Policy operator.BadPolicy
	// MaxFuture, unless 0, makes a record bad if its event time is NULL, or further ahead of the clock than this.
	MaxFuture time.Duration
	// Table is the name of the dead-letter table, or "".
	Table string
	// Columns and Target belong to that table. A SELECT writes nothing, so it has neither and only counts the records.
	Columns []table.Column
	Target  Target
}

// deadLetterKinds has the columns that a dead-letter table may have, with their possible types.
var deadLetterKinds = map[string][]table.Kind{"source": {table.Text}, "location": {table.Text}, "reason": {table.Text},
	"raw": {table.Bytes, table.Text}, "at": {table.Instant, table.Timestamp}}

const badRecordType = "operator.BadRecord"

// deadLetters connects the dead-letter output of a source with its table. The sink is not part of the plan, so that adding
// it to a job is not an edit of the query.
func (b *build) deadLetters(n *logical.Scan, source *graph.Operator, bad *BadRecords) error {
	if bad.Target == nil && b.Checkpoints {
		return parse.Errorf(n.Place, n.TableName(), "has a dead-letter table, which only an INSERT can write").Instead("set 'bad-records' = 'skip'")
	} else if bad.Target == nil {
		return nil
	}
	for _, c := range bad.Columns {
		if !slices.Contains(deadLetterKinds[c.Name], c.Type.Kind) {
			return parse.Errorf(n.Place, bad.Table, "is a dead-letter table, and cannot have the column %s %s", c.Name, c.Type).
				Instead("use any of source text, location text, reason text, raw bytea (or text), at timestamptz")
		}
	}
	scan := b.Op
	identified := b.Identified
	added := b.Added
	defer func() {
		b.Op = scan
		b.Identified = identified
		b.Added = added
	}()
	b.Op = &physical.Operator{Kind: physical.SinkKind, Sink: &physical.Sink{Table: bad.Table}, Inputs: []physical.Input{{From: scan}}}
	b.Identified, b.Added = nil, nil
	if scan.StateID != "" {
		b.Op.StateID = fmt.Sprintf("dead-letters-%.6x", sha256.Sum256([]byte(scan.StateID)))
	}
	source.Outputs = append(source.Outputs, graph.Output{Name: "dead-letter", Type: badRecordType, Impl: operator.EdgeOf[operator.BadRecord]()})
	return bad.Target(b, b.Add(&graph.Operator{Name: "DeadLetters", IDName: "dead-letters", Kind: "dead-letters", Parallelism: source.Parallelism,
		Inputs: []graph.Input{{Name: "in", Type: badRecordType, Edges: []graph.Edge{{From: source.ID, Output: operator.DeadLetter}}}},
		Impl:   &operator.Impl{New: func() operator.Operator { return &deadLetterRows{source: n.TableName(), columns: bad.Columns} }},
	}, opgraph.ChunkEdge))
}

// deadLetterRows converts bad records into rows.
type deadLetterRows struct {
	base.Operator[table.Chunk]
	source  string
	columns []table.Column
}

func (d *deadLetterRows) Inlet(flow.Port) any { return d }

func (d *deadLetterRows) Receive(b *flow.Batch[operator.BadRecord]) error {
	c := table.Chunk{Rows: len(b.Values)}
	d.Metrics.RecordsIn.Add(int64(c.Rows))
	for _, column := range d.columns {
		v := table.NewVector(column.Type.Kind.Store(), c.Rows)
		for i, r := range b.Values {
			switch column.Name {
			case "source":
				v.Texts[i] = d.source
			case "location":
				v.Texts[i] = r.Where
			case "reason":
				v.Texts[i] = r.Reason
			case "raw":
				v.Texts[i] = string(r.Raw)
			default:
				v.Integers[i] = int64(r.Time)
				if r.Time == flow.MinTime {
					v.SetNull(i, c.Rows)
				}
			}
			if column.Type.Kind == table.Text { // A database would reject the row, and so stop the job.
				v.Texts[i] = strings.ReplaceAll(strings.ToValidUTF8(v.Texts[i], "\ufffd"), "\x00", "\ufffd")
			}
		}
		c.Columns = append(c.Columns, v)
	}
	return d.Send(c)
}
