package main

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/internal/test/kit/released"
)

// TestReleased holds the commands and their flags against those of the release.
func TestReleased(t *testing.T) {
	var now []string
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		now = append(now, c.CommandPath())
		for _, alias := range c.Aliases {
			now = append(now, c.Parent().CommandPath()+" "+alias)
		}
		add := func(f *pflag.Flag) {
			now = append(now, c.CommandPath()+" --"+f.Name)
			if f.Shorthand != "" {
				now = append(now, c.CommandPath()+" -"+f.Shorthand)
			}
		}
		c.NonInheritedFlags().VisitAll(add)
		c.InheritedFlags().VisitAll(add)
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(newRootCmd())
	released.Keep(t, "testdata/released.txt", now)
}
