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

// Sample holds some of the records that passed an edge of a job's graph during a sampling period.
type Sample struct {
	Job string `json:"job"`
	// Edge is the edge's id; From and To are the operators that it connects.
	Edge string `json:"edge"`
	From string `json:"from"`
	To   string `json:"to"`
	// Type is the Go type of the records. It is absent if no task sent any.
	Type string `json:"type,omitempty"`
	// Passed is the number of records that passed while the tasks were sampling.
	Passed  int64          `json:"passed"`
	Records []SampleRecord `json:"records"`
}

// SampleRecord is one sampled record.
type SampleRecord struct {
	// Task is the subtask that sent the record.
	Task int `json:"task"`
	// Time is the record's event time in microseconds since 1970, if it has one.
	Time *int64 `json:"time,omitempty"`
	// Value is the record. If the record is too long, Value is absent and Start holds the beginning of its JSON.
	Value json.RawMessage `json:"value,omitempty"`
	Start string          `json:"start,omitempty"`
	// Bytes is the length of the record's JSON, or its size in memory if it is too large to encode.
	Bytes int `json:"bytes"`
}

// SampleQuery selects the records to sample.
type SampleQuery struct {
	Edge string
	// Records is the maximum number of records; 0 means 20.
	Records int
	// Over is the maximum sampling time; 0 means two seconds.
	Over time.Duration
}

// SampleQueryOf parses the query parameters of a request.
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
		err = Errorf(CodeInvalid, "the parameter edge must be an edge id").WithHint("the job's graph lists all ids")
	}
	return q, err
}

// Values returns q as the query parameters of a request.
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

// GraphEdge is a connection between two operators, either in different chains or in the same chain.
type GraphEdge struct{ ID, From, To string }

// Edges returns all edges of the job, whose ids are used to request samples.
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

// Limits of samples.
const (
	maxEdge          = 1024
	MaxSampleRecords = 200
	MaxSampleTime    = time.Minute
	// SampleGrace is how much longer than requested sampling waits for the next batch of a backpressured or slow task.
	SampleGrace = 20 * time.Second
	// SampleBytes limits the size of the records from one executor, so that its response fits into an ExecutorEvent
	// even if every byte is escaped as six.
	SampleBytes = 32 << 10
)

// AskSample returns the query for a sample of the given number of records of an edge. It can be sent to any executor;
// the response is a Sample of that executor's tasks, as JSON.
func AskSample(edge string, records int, over time.Duration) string {
	return fmt.Sprintf("sample %d %s %s", records, over, edge)
}

// AsksSample parses a query made by AskSample. ok is false for any other query.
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

// Add merges the sample of another part of the job into s.
func (s *Sample) Add(part *Sample) {
	s.Edge, s.From, s.To, s.Type = cmp.Or(s.Edge, part.Edge), cmp.Or(s.From, part.From), cmp.Or(s.To, part.To), cmp.Or(s.Type, part.Type)
	s.Passed += part.Passed
	s.Records = append(s.Records, part.Records...)
}

// Keep reduces the sample to the given limits. It takes records evenly from all tasks that have them, and preserves
// their order.
func (s *Sample) Keep(records, bytes int) {
	of := map[int]int{}
	turn := make(map[*SampleRecord]int, len(s.Records)) // the how manieth of its task each one is
	order := make([]*SampleRecord, len(s.Records))
	for i := range s.Records {
		r := &s.Records[i]
		order[i] = r
		turn[r] = of[r.Task]
		of[r.Task]++
	}
	slices.SortStableFunc(order, func(a, b *SampleRecord) int { return cmp.Or(turn[a]-turn[b], a.Task-b.Task) })
	kept := make([]SampleRecord, 0, min(records, len(order)))
	for _, r := range order {
		bytes -= len(r.Value) + len(r.Start)
		if len(kept) == records || bytes < 0 && len(kept) > 0 {
			break
		}
		kept = append(kept, *r)
	}
	slices.SortStableFunc(kept, func(a, b SampleRecord) int { return a.Task - b.Task })
	s.Records = kept
}
