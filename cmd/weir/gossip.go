package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/cluster/gossip"
)

func newGossipCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gossip keys",
		Short: "Rotate the gossip encryption key",
		Args:  cobra.ArbitraryArgs, RunE: unknownBelow,
		Example: `  weir gossip keys list
  weir gossip keys create > new.key`,
	}
	keys := &cobra.Command{
		Use:   "keys list|create|add|use|remove",
		Short: "Rotate the gossip encryption key",
		Long: `Keys rotates the key that encrypts gossip between the agents of a running cluster (gossip.key_file).
Rotation has three steps: add the new key, use it, and then remove the old key. Each step is applied to all
reachable agents, which also update their key files. An agent that is offline during a rotation needs the new
key file before it can rejoin.

A key is printed only once, when it is created; after that it is identified by a prefix of its hash.
These commands require a token with the admin role.`,
		Example: `  weir gossip keys create > new.key
  weir gossip keys add new.key
  weir gossip keys use 3f5c0e1d2b4a6978
  weir gossip keys remove 09c1f7aa53d2e846
  weir gossip keys list -o wide`,
		Args: cobra.ArbitraryArgs, RunE: unknownBelow,
	}
	keys.AddCommand(newKeysListCmd(), newKeysCreateCmd(), newKeysAddCmd(),
		newKeysActCmd("use", "Make all agents encrypt with a key that has been added to all of them", (*client.Client).UseGossipKey),
		newKeysActCmd("remove", "Remove a key that is no longer used from all agents", (*client.Client).RemoveGossipKey))
	cmd.AddCommand(keys)
	return cmd
}

func newKeysListCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the keys and the agents that have them", Args: atMost(0), Example: "  weir gossip keys list -o wide"}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		l, err := cl.GossipKeys(ctx)
		if err != nil {
			return err
		}
		return c.showKeys(cmd.OutOrStdout(), l)
	})
	return cmd
}

func newKeysCreateCmd() *cobra.Command {
	return &cobra.Command{
		Use: "create", Short: "Generate a key and print it", Args: atMost(0), Example: "  weir gossip keys create > new.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), base64.StdEncoding.EncodeToString(gossip.NewKey()))
			return err
		},
	}
}

func newKeysAddCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add FILE", Short: "Add a key to all agents", Args: exactly(1, "a file with the key, or - for the standard input"),
		Example: `  weir gossip keys add new.key`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		key, err := readKey(cmd.InOrStdin(), args[0])
		if err != nil {
			return err
		}
		l, err := cl.AddGossipKey(ctx, key)
		if err != nil {
			return err
		}
		return c.showKeys(cmd.OutOrStdout(), l)
	})
	return cmd
}

// readKey reads a file that holds one key. What is in it is in no error.
func readKey(in io.Reader, name string) ([]byte, error) {
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, fmt.Errorf("reading the key: %w", err)
		}
		defer f.Close()
		in = f
	}
	data, err := io.ReadAll(io.LimitReader(in, 4096))
	if err != nil {
		return nil, fmt.Errorf("reading the key: %w", err)
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(data)))
	if err != nil || len(key) != gossip.KeySize {
		return nil, fmt.Errorf("%s does not contain a base64 key of %d bytes (weir gossip keys create generates one)", name, gossip.KeySize)
	}
	return key, nil
}

func newKeysActCmd(use, text string, do func(*client.Client, context.Context, string) (api.GossipKeyList, error)) *cobra.Command {
	cmd := &cobra.Command{Use: use + " NAME", Short: text, Args: exactly(1, "a key, see weir gossip keys list"), Example: "  weir gossip keys " + use + " 3f5c0e1d2b4a6978"}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		l, err := do(cl, ctx, args[0])
		if err != nil {
			return err
		}
		return c.showKeys(cmd.OutOrStdout(), l)
	})
	return cmd
}

func (c *cluster) showKeys(w io.Writer, l api.GossipKeyList) error {
	err := c.show(w, l, func(t *tabwriter.Writer, wide bool) {
		fmt.Fprint(t, "KEY\tAGENTS\tIN USE BY")
		if wide {
			fmt.Fprint(t, "\tWHICH\tUSED BY")
		}
		fmt.Fprintln(t)
		for _, k := range l.Items {
			fmt.Fprintf(t, "%s\t%d\t%d", k.Name, len(k.Agents), len(k.Users))
			if wide {
				fmt.Fprintf(t, "\t%s\t%s", dash(strings.Join(k.Agents, ",")), dash(strings.Join(k.Users, ",")))
			}
			fmt.Fprintln(t)
		}
	})
	errs := []error{err}
	for _, p := range l.Problems {
		errs = append(errs, fmt.Errorf("agent %s: %s", p.Agent, p.Error))
	}
	return errors.Join(errs...)
}
