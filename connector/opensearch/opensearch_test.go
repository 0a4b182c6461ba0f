package opensearch_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/opensearch"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

type order struct {
	ID    string `json:"id"`
	Total int    `json:"total"`
}

func orderOf(n int) order { return order{fmt.Sprint("order-", n), n} }
func id(o order) string   { return o.ID }

// Orders that people search, each once, by its number.
func Example() {
	p := sdk.New("orders")
	orders := sdk.Read(p, slice.Of(order{"a1", 20}, order{"a2", 35}))
	sdk.Write(orders, opensearch.Sink("http://localhost:9200", "orders", id))
}

// index answers bulk requests as the server does: with status 200, whatever becomes of the documents.
type index struct {
	sync.Mutex
	docs     map[string]order
	requests int
	unnamed  int // documents without an id
}

func (x *index) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x.Lock()
	defer x.Unlock()
	if user, password, _ := r.BasicAuth(); user != "ann" || password != "secret" {
		http.Error(w, "who are you?", http.StatusUnauthorized)
		return
	}
	x.requests++
	if x.requests%7 == 3 {
		http.Error(w, "too many", http.StatusTooManyRequests)
		return
	}
	var items []string
	failed := false
	item := func(action string, status int, text string) {
		if status >= 300 {
			failed = true
			text = fmt.Sprintf(`,"error":{"type":"some_exception","reason":%q}`, text)
		}
		items = append(items, fmt.Sprintf(`{%q:{"status":%d%s}}`, action, status, text))
	}
	for lines := bufio.NewScanner(r.Body); lines.Scan(); {
		var action map[string]struct {
			ID string `json:"_id"`
		}
		if err := json.Unmarshal(lines.Bytes(), &action); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if d, ok := action["delete"]; ok {
			delete(x.docs, d.ID)
			item("delete", 200, "")
			continue
		}
		lines.Scan()
		var o order
		switch err := json.Unmarshal(lines.Bytes(), &o); {
		case err != nil || o.Total < 0:
			item("index", 400, "failed to parse field [total]")
		case x.requests%5 == 1 && o.Total%3 == 0:
			item("index", 429, "rejected execution")
		default:
			if id := action["index"].ID; id == "" {
				x.unnamed++
			}
			x.docs[action["index"].ID] = o
			item("index", 201, "")
		}
	}
	_, _ = io.WriteString(w, fmt.Sprintf(`{"errors":%t,"items":[%s]}`, failed, strings.Join(items, ",")))
}

func serve(t *testing.T) (*index, string) {
	x := &index{docs: map[string]order{}}
	s := httptest.NewServer(x)
	t.Cleanup(s.Close)
	return x, strings.Replace(s.URL, "://", "://ann:secret@", 1)
}

func TestSurvive(t *testing.T) {
	x, url := serve(t)
	for i, opts := range [][]opensearch.Option{nil, {opensearch.AtLeastOnce()}} {
		sinktest.Survive(t, opensearch.Sink(url, "orders", id, opts...), 2, func(n int) order { return orderOf(i*1e6 + n) }, func(o order) int {
			if x.docs[o.ID] == o {
				return 1
			}
			return 0
		})
	}
}

// TestDocuments has a table's changes, of which one has no JSON and one that the server does not take. Both go to the dead letters.
func TestDocuments(t *testing.T) {
	x, url := serve(t)
	p := sdk.New("orders")
	changes := slice.Of(flow.Change[order]{Row: orderOf(1)}, flow.Change[order]{Row: orderOf(2)}, flow.Change[order]{Row: orderOf(1), Kind: flow.Deleted},
		flow.Change[order]{Row: order{"odd", -1}}, flow.Change[order]{Row: order{"none", 0}}, flow.Change[order]{Row: order{"", 5}}, flow.Change[order]{Row: order{"", 7}})
	refused := sdk.TryWrite(sdk.Read(p, changes), opensearch.DocumentSink(url, "orders", func(c flow.Change[order]) opensearch.Document {
		d := opensearch.Document{ID: c.Row.ID, Deleted: !c.Kind.There()}
		d.Source, _ = json.MarshalIndent(c.Row, "", " ")
		if c.Row.ID == "none" {
			d.Source = []byte("{")
		}
		return d
	}, opensearch.AtLeastOnce()), sdk.DeadLetterBad(0, 0))
	letters := collect.New[sdk.BadRecord]()
	sdk.Write(refused, letters)
	if err := run.Run(t.Context(), p, run.Options{}); err != nil {
		t.Fatal(err)
	}
	var reasons []string
	for _, b := range letters.Results() {
		reasons = append(reasons, b.Reason)
	}
	if len(reasons) != 2 || !strings.Contains(reasons[0], "not valid JSON") || !strings.Contains(reasons[1], "[total]") {
		t.Errorf("dead letters: %q", reasons)
	}
	if len(x.docs) != 2 || x.docs["order-2"] != orderOf(2) || x.unnamed != 2 {
		t.Errorf("the index has %v", x.docs)
	}
}

