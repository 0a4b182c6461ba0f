package session

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// TestUpsertsSurviveRestarts compares a job over random change events with a map, while the job is cancelled and rescaled.
// Some events are bad, and each of these must reach the dead-letter table once.
func TestUpsertsSurviveRestarts(t *testing.T) {
	j, r := newLiveJob(t), rand.New(rand.NewPCG(1, 2))
	rejected := fmt.Sprintf("CREATE TABLE rejected (raw text) WITH (connector = 'file', path = '%s/rejected', format = 'json');", j.dir)
	text := rejected + strings.Replace(j.source("c", "id int PRIMARY KEY, v int"), "'json'",
		"'debezium-json', 'bad-records' = 'dead-letter', 'bad-records.table' = 'rejected'", 1) + updating("id int, v int") + "SELECT * FROM c WHERE v % 3 > 0"
	model := map[int]string{}
	for round := range 8 {
		j.add("c", fmt.Sprint(round))
		for i := range 200 {
			id, v := r.IntN(30), 1000*round+i
			delete(model, id)
			if r.IntN(4) == 0 {
				j.add("c", fmt.Sprintf(`{"op":"d","before":{"id":%d}}`, id))
			} else {
				j.add("c", fmt.Sprintf(`{"op":"u","after":{"id":%d,"v":%d}}`, id, v))
				if v%3 > 0 {
					model[id] = fmt.Sprint(id, "|", v)
				}
			}
		}
		j.configure = func(s *Session) { s.testing.disk = true }
		j.start(text, 1+round%3)
		j.await(slices.Collect(maps.Values(model))...)
	}
	j.until("the dead letters", func() bool {
		got, _ := ask(t, rejected+"SELECT string_agg(raw, '' ORDER BY raw) FROM rejected", Session{})
		return slices.Equal(got, []string{"01234567"})
	})
}

// An edited query must see the rows whose upserts were read earlier.
func TestUpsertsAfterEdits(t *testing.T) {
	j := newLiveJob(t)
	start := strings.Replace(j.source("c", "id int PRIMARY KEY, a int, b int"), "'json'", "'debezium-json'", 1) + updating("id int PRIMARY KEY, v int")
	j.configure = func(s *Session) { s.AllowDroppedState = true }
	j.add("c", `{"op":"c","after":{"id":1,"a":2,"b":3}}`)
	for _, edit := range [][2]string{{"a", "1|2"}, {"10 * a", "1|20"}, {"a + b", "1|5"}} {
		j.start(start+"SELECT id, "+edit[0]+" FROM c", 2)
		j.await(edit[1])
	}
}

func TestChangelogSinkRetractsUpdatedRows(t *testing.T) {
	j := newLiveJob(t)
	j.start(j.source("e", "k text")+`CREATE TABLE o (k text PRIMARY KEY, n bigint) WITH (connector = 'appended results', format = 'debezium-json');
		INSERT INTO o SELECT k, count(*) FROM e GROUP BY k`, 2)
	const source = `,"source":{"connector":"weir"}}`
	want := []string{`{"before":null,"after":{"k":"a","n":1},"op":"c"` + source, `{"before":{"k":"a","n":1},"after":null,"op":"d"` + source,
		`{"before":null,"after":{"k":"a","n":2},"op":"c"` + source}
	for _, n := range []int{1, 3} {
		j.add("e", `{"k":"a"}`)
		j.until(want[n-1], func() bool { return slices.Equal(messageValues(j.results), want[:n]) })
	}
}

func TestUpsertsAcrossPartitions(t *testing.T) {
	message := func(partition int32, at flow.Time, value string) connector.Message {
		return connector.Message{Topic: "t", Partition: partition, Time: at, Key: []byte(`{"k":1}`), Value: []byte(value)}
	}
	d := connector.Driver{Name: "topic", Upsert: true, Read: func(*connector.Definition) (operator.Source[connector.Message], error) {
		return slice.Of(message(1, 30, `{"v":1}`), message(1, 20, `{"v":2}`), message(0, 10, `{"v":3}`)), nil
	}}
	runCases(t, "CREATE TABLE t (k int PRIMARY KEY, v int) WITH (connector = 'topic'); TABLE t\n> 1|2", d)
}

func TestChangedKeyFormatIsRejected(t *testing.T) {
	j := newLiveJob(t)
	text := j.source("e", "k text") + updating("k text PRIMARY KEY, n bigint") + "SELECT k, count(*) FROM e GROUP BY k"
	j.add("e", `{"k":"a"}`)
	j.start(text, 1)
	j.await("a|1")
	j.rejects(strings.Replace(text, "'results'", "'results', 'key.format' = 'raw'", 1), "no longer written")
}

// TestChangelogFilesAreReadInOrder has each file delete the rows that the previous one has inserted. The large files take
// longer to read than their successors.
func TestChangelogFilesAreReadInOrder(t *testing.T) {
	j := newLiveJob(t)
	dir, files, rows := filepath.Join(j.dir, "log"), 0, 0
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	addFiles := func(n int) {
		for range n {
			var lines []string
			for id := range rows {
				lines = append(lines, fmt.Sprintf(`{"op":"d","before":{"id":%d,"file":%d}}`, id, files-1))
			}
			rows = 1 + 3000*(1-files%2)
			for id := range rows {
				lines = append(lines, fmt.Sprintf(`{"op":"c","after":{"id":%d,"file":%d}}`, id, files))
			}
			j.add("next", lines...)
			if err := os.Rename(filepath.Join(j.dir, "next"), filepath.Join(dir, fmt.Sprintf("%03d.json", files))); err != nil {
				t.Fatal(err)
			}
			files++
		}
	}
	query := "CREATE TABLE c (id int PRIMARY KEY, file int) WITH (connector = 'file', path = '" + dir +
		"', format = 'debezium-json', 'source.monitor-interval' = '5 ms');" + updating("n bigint, file int") + "SELECT count(*), max(file) FROM c"
	for _, parallelism := range []int{4, 3} {
		j.stop()
		addFiles(10)
		j.start(query, parallelism)
		j.await(fmt.Sprintf("1|%d", files-1))
	}
}
