package pattern

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// rows is an evaluator whose summary has two bytes for each row of a match: its index and its variable. Bit v of a value
// makes the condition of variable v true. With parity, variable 2 also needs an even number of rows of variable 0.
type rows struct {
	values  []int
	times   []int64
	parity  bool
	current int
	matches []string
}

func (r *rows) Context(summary string) string {
	if r.parity && strings.Count(summary, "A")%2 == 1 {
		return "odd"
	}
	return ""
}

func (r *rows) Extend(summary string, variable int) (string, bool, error) {
	ok := r.values[r.current]>>variable&1 == 1 && (variable != 2 || r.Context(summary) == "")
	return summary + string([]byte{byte(r.current), 'A' + byte(variable)}), ok, nil
}

func (r *rows) Emit(summary string) error {
	r.matches = append(r.matches, summary)
	return nil
}

// backtrack returns the preferred completion of a match, or "".
func (r *rows) backtrack(p *Pattern, start, term, count int, summary string) string {
	if term == len(p.Terms) {
		return summary
	}
	t, row, stay, leave := p.Terms[term], start+len(summary)/2, "", ""
	r.current = row
	if count != t.Max && row < len(r.values) && (p.Within == 0 || r.times[row]-r.times[start] < p.Within) {
		if extended, ok, _ := r.Extend(summary, t.Variable); ok {
			stay = r.backtrack(p, start, term, count+1, extended)
		}
	}
	if count >= t.Min {
		leave = r.backtrack(p, start, term+1, 0, summary)
	}
	if t.Reluctant {
		return cmp.Or(leave, stay)
	}
	return cmp.Or(stay, leave)
}

// model finds the matches as the SQL standard defines them.
func (r *rows) model(p *Pattern) (matches []string, err error) {
	for start := 0; start < len(r.values); {
		match, to := r.backtrack(p, start, 0, 0, ""), 'A'+byte(p.SkipTo)
		if match == "" {
			start++
			continue
		}
		skipped := []int{len(match), 2, strings.IndexByte(match, to), strings.LastIndexByte(match, to)}[p.Skip] / 2
		if skipped == 0 {
			return matches, ErrSkip
		}
		matches, start = append(matches, match), start+skipped
	}
	return matches, nil
}

func TestAgainstBacktracking(t *testing.T) {
	quantifiers := [][2]int{{1, 1}, {1, 1}, {0, 1}, {0, Unbounded}, {1, Unbounded}, {2, Unbounded}, {2, 2}, {1, 3}, {0, 2}}
	found := 0
	for seed := range uint64(20_000) {
		random := rand.New(rand.NewPCG(34, seed))
		p := &Pattern{Within: random.Int64N(2) * random.Int64N(9), Skip: Skip(random.IntN(5) % 4), SkipTo: random.IntN(3)}
		for range 1 + random.IntN(4) {
			q := quantifiers[random.IntN(len(quantifiers))]
			p.Terms = append(p.Terms, Term{random.IntN(3), Quantifier{q[0], q[1], random.IntN(3) == 0}})
		}
		if p.Validate() != nil {
			continue
		}
		r, time := &rows{parity: seed%2 == 0}, int64(-5)
		for range 20 {
			time += random.Int64N(3)
			r.values, r.times = append(r.values, random.IntN(8)|random.IntN(8)), append(r.times, time)
		}
		want, wantErr := r.model(p)
		m := NewMatcher(p, r)
		var err error
		for r.current = 0; r.current < len(r.values) && err == nil; r.current++ {
			err = m.Step(r.times[r.current])
		}
		if err == nil {
			err = m.Advance(End)
		}
		slices.Sort(r.matches)
		if err != wantErr || !slices.Equal(r.matches, want) || err == nil && len(m.Partials) > 0 {
			t.Fatalf("seed %d, %+v: got %q, %v; want %q, %v", seed, p, r.matches, err, want, wantErr)
		}
		found += len(want)
	}
	if found < 20_000 {
		t.Errorf("only %d matches were compared", found)
	}
}

// firstOnly maps every row to variable 0, and none to another.
type firstOnly struct{ rows }

func (*firstOnly) Extend(_ string, variable int) (string, bool, error) { return "", variable == 0, nil }

func TestPartialMatchesAreBounded(t *testing.T) {
	plus, end := Term{0, Quantifier{Min: 1, Max: Unbounded}}, Term{1, Quantifier{Min: 1, Max: 1}}
	m := NewMatcher(&Pattern{Terms: []Term{plus, end}}, &firstOnly{})
	for range 2 * MaxPartial {
		if err := m.Step(0); err != nil || len(m.Partials) > 2 {
			t.Fatalf("A+ B has %d partial matches: %v", len(m.Partials), err)
		}
	}
	m = NewMatcher(&Pattern{Terms: append(slices.Repeat([]Term{plus}, 90), end), Skip: ToNextRow}, &firstOnly{})
	var err error
	for i := 0; i < 200 && err == nil; i++ {
		err = m.Step(0)
	}
	if err != ErrTooMany {
		t.Errorf("the error is %v, want the limit", err)
	}
}