// TestRefused: a wrong password ends the job at once, and shows nobody the right one.
func TestRefused(t *testing.T) {
	_, url := serve(t)
	p := sdk.New("orders")
	sdk.Write(sdk.Read(p, slice.Of(orderOf(1))), opensearch.Sink(strings.Replace(url, "secret", "wrong", 1), "orders", id))
	err := run.Run(t.Context(), p, run.Options{})
	if err == nil || !strings.Contains(err.Error(), "401") || !strings.Contains(err.Error(), "who are you?") || strings.Contains(err.Error(), "wrong") {
		t.Error(err)
	}
	p = sdk.New("orders")
	sdk.Write(sdk.Read(p, slice.Of(orderOf(1))), opensearch.Sink("localhost:9200", "orders", id))
	if _, err := p.Graph(); err == nil || !strings.Contains(err.Error(), "the URL cannot be parsed") {
		t.Error(err)
	}
}

// TestAnswers: an answer that says nothing of the documents, one that nobody may write to the index, and one that there is no index are no
// reason to go on without them, also where the user lets refused documents go.
func TestAnswers(t *testing.T) {
	for answer, want := range map[string]string{
		`{}`: "has no results for the documents",
		`{"errors":true,"items":[{"index":{"status":403,"error":{"type":"security_exception","reason":"no permissions"}}}]}`:                "with write permission on the index in the URL, or use Header: no permissions",
		`{"errors":true,"items":[{"index":{"status":404,"error":{"type":"index_not_found_exception","reason":"no such index [orders]"}}}]}`: "create the index, or let the server create it (action.auto_create_index): no such index [orders]",
	} {
		synctest.Test(t, func(t *testing.T) {
			client := &http.Client{Transport: answering(answer)}
			j := &sinktest.Job[order]{Name: "j", Staging: &sinktest.Staging{}, Policy: operator.BadPolicy{Mode: operator.BadSkip}}
			defer j.Stop()
			err := j.Start(t.Context(), opensearch.Sink("http://localhost:9200", "orders", id, opensearch.Client(client)))
			if err == nil {
				err = j.Write(orderOf(1))
			}
			if err == nil {
				_, err = j.End(t.Context())
			}
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", answer, err)
			}
		})
	}
}

// TestDeletedFirst: a deletion from an index that no document has come to yet has nothing to do.
func TestDeletedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &http.Client{Transport: answering(`{"errors":true,"items":[{"delete":{"status":404,"error":{"type":"index_not_found_exception","reason":"no such index [orders]"}}}]}`)}
		j := &sinktest.Job[order]{Name: "j", Staging: &sinktest.Staging{}}
		defer j.Stop()
		err := j.Start(t.Context(), opensearch.DocumentSink("http://localhost:9200", "orders", func(o order) opensearch.Document {
			return opensearch.Document{ID: o.ID, Deleted: true}
		}, opensearch.Client(client)))
		if err == nil {
			err = j.Write(orderOf(1))
		}
		if err == nil {
			_, err = j.End(t.Context())
		}
		if err != nil {
			t.Error(err)
		}
	})
}

// answering is a server that says the same to all.
type answering string

func (a answering) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(a)))}, nil
}
