//go:build integration

package streams

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/test/localcluster"
)

// TestJavaReassignment generates, executes and verifies a plan with kafka-reassign-partitions.sh.
func TestJavaReassignment(t *testing.T) {
	a := startCluster(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}})
	client, err := kgo.NewClient(kgo.SeedBrokers(a.Servers()[0].Kafka))
	a.must(err)
	defer client.Close()
	a.cli("stream", "create", "t", "--partitions", "3", "--if-not-exists")
	var brokers []string
	a.eventually(func() error { // Each broker must accept partitions.
		cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(a.ctx, client)
		if err != nil {
			return err
		} else if len(cluster.Brokers) < 3 {
			return fmt.Errorf("the brokers are %+v", cluster.Brokers)
		}
		brokers = nil
		for _, b := range cluster.Brokers {
			brokers = append(brokers, fmt.Sprint(b.NodeID))
		}
		for _, n := range a.Servers() {
			if _, err := a.Run(a.ctx, "stream", "reassign", "t", "--partition", "0", "--to", n.Name); err != nil {
				return err
			}
		}
		return nil
	})
	file := filepath.Join(t.TempDir(), "input.json")
	reassign := func(input, args string) string {
		a.must(os.WriteFile(file, []byte(input), 0o600))
		return a.java("", "reassign.ReassignPartitionsCommand", args+" "+file)
	}
	generated := reassign(`{"version":1,"topics":[{"topic":"t"}]}`, "--generate --broker-list "+strings.Join(brokers, ",")+" --topics-to-move-json-file")
	_, plan, _ := strings.Cut(generated, "Proposed partition reassignment configuration")
	a.contains(reassign(plan, "--execute --additional --throttle 1000 --reassignment-json-file"), "Successfully started")
	a.eventually(func() error {
		out := reassign(plan, "--verify --reassignment-json-file")
		if strings.Count(out, "is completed") != 3 || !strings.Contains(out, "Clearing broker-level throttles") {
			return fmt.Errorf("the tool reports: %s", out)
		}
		return nil
	})
}
