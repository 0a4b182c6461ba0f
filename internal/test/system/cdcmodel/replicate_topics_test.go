//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirflow/weir/internal/test/ports"
	"github.com/weirflow/weir/internal/test/program"
)

// startAgent starts an agent with stream storage, and returns the option that names it.
func startAgent(t *testing.T) string {
	binary := program.Path(t, "cmd/weir")
	address := ports.Address(t)
	cmd := exec.CommandContext(t.Context(), binary, "agent", "--dev", "--data-dir", t.TempDir(), "--listen-http", address, "--listen-kafka", ports.Address(t))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The context has killed it.
	if !await(func() bool {
		return exec.Command(binary, "stream", "list", "--address", "http://"+address).Run() == nil
	}) {
		t.Fatal("the agent has not started")
	}
	return "address = 'http://" + address + "'"
}

func TestReplicationToTopics(t *testing.T) {
	servers := findServers(t)
	weir := program.Path(t, "cmd/weir")
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	for kind, location := range map[string]string{"kafka": "brokers = '" + broker.ListenAddrs()[0] + "'", "stream": startAgent(t)} {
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
			r.do("TRUNCATE a")
			r.stops("was truncated", "'skip-truncate' = 'true'", "EXCEPT 'public.a'")
			r.do("INSERT INTO log VALUES (4)")
			r.restart("EXCEPT 'public.a'", "")
			r.has("log", append(want, "v=4")...)
		})
	}
}
