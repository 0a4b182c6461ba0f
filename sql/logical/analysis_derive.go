package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/parse"
)

// derive returns the properties of a node with an unbounded result, or an error if the node cannot run over its inputs.
func (a *Analysis) derive(n Node, in []Properties) (Properties, error) {
	out := in[0]
	switch n := n.(type) {
	case *Filter, *ExtremumFilter, *ProjectSet, *MaterializeExprs, *CurrentWatermark:
	case *ChangelogNormalize:
		out.Retracting = true
	case *TableLookup:
		if out.Retracting {
			return out, parse.Errorf(n.Place, "join", "is a lookup join, whose left input must be append-only").
				Instead("join without FOR SYSTEM_TIME AS OF")
		}
	case *TimeSort:
		return out.sortedBy(n.Keys[0].Column), nil
	case *MatchRecognize:
		return matchProperties(n, out)
	case *Watermark:
		_, eventTime := n.Source()
		out.watermarks = out.copyWatermarks()
		out.watermarks[n.Column] = watermarkColumn{closes: IsClock(eventTime)}
	case *Project:
		out.watermarks = watermarkColumns{}
		for i, item := range n.Items {
			if w, ok := in[0].watermarkOf(item.Expr); ok {
				out.watermarks[i] = w
			}
		}
	case *TemporalFilter:
		// Rows are released and retracted by the clock, regardless of the watermark.
		out = Properties{Retracting: out.Retracting || n.Expires()}
	case *WindowOrder:
		out.watermarks = nil
	case *TimeWindow:
		if w, ok := out.watermarks[n.Column]; ok {
			start := len(n.Input.Columns())
			out.watermarks = out.copyWatermarks()
			out.watermarks[start] = watermarkColumn{w.lag + n.Size - 1, true}
			out.watermarks.setWindowEnd(start+1, w.lag)
		}
	case *SessionWindow:
		w, ok := out.watermarks[n.Column]
		if !ok || out.Retracting {
			return out, parse.Errorf(n.Place, "session", "requires an append-only input with a watermark on the time column").
				Instead("declare WATERMARK FOR on the column, and apply SESSION to the rows of the table")
		}
		out.watermarks = watermarkColumns{}
		out.watermarks.setWindowEnd(len(n.Input.Columns())+1, w.lag)
	case *Union:
		return unionProperties(in), nil
	case *Expand:
		return expandProperties(n, in[0]), nil
	case *Aggregate:
		return a.aggregate(n, in[0]), nil
	case *Rank:
		return a.rank(n, in[0]), nil
	case *Over:
		return a.over(n)
	case *Join:
		return a.join(n, in)
	case *TemporalJoin:
		return temporalJoinProperties(n, in)
	case *Sort:
		if len(n.Keys) > 0 {
			return out, parse.Errorf(n.Place, "", "an unbounded stream cannot be sorted, except by an ascending time attribute and without OFFSET").
				Instead("add a LIMIT clause after ORDER BY to maintain the top rows, order by the WATERMARK FOR column first, or remove ORDER BY")
		}
	default:
		return out, parse.Errorf(nodeAt(n), "", "%s requires a bounded input", n.Describe()).
			Instead("read files, or remove this part of the query")
	}
	return out, nil
}

// setWindowEnd describes the column window_end, and window_time after it, for a time column with the given lag.
func (columns watermarkColumns) setWindowEnd(end int, lag int64) {
	columns[end], columns[end+1] = watermarkColumn{lag - 1, true}, watermarkColumn{lag + 999, true}
}

func expandProperties(n *Expand, in Properties) Properties {
	out := Properties{Retracting: in.Retracting, watermarks: in.copyWatermarks()}
	for k, key := range n.Keys {
		inAllSets := !slices.ContainsFunc(n.Sets, func(set []int) bool { return !slices.Contains(set, k) })
		if w, ok := in.watermarkOf(key.Expr); ok && inAllSets {
			out.watermarks[len(n.Input.Columns())+k] = w
		}
	}
	return out
}

func (a *Analysis) aggregate(n *Aggregate, in Properties) Properties {
	out := Properties{watermarks: watermarkColumns{}}
	for _, k := range a.outputKeys(n, n.WindowKeys) {
		out.watermarks[k.key] = k.watermarkColumn
	}
	if len(n.WindowKeys) == 0 {
		out.Retracting = in.Retracting || len(n.Aggregates) > 0
	}
	return out
}

func (a *Analysis) rank(n *Rank, in Properties) Properties {
	if n.KeepFirst { // Rows are emitted or dropped as they arrive.
		return in
	}
	out := Properties{Retracting: len(n.WindowKeys) == 0, watermarks: watermarkColumns{}}
	for _, k := range a.outputKeys(n, n.WindowKeys) {
		out.watermarks[n.Partition[k.key]] = k.watermarkColumn
	}
	return out
}

// over requires a time order, a partition key that advances with the watermark, or [Over.Recompute]. Each change to a partition that does
// not close may update all of its rows, so the cost could otherwise grow with the age of the job.
func (a *Analysis) over(n *Over) (Properties, error) {
	out := Properties{Retracting: len(n.WindowKeys) == 0, watermarks: watermarkColumns{}}
	if len(a.WatermarkKeys(n)) == 0 && !(n.Recompute && a.of[n.Input].Retracting) {
		return a.timeOver(n)
	}
	for _, k := range a.outputKeys(n, n.WindowKeys) {
		out.watermarks[n.Partition[k.key]] = k.watermarkColumn
	}
	return out, nil
}
