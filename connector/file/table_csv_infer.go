package file

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// cellGuess collects what the sampled values of a CSV column say about its type.
type cellGuess struct {
	guessed
	numerals
	layouts []string // of the options

	// The values that have a type, that spell NULL, that are numbers with separators or with a unit, that are dates in
	// one of formats, and all others, each with an example.
	typed, nulls, marked, units, dates, others occurrences
	formats                                    []dateFormat
	serials                                    int // the typed values that could be a spreadsheet's dates
	hasClock                                   bool
}

type occurrences struct {
	count   int
	example string
}

func (t *occurrences) add(s string) {
	t.count++
	if t.count == 1 {
		t.example = strings.Clone(s)
	}
}

// enoughText is the number of plain strings after which a column is certainly text.
const enoughText = 100

func (g *cellGuess) add(s string) {
	if s = csv.TrimBlanks(s); s == "" || g.others.count >= enoughText {
		return
	}
	number := g.plain(s)
	kind := cmp.Or(layoutKind(g.layouts, s), cellKind(s, number))
	g.see(kind, number)
	switch {
	case kind != table.Text:
		if whole, _, _ := strings.Cut(number, "."); len(whole) == 5 && whole >= "25569" && whole < "73051" { // 1970 to 2100
			g.serials++
		}
		g.typed.add(s)
		if g.doubt && kind == table.Float64 {
			g.look(s)
		}
	case isNullSpelling(s):
		g.nulls.add(s)
	case numberKind(number) != 0: // A code, which is rightly text.
		g.others.count = enoughText
	case g.decimal == 0 && marksAdvice(s, false, true) != "":
		g.marked.add(s)
	case hasUnit(s):
		g.units.add(s)
	default:
		if fitting := fittingFormats(g.formats, s); len(fitting) > 0 {
			g.formats, g.hasClock = fitting, g.hasClock || strings.Contains(s, ":")
			g.dates.add(s)
		} else {
			g.others.add(s)
		}
	}
}

// hasUnit reports whether s is a number with a currency symbol or a percent sign.
func hasUnit(s string) bool {
	number := strings.TrimFunc(s, func(r rune) bool { return r == '%' || unicode.Is(unicode.Sc, r) || unicode.IsSpace(r) })
	return len(number) < len(s) && (numberKind(number) != 0 || marksAdvice(number, false, true) != "")
}

// dateName matches the names of columns that probably hold dates.
var dateName = lazyregexp.New(`(?i)date|datum|day$|time|when|created|updated|born|(^|_)(at|on|ts)$`)

// result returns the column's type, the layouts of its times, and a warning about values that may be misread.
func (g *cellGuess) result(name string) (t table.Type, layouts []string, warning string) {
	t = g.typ()
	layouts = g.layouts
	if g.dates.count > 0 && layouts == nil {
		layouts = unambiguous(g.formats)
	}
	const asText = "read as text, because of "
	switch values := g.typed.count + g.marked.count + g.units.count + g.dates.count; {
	case t.Kind != table.Text && g.serials == g.typed.count && dateName.MatchString(name):
		warning = "read as numbers; if they are a spreadsheet's serial dates, write TIMESTAMP '1899-12-30' + column * INTERVAL '1 day'"
	case g.kind == 0 && name == "column0":
		warning = "empty and has no name; leave it out with SELECT * EXCLUDE (column0)"
	case t.Kind != table.Text && g.either != "" && !g.certain:
		warning = "read with a decimal point, although the point may separate thousands; set decimal_separator = ',' if it does, and '.' if not"
	case t.Kind != table.Text || values == 0 || g.others.count >= enoughText || values < 2*g.others.count:
	case g.others.count > 0:
		warning = fmt.Sprintf(asText+"the value %.40q; convert the other values with try_cast", g.others.example)
	case g.units.count > 0:
		warning = fmt.Sprintf(asText+"the unit in %.40q; remove it with replace, and cast the result", g.units.example)
	case g.nulls.count > 0:
		warning = fmt.Sprintf(asText+"the value %[1]q; set nullstr = '%[1]s' if it means NULL", g.nulls.example)
	case g.marked.count > 0:
		warning = asText + "separators in numbers; " + marksAdvice(g.marked.example, false, true)
	case g.dates.count == 0:
		warning = asText + "values of several types; declare the type, or convert the values with try_cast"
	case g.typed.count > 0 || layouts == nil || g.layouts != nil:
		warning = asText + "ambiguous dates; " + formatAdvice(g.formats)
	case g.hasClock:
		t = table.Timestamp.Of()
	default:
		t = table.Date.Of()
	}
	return t, layouts, warning
}

