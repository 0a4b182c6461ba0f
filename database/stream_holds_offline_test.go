package database

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector/stream"
)

func TestLeftoverHoldOfAnOfflineStreamIsReleased(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var lists, releases atomic.Int64
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		list := streams.HoldList{Version: "unchanged"}
		switch {
		case r.Method != http.MethodGet:
			releases.Add(1)
			cancel()
		case lists.Add(1) <= 3:
			list.Offline = []string{"s"}
		default:
			list.Items = []streams.Hold{{Stream: "s", Name: "server/1/2"}}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(list) // The client leaves after the release.
	}))
	defer cluster.Close()
	h := &streamHolds{prefix: "server/"}
	if err := h.init(&stream.Connection{Address: cluster.URL}); err != nil {
		t.Fatal(err)
	}
	defer h.client.Close()
	if err := h.watch(ctx, new(Server)); releases.Load() == 0 {
		t.Errorf("the server has given up after %d requests (%v)", lists.Load(), err)
	}
}
