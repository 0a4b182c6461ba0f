//go:build integration

package differential

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var scripts = []struct {
	name  string
	steps int
	// begin returns the function that takes one random step.
	begin func(*client) func()
}{
	{"produce", 80, produceScript},
	{"transactions", 80, transactionScript},
	{"groups", 50, classicGroupScript},
	{"consumers", 15, consumerGroupScript},
	{"offsets", 40, offsetScript},
	{"compaction", 1, compactionScript},
	{"administration", 20, adminScript},
}

func TestAgainstKafka(t *testing.T) {
	if os.Getenv("WEIR_KAFKA") == "" {
		t.Skip("WEIR_KAFKA names no broker")
	}
	weir, kafka := startBrokers(t)
	documented := readManual(t)
	seeds, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_SEEDS"), 10, 64)
	replies := 0
	for _, script := range scripts {
		for seed := range cmp.Or(seeds, 3) {
			t.Run(fmt.Sprint(script.name, "/seed=", seed), func(t *testing.T) {
				name := fmt.Sprint(script.name, time.Now().UnixNano())
				run := func(b *broker) []exchange {
					c := newClient(t, b, name, rand.New(rand.NewPCG(seed, 0)))
					step := script.begin(c)
					for range script.steps {
						step()
					}
					return c.transcript
				}
				got := run(weir)
				replies += len(got)
				compare(t, got, run(kafka), documented)
			})
		}
	}
	t.Logf("compared %d replies; the documented differences occurred so often: %v", replies, documented)
}

// difference is a field, without the keys of its arrays, and its values.
type difference struct{ field, weir, kafka string }

// anyValue stands for all values in the manual.
const anyValue = "any"

// readManual returns a counter for each row of the table of differences.
func readManual(t *testing.T) map[difference]int {
	page, err := os.ReadFile("../../../docs/reference/kafka-protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Differences in replies")
	section, _, _ = strings.Cut(strings.ReplaceAll(section, "`", ""), "\n## ")
	all := map[difference]int{}
	for _, row := range regexp.MustCompile(`(?m)^\| (\w+\.[^|]+) \| ([^|]+) \| ([^|]+) \|`).FindAllStringSubmatch(section, -1) {
		for field := range strings.SplitSeq(row[1], ", ") {
			all[difference{field, row[2], row[3]}] = 0
		}
	}
	return all
}

func (d difference) countIn(documented map[difference]int) bool {
	for _, row := range []difference{d, {d.field, d.weir, anyValue}, {d.field, anyValue, d.kafka}, {d.field, anyValue, anyValue}} {
		if _, ok := documented[row]; ok {
			documented[row]++
			return true
		}
	}
	return false
}

// compare reports each undocumented difference once. The first may cause the others, so it comes with its history.
func compare(t *testing.T, weir, kafka []exchange, documented map[difference]int) {
	reported := map[difference]bool{}
	for i := range min(len(weir), len(kafka)) {
		for path, d := range differences(weir[i], kafka[i]) {
			if d.countIn(documented) || reported[d] || len(reported) > 5 {
				continue
			}
			for j := max(i-20, 0); j <= i && !t.Failed(); j++ {
				t.Logf("%s %v\nKafka: %v", kafka[j].api, kafka[j].request, kafka[j].reply)
			}
			reported[d] = true
			t.Errorf("%s: Weir has %s, and Kafka has %s (reply %d, %s) for %v", d.field, d.weir, d.kafka, i, path, weir[i].request)
		}
	}
	if len(weir) != len(kafka) {
		t.Errorf("Weir has sent %d replies, and Kafka %d", len(weir), len(kafka))
	}
}

// differences returns the fields that differ, by their paths. Where error codes differ, it omits what they apply to.
func differences(weir, kafka exchange) map[string]difference {
	all := map[string]difference{}
	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(weir.reply)), maps.Keys(kafka.reply)) {
		if weir.reply[path] != kafka.reply[path] {
			field := weir.api + path[strings.LastIndex(path, "."):]
			all[path] = difference{field, cmp.Or(weir.reply[path], "absent"), cmp.Or(kafka.reply[path], "absent")}
		}
	}
	for path := range all {
		if parent, ok := strings.CutSuffix(path, "ErrorCode"); ok {
			maps.DeleteFunc(all, func(other string, _ difference) bool { return other != path && strings.HasPrefix(other, parent) })
		}
	}
	return all
}
