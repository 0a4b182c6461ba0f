package function

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

func randomNumber(r *rand.Rand) table.Number {
	m := magnitude{low: r.Uint64() >> r.IntN(65)}
	switch r.IntN(6) {
	case 0:
		m.high = r.Uint64N(maxMagnitudeHigh) >> (r.IntN(2) * r.IntN(64))
	case 1:
		m, _ = magnitude{low: 5 * r.Uint64N(4)}.shifted(r.Int32N(36))
	}
	return m.number(r.IntN(2) == 0, r.Int32N(1+r.Int32N(45)))
}

func TestMagnitudes(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 3))
	operators := map[byte]func(a, b table.Number) (table.Number, error){
		'+': table.Number.Add, '-': table.Number.Subtract, '*': table.Number.Multiply, '/': table.Number.Divide}
	const rounds = 30_000
	computed := map[string]int{}
	for range rounds {
		a, b := randomNumber(r), randomNumber(r)
		if got, want := nearestFloat(a), a.Float(); got != want {
			t.Fatalf("%s as a double is %v, want %v", a, got, want)
		}
		for op, general := range operators {
			got, ok := exactly(op, a, b)
			computed[string(op)] += Bit(ok)
			if want, err := general(a, b); ok && (err != nil || got != want) {
				t.Fatalf("%s %c %s is %s, want %s (%v)", a, op, b, got, want, err)
			}
		}
		check := func(name string, general func() (table.Number, error)) {
			want, err := general()
			got, ok := roundedUnits(name, a, want.Scale)
			computed[name] += Bit(ok)
			if ok && err == nil && vector.Number(got, want.Scale) != want {
				t.Fatalf("%s(%s) has the units %d, want %s", name, a, got, want)
			}
		}
		check("round", func() (table.Number, error) { return a.Round(b.Scale) })
		check("trunc", func() (table.Number, error) { return a.Truncate(b.Scale) })
		check("floor", a.Floor)
		check("ceil", a.Ceiling)
	}
	for name, n := range computed {
		if n < rounds/4 {
			t.Errorf("%s took its fast path only %d times", name, n)
		}
	}
}

func randomText(r *rand.Rand, most int, parts ...string) (s string) {
	for range r.IntN(most + 1) {
		s += parts[r.IntN(len(parts))]
	}
	return s
}

func randomPattern(r *rand.Rand, depth int) (s string) {
	atoms := strings.Fields(`a b ab k é . [ab] [^a] \w \pL ^ $ \b \B \x{FFFD}`)
	for range 1 + r.IntN(3) {
		if depth > 0 && r.IntN(3) == 0 {
			s += "(" + randomPattern(r, depth-1) + randomText(r, 1, "|", "|"+randomPattern(r, depth-1)) + ")" + randomText(r, 1, "?", "??", "", "*")
		} else {
			s += atoms[r.IntN(len(atoms))] + randomText(r, 1, "*", "+", "?", "*?", "+?", "{2}", "{1,2}", "{0,2}?")
		}
	}
	return s
}

func TestMatcher(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 4))
	const patterns, inputs = 4000, 10
	decided := 0
	for range patterns {
		re := regexp.MustCompile(randomText(r, 2, "(?s)", "(?i)", "(?m)") + randomPattern(r, 2))
		m := &matcher{re: re, longest: r.IntN(2) == 0, uses: compileAfter - 1}
		if m.longest {
			re.Longest()
		}
		for range inputs {
			s := randomText(r, 8, "a", "a", "b", "ab", "A", "é", "É", "\u212a", " ", "\n", randomText(r, 1, "\xc3", "\xa9"))
			want := re.FindAllStringSubmatchIndex(s, -1)
			if got := m.all(s, -1); !slices.EqualFunc(got, want, slices.Equal) {
				t.Fatalf("%s (longest: %t) finds %v in %q, want %v", re, m.longest, got, s, want)
			}
			if m.matches(s) != (want != nil) || !slices.Equal(m.first(s), re.FindStringSubmatchIndex(s)) {
				t.Fatalf("%s (longest: %t) finds %v first in %q, want %v", re, m.longest, m.first(s), s, want)
			}
			decided += Bit(m.start != nil && m.budget >= 0)
		}
	}
	if decided < patterns*inputs/2 {
		t.Errorf("the matcher decided only %d inputs", decided)
	}
	exponential := &matcher{re: regexp.MustCompile(strings.Repeat("(a?)", 50) + "a{50}"), uses: compileAfter - 1}
	if !exponential.matches(strings.Repeat("a", 50)) || exponential.budget >= 0 {
		t.Error("package regexp did not take over an exponential search")
	}
}