// describeCSV finds the columns in the headers, and their types in the values.
func (t *Table) describeCSV(s *sampler) error {
	guesses := map[string]*cellGuess{}
	err := s.each(func(in *input, d splitData, env *environment) error {
		c, err := t.openCSV(in, d, env)
		if err != nil {
			return err
		}
		if c.table != nil {
			err = t.sampleCSV(s, c, guesses)
		}
		return errors.Join(err, c.close())
	})
	if err != nil {
		return err
	}
	warnings := map[string][]string{}
	for i := range t.schema.Columns {
		c := &t.schema.Columns[i]
		var warning string
		if c.Type, t.layouts[c.Name], warning = guesses[c.Name].result(c.Name); warning != "" && t.options.declared == nil && !t.options.allText {
			warnings[warning] = append(warnings[warning], c.Name)
		}
	}
	for _, warning := range slices.Sorted(maps.Keys(warnings)) {
		subject := fmt.Sprintf("the column %q is", warnings[warning][0])
		if len(warnings[warning]) > 1 {
			subject = "the columns " + listed(warnings[warning]) + " are"
		}
		t.warn("%s: %s %s", t.shownPath, subject, warning)
	}
	return nil
}

func (t *Table) sampleCSV(s *sampler, c *csvChunks, guesses map[string]*cellGuess) error {
	columns := make([]table.Column, len(c.table.names))
	of := make([]*cellGuess, len(c.table.names))
	for i, name := range c.table.names {
		columns[i] = table.Column{Name: name, Type: table.Text.Of(), Optional: true}
	}
	names, err := t.merge(c.d.Path, columns)
	if err != nil {
		return err
	}
	for i, name := range names {
		if guesses[name] == nil {
			guesses[name] = &cellGuess{layouts: t.options.layouts(), formats: dateFormats,
				numerals: numerals{decimal: t.set.decimal, doubt: c.Comma == ';' && t.set.decimal == 0}}
		}
		of[i] = guesses[name]
	}
	t.warnOfHeader(c)
	c.bind(t, columns)
	for done, rows := false, 0; !done && rows < s.rows && s.ctx.Err() == nil; {
		var got operator.Records[table.Chunk]
		if done, err = c.read(&got, 0); err != nil {
			return err
		}
		for _, chunk := range got.Values {
			rows += chunk.Rows
			t.guessFrom(&chunk, of)
		}
	}
	return nil
}

func (t *Table) guessFrom(chunk *table.Chunk, guesses []*cellGuess) {
	filled := make([]bool, chunk.Rows)
	for i, g := range guesses {
		for row, text := range chunk.Columns[i].Texts {
			if !chunk.Columns[i].Null(row) {
				filled[row] = true
				if !t.options.allText {
					g.add(text)
				}
			}
		}
	}
	if slices.Contains(filled, false) && t.options.given["skip_empty_rows"] == "" && t.format == "csv" && t.set.nulls == nil {
		t.warn("%s has empty rows, which are read as rows of NULLs; set skip_empty_rows = true to leave them out", t.shownPath)
	}
}

func (t *Table) warnOfHeader(c *csvChunks) {
	switch h := c.head; {
	case len(t.variants) > 1 || t.options.declared != nil:
	case h.titles > 0:
		t.warn("%s: line %d is taken for the header row, and the lines above it are skipped; set skip to choose another", t.shownPath, h.rows.Line)
	case h.doubt:
		t.warn("%s is read as one column, although its rows contain delimiters; if it begins with a title, set skip to its number of lines", t.shownPath)
	}
}
