package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// What the second argument of a job is that runs a text for the page. The text and a table follow it.
const (
	forRows = "--rows"
	forJob  = "--job"
)

// Viewing is the job whose one executor answers [api.AskView] for a request. It has the secrets that the text's options name.
func Viewing(r *api.SQLRequest) api.JobSpec {
	job := api.JobSpec{Name: "sql", Args: []string{Program, forRows, r.Text, r.Into}, Secrets: map[string]string{}}
	if r.Job {
		job.Args[1] = forJob
	}
	all, _ := parse.Parse(r.Text) // The executor tells what is wrong.
	for _, s := range all {
		if t, ok := s.(*parse.CreateTable); ok {
			for _, o := range t.Options {
				for _, named := range variable.FindAllStringSubmatch(o.Value, -1) {
					job.Secrets[named[1]] = named[1]
				}
			}
		}
	}
	return job
}

// serveView is the executor of such a job.
func (n *Session) serveView(ctx context.Context, x *execution.Execution, events io.WriteCloser) error {
	job := &x.Config.Job
	n.Memory, n.room = job.Memory, job.Memory/4*3
	v := &viewer{}
	x.Answer = func(ask string) (string, bool) { return v.answer(), ask == api.AskView }
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		n.show(ctx, &api.SQLRequest{Text: job.Args[2], Job: job.Args[1] == forJob, Into: job.Args[3]}, v)
	})
	return x.Serve(events)
}

// show runs a text for a viewer.
func (n *Session) show(ctx context.Context, r *api.SQLRequest, v *viewer) {
	n.Say = func(text string) { v.change(func(to *api.SQLView) { to.Notes = append(to.Notes, text) }) }
	err := n.showAll(ctx, r, v)
	v.change(func(to *api.SQLView) {
		if to.Done = true; err == nil {
			return
		}
		to.Mistake = &api.SQLMistake{Message: api.Shorten(n.substituted.set().String(err.Error()), maxMistake)}
		if at, ok := errors.AsType[*parse.Error](err); ok {
			to.Mistake.Line, to.Mistake.Column = at.Line, at.Column
		}
	})
}

func (n *Session) showAll(ctx context.Context, r *api.SQLRequest, v *viewer) error {
	all, err := parse.Parse(r.Text)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return errors.New("the text has no statement: write one such as SELECT count(*) FROM '/data/file.csv'")
	}
	last := all[len(all)-1]
	for _, s := range all {
		if n.prepares(s) {
			err = n.Run(ctx, s, nil)
		} else if s != last {
			err = parse.Errorf(s.At(), "", "is not the last statement, and only that one's rows are shown").Instead("write CREATE VIEW name AS before it, or leave it out")
		}
		if err != nil {
			break
		}
	}
	insert, inserts := last.(*parse.Insert)
	tables := n.tablesOf(ctx, r.Text)
	v.change(func(to *api.SQLView) { to.Tables, to.Inserts = tables, inserts })
	switch {
	case err != nil:
		return err
	case r.Job:
		return n.showJob(ctx, r, last, v)
	case n.prepares(last):
		return nil
	case inserts:
		last = insert.Query
	}
	return n.Run(ctx, last, v)
}

// prepares reports whether a statement gives no rows, and changes nothing but the session.
func (n *Session) prepares(s parse.Statement) bool {
	switch s := s.(type) {
	case *parse.CreateTable, *parse.CreateView, *parse.Drop, *parse.Change:
		return true
	case *parse.Insert:
		return n.memory[strings.Join(s.Table, ".")] != nil
	}
	return false
}

// showJob makes the job of a text. A query gets INSERT INTO before it, in the same line: what the job's messages say of lines holds for the text.
func (n *Session) showJob(ctx context.Context, r *api.SQLRequest, last parse.Statement, v *viewer) error {
	text := r.Text
	if _, ok := last.(*parse.Query); ok {
		if n.tables[r.Into] == nil {
			return errors.New("a job writes its rows to a table: define one by CREATE TABLE name (…) WITH (connector = …), and choose it")
		}
		at := last.At().In(text)
		text = text[:at] + "INSERT INTO " + quotedName(n.tables[r.Into].Name) + " " + text[at:]
	}
	job, notes, err := (&Session{Options: Options{Drivers: n.Drivers}}).Job(ctx, text)
	if err == nil {
		v.change(func(to *api.SQLView) { to.Job, to.Notes = &job, append(to.Notes, notes...) })
	}
	return err
}

func quotedName(parts []string) string {
	quoted := make([]string, len(parts))
	for i, p := range parts {
		quoted[i] = `"` + strings.ReplaceAll(p, `"`, `""`) + `"`
	}
	return strings.Join(quoted, ".")
}

