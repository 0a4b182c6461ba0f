package api

import "slices"

// MaxSummary is the maximum size of a [JobSummary] in JSON, in bytes. An executor does not report a larger one.
const MaxSummary = 128 << 10

// JobSummary is the graph and the record counts of a job's last attempt. Each executor reports its part when it exits,
// and the servers store the sum.
type JobSummary struct {
	Attempt uint64 `json:"attempt"`
	// Graph is reported by the coordinator. It is absent if the coordinator was killed.
	Graph     *JobGraph        `json:"graph,omitempty"`
	Operators []OperatorCounts `json:"operators"`
	// Partial is true if the counts are too low because an executor was lost before it reported its part.
	Partial bool `json:"partial,omitempty"`
}

// OperatorCounts is the number of records that the subtasks of an operator processed.
type OperatorCounts struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Subtasks is the number of subtasks that are included in the counts.
	Subtasks   int   `json:"subtasks"`
	RecordsIn  int64 `json:"records_in"`
	RecordsOut int64 `json:"records_out"`
}

// Merge returns the sum of s and the part that another executor reported. Counts of an older attempt are dropped. It
// does not modify its arguments.
func (s JobSummary) Merge(part JobSummary) JobSummary {
	sum := JobSummary{Attempt: max(s.Attempt, part.Attempt), Graph: s.Graph, Operators: []OperatorCounts{}, Partial: s.Partial}
	all := []JobSummary{s, part}
	if part.Graph != nil {
		sum.Graph = part.Graph
		slices.Reverse(all) // the coordinator lists every operator, in the order of the graph
	}
	at := map[string]int{}
	for _, from := range all {
		for _, o := range from.Operators {
			i, known := at[o.ID]
			if !known {
				i, at[o.ID] = len(sum.Operators), len(sum.Operators)
				sum.Operators = append(sum.Operators, OperatorCounts{ID: o.ID, Name: o.Name})
			}
			if to := &sum.Operators[i]; from.Attempt == sum.Attempt {
				to.Subtasks += o.Subtasks
				to.RecordsIn += o.RecordsIn
				to.RecordsOut += o.RecordsOut
			}
		}
	}
	return sum
}

// Totals returns the number of records that the sources read and that the sinks received. Both are 0 without a graph.
func (s JobSummary) Totals() (in, out int64) {
	if s.Graph == nil {
		return 0, 0
	}
	hasInput, hasOutput := map[string]bool{}, map[string]bool{}
	for _, x := range s.Graph.Exchanges {
		hasInput[x.To], hasOutput[x.From] = true, true
	}
	for _, c := range s.Graph.Chains {
		for _, o := range c.Operators {
			if o.From != "" {
				hasInput[o.ID], hasOutput[o.From] = true, true
			}
		}
	}
	for _, o := range s.Operators {
		if !hasInput[o.ID] {
			in += o.RecordsOut
		}
		if !hasOutput[o.ID] {
			out += o.RecordsIn
		}
	}
	return in, out
}
