package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/connector/stream"
)

func newStreamCredentialsCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "credentials", Short: "Print a context's token and certificate as one secret for jobs", Args: atMost(0),
		Long: `A job reads and writes the streams of a secured cluster as a client does. Credentials prints the token, the
certificates and the private key of a context as one line, to be stored as a secret. Use a context whose token has only
the grants that the job needs.`,
		Example: "  (umask 077; weir stream credentials --context billing > /etc/weir/secrets/BILLING)",
	}
	c := addClusterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		connection, err := c.streamConnection()
		if err == nil && connection.Credentials == "" {
			return errors.New("the context has neither a token nor a certificate; see weir context set")
		}
		if err == nil {
			_, err = fmt.Fprintln(cmd.OutOrStdout(), connection.Credentials)
		}
		return err
	}
	return cmd
}

// streamConnection returns the addresses and credentials of the context.
func (c *cluster) streamConnection() (stream.Connection, error) {
	at, err := c.resolve()
	read := func(path string) string {
		var data []byte
		if path != "" && err == nil {
			data, err = os.ReadFile(path)
		}
		return string(data)
	}
	connection := stream.Connection{Address: strings.Join(at.Addresses, ",")}
	credentials := stream.Credentials{Token: strings.TrimSpace(read(at.TokenFile)), CA: read(at.CA), Cert: read(at.Cert), Key: read(at.Key)}
	if credentials != (stream.Credentials{}) {
		connection.Credentials = credentials.Encode()
	}
	return connection, err
}
