package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestCheckpointIntervalReachesOlderPrograms checks that the interval is also passed in WEIR_EPOCH, the only variable
// that programs of earlier releases read.
func TestCheckpointIntervalReachesOlderPrograms(t *testing.T) {
	for _, c := range []struct{ env, args, want string }{
		{"", "--checkpoint-interval 2s", "2s"},
		{"", "--epoch 3s", "3s"},
		{"4s", "", "4s"},
		{"4s", "--epoch 5s", "5s"},
	} {
		t.Setenv("WEIR_CHECKPOINT_INTERVAL", c.env)
		t.Setenv("WEIR_EPOCH", "1h")
		cmd := newRunCmd()
		if err := cmd.ParseFlags(strings.Fields(c.args)); err != nil {
			t.Fatal(err)
		}
		if err := exportEngineFlags(cmd); err != nil {
			t.Fatal(err)
		}
		if newer, older := os.Getenv("WEIR_CHECKPOINT_INTERVAL"), os.Getenv("WEIR_EPOCH"); newer != c.want || older != c.want {
			t.Errorf("%+v: WEIR_CHECKPOINT_INTERVAL=%s WEIR_EPOCH=%s", c, newer, older)
		}
	}

	var s submission
	if err := s.setInterval("10"); err == nil {
		t.Error("weir submit accepted an interval without a unit")
	}
	if err := s.setInterval("1m"); err != nil || !slices.Equal(s.env, []string{"WEIR_CHECKPOINT_INTERVAL=1m", "WEIR_EPOCH=1m"}) {
		t.Errorf("weir submit passes %q, error %v", s.env, err)
	}
}

// TestStateAtCheckpoint checks that --at checkpoint is sent as the value that servers of all releases accept.
func TestStateAtCheckpoint(t *testing.T) {
	t.Setenv("WEIR_CONFIG", filepath.Join(t.TempDir(), "contexts.yaml"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if at := r.URL.Query().Get("at"); at != "epoch" {
			t.Errorf("the request has at=%q", at)
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"epoch":7,"states":[{"name":"sum","entries":[{"key":"a","value":1}]}]}`)
	}))
	defer server.Close()
	var out strings.Builder
	cmd := newRootCmd()
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"state", "get", "job", "sum", "a", "--at", "checkpoint", "--address", server.URL})
	if err := cmd.Execute(); err != nil || !strings.Contains(out.String(), `"epoch":7`) {
		t.Errorf("printed %q, error %v", &out, err)
	}
}
