//go:build nobench

package main

import (
	"errors"

	"github.com/spf13/cobra"
)

// The benchmarks take a sixth of the time to compile the command, so builds that only start servers omit them.

func runBenchJob() {}

func newBenchCmd() *cobra.Command {
	return &cobra.Command{
		Use:                "bench",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("this weir was built with the tag nobench; build it with make build")
		},
	}
}
