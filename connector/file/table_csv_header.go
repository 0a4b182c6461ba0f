package file

import (
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/table"
)

// candidate is one of the first rows of a file, cut at one of the possible delimiters.
type candidate struct {
	line, lines int // its index in finder.text, and its length
	cells       []string
}

// extent returns the number of cells up to the last one that is not empty.
func (c candidate) extent() int {
	n := len(c.cells)
	for n > 0 && c.cells[n-1] == "" {
		n--
	}
	return n
}

func (c candidate) filled() (n int) {
	for _, cell := range c.cells {
		n += min(len(cell), 1)
	}
	return n
}

// candidates cuts the lines that are held into rows. It leaves out those that cannot be parsed.
func (f *finder) candidates(comma byte) (all []candidate) {
	for i := 0; i < len(f.text); i++ {
		if f.text[i] == "" {
			continue
		}
		if cells, n := f.row(i, comma); cells != nil {
			for j := range cells {
				cells[j] = strings.TrimSpace(cells[j])
			}
			all = append(all, candidate{i, n, cells})
			i += n - 1
		}
	}
	return all
}

// tableHeader finds the delimiter and the header row of a table's file. known are the names that it is expected to have.
// The result is nil if the file has no rows.
func (o *tableOptions) tableHeader(f *finder, l *lines, known []string) (*head, error) {
	hasHeader := o.header == nil || *o.header
	for _, n := range []int{1, headRows} {
		if err := f.read(l, n); err != nil {
			return nil, err
		}
		h, matches := f.byNames(known, o.given["skip"] != "")
		if hasHeader && h != nil && (n == headRows || matches == len(known) && !h.unnamed && len(h.names) > 1) {
			return h, f.misread(h.line)
		}
	}
	if f.rows == 0 {
		return f.look(l) // It knows the reasons.
	}
	comma, rows, width := f.delimiter()
	if len(rows) == 0 {
		return nil, refused(f.path, "has no row that can be parsed in its first lines; %s", f.quotesAdvice())
	}
	if !hasHeader {
		h := &head{comma: comma, names: known, rows: f.at[0]}
		if o.declared == nil {
			h.names = columnNames(make([]string, max(width, len(rows[0].cells))))
		}
		return h, nil
	}
	at, doubt := 0, false
	if o.given["skip"] == "" {
		at, doubt = f.belowTitles(rows, width)
	}
	if at == 0 && len(rows[0].cells) == 1 && comma != f.commas[0] { // The file has one column, whose values contain the character.
		if other := f.candidates(f.commas[0]); len(other) > 0 {
			comma = f.commas[0]
			rows = other
		}
	}
	if value := dataCell(rows[at:]); value != "" && o.header == nil {
		return nil, refused(f.path, "has %.40q in line %d, where column names are expected: set header = false if the file has no header row, "+
			"header = true if this is one, or skip to the number of lines above it", value, f.at[rows[at].line].Line+1)
	}
	h := f.headAt(comma, rows, at)
	h.doubt = doubt
	return h, f.misread(h.line)
}

// byNames returns the first of the rows that have the most known names, and that number.
func (f *finder) byNames(known []string, onlyFirst bool) (best *head, most int) {
	names := make(map[string]bool, len(known))
	for _, name := range known {
		names[strings.ToLower(name)] = true
	}
	for _, comma := range f.commas {
		if most == len(known) {
			break
		}
		rows := f.candidates(comma)
		for at := 0; at < len(rows) && (at == 0 || !onlyFirst); at++ {
			h, matches := f.headAt(comma, rows, at), 0
			for i, name := range h.names {
				if names[strings.ToLower(name)] && rows[at].cells[i] != "" {
					matches++
				}
			}
			// One name in a later row may be a value, unless the rows above it are titles.
			if matches > most && (at == 0 || matches > 1 || rows[at-1].filled() == 1 && len(h.names) > 1) {
				best = h
				most = matches
			}
		}
	}
	return best, most
}

