//go:build integration

package opensearch_test

import (
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/opensearch"
	"github.com/weirflow/weir/operator"
)

// TestServer writes to a real one, and reads back by its own API.
func TestServer(t *testing.T) {
	url := os.Getenv("WEIR_OPENSEARCH")
	if url == "" {
		t.Fatal("WEIR_OPENSEARCH names no server: run make integration")
	}
	ask := func(method, path, body string, into any) int {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		if into != nil {
			if err := json.NewDecoder(res.Body).Decode(into); err != nil {
				t.Fatal(err)
			}
		}
		return res.StatusCode
	}
	ask(http.MethodDelete, "/orders", "", nil)
	if code := ask(http.MethodPut, "/orders", `{"settings":{"number_of_replicas":0},"mappings":{"properties":{"total":{"type":"integer"}}}}`, nil); code != 200 {
		t.Fatal("making the index:", code)
	}
	sinktest.Survive(t, opensearch.Sink(url, "orders", id), 10, orderOf, func(o order) int {
		var doc struct {
			Source order `json:"_source"`
		}
		ask(http.MethodGet, "/orders/_doc/"+o.ID, "", &doc)
		if doc.Source == o {
			return 1
		}
		return 0
	})

	// One document that is gone already, and one whose field the mapping refuses.
	j := &sinktest.Job[opensearch.Document]{Name: "j", Staging: &sinktest.Staging{}, Policy: operator.BadPolicy{Mode: operator.BadSkip}}
	defer j.Stop()
	same := func(d opensearch.Document) opensearch.Document { return d }
	if err := j.Start(t.Context(), opensearch.DocumentSink(url, "orders", same, opensearch.AtLeastOnce())); err != nil {
		t.Fatal(err)
	}
	err := j.Write(opensearch.Document{ID: "gone", Deleted: true}, opensearch.Document{ID: "x", Source: []byte(`{"total":"many"}`)}, opensearch.Document{ID: "y", Source: []byte(`{"total":7}`)})
	if err == nil {
		_, err = j.End(t.Context())
	}
	if err != nil || len(j.Bad) != 1 || !strings.Contains(j.Bad[0].Reason, "[total]") {
		t.Errorf("%v, refused: %v", err, j.Bad)
	}
}