// tablesOf are the session's tables and views, and the files that a text names.
func (n *Session) tablesOf(ctx context.Context, text string) (all []api.SQLTable) {
	add := func(name string, t *parse.Table) {
		columns, _ := n.Columns(ctx, &parse.Describe{Table: t}) // A query that reads it is told why there are none.
		defined := n.tables[name]
		shown := api.SQLTable{Name: name, Columns: shownColumns(columns), Writable: defined != nil && len(defined.Columns) > 0}
		for i := 0; shown.Writable && columns == nil && i < len(defined.Columns); i++ { // It can't be read, or has no files yet.
			if c := &defined.Columns[i]; c.Type != nil {
				shown.Columns = append(shown.Columns, api.SQLColumn{Name: c.Name, Type: parse.Print(c.Type)})
			}
		}
		all = append(all, shown)
	}
	for _, name := range n.Names() {
		add(name, &parse.Table{Name: []string{name}})
	}
	for _, path := range parse.Paths(text) {
		add("'"+strings.ReplaceAll(path, "'", "''")+"'", &parse.Table{Path: path})
	}
	return all
}

func shownColumns(columns []table.Column) []api.SQLColumn {
	all := make([]api.SQLColumn, len(columns))
	for i, c := range columns {
		all[i] = api.SQLColumn{Name: c.Name, Type: c.Type.String()}
	}
	return all
}

// A view has so many rows at most, a cell so many characters, and a mistake so many bytes.
const (
	viewedRows = 1000
	viewedCell = 500
	maxMistake = 4 << 10
)

// viewer is the output that the page shows. Its methods may be called from any goroutine.
type viewer struct {
	mu      sync.Mutex
	view    api.SQLView
	columns []table.Column
	now     *current // nil unless rows change
	told    string   // the last answer; "" where something is new
}

func (v *viewer) change(f func(*api.SQLView)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f(&v.view)
	v.told = ""
}

func (v *viewer) Live() { v.change(func(to *api.SQLView) { to.Live = true }) }

func (v *viewer) Changing(order []logical.SortKey) (end func()) {
	v.change(func(*api.SQLView) { v.now = newCurrent(order) })
	return func() {}
}

func (v *viewer) Begin(columns []table.Column) error {
	v.change(func(to *api.SQLView) { v.columns, to.Columns = columns, shownColumns(columns) })
	return nil
}

func (v *viewer) Rows(c *table.Chunk) (err error) {
	v.change(func(to *api.SQLView) {
		if v.now != nil {
			err = v.now.add(v.columns, c)
			return
		}
		from, end := 0, min(c.Rows, viewedRows-len(to.Rows))
		if to.Live {
			from, end = max(c.Rows-viewedRows, 0), c.Rows
		}
		for i := from; i < end; i++ {
			to.Rows = append(to.Rows, shortened(markedCells(v.columns, c, i)))
		}
		to.Rows, to.Count = to.Rows[max(len(to.Rows)-viewedRows, 0):], to.Count+int64(c.Rows)
	})
	return err
}

func (v *viewer) End() error { return nil }

func shortened(row []string) []string {
	for i, cell := range row {
		if utf8.RuneCountInString(cell) > viewedCell {
			cell = fmt.Sprintf("%.*s…", viewedCell, cell)
		}
		row[i] = strings.Clone(cell) // It may be a part of a file's block.
	}
	return row
}

// answer is the view as JSON, with as many rows as an event of an executor holds.
func (v *viewer) answer() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.told != "" {
		return v.told
	}
	view := v.view
	if v.now != nil {
		rows, all := v.now.firstMarked(viewedRows)
		for _, row := range rows {
			shortened(row)
		}
		view.Rows, view.Count = rows, int64(all)
	}
	for {
		shown := view
		shown.Rows, shown.Nulls = unmarked(view.Rows)
		shown.Tables, shown.Columns, shown.Rows = orEmpty(shown.Tables), orEmpty(shown.Columns), orEmpty(shown.Rows)
		text, _ := json.Marshal(&shown) // of texts and numbers
		event, _ := json.Marshal(string(text))
		switch half := len(view.Rows) / 2; {
		case len(event) < api.MaxExecutorEvent-1<<10:
			v.told = string(text)
			return v.told
		case len(view.Rows) == 0:
			view = api.SQLView{Done: true, Mistake: &api.SQLMistake{Message: "the text has too many tables and columns to be shown: run it by weir sql"}}
		case view.Live && v.now == nil:
			view.Rows = view.Rows[len(view.Rows)-half:]
		default:
			view.Rows = slices.Clip(view.Rows[:half])
		}
	}
}

// orEmpty is a list in JSON, and not null.
func orEmpty[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}
