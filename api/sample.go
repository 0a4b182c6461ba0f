package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Sample is some of the records that passed an edge of a job's graph while somebody looked.
type Sample struct {
	Job string `json:"job"`
	// Edge is its id, From and To the operators that it joins.
	Edge string `json:"edge"`
	From string `json:"from"`
	To   string `json:"to"`
	// Type is that of the records in Go; nothing where no task has sent any.
	Type string `json:"type,omitempty"`
	// Passed is how many records passed in that time, as far as tasks still looked.
	Passed  int64          `json:"passed"`
	Records []SampleRecord `json:"records"`
}

// SampleRecord is one record.
type SampleRecord struct {
	// Task is the subtask that sent it.
	Task int `json:"task"`
	// Time is its event time in microseconds since 1970; nothing without one.
	Time *int64 `json:"time,omitempty"`
	// Value is the record, unless it is too long: then Start is how its JSON begins.
	Value json.RawMessage `json:"value,omitempty"`
	Start string          `json:"start,omitempty"`
	// Bytes is the length of its JSON, or of what it takes in memory where that is too much to be read.
	Bytes int `json:"bytes"`
}

// SampleQuery says which records somebody wants to see.
type SampleQuery struct {
	Edge string
	// Records is how many at most; 0 is 20.
	Records int
	// Over is for how long to look, if there are not as many before; 0 is two seconds.
	Over time.Duration
}

// SampleQueryOf reads what a request asks for.
func SampleQueryOf(v url.Values) (q SampleQuery, err error) {
	number := func(name string, usual, most int) int {
		text := v.Get(name)
		if text == "" {
			return usual
		}
		n, nerr := strconv.Atoi(text)
		if err == nil && (nerr != nil || n < 1 || n > most) {
			err = Errorf(CodeInvalid, "%s %q must be from 1 to %d", name, text, most)
		}
		return n
	}
	q.Edge = v.Get("edge")
	q.Records = number("records", 20, MaxSampleRecords)
	q.Over = time.Duration(number("seconds", 2, int(MaxSampleTime/time.Second))) * time.Second
	if err == nil && (q.Edge == "" || len(q.Edge) > maxEdge) {
		err = Errorf(CodeInvalid, "the parameter edge must be the id of one").WithHint("the job's graph has the ids of all")
	}
	return q, err
}

// Values are those of a request.
func (q SampleQuery) Values() url.Values {
	v := url.Values{"edge": {q.Edge}}
	if q.Records > 0 {
		v.Set("records", strconv.Itoa(q.Records))
	}
	if q.Over > 0 {
		v.Set("seconds", strconv.Itoa(int((q.Over+time.Second-1)/time.Second)))
	}
	return v
}

// GraphEdge is a way that records take: between chains, or from operator to operator within one.
type GraphEdge struct{ ID, From, To string }

// Edges are all of a job's, by which samples are asked for.
func (g *JobGraph) Edges() (all []GraphEdge) {
	for _, c := range g.Chains {
		for _, o := range c.Operators {
			if o.Edge != "" {
				all = append(all, GraphEdge{o.Edge, o.From, o.ID})
			}
		}
	}
	for _, x := range g.Exchanges {
		all = append(all, GraphEdge{x.Edge, x.From, x.To})
	}
	return all
}

// Bounds of samples.
const (
	maxEdge          = 1024
	MaxSampleRecords = 200
	MaxSampleTime    = time.Minute
	// SampleGrace is how much longer than requested sampling waits for the next batch of a backpressured or slow task.
	SampleGrace = 20 * time.Second
	// SampleBytes bounds the records of one executor. Its answer fits into an ExecutorEvent even if each byte needs six there.
	SampleBytes = 32 << 10
)

// AskSample is the question for a sample of so many records of an edge, to any executor: the answer is a Sample, as JSON,
// of the tasks that run in it.
func AskSample(edge string, records int, over time.Duration) string {
	return fmt.Sprintf("sample %d %s %s", records, over, edge)
}

// AsksSample reads what AskSample says; ok is false where something else is asked.
func AsksSample(ask string) (edge string, records int, over time.Duration, ok bool) {
	words := strings.SplitN(ask, " ", 4)
	if len(words) != 4 || words[0] != "sample" {
		return "", 0, 0, false
	}
	records, err := strconv.Atoi(words[1])
	over, oerr := time.ParseDuration(words[2])
	ok = err == nil && oerr == nil && records > 0 && records <= MaxSampleRecords && over > 0 && over <= MaxSampleTime
	return words[3], records, over, ok
}

// Add adds what another part of the job has seen.
func (s *Sample) Add(part *Sample) {
	s.Edge, s.From, s.To, s.Type = cmp.Or(s.Edge, part.Edge), cmp.Or(s.From, part.From), cmp.Or(s.To, part.To), cmp.Or(s.Type, part.Type)
	s.Passed += part.Passed
	s.Records = append(s.Records, part.Records...)
}

// Keep leaves as many records as are wanted, of each task as many as of any other if it has them, and in their order.
func (s *Sample) Keep(records, bytes int) {
	of := map[int]int{}
	turn := make(map[*SampleRecord]int, len(s.Records)) // the how manieth of its task each one is
	order := make([]*SampleRecord, len(s.Records))
	for i := range s.Records {
		r := &s.Records[i]
		order[i], turn[r] = r, of[r.Task]
		of[r.Task]++
	}
	slices.SortStableFunc(order, func(a, b *SampleRecord) int { return cmp.Or(turn[a]-turn[b], a.Task-b.Task) })
	kept := make([]SampleRecord, 0, min(records, len(order)))
	for _, r := range order {
		if bytes -= len(r.Value) + len(r.Start); len(kept) == records || bytes < 0 && len(kept) > 0 {
			break
		}
		kept = append(kept, *r)
	}
	slices.SortStableFunc(kept, func(a, b SampleRecord) int { return a.Task - b.Task })
	s.Records = kept
}
