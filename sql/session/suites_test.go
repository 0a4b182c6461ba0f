//go:build integration

package session

import (
	"bufio"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/sql/internal/parse"
)

// TestSuites runs a folder of sqllogictest files and lists the kinds of differences, with WEIR_SUITES_EXAMPLES examples
// of each (default 2). It fails if fewer statements pass than WEIR_SUITES_LEAST, or none. A statement that must fail,
// and does, is counted apart: an engine that rejected everything would pass those.
func TestSuites(t *testing.T) {
	dir := os.Getenv("WEIR_SUITES")
	if dir == "" {
		t.Skip("WEIR_SUITES names no folder: make sql-suites DIR=…")
	}
	r := &suites{kinds: map[string][]string{}}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && regexp.MustCompile(`\.(slt|test|part)$`).MatchString(path) {
			before := r.passed + r.failed
			passed := r.passed
			r.file(t, path, dir)
			t.Logf("%5d of %5d %s", r.passed-passed, r.passed+r.failed-before, strings.TrimPrefix(path, dir))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	names := slices.Collect(maps.Keys(r.kinds))
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(len(r.kinds[b])-len(r.kinds[a]), cmp.Compare(a, b)) })
	var b strings.Builder
	examples, err := strconv.Atoi(os.Getenv("WEIR_SUITES_EXAMPLES"))
	if err != nil {
		examples = 2
	}
	for _, k := range names {
		fmt.Fprintf(&b, "%5d %s\n", len(r.kinds[k]), k)
		for _, example := range r.kinds[k][:min(len(r.kinds[k]), examples)] {
			fmt.Fprintf(&b, "          %s\n", example)
		}
	}
	share := 100 * float64(r.passed) / float64(max(r.passed+r.failed, 1))
	t.Logf("%d of %d pass: %.1f %%; %d more fail as they must. The others:\n%s", r.passed, r.passed+r.failed, share, r.rejected, b.String())
	least, err := strconv.Atoi(cmp.Or(os.Getenv("WEIR_SUITES_LEAST"), "1"))
	if err != nil {
		t.Fatalf("WEIR_SUITES_LEAST: %v", err)
	}
	if r.passed < least {
		t.Errorf("%d statements pass, want at least %d", r.passed, least)
	}
}

type suites struct {
	passed, failed int
	rejected       int                 // statements that must fail, and do
	kinds          map[string][]string // examples of what differs
}

// block is a part of a file: a line that says what is to be done, a text, and what it gives.
type block struct {
	path string
	line int
	do   []string
	text string
	want []string
	has  bool // there is a line ----
}

func (r *suites) file(t *testing.T, path, dir string) {
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	s := &Session{Options: Options{Parallelism: 1}}
	in := bufio.NewScanner(f)
	in.Buffer(nil, 1<<24)
	var b *block
	run := func() {
		if b != nil && b.text != "" {
			r.run(t.Context(), s, b)
		}
		b = nil
	}
	skip := false
	for n := 1; in.Scan(); n++ {
		line := strings.TrimRight(in.Text(), " \r")
		switch {
		case b != nil && line == "" && (!b.has || len(b.want) > 0 || b.do[0] != "statement"):
			run()
		case b != nil && line == "----":
			b.has = true
		case b != nil && b.has:
			b.want = append(b.want, line)
		case b != nil:
			b.text += line + "\n"
		case strings.HasPrefix(line, "halt"):
			return
		case strings.HasPrefix(line, "skipif postgres"), strings.HasPrefix(line, "onlyif") && !strings.HasPrefix(line, "onlyif postgres"):
			skip = true
		case strings.HasPrefix(line, "statement"), strings.HasPrefix(line, "query"):
			if b = (&block{path: strings.TrimPrefix(path, dir), line: n, do: strings.Fields(line)}); skip {
				b.do[0], skip = "skipped", false
			}
		}
	}
	run()
}

