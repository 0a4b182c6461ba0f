package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/internal/engine/weirstore"
)

// useClusterStorage makes weir:// mean the storage of the cluster that a command's flags, the environment or the current
// context name.
func useClusterStorage(cmd *cobra.Command, _ []string) {
	if os.Getenv(weirstore.Env) != "" { // An agent has started this process.
		return
	}
	setting := func(flag, variable string) string {
		if f := cmd.Flags().Lookup(flag); f != nil {
			return f.Value.String()
		}
		return os.Getenv(variable)
	}
	weirstore.SetDefault(func() (weirstore.Handler, error) {
		at, err := (&cluster{context: setting("context", "WEIR_CONTEXT"), address: setting("address", "WEIR_ADDRESS")}).resolve()
		if err != nil {
			return nil, err
		}
		config, err := at.clientConfig()
		if err != nil {
			return nil, err
		}
		return weirstore.OverHTTP(config)
	})
}
