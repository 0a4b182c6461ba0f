package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/internal/base/properties"
	"github.com/weirflow/weir/obs/display"
	"github.com/weirflow/weir/streamlog/mirror"
)

// registryLoginEnv keeps the password of a schema registry out of the list of processes.
const registryLoginEnv = "WEIR_SOURCE_REGISTRY_LOGIN"

func newStreamMirrorCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "mirror PATTERN", Short: "Copy topics from a Kafka cluster, with their offsets, groups and schemas",
		Long: `Mirror copies the topics whose whole name matches a regular expression to streams with the same names. Records keep their
offsets and timestamps, consumer groups their offsets, and schemas their ids. The command continues where it has last stopped.

The streams are read-only until --promote. Stop the producers before that, and then give all clients the address of Weir.`,
		Example: `  weir stream mirror 'orders|payments' --brokers kafka:9092 --schema-registry http://registry:8081 --follow
  weir stream mirror 'orders|payments' --brokers kafka:9092 --schema-registry http://registry:8081 --promote`,
		Args: exactly(1, "a pattern of topics")}
	o := mirror.Options{Refresh: 10 * time.Second}
	f := cmd.Flags()
	brokers := f.StringSlice("brokers", nil, "`ADDRESSES` of Kafka brokers, separated by commas; required")
	propertiesFile := f.String("properties", "", "`FILE` with the security properties of a Java client, such as security.protocol")
	registry := f.String("schema-registry", "", "`URL` of the cluster's schema registry; "+registryLoginEnv+" may have USER:PASSWORD")
	f.BoolVarP(&o.Follow, "follow", "f", false, "keep copying until interrupted")
	f.BoolVar(&o.Promote, "promote", false, "copy the rest, and make the streams writable")
	cmd.RunE = addClusterFlags(cmd).with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) (err error) {
		if _, err := regexp.Compile(args[0]); err != nil {
			return misuse("the pattern is not a regular expression, such as 'orders.*': %w", err)
		} else if len(*brokers) == 0 {
			return misuse("name the Kafka cluster with --brokers")
		} else if o.Follow && o.Promote {
			return misuse("--follow and --promote are mutually exclusive")
		}
		o.Weir = cl
		o.Say = func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), display.Line(text)) }
		if o.Topics, err = regexp.Compile("^(?:" + args[0] + ")$"); err != nil {
			return misuse("the pattern cannot be used: %w", err)
		}
		if o.Registry, err = sourceRegistry(*registry); err != nil {
			return err
		}
		given, err := readProperties(*propertiesFile)
		if err != nil {
			return err
		}
		connection, unused, err := kafka.NewClient(*brokers, given)
		if err != nil {
			return fmt.Errorf("--properties: %w", err)
		}
		defer connection.Close()
		for _, name := range unused {
			o.Say(fmt.Sprintf("the property %s has no effect", name))
		}
		o.Kafka = connection
		return mirror.Run(ctx, o)
	})
	return cmd
}

func sourceRegistry(address string) (registry *sr.Client, _ error) {
	if address == "" {
		return registry, nil
	}
	if u, err := url.Parse(address); err != nil || u.Host == "" || u.User != nil {
		return nil, misuse("--schema-registry must be a URL such as http://registry:8081; a user and password belong in %s", registryLoginEnv)
	}
	options := []sr.ClientOpt{sr.URLs(address), sr.HTTPClient(mirror.RegistryClient(http.DefaultTransport))}
	if user, password, ok := strings.Cut(os.Getenv(registryLoginEnv), ":"); ok {
		options = append(options, sr.BasicAuth(user, password))
	}
	return sr.NewClient(options...)
}

// readProperties reads a Java properties file. An empty path has no properties.
func readProperties(path string) (map[string]string, error) {
	if path == "" {
		return map[string]string{}, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--properties: %w", err)
	}
	all, err := properties.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("--properties: %s %w", path, err)
	}
	return all, nil
}
