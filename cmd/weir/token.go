package main

import (
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/internal/base/scram"
	"github.com/weirflow/weir/web/token"
)

func newTokenCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token create|list|revoke",
		Short: "Manage the access tokens of a cluster's HTTP API",
		Long: `Token edits the file that servers use to authenticate tokens (token_file). The file stores only
hashes; a token is printed once, when it is created. Servers reload the file when it
changes, and all servers need the same file.

Each role includes the permissions of the previous one: read views jobs and agents; data reads state and records; submit runs
programs; admin drains agents. Servers of a release without the data role reject a file that uses it.`,
		Example: `  weir token create ada --role submit --file tokens.json > ada.token
  weir token list --file tokens.json
  weir token revoke ada --file tokens.json`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	cmd.AddCommand(newTokenCreateCmd(), newTokenListCmd(), newTokenRevokeCmd())
	return cmd
}

func addTokenFile(cmd *cobra.Command) *string {
	return cmd.Flags().String("file", "tokens.json", "`FILE` of hashed tokens")
}

func newTokenCreateCmd() *cobra.Command {
	var role, ttl string
	var granted []string
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a token and print it once", Args: exactly(1, "the token's owner"),
		Example: `  weir token create ada --role submit --file tokens.json > ada.token
  weir token create build --role submit --ttl 90d > build.token
  weir token create billing --grant consume:orders --grant 'group:billing*' > billing.token`,
	}
	file := addTokenFile(cmd)
	cmd.Flags().StringVar(&role, "role", "read", "`ROLE` of the token: read, data, submit or admin")
	cmd.Flags().StringVar(&ttl, "ttl", "", "validity period (`TIME`), such as 90d (default: until revoked); all servers must run a release that supports expiry")
	cmd.Flags().StringArrayVar(&granted, "grant", nil, "permission for Kafka clients beyond the role, as `ACTION:NAME`: "+
		"consume, produce, create or manage with a stream, group with a consumer group, or transaction with a transactional id; "+
		"a name that ends with * is a prefix; repeatable")
	withSCRAM := cmd.Flags().Bool("scram", false, "let Kafka clients also use the token as a SCRAM password; all agents must run a release that supports SCRAM")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := token.ParseRole(role)
		if err != nil {
			return misuse("--role: %w", err)
		}
		grants := make([]token.Grant, len(granted))
		for i, text := range granted {
			if grants[i], err = token.ParseGrant(text); err != nil {
				return misuse("--grant: %w", err)
			}
		}
		var ends time.Time
		if ttl != "" {
			d, err := parseDays(ttl)
			if err != nil {
				return err
			}
			ends = time.Now().Add(d)
		}
		var derive func(string) ([]byte, error)
		if *withSCRAM {
			derive = scram.Derive
		}
		text, err := token.CreateWithSCRAM(*file, args[0], r, time.Now(), ends, grants, derive)
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), text)
		return nil
	}
	return cmd
}

func newTokenListCmd() *cobra.Command {
	c := &cluster{}
	cmd := &cobra.Command{Use: "list", Short: "List the tokens' names and roles", Args: atMost(0), Example: "  weir token list --file tokens.json -o json"}
	file := addTokenFile(cmd)
	c.formats(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := c.checkFormat(); err != nil {
			return err
		}
		all, err := token.List(*file)
		if err != nil {
			return err
		}
		type line struct {
			Name    string        `json:"name"`
			Role    token.Role    `json:"role"`
			Created time.Time     `json:"created"`
			Ends    time.Time     `json:"ends,omitzero"`
			Grants  []token.Grant `json:"grants,omitempty"`
		}
		lines := []line{}
		for _, e := range all {
			lines = append(lines, line{e.Name, e.Role, e.Created, e.Ends, e.Grants})
		}
		return c.show(cmd.OutOrStdout(), lines, func(t *tabwriter.Writer, _ bool) {
			fmt.Fprint(t, "NAME\tROLE\tCREATED\tENDS")
			hasGrants := slices.ContainsFunc(lines, func(l line) bool { return len(l.Grants) > 0 })
			if hasGrants {
				fmt.Fprint(t, "\tGRANTS")
			}
			fmt.Fprintln(t)
			for _, l := range lines {
				ends := "never"
				if !l.Ends.IsZero() {
					ends = l.Ends.Format(time.RFC3339)
				}
				fmt.Fprintf(t, "%s\t%s\t%s\t%s", l.Name, l.Role, l.Created.Format(time.RFC3339), ends)
				if hasGrants {
					fmt.Fprintf(t, "\t%q", l.Grants)
				}
				fmt.Fprintln(t)
			}
		})
	}
	return cmd
}

func newTokenRevokeCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke NAME", Short: "Revoke a token", Args: exactly(1, "the token to revoke"), Example: "  weir token revoke ada --file tokens.json"}
	file := addTokenFile(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error { return token.Revoke(*file, args[0]) }
	return cmd
}
