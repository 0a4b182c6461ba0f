package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/pages"
)

// TestReference writes all keys as a page.
func TestReference(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Agent configuration reference\n\n<!-- made by WEIR_UPDATE=1 go test ./agent/config -run TestReference -->\n\n" +
		"`weir agent --config agent.yaml` reads a YAML file. Every key can also be set by an environment variable or a flag: " +
		"`tls.ca` is `WEIR_AGENT_TLS_CA` and `--tls-ca`. Flags override environment variables, which override the file.\n\n" +
		"`weir config check agent.yaml` reports errors before you start the agent. `weir config print` shows every effective value and its source. " +
		"The security guide has a [complete example](../guide/cluster-security.md#agent-configuration).\n\n" +
		"| Key | Default | Description |\n| --- | --- | --- |\n")
	defaults := &Loaded{Config: Default()}
	for _, k := range keys() {
		value := "`" + flowOf(valueText(defaults, k)) + "`"
		if k.name == "name" || k.name == "slots" || value == "``" || value == "`\"\"`" || value == "`[]`" || value == "`{}`" || value == "`0`" || value == "`false`" {
			value = "" // nothing, or another on each host
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", k.name, value, strings.ReplaceAll(k.about, "|", `\|`))
	}
	pages.Generated(t, "../../docs/reference/configuration.md", b.String())
}

// valueText is a value as the file has it.
func valueText(l *Loaded, k key) any {
	v := l.value(k).Interface()
	if s, ok := v.(fmt.Stringer); ok {
		return s.String()
	}
	return v
}
