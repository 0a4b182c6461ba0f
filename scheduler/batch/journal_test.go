package batch

import (
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle/spill"
)

func sample() []Entry {
	return []Entry{
		{Begins: &Begins{Plan: "map 2", Attempt: 3}},
		{Found: &Input{Operator: "read", Splits: []Split{{ID: "a", Data: []byte{1, 2}, Size: 3}}}},
		{Finished: &Finished{Unit: flow.TaskID{Chain: "map", Subtask: 1}, Attempt: 7, Node: "a:1", Bytes: 9,
			Written: []Written{{Edge: flow.EdgeID{To: "sum", Port: 1, Index: 2}, Sizes: []int64{5, 6}}}, Splits: []string{"a"}}},
		{Sized: &Width{Chain: "sum", Ranges: []spill.Range{{First: 0, End: 2}}}},
		{Again: &Gone{Unit: flow.TaskID{Chain: "map", Subtask: 1}, Attempt: 7}},
	}
}

// TestJournalForm holds the stored form fast, over testdata/journal.hex.
func TestJournalForm(t *testing.T) {
	b, err := AppendPart(nil, sample())
	if err != nil {
		t.Fatal(err)
	}
	golden := filepath.Join("testdata", "forms", "journal.hex")
	if os.Getenv("WEIR_UPDATE") != "" {
		if err := os.WriteFile(golden, []byte(hex.EncodeToString(b)+"\n"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if hex.EncodeToString(b) != strings.TrimSpace(string(want)) {
		t.Errorf("the form has changed: %x", b)
	}
	stored, err := hex.DecodeString(strings.TrimSpace(string(want)))
	if err != nil {
		t.Fatal(err)
	}
	got, err := DecodePart(stored)
	if err != nil || !reflect.DeepEqual(got, sample()) {
		t.Errorf("%+v %v", got, err)
	}
	for i := range b {
		damaged := append([]byte(nil), b...)
		damaged[i] ^= 0x10
		if _, err := DecodePart(damaged); !errors.Is(err, ErrJournal) {
			t.Fatalf("byte %d is damaged: %v", i, err)
		}
		if _, err := DecodePart(b[:i]); !errors.Is(err, ErrJournal) {
			t.Fatalf("only %d bytes: %v", i, err)
		}
	}
}

// FuzzJournal wants that no bytes do harm that pass for a journal.
func FuzzJournal(f *testing.F) {
	b, err := AppendPart(nil, sample())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b[len(journalMagic) : len(b)-4])
	f.Fuzz(func(t *testing.T, body []byte) {
		entries, err := DecodePart(frame(body))
		if err != nil {
			if !errors.Is(err, ErrJournal) {
				t.Fatal(err)
			}
			return
		}
		m := New(planOf(t, "map 2\nsum - map\nsink 1 sum\n"), Options{First: 1 << 40, Target: 10})
		if m.Resume(entries, nil) == nil {
			m.Join(1, "a", 3)
		}
	})
}
