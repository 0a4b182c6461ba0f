package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/api"
)

// TestAuditNews reads a growing log, of which a server is silent now and then. No entry is news
// twice; and where an answer has room for the whole log, all from the first answer on are news once.
func TestAuditNews(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var log []api.AuditEntry
		var shown auditShown
		told, wanted := map[auditID]int{}, map[auditID]bool{}
		id := func(e api.AuditEntry) auditID { return auditID{e.Server, e.Time, e.Request} }
		room := rapid.SampledFrom([]int{4, 20, 1000}).Draw(rt, "room")
		since, most := int64(-1), rapid.IntRange(1, room).Draw(rt, "first")
		for range rapid.IntRange(1, 30).Draw(rt, "reads") {
			for range rapid.IntRange(0, 5).Draw(rt, "entries") {
				log = append(log, api.AuditEntry{Server: rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "server"),
					Time: int64(len(log) / 2), Request: uint64(len(log))})
			}
			var l api.AuditList
			l.Items = slices.Clone(log)
			if rapid.IntRange(0, 3).Draw(rt, "silent") == 0 {
				l.Items = slices.DeleteFunc(l.Items, func(e api.AuditEntry) bool { return e.Server == "b" })
				l.Missing = []string{"b"}
			}
			l.Items = l.Items[max(0, len(l.Items)-most):]
			if since < 0 && len(l.Items) > 0 {
				since = l.Items[0].Time
			}
			most = room
			for _, e := range l.Items {
				if e.Time >= since {
					wanted[id(e)] = true
				}
			}
			for _, e := range shown.news(l) {
				told[id(e)]++
			}
		}
		for e, n := range told {
			if n != 1 || !wanted[e] {
				rt.Fatalf("%+v was told of %d times", e, n)
			}
		}
		if room == 1000 && len(told) != len(wanted) {
			rt.Fatalf("%d entries were told of, and %d are there", len(told), len(wanted))
		}
	})
}

// TestAuditTable: what strangers ask about stays in its cell, and is there.
func TestAuditTable(t *testing.T) {
	var out bytes.Buffer
	var all []api.AuditEntry
	for _, about := range []string{"x\tok  ::2", "x\n1970 root", "x\x1b[8m", "x\u202e", "clicks-of-all-customers", "sha256:0123456789abcdef"} {
		all = append(all, api.AuditEntry{Who: "eve", What: "cancelJob", About: about, Result: "forbidden", From: "::1", Server: "s1", Error: about})
	}
	if err := (&cluster{format: "wide"}).showAudit(&out, all, false); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for i, want := range []string{"x ok ::2", "x 1970 root", `"x\x1b[8m"`, `"x\u202e"`, "clicks-of-all-customers", "sha256:0123456789ab"} {
		if cells := regexp.MustCompile("  +").Split(lines[i], -1); len(lines) != len(all) || len(cells) != 12 || cells[4] != want {
			t.Errorf("%q, not %s", lines[i], want)
		}
	}
}

// TestAuditFollowed wants a line for each entry, older ones not again, and a word when a server
// is silent, once. The limit is of entries that are wanted.
func TestAuditFollowed(t *testing.T) {
	enough := errors.New("enough")
	entry := func(n int) api.AuditEntry {
		return api.AuditEntry{Server: "a", Time: int64(n), Request: uint64(n), What: fmt.Sprint("request", n), Who: "ada", Result: "ok", From: "::1"}
	}
	answers := []api.AuditList{
		{Items: []api.AuditEntry{entry(2), entry(3), {Server: "a", Time: 4, Request: 9, Who: "eve"}}},
		{Items: []api.AuditEntry{entry(1), entry(2), entry(3), entry(4)}, Missing: []string{"b"}},
		{Items: []api.AuditEntry{entry(3), entry(4)}, Missing: []string{"b"}},
		{Items: []api.AuditEntry{entry(4), entry(5), {Server: "a", Time: 6, Request: 6, Who: "eve"}}},
	}
	for format, want := range map[string]int{"text": 4, "json": 3} { // a table has a head
		var out, said bytes.Buffer
		cmd := &cobra.Command{}
		cmd.SetOut(&out)
		cmd.SetErr(&said)
		n := 0
		c := &cluster{format: format, watch: true}
		err := c.followAudit(t.Context(), cmd, func(e api.AuditEntry) bool { return e.Who == "ada" }, 1, func(_ context.Context, limit int) (api.AuditList, error) {
			n++
			if n > len(answers) {
				return api.AuditList{}, enough
			}
			l := answers[n-1]
			l.Items = slices.Clone(l.Items[max(0, len(l.Items)-limit):])
			return l, nil
		})
		if !errors.Is(err, enough) {
			t.Error(err)
		}
		text := out.String()
		if strings.Count(text, "\n") != want || strings.Contains(text, "request2") || strings.Contains(text, "eve") {
			t.Errorf("%s: %s", format, text)
		}
		for _, n := range []int{3, 4, 5} {
			if strings.Count(text, fmt.Sprint("request", n)) != 1 {
				t.Errorf("%s: request%d is not there once:\n%s", format, n, text)
			}
		}
		if strings.Count(said.String(), "\n") != 1 || !strings.Contains(said.String(), "b") {
			t.Errorf("%s", said.String())
		}
	}
}
