package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/cluster/certs"
)

func newTLSCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tls ca|cert",
		Short: "Create a cluster's CA and certificates",
		Long: `TLS creates the certificates with which the agents, servers and users of a cluster authenticate
each other (mTLS). Create a CA once, and then one certificate for each host and each user. Each
certificate is valid for one role. Key files are readable only by their owner, and existing
files are never overwritten.

Anyone who has the CA's key can create a server certificate: do not store it on the cluster's hosts.`,
		Example: `  weir tls ca --dir pki
  weir tls cert --dir pki --role server --name host1 --host 10.0.0.1 --host host1.internal
  weir tls cert --dir pki --role client --name ada --ttl 90d`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	cmd.AddCommand(newTLSCACmd(), newTLSCertCmd())
	return cmd
}

func newTLSCACmd() *cobra.Command {
	var dir, name, ttl string
	cmd := &cobra.Command{
		Use: "ca", Short: "Create a CA: ca.pem and ca-key.pem", Args: atMost(0),
		Example: "  weir tls ca --dir pki --name prod --ttl 3650d",
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := parseDays(ttl)
			if err != nil {
				return err
			}
			if err := os.MkdirAll(dir, 0o700); err != nil {
				return err
			}
			_, pair, err := certs.NewAuthority(name, time.Now(), d)
			if err != nil {
				return err
			}
			cert, key := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "ca-key.pem")
			if err := pair.Write(cert, key); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "copy %s to every host and user; keep %s private\n", cert, key)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", ".", "`DIR` for the files")
	cmd.Flags().StringVar(&name, "name", "weir", "`NAME` of the CA")
	cmd.Flags().StringVar(&ttl, "ttl", "3650d", "validity period (`TIME`) of the certificate")
	return cmd
}

func newTLSCertCmd() *cobra.Command {
	var dir, name, role, ttl string
	var hosts []string
	cmd := &cobra.Command{
		Use: "cert", Short: "Create a certificate: NAME.pem and NAME-key.pem", Args: atMost(0),
		Long: `Cert creates a certificate signed by the CA in the directory. The role is one of

  server  an agent that takes part in Raft
  agent   an agent that is not a server
  broker  an agent that is not a server, and has listen.kafka; it can read and change all streams
  client  a user or program that calls the HTTP API; it also needs a token

Agents sign the certificates of the executors that they start; each is valid for one job.

Weir verifies roles, not host names. --host is for other clients of the HTTP API, such as
browsers.`,
		Example: `  weir tls cert --dir pki --role agent --name host4 --host 10.0.0.4
  weir tls cert --dir pki --role client --name ada --ttl 90d`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := parseDays(ttl)
			if err != nil {
				return err
			}
			r, err := certs.ParseRole(role)
			if err != nil {
				return misuse("--role: %w", err)
			}
			if r == certs.Executor {
				return misuse("--role executor is not allowed: agents issue the certificates of their executors")
			}
			if !contextForm.MatchString(name) || name == "ca" {
				return misuse("--name %q: the name is used for the files, so it must consist of letters, digits, dashes, dots and underscores, and must not be ca", name)
			}
			ca, err := certs.LoadAuthority(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "ca-key.pem"))
			if err != nil {
				return fmt.Errorf("%w (weir tls ca creates one)", err)
			}
			pair, err := ca.Issue(certs.Wanted{Role: r, Name: name, Hosts: hosts, TTL: d}, time.Now())
			if err != nil {
				return err
			}
			cert := filepath.Join(dir, name+".pem")
			key := filepath.Join(dir, name+"-key.pem")
			if err := pair.Write(cert, key); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s and %s, role %s\n", cert, key, r)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", ".", "`DIR` that contains the CA, and receives the new files")
	cmd.Flags().StringVar(&role, "role", "", "`ROLE` of the certificate: server, agent, broker or client")
	cmd.Flags().StringVar(&name, "name", "", "`NAME` of the host or user")
	cmd.Flags().StringArrayVar(&hosts, "host", nil, "`HOST` name or IP address; can be repeated")
	cmd.Flags().StringVar(&ttl, "ttl", "365d", "validity period (`TIME`) of the certificate")
	return cmd
}

// parseDays reads a time that may be in days.
func parseDays(s string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(s, "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n > 0 && n <= 100*365 {
			return time.Duration(n) * 24 * time.Hour, nil
		}
	} else if d, err := time.ParseDuration(s); err == nil && d > 0 {
		return d, nil
	}
	return 0, misuse("--ttl %q must be a positive duration with a unit, such as 12h or 365d", s)
}
