package feeds

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/sdktest"
)

// serve answers with pages of three out of ten events.
func serve(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		after, err := strconv.Atoi(r.URL.Query().Get("after"))
		if err != nil || r.URL.Path == "/gone" {
			http.NotFound(w, r)
			return
		}
		events := []Event{}
		for id := after + 1; id <= min(after+3, 10); id++ {
			events = append(events, Event{ID: int64(id), Text: r.URL.Path, Time: time.Unix(int64(id), 0).UTC()})
		}
		if err := json.NewEncoder(w).Encode(events); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestSource(t *testing.T) {
	url := serve(t)
	src := Source(url+"/a", url+"/b", url+"/c")
	sourcetest.Survive(t, src, 20, sourcetest.Options{})
	sourcetest.Resume(t, src, 8)

	err := sourcetest.Start(t, Source(url+"/gone"), sourcetest.Options{}, nil).Fail()
	if f := flow.FailureOf(err); f.Retryable || f.Domain != flow.DomainExternal {
		t.Errorf("a feed that is not there: %+v", f)
	}
}

func TestSink(t *testing.T) {
	d := &database{marks: map[string]string{}, events: map[int64]int{}}
	db := sql.OpenDB(d)
	defer func() { _ = db.Close() }()
	event := func(n int) Event { return Event{ID: int64(n), Text: "event"} }
	if err := sinktest.Backup(t, Sink(db), event, func(e Event) bool { return d.events[e.ID] == 1 }); err != nil {
		t.Fatal(err)
	}
	sinktest.Survive(t, Sink(db), 20, func(n int) Event { return event(1000 + n) }, func(e Event) int { return d.events[e.ID] })
}

// TestJob copies feeds into the database.
func TestJob(t *testing.T) {
	url := serve(t)
	d := &database{marks: map[string]string{}, events: map[int64]int{}}
	db := sql.OpenDB(d)
	defer func() { _ = db.Close() }()
	p := sdk.New("feeds")
	sdk.Write(sdk.Read(p, Source(url+"/a", url+"/b", url+"/c")), Sink(db))
	sdktest.Run(t, p, sdktest.Parallelism(2))
	for id := int64(1); id <= 10; id++ {
		if d.events[id] != 3 {
			t.Errorf("event %d of three feeds is there %d times", id, d.events[id])
		}
	}
}

// TestGuide keeps each declaration that the guide shows equal to the one here.
func TestGuide(t *testing.T) {
	page, err := os.ReadFile("../../docs/guide/writing-connectors.md")
	if err != nil {
		t.Fatal(err)
	}
	var here strings.Builder
	for _, file := range []string{"source.go", "sink.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		here.Write(text)
	}
	blocks := regexp.MustCompile("(?ms)^```go\npackage feeds\n\n(.*?)```$").FindAllStringSubmatch(string(page), -1)
	if len(blocks) != 2 {
		t.Fatalf("the guide has %d blocks of this package", len(blocks))
	}
	for _, b := range blocks {
		for shown := range strings.SplitSeq(strings.TrimSpace(b[1]), "\n\n") {
			if !strings.Contains(here.String(), "\n"+shown+"\n") {
				t.Errorf("the guide shows what is not in this folder:\n%s", shown)
			}
		}
	}
}

// database has what the sink needs of one. A transaction's changes take effect at its commit.
type database struct {
	mu     sync.Mutex
	marks  map[string]string
	events map[int64]int
}

func (d *database) Connect(context.Context) (driver.Conn, error) { return &session{database: d}, nil }
func (d *database) Driver() driver.Driver                        { return nil }

// session has its own changes, because database/sql may roll back a cancelled transaction after the next one has begun.
type session struct {
	*database
	changes []func()
}

func (s *session) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (s *session) Close() error                        { return nil }
func (s *session) Begin() (driver.Tx, error)           { s.changes = nil; return s, nil }
func (s *session) Rollback() error                     { return nil }

func (s *session) Commit() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, apply := range s.changes {
		apply()
	}
	return nil
}

func (s *session) QueryContext(_ context.Context, _ string, args []driver.NamedValue) (driver.Rows, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mark, ok := s.marks[args[0].Value.(string)]
	return &answer{mark, ok}, nil
}

func (s *session) ExecContext(_ context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	switch verb, _, _ := strings.Cut(query, " ("); verb {
	case "DELETE FROM marks WHERE name = $1":
		s.changes = append(s.changes, func() { delete(s.marks, args[0].Value.(string)) })
	case "INSERT INTO marks":
		s.changes = append(s.changes, func() { s.marks[args[0].Value.(string)] = args[1].Value.(string) })
	case "INSERT INTO events":
		s.changes = append(s.changes, func() { s.events[args[0].Value.(int64)]++ })
	default:
		return nil, fmt.Errorf("unknown: %s", query)
	}
	return driver.RowsAffected(1), nil
}

// answer is a mark, or nothing.
type answer struct {
	mark  string
	there bool
}

func (*answer) Columns() []string { return []string{"mark"} }
func (*answer) Close() error      { return nil }
func (a *answer) Next(row []driver.Value) error {
	if !a.there {
		return io.EOF
	}
	row[0], a.there = a.mark, false
	return nil
}
