package resync

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirflow/weir/operator"
)

func TestPlan(t *testing.T) {
	written := Record{Rows: 7, Epoch: 20, Since: 100}
	suspect, forgotten := Record{Rows: 7, Epoch: 20, Since: 100, Suspect: true}, Record{Epoch: 20, Since: 100}
	snapshot := Start{Fresh: true, Snapshot: true}
	older, latest := &operator.Savepoint{Epoch: 19, Created: 200}, &operator.Savepoint{Epoch: 20, Created: 200}
	ofAnotherRun := &operator.Savepoint{Epoch: 30, Created: 50}
	for name, c := range map[string]struct {
		policy       Policy
		start        Start
		stored, want Record
		resync       bool
		warning      string
	}{
		"first snapshot":           {start: snapshot, warning: "already has rows"},
		"new snapshot":             {start: snapshot, stored: written, want: suspect},
		"new snapshot, keep":       {policy: Keep, start: snapshot, stored: written, want: forgotten},
		"first run of a stream":    {start: Start{Fresh: true}, warning: "already has rows"},
		"stream is read again":     {start: Start{Fresh: true}, stored: written, want: forgotten, warning: "already has rows"},
		"stream, delete":           {policy: Delete, start: Start{Fresh: true}, stored: written, want: suspect},
		"added again":              {start: Start{Added: true, Snapshot: true, CanResync: true}, stored: written, want: suspect, resync: true},
		"added":                    {start: Start{Added: true, Snapshot: true, CanResync: true}, warning: "already has rows"},
		"added in Go, delete":      {policy: Delete, start: Start{Added: true, Snapshot: true}, stored: written, want: forgotten, warning: "already has rows"},
		"resume":                   {stored: suspect, want: written},
		"latest savepoint":         {start: Start{Savepoint: latest, CanResync: true}, stored: written, want: written},
		"older savepoint":          {start: Start{Savepoint: older, CanResync: true}, stored: written, want: suspect, resync: true},
		"savepoint of another run": {start: Start{Savepoint: ofAnotherRun, CanResync: true}, stored: written, want: suspect, resync: true},
		"unknown savepoint":        {start: Start{Savepoint: older, CanResync: true}, warning: "has no record"},
		"older savepoint in Go":    {start: Start{Savepoint: older}, stored: written, want: written, warning: "after the savepoint"},
	} {
		p := Target{Table: "t", Policy: c.policy}.Plan(c.start, c.stored)
		if p.Record != c.want || p.Resync != c.resync || !strings.Contains(p.Warning, c.warning) || (p.Warning == "") != (c.warning == "") {
			t.Errorf("%s: got %+v", name, p)
		}
	}
}

func TestPermit(t *testing.T) {
	if err := errors.Join(Target{}.Permit("1 row", true), Target{Policy: Delete}.Permit("1 row", false)); err != nil {
		t.Error(err)
	}
	for want, target := range map[string]Target{"'stale-rows' = 'keep'": {SQL: true}, "mysql.DeleteStaleRows()": {Package: "mysql"}} {
		if err := target.Permit("1 row", false); !errors.Is(err, ErrUndecided) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestRecordFormat(t *testing.T) {
	const text = "rows -3 epoch 17 since 1700000000000000 suspect true"
	r, ok := ParseRecord(text)
	if !ok || r != (Record{-3, 17, 1700000000000000, true}) || r.String() != text {
		t.Errorf("got %v, %v", r, ok)
	}
	if _, ok := ParseRecord(""); ok {
		t.Error("a missing record was parsed")
	}
}

// A checkpoint that only some subtasks have prepared lacks the rows of the others.
func TestComplete(t *testing.T) {
	itself := func(c Completeness) Completeness { return c }
	for _, c := range []struct {
		parts          []Completeness
		snapshot, want bool
	}{
		{nil, true, false}, {[]Completeness{0, 0}, true, false}, {[]Completeness{2}, true, false}, {[]Completeness{0, 2}, true, false},
		{[]Completeness{2, 0, 2}, true, true}, {[]Completeness{-2, -2}, false, true}, {[]Completeness{-2, -2}, true, false},
	} {
		if got := Complete(&operator.CommitterContext{Snapshot: c.snapshot}, c.parts, itself); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
