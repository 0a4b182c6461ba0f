package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/agent/config"
)

func newConfigCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config print|check",
		Short: "Show and check an agent's configuration",
		Example: `  weir config print --config agent.yaml
  weir config check agent.yaml`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	cmd.AddCommand(newConfigPrintCmd(), newConfigCheckCmd())
	return cmd
}

func newConfigPrintCmd() *cobra.Command {
	var file, format string
	cmd := &cobra.Command{
		Use: "print [flags]", Short: "Show the configuration that an agent would use, and where each value comes from", Args: atMost(0),
		Long: `Print shows the configuration that weir agent would use. In order of precedence, values come from flags,
environment variables that begin with WEIR_AGENT_, the file, and defaults. The output is a valid
configuration file.`,
		Example: `  weir config print --config agent.yaml
  WEIR_AGENT_ZONE=b weir config print --slots 8 -o json`,
	}
	config.Register(cmd.Flags())
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&file, "config", "", "the agent's configuration `FILE`")
	cmd.Flags().StringVarP(&format, "format", "o", "yaml", "output `FORMAT`: yaml or json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := oneOf("-o", format, "yaml", "json"); err != nil {
			return err
		}
		l, err := config.Load(config.Inputs{File: file, Environ: os.Environ(), Flags: cmd.Flags()})
		if err != nil {
			return &exitError{code: 2, err: err}
		}
		if format == "json" {
			return l.WriteJSON(cmd.OutOrStdout())
		}
		return l.WriteYAML(cmd.OutOrStdout())
	}
	return cmd
}

func newConfigCheckCmd() *cobra.Command {
	return &cobra.Command{
		Use: "check FILE", Short: "Check an agent's configuration for errors and insecure settings", Args: exactly(1, "a file"),
		Long: `Check validates the file alone, ignoring the environment and flags, and prints one line per error. It exits with
code 2 if there are errors. It also prints the warnings that an agent would log at startup.`,
		Example: "  weir config check agent.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := config.Load(config.Inputs{File: args[0]})
			if err == nil {
				err = l.Check()
			}
			if err != nil {
				return &exitError{code: 2, err: err}
			}
			warnings := l.Warnings()
			for _, text := range warnings {
				fmt.Fprintf(cmd.ErrOrStderr(), "weir: %s: %s\n", args[0], text)
			}
			if len(warnings) == 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "%s: the configuration is valid\n", args[0])
			}
			return nil
		},
	}
}
