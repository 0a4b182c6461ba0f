//go:build integration

package agent

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// TestAlertRulesWithPromtool has Prometheus' own tool check the alert rules and run their unit tests.
func TestAlertRulesWithPromtool(t *testing.T) {
	promtool := filepath.Join("..", "scripts", "prometheus", "promtool")
	for _, args := range [][]string{{"check", "rules", alertRules}, {"test", "rules", alertTests}} {
		if out, err := exec.CommandContext(t.Context(), promtool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", args, err, out)
		}
	}
}
