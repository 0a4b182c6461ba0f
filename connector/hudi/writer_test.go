package hudi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/parquet"
)

type ride struct {
	Commit string `parquet:"_hoodie_commit_time" json:"_hoodie_commit_time"`
	N      int64  `parquet:"n" json:"n"`
	City   string `parquet:"city" json:"city"`
}

const rideSchema = `{"type":"record","name":"ride","fields":[{"name":"n","type":"long"},{"name":"city","type":["null","string"]}]}`

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writer imitates Hudi's writer and table services on a copy-on-write table that is partitioned by city. TestPublicLakeTables in
// sql/session reads tables that Hudi itself has written.
type writer struct {
	t        *testing.T
	store    lake.Store
	location string
	root     string
	version  int
	clock    int
	groups   map[fileGroup]groupVersion // the committed ones
	stale    []string                   // the base files that the cleaner may delete
	active   []*write                   // the completed instants of the active timeline
}

type groupVersion struct {
	path, instant string
	rows          []ride
}

// write is a commit.
type write struct {
	instant, action string
	metadata        commitMetadata
	groups          map[fileGroup]groupVersion
	timelineFiles   []string
}

func newWriter(t *testing.T, location string, version int, properties ...string) *writer {
	w := &writer{t: t, location: location, version: version, groups: map[fileGroup]groupVersion{}}
	var err error
	w.store, w.root, err = lake.Open(t.Context(), location)
	must(t, err)
	t.Cleanup(func() { must(t, w.store.Close()) })
	w.set(".hoodie/hoodie.properties", fmt.Appendf(nil, "#Updated\nhoodie.table.name=rides\nhoodie.table.version=%d\nhoodie.table.partition.fields=city\n"+
		"hoodie.table.keygenerator.type=SIMPLE\nhoodie.table.create.schema=%s\n%s", version, strings.ReplaceAll(rideSchema, ":", `\:`), strings.Join(properties, "\n")))
	return w
}

func (w *writer) set(name string, data []byte) {
	if name = w.root + "/" + name; strings.HasPrefix(name, "s3:") {
		must(w.t, w.store.Set(w.t.Context(), name, data))
		return
	}
	must(w.t, os.MkdirAll(path.Dir(name), 0o700)) // The store would wait for the disk.
	must(w.t, os.WriteFile(name, data, 0o600))
}

func (w *writer) remove(names ...string) {
	for _, name := range names {
		must(w.t, w.store.Remove(w.t.Context(), w.root+"/"+name))
	}
}

func (w *writer) timeline(name string) string {
	if w.version >= 8 {
		return ".hoodie/timeline/" + name
	}
	return ".hoodie/" + name
}

func (w *writer) now() string {
	w.clock++
	return fmt.Sprintf("202605060700%05d", w.clock)
}

func (w *writer) begin(operation string) *write {
	c := &write{instant: w.now(), action: "commit", groups: map[fileGroup]groupVersion{}, metadata: commitMetadata{Operation: operation,
		Writes: map[string][]writeStat{}, Replaced: map[string][]string{}, Extra: map[string]string{"schema": rideSchema}}}
	c.timelineFiles = []string{w.timeline(c.instant + ".commit.requested"), w.timeline(c.instant + ".inflight")}
	for _, name := range c.timelineFiles {
		w.set(name, nil)
	}
	return c
}

// put writes a version of a file group. Rows without a commit time get that of c.
func (w *writer) put(c *write, g fileGroup, rows []ride, stat writeStat) {
	text := parquet.Schema{Physical: parquet.Bytes, Meaning: parquet.Text, Optional: true}
	fields := []parquet.Field{{Schema: text}, {Schema: parquet.Schema{Name: "n", Physical: parquet.Int64}}, {Schema: text}}
	fields[0].Name, fields[2].Name = commitTimeField, "city"
	var data bytes.Buffer
	f, err := parquet.NewNestedWriter(&data, fields, parquet.Snappy, "test")
	must(w.t, err)
	rows = slices.Clone(rows)
	for i := range rows {
		if rows[i].Commit == "" {
			rows[i].Commit = c.instant
		}
		row, _ := json.Marshal(rows[i])
		must(w.t, f.WriteJSON(row))
		if i%4 == 3 {
			must(w.t, f.Flush())
		}
	}
	must(w.t, f.Close())
	stat.Path, stat.Previous, stat.Rows = path.Join(g.partition, g.id+"_0-1-2_"+c.instant+".parquet"), "null", int64(len(rows))
	if old, ok := w.groups[g]; ok {
		stat.Previous = old.instant
	}
	w.set(path.Join(g.partition, partitionMarker), nil)
	w.set(stat.Path, data.Bytes())
	c.metadata.Writes[g.partition] = append(c.metadata.Writes[g.partition], stat)
	c.groups[g] = groupVersion{stat.Path, c.instant, rows}
}

