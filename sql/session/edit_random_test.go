package session

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/sql/session/host"
)

// The outcomes of an edit.
const (
	harmless = "harmless"
	accepted = "accepted"
	rejected = "rejected"
	forced   = "accepted with --allow-dropped-state"
)

// TestRandomEdits edits random running queries at random positions of their input. An edit is either rejected, and the
// previous SQL continues exactly, or the sink holds the result that the manual defines: that of the batch query, where
// the operators that were reported to start empty miss the earlier rows. WEIR_SEED selects other queries.
func TestRandomEdits(t *testing.T) {
	seed, queries := randomSeed(t, 31), 30
	if seed != 31 {
		queries = 400
	}
	outcomes, edits, filled := map[string]int{}, 0, 0
	for i := range queries {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRandomJob(t, rand.New(rand.NewPCG(seed, uint64(i))))
				for range 5 {
					outcomes[r.editAndRun()]++
					edits++
					if len(r.content("")) > 0 {
						filled++
					}
				}
			})
		})
	}
	t.Log(outcomes)
	if edits < 5*queries { // Some subtests were not selected, or have failed.
		return
	}
	for _, outcome := range []string{harmless, accepted, rejected, forced} {
		if outcomes[outcome] < edits/12 {
			t.Errorf("only %d of %d edits were %s", outcomes[outcome], edits, outcome)
		}
	}
	if filled < edits*8/10 {
		t.Errorf("only %d of %d results have rows", filled, edits)
	}
}

// randomJob is a job together with its model.
type randomJob struct {
	*editedJob
	query    *modelQuery
	table    string     // the sink's definition
	consumer *modelNode // stands for the sink
	keyed    bool
	// final holds the rows that the sink has received and that will never be retracted, and live the others.
	final, live bag
	read        map[*modelStream]bool // by the running version
	exact       bool                  // no edit has changed the meaning of earlier rows
	history     strings.Builder
}

func newRandomJob(t *testing.T, random *rand.Rand) *randomJob {
	q := &modelQuery{Rand: random, streams: []*modelStream{{name: "left_events"}, {name: "right_events"}}}
	q.root = q.generate(1 + q.IntN(3))
	r := &randomJob{editedJob: newEditedJob(t), query: q, consumer: &modelNode{}, final: bag{}, exact: true}
	r.table = "k bigint, v bigint"
	if r.keyed = q.root.retracting() && q.IntN(4) > 0; r.keyed {
		r.table += ", PRIMARY KEY (k, v) NOT ENFORCED"
	}
	if q.IntN(8) == 0 {
		r.backend = host.LSM
	}
	for _, p := range lookupRows {
		r.add("names.jsonl", fmt.Sprintf(`{"k":%d,"v":%d}`, p.k, p.v))
	}
	r.feed()
	if err := r.run(r.script(), false); err != nil {
		t.Fatal(err)
	}
	r.verify()
	return r
}

// feed appends a random number of rows to each stream.
func (r *randomJob) feed() {
	for i, s := range r.query.streams {
		for range 1 + r.query.IntN(12) {
			p := pair{r.query.IntN(modelKeys), r.query.IntN(20)}
			r.add(fmt.Sprintf("%d.jsonl", i), event(p.k, p.v, len(s.rows)))
			s.rows = append(s.rows, p)
		}
	}
}

// script returns the job's SQL. The view of the i-th node is on line i+2.
func (r *randomJob) script() string {
	text := "CREATE TABLE names (k bigint, v bigint) WITH (connector = 'file', path = '$DIR/names.jsonl', format = 'json');"
	for i, s := range r.query.streams {
		text += followed(s.name, fmt.Sprintf("%d.jsonl", i),
			fmt.Sprintf("k bigint, v bigint, ts timestamp, WATERMARK FOR ts AS ts - INTERVAL '%d' SECOND", s.delay))
	}
	sink := "sink_of_" + r.query.root.alias
	text += fmt.Sprintf("\n%sCREATE TABLE %s (%s) WITH (connector = 'changes');\nINSERT INTO %[2]s SELECT k, v FROM %[4]s",
		r.query.views(), sink, r.table, r.query.root.from("q"))
	fmt.Fprintf(&r.history, "\n%s\n", text)
	return text
}

var startsEmpty = regexp.MustCompile(`\(line (\d+)\) (starts empty|is recomputed)`)

