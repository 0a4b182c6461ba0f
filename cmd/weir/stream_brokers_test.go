package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/streamtest"
)

func TestStreamCommandsShowBrokers(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	brokers := streamtest.StartCluster(t, 3, streamtest.Direct)
	run := func(line string, patterns ...string) {
		t.Helper()
		var out strings.Builder
		cmd := newRootCmd()
		cmd.SetOut(&out)
		cmd.SetArgs(strings.Fields("stream " + line + " --address " + brokers.URL))
		err := cmd.ExecuteContext(t.Context())
		fmt.Fprintln(&out, "error:", err)
		for _, pattern := range patterns {
			if !regexp.MustCompile("(?m)" + pattern).MatchString(out.String()) {
				t.Errorf("weir stream %s lacks %q:\n%s", line, pattern, &out)
			}
		}
	}
	run("create orders --partitions 3", "error: <nil>")
	run("spread", "cannot be undone; add --yes")
	run("reassign orders", "either --to or --cancel")
	run("reassign orders --to nobody", `no broker "nobody"`)
	run("reassign orders --partition 0 --to broker-1", `^0 .* broker-1 .* online$`, `^2 .* broker-2 `, "error: <nil>")
	run("status --check", `^broker-1 +101 +- +1 +2 .* healthy$`, `^orders/0 +broker-0 +broker-1 `, "error: <nil>")
	brokers.Stop(2)
	run("describe orders", `offline partitions: 1`, `^2 +- +- +- +broker-2 .* offline: `, `^orders/0 .* ms$`)
	run("status --check", `^broker-2 .* down$`, "error: some partitions are offline")
}