func TestStringKernels(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 5))
	replaced := replace(&Call{Strings: new(vector.Arena)})
	for range 10_000 {
		s := randomText(r, 9, "@AZ[", "`az{", ",", ",", "\x7f", randomText(r, 1, "É", "ß", "İ", "\xff"))
		by := "," + randomText(r, 1, ",", "@")
		parts := strings.Split(s, by)
		i := r.IntN(len(parts))
		to := table.NewVector(table.InTexts, 1)
		err := replaced([]*table.Vector{{Texts: []string{s}}, {Texts: []string{by}}, {Texts: parts[i:]}}, &to, 0)
		characters := strings.Split(s, "")
		for check, pair := range [][2]any{
			{string(appendInCase(nil, s, false)), strings.ToLower(s)}, {string(appendInCase(nil, s, true)), strings.ToUpper(s)},
			{runeCount(s), len(characters)}, {runeSlice(s, int64(i), 11), strings.Join(characters[i:min(11, len(characters))], "")},
			{splitPart(s, by, int64(i+1)), parts[i]}, {splitPart(s, by, int64(i-len(parts))), parts[i]},
			{splitPart(s, by, int64(len(parts)+1)), ""}, {splitPart(s, by, int64(-len(parts)-1)), ""},
			{to.Texts[0], strings.ReplaceAll(s, by, parts[i])}, {err, nil},
		} {
			if pair[0] != pair[1] {
				t.Fatalf("check %d of %q gives %q, want %q", check, s, pair[0], pair[1])
			}
		}
	}
}

// TestCachedDates compares to_char with package time, in a zone whose days differ from those of UTC.
func TestCachedDates(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 6))
	for pattern, layout := range map[string]string{"YYYY-MM-DD Dy": "2006-01-02 Mon", "DD HH24:MI:SS FMMI MM": "02 15:04:05 4 01"} {
		args := []*table.Vector{{Integers: []int64{0}}, {Texts: []string{pattern}}, {Texts: []string{"-05:00"}}}
		write, err := Named("to_char").KernelFor(&Call{Args: []Argument{{DataType: table.Instant.Of()}, {Value: args[1]}}})
		to := table.NewVector(table.InTexts, 1)
		for i := int64(1); i < 5000 && err == nil; i++ {
			args[0].Integers[0] = r.Int64N(2*i*day) - i*day
			err = write(args, &to, 0)
			if want := time.UnixMicro(args[0].Integers[0]).UTC().Add(5 * time.Hour).Format(layout); to.Texts[0] != want {
				t.Fatalf("got %s, want %s", to.Texts[0], want)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestTextCasts(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 7))
	text := table.Text.Of()
	for _, types := range [][2]table.Type{{table.Int64.Of(), text}, {table.Decimal.Of(), text}, {table.Timestamp.Of(), text},
		{text, table.Int16.Of()}, {text, table.Int64.Of()}, {text, table.Decimal.Of()}, {text, {Kind: table.Decimal, Digits: 4, Scale: 1}}} {
		from, to := types[0], types[1]
		fast := castOf(&Call{Args: []Argument{{DataType: from}}, DataType: to, Strings: new(vector.Arena)})
		for range 3000 {
			v := &table.Vector{Integers: []int64{int64(r.Uint64()) >> r.IntN(64) * tens[r.IntN(8)]}, Numbers: []table.Number{randomNumber(r)},
				Texts: []string{randomText(r, 5, "0", "5", "19", "999999999", ".", "-", " ")}}
			result := func(cast Kernel) string {
				out := table.NewVector(to.Kind.Store(), 1)
				if err := cast([]*table.Vector{v}, &out, 0); err != nil {
					return fmt.Sprint(err)
				}
				return out.Text(to, 0)
			}
			if got, want := result(fast), result(castKernel(from, to)); got != want {
				t.Fatalf("%q as %s is %q, want %q", v.Text(from, 0), to, got, want)
			}
		}
	}
}

// TestLike compares ILIKE and a constant pattern with a regular expression.
func TestLike(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 8))
	for range 3000 {
		pattern := randomText(r, 6, "%", "%", "_", "a", "B", "é")
		re := regexp.MustCompile("(?i)^" + strings.NewReplacer("%", ".*", "_", ".").Replace(pattern) + "$")
		args := []*table.Vector{{Texts: []string{""}}, {Texts: []string{pattern}}}
		matches, err := like(&Call{Name: "ilike", Args: []Argument{{}, {Value: args[1]}}})
		to := table.NewVector(table.InBools, 1)
		for range 10 {
			s := randomText(r, 7, "a", "A", "b", "É")
			args[0].Texts[0] = s
			if err != nil || matches(args, &to, 0) != nil || to.Bools[0] != re.MatchString(s) {
				t.Fatalf("%q ILIKE %q is %t (%v)", s, pattern, to.Bools[0], err)
			}
		}
	}
}

func BenchmarkMatcher(b *testing.B) {
	const input = "https://www.example.com/catalog/2026/item?id=1234"
	for i, pattern := range []string{`^https?://(?:www\.)?([^/]+)/.*$`, `\d+`} {
		m := &matcher{re: regexp.MustCompile(pattern), longest: true}
		m.re.Longest()
		for name, find := range map[string]func(string, int) [][]int{"matcher": m.all, "regexp": m.re.FindAllStringSubmatchIndex} {
			b.Run(fmt.Sprintf("pattern=%d/%s", i, name), func(b *testing.B) {
				for b.Loop() {
					find(input, -1)
				}
			})
		}
	}
}