// insert adds rows to a file group, which may exist.
func (w *writer) insert(c *write, g fileGroup, numbers ...int64) *write {
	rows := slices.Clone(w.groups[g].rows)
	for _, n := range numbers {
		rows = append(rows, ride{N: n, City: g.partition})
	}
	w.put(c, g, rows, writeStat{})
	return c
}

func (w *writer) replace(c *write, g fileGroup) *write {
	c.action, c.metadata.Replaced[g.partition] = "replacecommit", append(c.metadata.Replaced[g.partition], g.id)
	return c
}

// commitSchema has a part of the fields of Hudi's schema, with the same unions.
var commitSchema = avro.MustParse(`{"type":"record","name":"HoodieReplaceCommitMetadata","fields":[
	{"name":"partitionToWriteStats","type":["null",{"type":"map","values":{"type":"array","items":{"type":"record","name":"HoodieWriteStat","fields":[
		{"name":"path","type":["null","string"]},{"name":"prevCommit","type":["null","string"]},{"name":"numWrites","type":["null","long"]},
		{"name":"numDeletes","type":["null","long"]},{"name":"numUpdateWrites","type":["null","long"]}]}}}]},
	{"name":"extraMetadata","type":["null",{"type":"map","values":"string"}]},{"name":"operationType","type":["null","string"]},
	{"name":"partitionToReplaceFileIds","type":["null",{"type":"map","values":{"type":"array","items":"string"}}]}]}`)

func (w *writer) complete(c *write) string {
	name := c.instant + "." + c.action
	data, err := json.Marshal(&c.metadata)
	must(w.t, err)
	if w.version >= 8 {
		var b bytes.Buffer
		f, err := ocf.NewWriter(&b, commitSchema)
		must(w.t, err)
		must(w.t, f.Encode(&c.metadata))
		must(w.t, f.Close())
		name, data = c.instant+"_"+w.now()+"."+c.action, b.Bytes()
	}
	w.set(w.timeline(name), data)
	c.timelineFiles, w.active = append(c.timelineFiles, w.timeline(name)), append(w.active, c)
	slices.SortFunc(w.active, func(a, b *write) int { return strings.Compare(a.instant, b.instant) })
	retire := func(g fileGroup) {
		if old, ok := w.groups[g]; ok {
			w.stale = append(w.stale, old.path)
		}
		delete(w.groups, g)
	}
	for partition, ids := range c.metadata.Replaced {
		for _, id := range ids {
			retire(fileGroup{partition, id})
		}
	}
	for g, v := range c.groups {
		retire(g)
		w.groups[g] = v
	}
	return c.instant
}

// append commits an insert.
func (w *writer) append(g fileGroup, numbers ...int64) string {
	return w.complete(w.insert(w.begin("INSERT"), g, numbers...))
}

func (w *writer) rollback(c *write) {
	for _, v := range c.groups {
		w.remove(v.path)
	}
	w.remove(c.timelineFiles...)
}

func (w *writer) clean() {
	w.remove(w.stale...)
	w.stale = nil
}

// archive keeps the latest commits. Like Hudi, it does not archive a replace commit before the cleaner has run.
func (w *writer) archive(keep int) {
	for ; len(w.active) > keep; w.active = w.active[1:] {
		if w.active[0].action == "replacecommit" {
			w.clean()
		}
		w.set(map[bool]string{false: ".hoodie/archived/.commits_.archive.1", true: ".hoodie/timeline/history/_version_"}[w.version >= 8], nil)
		w.remove(w.active[0].timelineFiles...)
	}
}

func (w *writer) sortedGroups() []fileGroup {
	return slices.SortedFunc(maps.Keys(w.groups), func(a, b fileGroup) int { return strings.Compare(a.id, b.id) })
}

func (w *writer) rows() (all []ride) {
	for _, v := range w.groups {
		all = append(all, v.rows...)
	}
	return sorted(all)
}

func sorted(rides []ride) []ride {
	return slices.SortedFunc(slices.Values(rides), func(a, b ride) int { return int(a.N - b.N) })
}
