package sdk_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

type station struct {
	ID   int    `csv:"id"`
	Name string `csv:"name"`
}

// joinStations numbers records, and joins them with a table.
func joinStations(table operator.Source[station], kind sdk.JoinKind, key func(station) int) (*sdk.Pipeline, *collect.Sink[string]) {
	p := sdk.New("p")
	got := collect.New[string]()
	sdk.Write(sdk.TableJoin(sdk.Read(p, datagen.New(func(i int64) int64 { return i }, datagen.Count(1000))),
		func(i int64) int { return int(i % 4) }, table, key, kind,
		func(p sdk.Pair[int64, station]) string { return fmt.Sprint(p.Left, p.Right.Name) }), got)
	return p, got
}

func stationID(s station) int { return s.ID }

// TestTableJoin: every record meets all rows of its key, in both modes and at any parallelism, from tables of several files.
func TestTableJoin(t *testing.T) {
	dir := t.TempDir()
	for name, rows := range map[string]string{"1.csv": "id,name\n0,zero\n1,one\n", "2.csv": "id,name\n1,uno\n7,seven\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(rows), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	names := map[int64][]string{0: {"zero"}, 1: {"one", "uno"}}
	for _, kind := range []sdk.JoinKind{sdk.InnerJoin, sdk.LeftJoin} {
		var want []string
		for i := range int64(1000) {
			for _, n := range names[i%4] {
				want = append(want, fmt.Sprint(i, n))
			}
			if len(names[i%4]) == 0 && kind == sdk.LeftJoin {
				want = append(want, fmt.Sprint(i, ""))
			}
		}
		slices.Sort(want)
		for _, o := range []run.Options{{Parallelism: 1}, {Parallelism: 3}, {Parallelism: 3, Mode: run.ModeBatch}, {Parallelism: 2, NoChaining: true, BatchSize: 1}} {
			p, got := joinStations(file.CSV[station](dir), kind, stationID)
			if err := run.Run(t.Context(), p, o); err != nil {
				t.Fatal(err)
			}
			r := got.Results()
			slices.Sort(r)
			if !slices.Equal(r, want) {
				t.Errorf("%v join, %+v: %d results, want %d", kind, o, len(r), len(want))
			}
		}
	}
}

// TestTableJoinFails: a table that can't be read ends the job, and what is at fault is named.
func TestTableJoinFails(t *testing.T) {
	bad := filepath.Join(t.TempDir(), "bad.csv")
	if err := os.WriteFile(bad, []byte("id,name\nx,zero\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		table  operator.Source[station]
		key    func(station) int
		domain flow.Domain
		want   string
	}{
		{file.CSV[station](bad), stationID, flow.DomainUser, bad + ":2"},
		{file.CSV[station](bad + ".gone"), stationID, flow.DomainExternal, "bad.csv.gone"},
		{slice.Of(station{Name: "zero"}), func(station) int { panic("no key") }, flow.DomainUser, "a row of the table: {ID:0 Name:zero}"},
		{slice.Of(station{ID: 1}, station{ID: 2}, station{ID: 1}, station{Name: "zero"}), func(s station) int { return 10 / s.ID }, flow.DomainUser,
			"a row of the table: {ID:0 Name:zero}"},
	} {
		p, _ := joinStations(c.table, sdk.InnerJoin, c.key)
		err := run.Run(t.Context(), p, run.Options{Parallelism: 2})
		f, ok := errors.AsType[*flow.Failure](err)
		if !ok || f.Domain != c.domain || f.Name != "table-join" || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

func TestTableJoinIsRefused(t *testing.T) {
	for want, build := range map[string]func() *sdk.Pipeline{
		"a full join with a table": func() *sdk.Pipeline { p, _ := joinStations(slice.Of[station](), sdk.FullJoin, stationID); return p },
		"is unbounded": func() *sdk.Pipeline {
			p, _ := joinStations(datagen.New(func(int64) station { return station{} }), sdk.InnerJoin, stationID)
			return p
		},
		"source is nil": func() *sdk.Pipeline { p, _ := joinStations(nil, sdk.InnerJoin, stationID); return p },
		"is empty":      func() *sdk.Pipeline { p, _ := joinStations(file.CSV[station](""), sdk.InnerJoin, stationID); return p },
		"no key":        func() *sdk.Pipeline { p, _ := joinStations(slice.Of[station](), sdk.InnerJoin, nil); return p },
	} {
		if _, err := build().Graph(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
