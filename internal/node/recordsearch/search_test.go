package recordsearch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/streamlog/service"
)

// TestPages checks that the pages of a search have each match once and in order, also where large records end a fetch early.
func TestPages(t *testing.T) {
	const (
		partitions = 3
		deleted    = 5
		end        = 60
	)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server := streamtest.Start(t)
	s := &service.Service{Log: server.Log()}
	check(s.Create(t.Context(), "s", streams.Spec{Partitions: partitions}))
	var ranges []inspect.Range
	for p := range int32(partitions) {
		for i := range end {
			padding := ""
			if p == 1 && i >= 50 {
				padding = strings.Repeat(" ", 300_000)
			}
			record := streams.Record{Partition: &p, Value: new(fmt.Sprintf(`{"rest": %d}%s`, i%7, padding))}
			check(s.Produce(t.Context(), "s", streams.Produce{Records: []streams.Record{record}}))
		}
		check(s.Truncate(t.Context(), "s", streams.Positions{Items: []streams.Position{{Partition: p, Offset: deleted}}}))
		ranges = append(ranges, inspect.Range{Partition: p, Start: -1, End: 1 << 62})
	}
	for _, request := range []inspect.Search{
		{Limit: 2}, {Limit: 100}, {Limit: 4, Filter: "rest=3"},
		{Limit: 2, Backward: true}, {Limit: 100, Backward: true}, {Limit: 4, Filter: "rest=3", Backward: true},
	} {
		var got [partitions][]int64
		var searched int64
		request.Ranges = ranges
		for len(request.Ranges) > 0 {
			found, err := Run(t.Context(), s, server.Registry(), "s", request)
			check(nil, err)
			size := 0
			for _, m := range found.Matches {
				got[*m.Record.Partition] = append(got[*m.Record.Partition], *m.Record.Offset)
				size += len(*m.Record.Value)
			}
			if len(found.Matches) > request.Limit || size > responseBytes {
				t.Errorf("%+v: a page has %d records with %d bytes", request, len(found.Matches), size)
			}
			searched += found.Searched
			request.Ranges = found.Rest
		}
		var want []int64
		for i := int64(deleted); i < end; i++ {
			if request.Filter == "" || i%7 == 3 {
				want = append(want, i)
			}
		}
		if request.Backward {
			slices.Reverse(want)
		}
		for p, offsets := range got {
			if !slices.Equal(offsets, want) || searched != partitions*(end-deleted) {
				t.Errorf("%+v: partition %d has %v after %d records, want %v", request, p, offsets, searched, want)
			}
		}
	}
	for _, invalid := range []inspect.Search{{ID: "other"}, {Ranges: []inspect.Range{{Partition: -1}}}, {Ranges: []inspect.Range{{Partition: partitions}}}} {
		if _, err := Run(t.Context(), s, server.Registry(), "s", invalid); err == nil {
			t.Errorf("%+v is accepted", invalid)
		}
	}
}

func TestFilter(t *testing.T) {
	const value = ` {"id": 15, "to": {"City": "K\u00f6ln"}, "items": [{"n": 1}, {"n": 2}], "url": "/?a=b", "note": null}`
	for text, want := range map[string]bool{
		"": true, "ITEMS": true, "köl": true, "oslo": false, "id=15": true, "id=1": false, "to.city = KÖLN": true, "city=Köln": false,
		"items.n=2": true, "items.n=3": false, "a=b": true, "note=null": true, "id.x=15": false,
	} {
		if got := newFilter(text).matches([]byte(value)); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
	for _, broken := range []string{"", " ", `{"id":`, "\\\xff"} {
		if newFilter("id=1").matches([]byte(broken)) {
			t.Errorf("%q matches", broken)
		}
	}
}
