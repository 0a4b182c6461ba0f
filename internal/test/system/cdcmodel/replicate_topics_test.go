//go:build integration

package cdcmodel

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/test/ports"
	"github.com/weirflow/weir/internal/test/program"
)

// agent has the addresses of an agent with stream storage.
type agent struct{ url, brokers string }

func startAgent(t *testing.T) agent {
	brokers := ports.Address(t)
	binary := program.Path(t, "cmd/weir")
	address := ports.Address(t)
	cmd := exec.CommandContext(t.Context(), binary, "agent", "--dev", "--data-dir", t.TempDir(), "--listen-http", address, "--listen-kafka", brokers,
		"--listen-gossip", ports.Address(t), "--listen-rpc", ports.Address(t), "--listen-beam", ports.Address(t))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The context has killed it.
	if !await(func() bool {
		return exec.Command(binary, "stream", "list", "--address", "http://"+address).Run() == nil
	}) {
		t.Fatal("the agent has not started")
	}
	return agent{"http://" + address, brokers}
}

func TestReplicationToTopics(t *testing.T) {
	servers := findServers(t)
	weir := program.Path(t, "cmd/weir")
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	for kind, location := range map[string]string{"kafka": "brokers = '" + broker.ListenAddrs()[0] + "'", "stream": "address = '" + startAgent(t).url + "'"} {
		t.Run(kind, func(t *testing.T) {
			to := destination{options: fmt.Sprintf("connector = '%s', %s, partitions = '2'", kind, location), read: func(table string) ([]string, error) {
				columns, connector := "id int PRIMARY KEY, v text, added int", "upsert-"+kind
				if table == "log" {
					columns, connector = "v int", kind
				}
				return queryRows(weir, fmt.Sprintf("CREATE TABLE t (%s) WITH (connector = '%s', %s, %s = '%s', format = 'json', "+
					"'scan.bounded.mode' = 'latest-offset'); SELECT * FROM t", columns, connector, location,
					map[string]string{"kafka": "topic", "stream": "stream"}[kind], table))
			}}
			r := newReplication(t, servers[postgres], "to_"+kind, to)
			r.do("CREATE TABLE a (id int PRIMARY KEY, v text); INSERT INTO a VALUES (1, 'one'), (2, 'two');" +
				"CREATE TABLE log (v int); ALTER TABLE log REPLICA IDENTITY FULL; INSERT INTO log VALUES (0)")
			r.restart("", "")
			r.has("a", "added= id=1 v=one", "added= id=2 v=two")
			want := []string{"v=0"}
			for i := 1; i < 4; i++ { // Each row of a table without a key must be written once.
				r.do(fmt.Sprintf("INSERT INTO log VALUES (%d)", i))
				r.job.signal(os.Kill)
				r.restart("", "")
				want = append(want, fmt.Sprint("v=", i))
				r.has("log", want...)
			}
			r.do("ALTER TABLE a ADD added int DEFAULT 5; DELETE FROM a WHERE id = 1; UPDATE a SET id = 3;" +
				"CREATE SCHEMA sales; CREATE TABLE sales.b (id int PRIMARY KEY); INSERT INTO sales.b VALUES (9)")
			r.has("a", "added=5 id=3 v=two")
			r.has("sales.b", "added= id=9 v=")
			r.do("TRUNCATE a; INSERT INTO a VALUES (4); DELETE FROM log")
			r.has("a", "added=5 id=4 v=")
			r.says("public.log is not replicated until", "add a primary key")
			r.has("log", want...)
		})
	}
}

// compacted returns the values of a topic that compaction would leave.
func (a agent) compacted(t *testing.T, topic string) (map[string][]byte, error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(a.brokers), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.DisableFetchSessions())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ends, err := kadm.NewClient(client).ListCommittedOffsets(ctx, topic)
	err = cmp.Or(err, ends.Error())
	left := ends[topic]
	maps.DeleteFunc(left, func(_ int32, o kadm.ListedOffset) bool { return o.Offset == 0 })
	live := map[string][]byte{}
	for err == nil && len(left) > 0 {
		fetches := client.PollFetches(ctx)
		err = fetches.Err()
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				live[string(r.Key)] = r.Value
			}
			if r.Offset+1 >= left[r.Partition].Offset {
				delete(left, r.Partition)
			}
		})
	}
	maps.DeleteFunc(live, func(_ string, value []byte) bool { return value == nil })
	return live, err
}

