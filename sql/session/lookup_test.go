package session

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
)

const reloadEvery = "'lookup.cache' = 'FULL', 'lookup.full-cache.periodic-reload.interval' = "

// checkLookups compares lookup joins with ordinary ones. The table d has the columns id, s and n, and the given options.
func checkLookups(t *testing.T, options string, drivers ...connector.Driver) {
	t.Helper()
	events, source := streamed(t, "e", "SELECT nullif(i % 13, 5) AS id, 'ü' || i % 3 AS s, i FROM generate_series(1, 1500) i", "", 2)
	read := source.Read
	source.Read = func(d *connector.Definition) (operator.Source[connector.Message], error) {
		messages, err := read(d)
		return endingStream{messages}, err
	}
	s := Session{Options: Options{Parallelism: 2, Drivers: append(slices.Clip(drivers), source)}}
	tables := events + "; CREATE TABLE d (id smallint, s text, n int, one AS 1) WITH (" + options + ");"
	for _, query := range []string{
		"SELECT i, n FROM e JOIN d ASOF ON e.id = d.id AND n < i",
		"SELECT * FROM e LEFT JOIN d ASOF USING (id, s)",
		"SELECT i, one, n FROM e LEFT JOIN d ASOF ON e.id + 1 = d.id AND n % 2 = 0 AND n > i % 50 WHERE i > 7",
		"SELECT i FROM e LEFT JOIN d ASOF ON e.id = d.id JOIN d ASOF x ON x.n = e.i WHERE d.id IS NULL",
	} {
		got, err := ask(t, tables+strings.ReplaceAll(query, "ASOF", "FOR SYSTEM_TIME AS OF proctime()"), s)
		want, plainErr := ask(t, tables+strings.ReplaceAll(query, "ASOF", ""), s)
		slices.Sort(got)
		slices.Sort(want)
		if err != nil || plainErr != nil || len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s with %s: %v, %v\n%s", query, options, err, plainErr, difference(got, want))
		}
	}
}

// dimensionRows are the rows for checkLookups.
const dimensionRows = "SELECT nullif(n % 10, 3) AS id, 'ü' || n % 4 AS s, n FROM generate_series(1, 40) n"

func TestLookupInFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "d.parquet")
	runCases(t, "COPY ("+dimensionRows+") TO '"+path+"'")
	checkLookups(t, "path = '"+path+"', "+reloadEvery+"'1 h'")
}

func TestLookupTableIsReloaded(t *testing.T) {
	j := newLiveJob(t)
	job := func(options string) string {
		return j.source("e", "k text") + fmt.Sprintf("CREATE TABLE d (k text, v int) WITH (path = '%s/d.csv'%s);", j.dir, options) +
			appending("v int") + "SELECT v FROM e JOIN d FOR SYSTEM_TIME AS OF proctime() USING (k)"
	}
	var want []string
	for v, interval := range []string{"'1us'", "", "'1us'", "'1 h'"} {
		runCases(t, fmt.Sprintf("COPY (SELECT 'a' k, %d v) TO '%s/d.csv'", v, j.dir))
		if interval != "" {
			j.start(job(", "+reloadEvery+interval), 1)
		}
		j.add("e", `{"k":"a"}`)
		want = append(want, fmt.Sprint(v))
		j.await(want...)
	}
	j.add("d.csv", "a,9")
	j.add("e", `{"k":"a"}`)
	j.await(append(want, "3")...)
	j.rejects(job(", 'lookup.cache' = 'NONE'"), "must be FULL")
	j.rejects(job(", 'lookup.cache' = 'FULL'"), "periodic-reload.interval", "is missing")
	j.add("e", `{"k":"a"}`)
	j.start(job(", 'lookup.max-memory' = '10', "+reloadEvery+"'1 h'"), 1)
	<-j.ended
	if !strings.Contains(fmt.Sprint(j.err), "raise 'lookup.max-memory'") {
		t.Errorf("the error is %v", j.err)
	}
}

// endingStream is planned as a stream, but ends.
type endingStream struct {
	operator.Source[connector.Message]
}

func (s endingStream) Info() operator.SourceInfo {
	info := s.Source.Info()
	info.Unbounded = true
	return info
}
