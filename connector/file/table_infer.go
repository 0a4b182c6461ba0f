package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// By default, a schema is inferred from this many records and files.
const (
	sampledRows  = 20_000
	sampledFiles = 8
)

// sample returns the files from which the schema is inferred. They include the first and the last.
func (o *tableOptions) sample(files []found) []found {
	if len(files) <= sampledFiles || o.unionByName || o.sampleSize < 0 {
		return files
	}
	some := make([]found, sampledFiles)
	for i := range some {
		some[i] = files[i*(len(files)-1)/(sampledFiles-1)]
	}
	return some
}

// sampler reads the beginning of some files.
type sampler struct {
	ctx   context.Context
	set   *settings
	files []found
	rows  int       // of each file
	split splitData // of the only file, if a reader has checked that it is unchanged
}

// each calls read for each file. Bad records are ignored, because the scan reports them.
func (s *sampler) each(read func(in *input, d splitData, env *environment) error) error {
	for _, f := range s.files {
		d := splitData{Path: f.path, End: f.size, Size: f.size, ModTime: f.modTime, Work: f.size,
			Sample: s.split.Sample, Version: s.split.Version, trusted: s.split.trusted}
		in, err := openInput(s.set.fs, &d)
		if err != nil {
			return err
		}
		env := &environment{set: s.set, ctx: &operator.ReaderContext{Bad: func(operator.BadRecord) error { return nil },
			Now: func() flow.Time { return 0 }, Log: slog.New(slog.DiscardHandler)}}
		err = read(in, d, env)
		if errors.Is(err, errCorrupt) {
			err = fmt.Errorf("file: %s is %w", f.path, err)
		} else if errors.Is(err, errCutOff) {
			err = nil
		}
		if err := cmp.Or(err, in.Close(), s.ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// guessed is the common type of the values of a column so far.
type guessed struct {
	kind table.Kind // 0: no value was seen
	// inexact reports a number that a float would round, and onlyFloat one that a decimal cannot hold.
	inexact, onlyFloat bool
}

// see widens the type to include a value of the given kind.
func (g *guessed) see(k table.Kind, text string) {
	if isNumber(k) {
		f, _ := strconv.ParseFloat(text, 64) // A number that is out of range is infinite.
		g.inexact = g.inexact || jsonrow.Rounds(text, f)
		g.onlyFloat = g.onlyFloat || (len(text) > table.MaxDigits || !(math.Abs(f) < 1e38)) && !isDecimal(text)
	}
	switch {
	case g.kind == 0 || g.kind == k:
		g.kind = k
	case isNumber(g.kind) && isNumber(k):
		if g.kind == table.Int64 || k == table.Float64 {
			g.kind = k
		}
	case g.kind == table.Date && k == table.Timestamp, g.kind == table.Timestamp && k == table.Date:
		g.kind = table.Timestamp
	case g.kind == table.JSON || k == table.JSON:
		g.kind = table.JSON
	default:
		g.kind = table.Text
	}
}

func isNumber(k table.Kind) bool { return k >= table.Int16 && k <= table.Decimal }

func isDecimal(s string) bool {
	_, err := table.ParseNumber(s)
	return err == nil
}

// typ returns the narrowest type that holds all values without changing any.
func (g *guessed) typ() table.Type {
	switch {
	case g.kind == 0, g.kind == table.Float64 && g.inexact && g.onlyFloat:
		return table.Text.Of()
	case g.kind == table.Float64 && g.inexact:
		return table.Decimal.Of()
	}
	return g.kind.Of()
}

// isCode reports whether reading a string as a number would drop a part of it that may matter: the zeros of a postal
// code, or the plus of a telephone number.
func isCode(s string) bool {
	if len(s) < 2 || s[0] > '0' {
		return false
	}
	if s[0] == '+' && s[1] <= '9' && !strings.Contains(s, ".") {
		return true
	}
	if s[0] == '-' || s[0] == '+' {
		s = s[1:]
	}
	return len(s) > 1 && s[0] == '0' && s[1]-'0' <= 9
}

// parseFloat is [strconv.ParseFloat] without Go's hexadecimal numbers and underscores.
func parseFloat(s string) (float64, bool) {
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil && !(len(s) > 2 && (s[1]|0x20 == 'x' || s[2]|0x20 == 'x')) && strings.IndexByte(s, '_') < 0
}

// numberKind returns the type of a number, or 0 if s is not one.
func numberKind(s string) table.Kind {
	if digits(s) >= 0 {
		return table.Int64
	}
	if _, ok := parseFloat(s); !ok {
		return 0
	}
	if !strings.ContainsAny(s, ".eEnN") {
		if _, err := strconv.ParseInt(s, 10, 64); err == nil {
			return table.Int64
		} else if isDecimal(s) {
			return table.Decimal
		}
	}
	return table.Float64
}

// cellKind returns the type that a CSV value is inferred as. number is the value with a decimal point.
func cellKind(s, number string) table.Kind {
	if k := numberKind(number); k != 0 && !isCode(number) {
		return k
	}
	if strings.EqualFold(s, "true") || strings.EqualFold(s, "false") {
		return table.Bool
	}
	return textKind(s)
}

// textKind returns the type that a string is inferred as: a date, a timestamp with or without time zone, or text.
func textKind(s string) table.Kind {
	if len(s) < len("2006-01-02") || s[0] < '0' || s[0] > '9' || s[4] != '-' {
		return table.Text
	}
	if _, ok := timetext.Parse(s); !ok {
		return table.Text
	}
	switch {
	case len(s) == len("2006-01-02"):
		return table.Date
	case timetext.Zoned(s):
		return table.Instant
	}
	return table.Timestamp
}