var (
	ignored = regexp.MustCompile(`(?is)^\s*(set|flush|create index|drop index|analyze|vacuum)\b.*`)
	place   = regexp.MustCompile(`^line \d+, column \d+: `)
	quoted  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^']*'|\d+`)
)

// theirs makes a text of other engines one that means the same here.
func theirs(text string) string {
	text = regexp.MustCompile(`(?i)(create|drop) materialized view`).ReplaceAllString(text, "$1 view")
	text = regexp.MustCompile(`(?i)(drop (?:table|view)[^;]*?) cascade`).ReplaceAllString(text, "$1")
	return text
}

func (r *suites) run(ctx context.Context, s *Session, b *block) {
	if b.do[0] == "skipped" || ignored.MatchString(b.text) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	got := &rows{}
	all, err := parse.Parse(theirs(b.text))
	for _, one := range all {
		if err == nil {
			got.got = nil
			err = s.Run(ctx, one, got)
		}
	}
	wantsError := len(b.do) > 1 && b.do[1] == "error"
	switch {
	case err != nil && wantsError:
		r.rejected++
	case err == nil && b.do[0] == "statement" && !wantsError:
		r.passed++
	case err != nil:
		text := place.ReplaceAllString(strings.ReplaceAll(err.Error(), "\n", " "), "")
		text, _, _ = strings.Cut(text, "; ")
		r.fail(quoted.ReplaceAllString(text, "…"), b, err.Error())
	case wantsError:
		r.fail("an error is wanted, and there is none", b, "")
	case alike(b, got):
		r.passed++
	default:
		r.fail("other rows", b, fmt.Sprintf("%q, want %q", got.got[:min(len(got.got), 4)], b.want[:min(len(b.want), 4)]))
	}
}

func (r *suites) fail(kind string, b *block, more string) {
	r.failed++
	r.kinds[kind] = append(r.kinds[kind], fmt.Sprintf("%s:%d: %.200s → %.300s", b.path, b.line, strings.Join(strings.Fields(b.text), " "), more))
}

// alike compares rows with those of a file: a row in each line, a value in each, or a sum of all values.
func alike(b *block, got *rows) bool {
	sorted := len(b.do) > 2 && b.do[2] == "rowsort"
	// Without an order there may be any.
	return alikeIn(b, got, sorted) || !strings.Contains(strings.ToLower(b.text), "order by") && alikeIn(b, got, true)
}

func alikeIn(b *block, got *rows, sorted bool) bool {
	byValue := len(b.do) > 2 && b.do[2] == "valuesort"
	types := ""
	if len(b.do) > 1 {
		types = b.do[1]
	}
	var lines, values []string
	for _, row := range got.got {
		cells := strings.Split(row, "|")
		for i, c := range cells {
			if c == "''" {
				cells[i] = "(empty)"
			}
		}
		lines = append(lines, strings.Join(cells, "\x00"))
	}
	if sorted {
		slices.Sort(lines)
	}
	for _, l := range lines {
		for i, c := range strings.Split(l, "\x00") {
			f, err := strconv.ParseFloat(c, 64)
			switch {
			case err != nil || i >= len(types):
			case types[i] == 'I':
				c = strconv.FormatInt(int64(f), 10)
			case types[i] == 'R':
				c = strconv.FormatFloat(f, 'f', 3, 64)
			}
			values = append(values, c)
		}
	}
	if byValue {
		slices.Sort(values)
	}
	if len(b.want) == 1 && strings.Contains(b.want[0], " values hashing to ") {
		sum := md5.Sum([]byte(strings.Join(values, "\n") + "\n"))
		return b.want[0] == fmt.Sprintf("%d values hashing to %s", len(values), hex.EncodeToString(sum[:]))
	}
	want := slices.Clone(b.want)
	if len(want) == len(values) && slices.Equal(want, values) {
		return true
	}
	if sorted {
		slices.Sort(want)
		slices.SortFunc(lines, func(a, b string) int {
			return cmp.Compare(strings.ReplaceAll(a, "\x00", " "), strings.ReplaceAll(b, "\x00", " "))
		})
	}
	return slices.EqualFunc(want, lines, same)
}

// same compares two rows word by word: numbers by their value, and times and truths as either engine writes them.
func same(want, got string) bool {
	w, g := strings.Fields(want), strings.Fields(strings.ReplaceAll(got, "\x00", " "))
	if len(w) != len(g) {
		return false
	}
	for i := range w {
		if w[i] == g[i] || w[i] == "t" && g[i] == "true" || w[i] == "f" && g[i] == "false" || strings.TrimSuffix(w[i], ":00") == g[i] {
			continue
		}
		x, xErr := strconv.ParseFloat(w[i], 64)
		y, yErr := strconv.ParseFloat(g[i], 64)
		if xErr != nil || yErr != nil || math.Abs(x-y) > 1e-9*math.Max(math.Abs(x), math.Abs(y)) {
			return false
		}
	}
	return true
}
