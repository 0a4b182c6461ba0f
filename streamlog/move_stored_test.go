package streamlog

import (
	"encoding/json"
	"fmt"
	"testing"
)

// storedForm converts a value in the notation of docs/format to msgpack.
func storedForm(t *testing.T, text string) []byte {
	var integers func(v any) any
	integers = func(v any) any {
		switch v := v.(type) {
		case float64:
			return int64(v)
		case []any:
			for i := range v {
				v[i] = integers(v[i])
			}
		case map[string]any:
			for key := range v {
				v[key] = integers(v[key])
			}
		}
		return v
	}
	var v any
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return encodeMessage(integers(v))
}

// Journals have these commands. Never change them.
func TestStoredMoveCommands(t *testing.T) {
	s := newState("")
	for _, step := range []struct{ command, want string }{
		{`{"snapshot": {"streams": [{"definition": {"number": 1, "name": "s"}, "partitions": [[0, 20, 9, null]]}], "moves": [{"partition": {"s": 1, "p": 0},
			"moves": {"tenure": 2, "released": 3, "elsewhere": [[1, 1, 0, 10, 5, 6, 7, 800]], "untrimmed": [2], "rewritten": 4}}]}}`,
			"0 20 {2 3 [{{} 1 1 0 10 5 6 7 800}] [2] 4}"},
		{`{"move": {"number": 4, "adopt": [{"partition": {"s": 1, "p": 0}, "state": [12, 30, 9, null], "owners": {"7": "token"}, "txns": {}, "commits": {},
			"compaction": {"clean": 15}, "ranges": [[0, 2, 10, 20, 1, 2, 3, 400], [2, 3, 20, 30, 5, 6, 7, 800]], "untrimmed": [0, 2], "rewritten": 15}]}}`,
			"12 30 {4 0 [{{} 2 3 20 30 5 6 7 800}] [2] 15}"},
		{`{"move": {"trimmed": [[{"s": 1, "p": 0}, 2, 4, [{"Start": 20, "End": 30}]]]}}`, "12 30 {4 0 [{{} 2 3 20 30 5 6 7 800}] [] 15}"},
		{`{"move": {"number": 5, "release": [{"s": 1, "p": 0}]}}`, "12 30 {4 5 [{{} 2 3 20 30 5 6 7 800}] [] 15}"},
		{`{"move": {"number": 5, "forget": [{"s": 1, "p": 0}]}}`, "12 30 {4 0 [{{} 0 0 20 30 0 0 0 0}] [] 0}"},
		{`{"move": {"trim": [[{"s": 1, "p": 0}, 0, 5, [{"Start": 14, "End": 18}]]]}}`, "14 30 {4 0 [{{} 0 0 18 30 0 0 0 0}] [] 0}"},
	} {
		body := storedForm(t, step.command)
		if err := s.apply(0, append(le.AppendUint32([]byte{kindCommand}, uint32(len(body))), body...), (*partition).notify); err != nil {
			t.Fatal(err)
		}
		p := s.partition(partitionID{1, 0})
		if got := fmt.Sprint(p.Start, p.End, p.moves); got != step.want {
			t.Errorf("after %s\ngot  %s\nwant %s", step.command, got, step.want)
		}
	}
}
