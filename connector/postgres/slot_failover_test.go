package postgres

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
)

func TestTimelineHistory(t *testing.T) {
	h, err := parseHistory("1\t0/100\tno recovery target specified\n\n# a comment\n3\t0/200\tat restore point \"x\"\n", 4)
	if err != nil || h.current().name() != "4@0/200" {
		t.Fatal(h, err)
	}
	for _, c := range []struct {
		at    place
		found slot
		want  string
	}{
		{place{Timeline: "4@0/200", LSN: 0x900, Read: 1}, slot{}, ""},
		{place{Timeline: "1@0/0", LSN: 0x100}, slot{}, ""},
		{place{Timeline: "1@0/0", LSN: 0x101}, slot{}, "have diverged"},
		{place{Timeline: "3@0/100", LSN: 0x201}, slot{}, "have diverged"},
		{place{Timeline: "2@0/100", LSN: 0x150}, slot{}, "not in the history"},
		{place{Timeline: "4@0/208", LSN: 0x900}, slot{}, "not in the history"},
		{place{Timeline: "5@0/300", LSN: 0x900}, slot{}, "not in the history"},
		{place{Timeline: "3@0/100", LSN: 0x150, Read: 1}, slot{}, "resume from its last checkpoint"},
		{place{LSN: 0x201}, slot{Confirmed: 0x150}, ""},
		{place{LSN: 0x200}, slot{Confirmed: 0x150, Synced: true}, ""},
		{place{LSN: 0x201}, slot{Confirmed: 0x150, Synced: true}, "have diverged"},
	} {
		err := h.check(c.at, &c.found)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.at, err, c.want)
		}
		if err != nil && errors.Is(err, ErrGap) == flow.FailureOf(err).Retryable {
			t.Errorf("%+v: %v must be either a gap or retryable", c.at, err)
		}
	}
	if _, err := parseHistory("1\tnowhere\n", 2); err == nil {
		t.Error("an invalid LSN was accepted")
	}
}

func TestStandbyWarning(t *testing.T) {
	physical := []physicalSlot{{"a", true}, {"b", true}}
	for setting, want := range map[string]string{`A, "b"`: "", "": "is empty", "a": `omits the physical replication slot "b"`, "a,b,c": `"c", which is missing`} {
		if got := standbyWarning(setting, physical); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", setting, got, want)
		}
	}
}

// The snapshot of a standby lists no running transaction, although one with a lower id may commit later.
func TestStandbyCoversByLSN(t *testing.T) {
	w := &watcher{standby: true, replayed: 500, seen: xidSnapshot{xmin: 10, xmax: 20}}
	if !w.covers(transaction{15, 499}) || w.covers(transaction{15, 500}) {
		t.Error("the replayed LSN must decide")
	}
}
