//go:build integration

package streams

import (
	binaryencoding "encoding/binary"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

func (a *agent) registryAs(role token.Role) *sr.Client {
	urls, transport := a.Client(role).SchemaRegistry()
	c, err := sr.NewClient(sr.URLs(urls...), sr.HTTPClient(&http.Client{Transport: transport, Timeout: time.Minute}))
	a.must(err)
	return c
}

// registerAvro returns the header of the values with a schema.
func (a *agent) registerAvro(stream, fields string) (header []byte) {
	a.eventually(func() error {
		id, err := a.registryAs(token.Admin).RegisterSchema(a.ctx, stream+"-value",
			sr.Schema{Schema: `{"type":"record","name":"r","fields":[` + fields + `]}`}, -1, -1)
		header = binaryencoding.BigEndian.AppendUint32([]byte{0}, uint32(id))
		return err
	})
	return header[:5:5]
}

func (a *agent) awaitExport(stream string) {
	a.t.Helper()
	a.eventually(func() error {
		info, err := a.Client(token.Read).Stream(a.ctx, stream)
		if err == nil && info.Export.Lag > 0 {
			return fmt.Errorf("the export of %s is at %+v", stream, *info.Export)
		}
		return err
	})
}

const batchSQL = "SET 'execution.runtime-mode' = 'batch'; "

// TestExportWhileLeadersAreKilled writes the same records to a plain and a compacted stream, whose partitions move.
func TestExportWhileLeadersAreKilled(t *testing.T) {
	python := os.Getenv("WEIR_LAKE")
	if python == "" {
		t.Skip("WEIR_LAKE names no Python with DuckDB and pyiceberg")
	}
	a := startCluster(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}})
	dir, headers := t.TempDir(), map[string][]byte{}
	for name, policy := range map[string]string{"events": "delete", "latest": "compact"} {
		a.cli("stream", "create", name, "--if-not-exists", "--config", "cleanup.policy="+policy,
			"--config", "iceberg.location="+filepath.Join(dir, name), "--config", "iceberg.commit.interval.ms=1000")
		headers[name] = a.registerAvro(name, `{"name":"n","type":"int"}`)
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(a.brokers()...), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))
	a.must(err)
	defer producer.Close()
	a.keepMoving(0, 2*time.Second, "events", "latest")
	latest, count, sum := map[int]int{}, 0, 0
	for round := range 12 {
		var records []*kgo.Record
		for i := range 3000 >> min(round, 4) {
			count++
			key, more := count*7919%3000, []byte(nil)
			sum, latest[key] = sum+count, count
			if round >= 6 {
				more = []byte{0}
			}
			for name, header := range headers {
				r := &kgo.Record{Topic: name, Key: fmt.Append(nil, key), Value: append(binaryencoding.AppendVarint(header, int64(count)), more...)}
				records = append(records, r)
				if name == "latest" && i%10 == 0 {
					r.Value = nil
					delete(latest, key)
				}
			}
		}
		a.must(producer.ProduceSync(a.ctx, records...).FirstErr())
		switch {
		case round%4 < 2 && round != 5:
			a.awaitExport("latest")
		case round%4 == 2:
			leader := a.awaitReplicas()
			a.must(leader.Kill())
			a.must(leader.Start(a.ctx))
		case round == 5:
			for name := range headers {
				headers[name] = a.registerAvro(name, `{"name":"n","type":"long"},{"name":"note","type":["null","string"],"default":null}`)
			}
		}
	}
	latestSum := 0
	for _, n := range latest {
		latestSum += n
	}
	const query = "SELECT count(*), count(DISTINCT _key), sum(n) FROM "
	for name, want := range map[string]string{"events": fmt.Sprint(count, ",3000,", sum), "latest": fmt.Sprint(len(latest), ",", len(latest), ",", latestSum)} {
		a.contains(a.cli("sql", "-o", "csv", "-e", batchSQL+query+name), want)
		a.awaitExport(name)
		if got := a.run("", python, "testdata/read_history.py", filepath.Join(dir, name)); got != strings.Repeat(want+"\n", 2) {
			t.Errorf("%s: DuckDB and pyiceberg read %q, want %s", name, got, want)
		}
	}

	// A job on the cluster reads the history and then the tail, and writes to another stream without DDL.
	a.cli("stream", "truncate", "events", "--before", "latest", "--yes")
	a.cli("stream", "create", "copy", "--if-not-exists")
	a.registerAvro("copy", `{"name":"n","type":"long"}`)
	a.cli("sql", "--submit", "--state", filepath.Join(dir, "state"), "-e", "INSERT INTO copy SELECT n FROM events")
	a.must(producer.ProduceSync(a.ctx, &kgo.Record{Topic: "events", Value: append(headers["events"], 2, 0)}).FirstErr())
	a.eventually(func() error {
		if got := a.cli("sql", "-o", "csv", "-e", batchSQL+"SELECT count(*), sum(n) FROM copy"); !strings.Contains(got, fmt.Sprint(count+1, ",", sum+1)) {
			return fmt.Errorf("the copy has %s", got)
		}
		return nil
	})
}

func TestRegistryAndExportPermissions(t *testing.T) {
	a := start(t, true)
	schema := sr.Schema{Schema: `"long"`}
	a.registerAvro("s", `{"name":"n","type":"int"}`)
	if _, err := a.registryAs(token.Read).RegisterSchema(a.ctx, "t-value", schema, -1, -1); err == nil {
		t.Error("the role read has registered a schema")
	}
	if _, err := a.registryAs(token.Submit).DeleteSubject(a.ctx, "s-value", sr.SoftDelete); err == nil {
		t.Error("the role submit has deleted a subject")
	}
	_, err := a.registryAs(token.Submit).RegisterSchema(a.ctx, "t-value", schema, -1, -1)
	a.must(err)
	subjects, err := a.registryAs(token.Read).Subjects(a.ctx)
	a.contains(fmt.Sprint(subjects, err), "[s-value t-value] <nil>")
	for location, want := range map[string]string{"relative": "absolute path", a.Servers()[0].Data() + "/x": "access denied"} {
		_, err := a.Run(a.ctx, "stream", "create", "s", "--config", "iceberg.location="+location)
		a.contains(fmt.Sprint(err), want)
	}
	a.cli("stream", "create", "s")
	a.contains(a.cli("sql", "-o", "csv", "-e", batchSQL+"INSERT INTO s VALUES (41); SELECT n + 1 FROM s"), "42")
}
