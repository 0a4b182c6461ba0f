//go:build integration

package streams

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/test/program"
)

const (
	franzPackage = "github.com/twmb/franz-go/pkg/kgo"

	noSCRAM         = "it needs a listener without a login beside one with SCRAM"
	noInternalTopic = "it needs the internal topic __consumer_offsets, and Weir does not store offsets in a topic"
)

// franzExcluded has the broker tests of franz-go that do not apply, with the reason.
var franzExcluded = map[string]string{
	"TestSCRAMAuth":                            noSCRAM,
	"TestSCRAMAuthBadCredentials":              noSCRAM,
	"TestConsumeRegex":                         noInternalTopic,
	"TestConsumeRegexShareSkipsInternal":       noInternalTopic,
	"Test848RegexBrokerResolves":               noInternalTopic,
	"TestIssueProduceBrokerTooOldFailsRecords": "it skips itself if a broker lists version 2 of Produce, which librdkafka needs for compression",
}

// franzBrokerTests returns the tests in a directory that use the broker of KGO_SEEDS.
func (a *agent) franzBrokerTests(dir string) (names []string) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	a.must(err)
	test := regexp.MustCompile(`(?ms)^func (Test\w+)\(.*?^}`)
	usesBroker := regexp.MustCompile(`\b(adm|tmp\w+|newTestClient|testClientOpts|getSeedBrokers)\(|scramSeeds`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		a.must(err)
		for _, match := range test.FindAllSubmatch(source, -1) {
			if usesBroker.Match(match[0]) {
				names = append(names, string(match[1]))
			}
		}
	}
	return names
}

// raiseDeliveryLimits gives each group that has settings the highest delivery limit, until the test ends. TestShareGroupETL
// expects every record to arrive, although several of its consumers release what they have fetched; by chance they can use up
// the default of five deliveries. Its groups have random names.
func (a *agent) raiseDeliveryLimits() {
	client, raised := a.kafkaClient(), map[string]bool{}
	limit := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.delivery.count.limit", Value: new("1000")}}
	a.feed(func(int) error {
		groups, err := (&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}).RequestWith(a.ctx, client)
		if err != nil {
			return err
		}
		for _, g := range groups.ConfigResources {
			if raised[g.Name] {
				continue
			}
			req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Name, Configs: limit}}}
			resp, err := req.RequestWith(a.ctx, client)
			if err != nil {
				return err
			} else if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil {
				return err
			}
			raised[g.Name] = true
		}
		return nil
	})
}

// TestFranzGo runs franz-go's own broker tests, at the version in go.mod.
func TestFranzGo(t *testing.T) {
	a := start(t, false)
	tests := filepath.Join(t.TempDir(), "kgo.test")
	if output, err := program.Go(a.ctx, "test", "-c", "-vet=off", "-o", tests, franzPackage).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	listed, err := program.Go(a.ctx, "list", "-f", "{{.Dir}}", franzPackage).Output()
	a.must(err)
	dir := strings.TrimSpace(string(listed))
	all := a.franzBrokerTests(dir)
	for name := range franzExcluded {
		if !slices.Contains(all, name) {
			t.Errorf("%s is excluded, but franz-go has no such broker test", name)
		}
	}
	names := slices.DeleteFunc(all, func(name string) bool { return franzExcluded[name] != "" })
	a.raiseDeliveryLimits()
	cmd := exec.CommandContext(a.ctx, tests, "-test.v", "-test.parallel=16", "-test.timeout=8m", "-test.run=^("+strings.Join(names, "|")+")$")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "KGO_SEEDS="+a.kafka, "KGO_TEST_RF=1", "KGO_TEST_RECORDS=5000", "KGO_LOG_LEVEL=none")
	output, err := cmd.CombinedOutput()
	for _, name := range names {
		if !strings.Contains(string(output), "--- PASS: "+name+" ") {
			t.Errorf("%s has not passed", name)
		}
	}
	if err != nil || t.Failed() || len(names) == 0 || strings.Contains(string(output), "--- SKIP") {
		noise := regexp.MustCompile(`(?m)^(=== (RUN|PAUSE|CONT)|.*(--- PASS|: deleting )).*\n`)
		t.Fatalf("%d tests must pass without skipping: %v\n%.20000s", len(names), err, noise.ReplaceAll(output, nil))
	}
	t.Log(len(names), "tests have passed")
}
