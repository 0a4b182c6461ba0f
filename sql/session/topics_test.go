package session

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/kafka"
)

var topicDrivers = []connector.Driver{kafka.Driver(), kafka.UpsertDriver()}

// topicMacro matches the shorthand "KAFKA name" or "UPSERT name" for the options of a bounded topic.
var topicMacro = regexp.MustCompile(`(KAFKA|UPSERT) ([\w.]+)`)

// expandTopics replaces the shorthands in some cases. "RECORDS name VALUES …" writes keys and values as they are.
func expandTopics(cases, brokers, registry string) (expanded string, topics []string) {
	cases = regexp.MustCompile(`RECORDS (\w+)`).ReplaceAllString(cases, "CREATE TABLE IF NOT EXISTS records_$1 (k text, v text) WITH (KAFKA $1, "+
		"format = 'raw', 'key.format' = 'raw', 'key.fields' = 'k', 'value.fields-include' = 'EXCEPT_KEY'); INSERT INTO records_$1")
	expanded = topicMacro.ReplaceAllStringFunc(cases, func(macro string) string {
		kind, topic, _ := strings.Cut(macro, " ")
		if !slices.Contains(topics, topic) {
			topics = append(topics, topic)
		}
		return fmt.Sprintf("connector = '%s', topic = '%s', brokers = 'BROKERS', 'scan.bounded.mode' = 'latest-offset'",
			map[string]string{"KAFKA": "kafka", "UPSERT": "upsert-kafka"}[kind], topic)
	})
	return strings.NewReplacer("BROKERS", brokers, "REGISTRY", registry).Replace(expanded), topics
}

// TestTopicScripts runs the cases in testdata/topics against a broker and a schema registry.
func TestTopicScripts(t *testing.T) {
	paths, _ := filepath.Glob("testdata/topics/*.txt")
	if len(paths) == 0 {
		t.Fatal("there are no scripts")
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			_, topics := expandTopics(string(text), "", "")
			broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topics...))
			if err != nil {
				t.Fatal(err)
			}
			defer broker.Close()
			registry := srfake.New()
			defer registry.Close()
			t.Chdir(t.TempDir())
			cases, _ := expandTopics(string(text), broker.ListenAddrs()[0], registry.URL())
			runCases(t, cases, topicDrivers...)
		})
	}
}