// editAndRun edits the query, runs it over more input, verifies the sink, and returns the outcome.
func (r *randomJob) editAndRun() string {
	q, outcome := r.query, harmless
	r.parallelism = 1 + q.IntN(3)
	undo := q.save()
	emitted, lengths := map[*modelNode]bag{}, map[*modelStream]int{}
	for _, m := range q.nodes() {
		if !m.stateless() {
			emitted[m] = m.result()
		}
	}
	if q.IntN(4) > 0 {
		outcome = accepted
		q.semanticEdit()
	}
	if outcome == harmless || q.IntN(3) == 0 {
		q.harmlessEdit()
	}
	for _, m := range q.nodes() {
		if m.kind == "scan" && r.read[m.stream] { // A new scan continues at the position of the others.
			emitted[m] = m.result()
		}
	}
	for s := range r.read {
		lengths[s] = len(s.rows)
	}
	r.feed()

	written := r.sink("").Len()
	if q.IntN(4) == 0 { // A version that has taken no checkpoint leaves no trace, whatever it was allowed to drop.
		r.crash(r.script(), true)
	}
	if err := r.run(r.script(), outcome == harmless && q.IntN(2) == 0); err != nil {
		if outcome == harmless || r.sink("").Len() != written {
			r.t.Fatalf("%s\nwas rejected, and the sink has %d more changes: %v", &r.history, r.sink("").Len()-written, err)
		}
		outcome = forced
		if q.IntN(2) == 0 {
			outcome = rejected
			undo()
		}
		if err := r.run(r.script(), outcome == forced); err != nil {
			r.t.Fatalf("%s\n%s: %v", &r.history, outcome, err)
		}
	}
	notes := strings.Join(r.notes, "\n")
	fmt.Fprintf(&r.history, "-- %s\n%s\n", outcome, notes)
	nodes, wasReset := q.nodes(), map[*modelNode]bool{}
	for _, match := range startsEmpty.FindAllStringSubmatch(notes, -1) {
		line, err := strconv.Atoi(match[1])
		if err != nil || outcome == harmless || outcome == rejected {
			r.t.Fatalf("%s\nreports %q", &r.history, match[0])
		}
		wasReset[nodes[line-2]] = true
	}
	for m := range wasReset {
		// An edit that is accepted without the flag must not lose any rows, whatever it recomputes.
		m.missed, m.first = nil, 0
		if outcome == forced {
			m.reset(emitted, wasReset, lengths)
		}
	}
	r.consumer.inputs = []*modelNode{q.root}
	switch retained := strings.Contains(notes, "are not retracted"); {
	case !q.root.retracting() || retained:
		r.final.addAll(r.live, 1)
		r.consumer.reset(emitted, wasReset, lengths)
		r.exact = r.exact && outcome != accepted
	case outcome == forced && strings.Contains(notes, "are deleted unless"):
		r.consumer.reset(emitted, wasReset, lengths)
	}
	r.exact = r.exact && outcome != forced
	r.verify()
	return outcome
}

// verify compares the sink with the model and, if no rows were missed, with the engine's batch result.
func (r *randomJob) verify() {
	r.read = map[*modelStream]bool{}
	for _, m := range r.query.nodes() {
		if len(m.inputs) == 0 {
			r.read[m.stream] = true
			m.stream.watermark = max(m.stream.watermark, len(m.stream.rows)-1-m.stream.delay)
		}
	}
	r.live = r.query.root.input(r.consumer)
	var want []string
	for _, p := range (bag{}).addAll(r.final, 1).addAll(r.live, 1).rows() {
		want = append(want, fmt.Sprintf(`{"k":%d,"v":%d}`, p.k, p.v))
	}
	compare := func(what string, got []string) {
		slices.Sort(got)
		slices.Sort(want)
		if r.keyed {
			got, want = slices.Compact(got), slices.Compact(want)
		}
		if !slices.Equal(got, want) {
			r.t.Fatalf("%s\n%s differs from the model: %s", &r.history, what, difference(got, want))
		}
	}
	compare("the sink", r.content(""))
	if r.exact && !r.query.root.windowed() { // A batch query also emits the windows that are still open.
		text := fmt.Sprintf("CREATE VIEW names AS SELECT * FROM '%s/names.jsonl';", r.dir)
		for i, s := range r.query.streams {
			text += fmt.Sprintf("CREATE VIEW %s AS SELECT k, v FROM '%s/%d.jsonl';", s.name, r.dir, i)
		}
		compare("the batch result", linesOf(r.t, text+r.query.views()+"SELECT k, v FROM "+r.query.root.from("q"), Session{}))
	}
}
