package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/internal/test/kit/pages"
)

// TestReference writes what --help says of all commands as one page.
func TestReference(t *testing.T) {
	var index, body strings.Builder
	var asking []string // the commands that ask a cluster
	explained := map[string]*cobra.Command{}
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		if c.Hidden || c.Name() == "help" || c.Name() == "completion" {
			return
		}
		path := c.CommandPath()
		if !c.Parent().HasParent() {
			fmt.Fprintf(&index, "* %s: %s\n", link(c), plain(c.Short))
		}
		if f := c.LocalFlags().Lookup("context"); f != nil && asksCluster(f) {
			asking = append(asking, "`"+strings.TrimPrefix(path, "weir ")+"`")
		}
		section(&body, c, explained)
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	root := newRootCmd()
	for _, c := range root.Commands() {
		visit(c)
	}
	pages.Generated(t, "../../docs/reference/cli.md", `# The command line

<!-- made by WEIR_UPDATE=1 go test ./cmd/weir -run TestReference -->

Run any command with `+"`--help`"+` to see its description and examples. The line below each heading shows the command's arguments, and links to flags that are described under another command. Exit codes: 0 success, 1 failure, 2 an invalid command line or a program that does not compile, 130 stopped by a signal.

These commands connect to a cluster: `+strings.Join(asking, ", ")+`. They all accept `+"`--context NAME`, which selects a cluster, see [weir context](#weir-context) (`WEIR_CONTEXT`), and `--address URL`, which overrides the context's server address (`WEIR_ADDRESS`)"+`.

`+index.String()+body.String())
}

func link(c *cobra.Command) string {
	return fmt.Sprintf("[%s](%s)", c.Name(), anchor(c))
}

func anchor(c *cobra.Command) string { return "#" + strings.ReplaceAll(c.CommandPath(), " ", "-") }

// section is one command. explained has the lines of flags so far, each with the command that had it first.
func section(b *strings.Builder, c *cobra.Command, explained map[string]*cobra.Command) {
	top := !c.Parent().HasParent()
	if top {
		fmt.Fprintf(b, "\n## %s\n", c.CommandPath())
	} else {
		fmt.Fprintf(b, "\n### %s\n", c.CommandPath())
	}
	own, shared, configured := flagsOf(c, explained)
	if use := strings.TrimSpace(strings.TrimPrefix(strings.Replace(c.UseLine(), " [flags]", "", 1), c.CommandPath())); !c.HasSubCommands() || len(own)+len(shared) > 0 {
		if use != "" {
			shared = slices.Insert(shared, 0, "`"+use+"`")
		}
		if len(shared) > 0 {
			fmt.Fprintf(b, "\n%s\n", strings.Join(shared, " "))
		}
	}
	if c.Long != "" {
		fmt.Fprintf(b, "\n%s\n", plain(c.Long))
	} else if !top || !c.HasSubCommands() {
		fmt.Fprintf(b, "\n%s.\n", plain(c.Short))
	}
	if len(own) > 0 {
		fmt.Fprintf(b, "\n%s", strings.Join(own, ""))
	}
	if configured {
		b.WriteString("\nEach key of [the configuration](configuration.md) is also a flag: `tls.ca` is `--tls-ca`.\n")
	}
}

// flagsOf has a line for each flag that no command had before, and a link for the others. configured says that keys of the configuration are flags too.
func flagsOf(c *cobra.Command, explained map[string]*cobra.Command) (own, shared []string, configured bool) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" || asksCluster(f) {
			return
		}
		if strings.Contains(f.Usage, "(WEIR_AGENT_") {
			configured = true
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := "`--" + strings.TrimSpace(f.Name+" "+value) + "`"
		if f.Shorthand != "" {
			name = "`-" + f.Shorthand + "`, " + name
		}
		line := fmt.Sprintf("* %s: %s%s\n", name, plain(usage), byDefault(f))
		if first := explained[line]; first != nil {
			shared = append(shared, fmt.Sprintf("[`--%s`](%s)", f.Name, anchor(first)))
			return
		}
		explained[line] = c
		own = append(own, line)
	})
	return own, shared, configured
}

// asksCluster reports whether a flag says which cluster is asked: the page explains these once.
func asksCluster(f *pflag.Flag) bool {
	return strings.HasSuffix(f.Usage, "(WEIR_CONTEXT)") || strings.HasSuffix(f.Usage, "(WEIR_ADDRESS)")
}

// byDefault is the default of a flag where it does not depend on the machine.
func byDefault(f *pflag.Flag) string {
	switch f.DefValue {
	case "", "false", "[]", "0", "0s":
		return ""
	}
	if strings.Contains(f.Usage, "number of CPUs") || strings.Contains(f.Usage, "host's name") {
		return ""
	}
	return " (default `" + f.DefValue + "`)"
}

// plain keeps examples within a text as they are: indented by two blanks in a terminal, by four in a page.
func plain(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i, l := range lines {
		if strings.HasPrefix(l, "  ") {
			lines[i] = "    " + strings.TrimPrefix(l, "  ")
		} else {
			lines[i] = strings.ReplaceAll(l, "<", "&lt;")
		}
	}
	return strings.Join(lines, "\n")
}
