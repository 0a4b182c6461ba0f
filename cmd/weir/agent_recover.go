package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/agent"
	"github.com/weirflow/weir/agent/config"
)

func newAgentRecoverCmd() *cobra.Command {
	var file, dir string
	var dry bool
	cmd := &cobra.Command{
		Use: "recover", Short: "Restore a cluster from this server after quorum is permanently lost", Args: atMost(0),
		Long: `Recover restores a cluster that has permanently lost quorum: when more than half of the servers are gone, the
remaining ones cannot commit any change. It turns the data of one server into a single-server cluster
with the same jobs, which resume from their checkpoints.

  1. Stop the agents of all servers. Use --dry-run to find the server with the most log entries.
  2. Run weir agent recover on that server, with its configuration file, and start its agent.
  3. Remove the data directories of all other servers before you start them, including lost servers
     that return. They join as new servers. With replicated streams, remove only the directory raft
     from each data directory, because the rest holds and identifies the replicas.

Changes that only the lost servers had stored are lost. Servers that keep their old Raft logs could form
a second cluster (split brain).`,
		Example: `  weir agent recover --config agent.yaml --dry-run
  weir agent recover --config agent.yaml`,
	}
	cmd.Flags().StringVar(&file, "config", "", "the agent's configuration `FILE`")
	cmd.Flags().StringVar(&dir, "data-dir", "", "the agent's data `DIR`; overrides the configuration file (WEIR_AGENT_DATA_DIR)")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "report what would happen without changing anything")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := config.Load(config.Inputs{File: file, Environ: os.Environ(), Flags: cmd.Flags()})
		if err != nil {
			return &exitError{code: 2, err: err}
		}
		r, err := agent.Recover(l.DataDir, dry)
		if err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		would := map[bool]string{true: "would be ", false: "is "}[dry]
		fmt.Fprintf(out, "%s %sa single-server cluster with %d log entries\n", l.DataDir, would, r.Entries-r.Lost)
		if r.Lost > 0 {
			fmt.Fprintf(out, "the remainder of the log (%d entries) %sdiscarded: %s\n", r.Lost, would, r.Why)
		}
		remedy := "remove its data directory before you restart it"
		if agent.HasReplicas(l.DataDir) {
			remedy = "before you restart it, remove the directory raft from its data directory, and keep the rest for its stream replicas"
		}
		for _, s := range r.Others {
			fmt.Fprintf(out, "%s at %s %sno longer a member: %s\n", s.ID, s.Addr, would, remedy)
		}
		return nil
	}
	return cmd
}