// delimiter returns the delimiter that gives the most rows of one width, other than 1, with those rows and that width.
func (f *finder) delimiter() (comma byte, rows []candidate, width int) {
	best := -1
	for _, c := range f.commas {
		all := f.candidates(c)
		counts := map[int]int{}
		usual := 1
		for _, row := range all {
			if n := len(row.cells); n > 1 {
				counts[n]++
				if counts[n] > counts[usual] || counts[n] == counts[usual] && n > usual {
					usual = n
				}
			}
		}
		// The rows that it cuts count first, so that a character in the values of one column loses to the header's.
		score := counts[usual]
		for _, n := range counts {
			score += 2 * headRows * n
		}
		if score > best || score == best && usual > width {
			comma = c
			rows = all
			width = usual
			best = score
		}
	}
	return comma, rows, width
}

// belowTitles returns the index of the header row. Rows above it are titles, which are narrower than the table. doubt
// reports that the first row was taken for the header of a single column, but may be a title.
func (f *finder) belowTitles(rows []candidate, width int) (at int, doubt bool) {
	widest := 0
	for _, row := range rows {
		if len(row.cells) == width {
			widest = max(widest, row.extent())
		}
	}
	at = slices.IndexFunc(rows, func(row candidate) bool { return row.extent() >= widest })
	if at <= 0 || slices.ContainsFunc(rows[at].cells, isValue) {
		return 0, false
	}
	above, below := rows[at-1], rows[at+1:]
	typed := slices.ContainsFunc(below, func(row candidate) bool { return slices.ContainsFunc(row.cells, isValue) })
	apart := above.line+above.lines < rows[at].line
	wide := len(slices.DeleteFunc(slices.Clone(below), func(row candidate) bool { return len(row.cells) == 1 }))
	switch {
	case 2*wide <= len(below):
		return 0, false
	case apart, above.filled() == 1 && (typed || len(above.cells) > 1), strings.HasPrefix(above.cells[0], "#"):
		return at, false
	}
	return 0, len(rows[0].cells) == 1
}

// isValue reports whether a cell is unlikely to be the name of a column.
func isValue(cell string) bool {
	if cell == "" || cell[0] > '9' || isYear(cell) {
		return false
	}
	return numberKind(strings.Replace(cell, ",", ".", 1)) != 0 || textKind(cell) != table.Text
}

func isYear(cell string) bool { n := digits(cell); return len(cell) == 4 && n >= 1800 && n < 2200 }

// dataCell returns a cell which suggests that the first row is data and not a header, or "". Years and dates name columns
// unless the values below them are of the same kind, and pandas numbers the columns after its unnamed index.
func dataCell(rows []candidate) string {
	header := rows[0].cells
	for i, cell := range header {
		alike := func(is func(string) bool) bool {
			return is(cell) && len(rows) > 1 && !slices.ContainsFunc(rows[1:], func(row candidate) bool {
				return i >= len(row.cells) || !is(row.cells[i])
			})
		}
		isTime := func(s string) bool { return textKind(s) != table.Text }
		if alike(isYear) || alike(isTime) || isValue(cell) && !isTime(cell) && (header[0] != "" || cell != strconv.Itoa(i-1)) {
			return cell
		}
	}
	return ""
}

// headAt returns the head of a file whose header is rows[at].
func (f *finder) headAt(comma byte, rows []candidate, at int) *head {
	row := rows[at]
	width := max(row.extent(), 1) // Trailing delimiters make no columns, unless there are values below them.
	for _, below := range rows[at+1:] {
		width = max(width, min(below.extent(), len(row.cells)))
	}
	return &head{comma: comma, names: columnNames(row.cells[:width]), rows: f.at[row.line+row.lines], titles: at, line: row.line,
		unnamed: row.extent() < len(row.cells),
		blanks:  width > 1 && strings.Count(f.text[row.line], string(comma)+" ") >= width-1}
}

// columnNames names the columns whose header is empty column0, column1 and so on, and makes the names unique.
func columnNames(cells []string) []string {
	columns := make([]table.Column, len(cells))
	for i, cell := range cells {
		columns[i].Name = strings.Clone(cell)
		if cell == "" {
			columns[i].Name = "column" + strconv.Itoa(i)
		}
	}
	return (&table.Schema{Columns: table.UniqueNames(columns)}).Names()
}