// destination returns the agent as a target with the connector stream or kafka. columns returns those that a reader expects.
func (a agent) destination(t *testing.T, kind string, columns func(table string) []string) destination {
	location := map[string]string{"stream": "address = '" + a.url, "kafka": "brokers = '" + a.brokers}[kind]
	return destination{options: fmt.Sprintf("connector = '%s', %s', partitions = '2'", kind, location), read: func(table string) ([]string, error) {
		live, err := a.compacted(t, table)
		names := columns(table)
		var rows [][]string
		for _, value := range live {
			var fields map[string]any
			decoder := json.NewDecoder(bytes.NewReader(value))
			decoder.UseNumber()
			err = cmp.Or(err, decoder.Decode(&fields))
			row := make([]string, len(names))
			for i, name := range names {
				row[i] = fmt.Sprint(cmp.Or(fields[name], any("")))
			}
			rows = append(rows, row)
		}
		return rowTexts(names, rows), err
	}}
}

func TestReplicationMigratesTopics(t *testing.T) {
	servers := findServers(t)
	for _, kind := range []string{"stream", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := startAgent(t)
			r := newReplication(t, servers[postgres], "migrated_"+kind, a.destination(t, kind, func(string) []string { return []string{"k", "w"} }))
			r.do("CREATE TABLE a (id int PRIMARY KEY, v text); INSERT INTO a VALUES (1, 'a'), (2, 'b'), (3, 'c')")
			r.restart("", "")
			r.has("a", "k= w=", "k= w=", "k= w=")
			r.do("CREATE TABLE b (k int PRIMARY KEY); ALTER TABLE a ADD big text") // Their checkpoints have no rows.
			r.has("b")
			throttle(t, 10)
			r.do("ALTER TABLE a RENAME v TO w")
			r.has("a", "k= w=a", "k= w=b", "k= w=c")
			r.do("ALTER TABLE a RENAME id TO k; UPDATE a SET w = 'x' WHERE k = 1; DELETE FROM a WHERE k = 2")
			r.has("a", "k=1 w=x", "k=3 w=c")

			r.do("INSERT INTO a VALUES (4, 'd', repeat('x', 1100000)); DELETE FROM a WHERE k = 3; INSERT INTO b VALUES (1)")
			r.says("public.a is not replicated until", `k = "4"`, "max.message.bytes")
			r.has("b", "k=1 w=")
			client, err := kgo.NewClient(kgo.SeedBrokers(a.brokers))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			larger := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("2000000")}}
			if _, err := kadm.NewClient(client).AlterTopicConfigs(t.Context(), larger, "a"); err != nil {
				t.Fatal(err)
			}
			r.has("a", "k=1 w=x", "k=4 w=d")
		})
	}
}

func TestReplicationWithRegistry(t *testing.T) {
	a := startAgent(t)
	to := a.destination(t, "stream", nil)
	to.options += ", format = 'avro-confluent'"
	to.read = func(table string) ([]string, error) {
		live, err := a.compacted(t, table)
		return []string{"", fmt.Sprint(len(live), " keys")}, err
	}
	r := newReplication(t, findServers(t)[postgres], "registry", to)
	r.do("CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1, 1)")
	r.restart("", "")
	r.has("a", "1 keys")
	r.do("ALTER TABLE a ALTER v TYPE text; INSERT INTO a VALUES (2, 'two')")
	r.has("a", "2 keys")
	r.do("ALTER TABLE a ALTER id TYPE bigint; DELETE FROM a WHERE id = 1") // The keys get another schema id.
	r.has("a", "1 keys")
	r.do("ALTER TABLE a RENAME id TO k")
	r.says("public.a is not replicated until", "compatibility")
	r.do("INSERT INTO b VALUES (1)")
	r.has("b", "1 keys")
}
