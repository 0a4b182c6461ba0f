package config

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/web"
)

// The values of streams.auth.
const (
	AuthSASL = "sasl"
	AuthMTLS = "mtls"
	AuthBoth = "both"
)

// MaxListeners bounds streams.listeners, whose addresses must fit into the metadata of gossip.
const MaxListeners = 4

// KafkaListener is a port for Kafka clients. That of listen.kafka has no name.
type KafkaListener struct{ Name, Address, Advertise, Auth string }

// KafkaListeners returns listen.kafka, followed by streams.listeners up to the first error.
func (c *Config) KafkaListeners() ([]KafkaListener, error) {
	all := []KafkaListener{{"", c.Listen.Kafka, c.Streams.Advertise, cmp.Or(c.Streams.Auth, AuthBoth)}}
	for _, text := range c.Streams.Listeners {
		name, rest, named := strings.Cut(text, "://")
		address, query, _ := strings.Cut(rest, "?")
		parameters, err := url.ParseQuery(query)
		l := KafkaListener{name, address, parameters.Get("advertise"), cmp.Or(parameters.Get("auth"), all[0].Auth)}
		parameters.Del("advertise")
		parameters.Del("auth")
		switch {
		case !named || !nameForm().MatchString(name) || err != nil || len(parameters) > 0:
			return all, fmt.Errorf("%q must be NAME://HOST:PORT, with the optional parameters advertise and auth", text)
		case slices.ContainsFunc(all, func(other KafkaListener) bool { return other.Name == name }):
			return all, fmt.Errorf("two listeners have the name %q", name)
		case len(all) > MaxListeners:
			return all, fmt.Errorf("there may be at most %d", MaxListeners)
		}
		all = append(all, l)
	}
	return all, nil
}

// ExternalTLS returns the files from outside the cluster that the ports of Kafka clients use.
func (s *Streams) ExternalTLS() certs.Files {
	return certs.Files{CA: s.TLSClientCA, Cert: s.TLSCert, Key: s.TLSKey}
}

func (c *Config) checkKafkaListeners(wrong func(key, format string, args ...any)) {
	s := &c.Streams
	if !slices.Contains([]string{"", "1.2", "1.3"}, s.TLSMinVersion) {
		wrong("streams.tls_min_version", "%q must be 1.2 or 1.3", s.TLSMinVersion)
	}
	if (s.TLSCert == "") != (s.TLSKey == "") {
		wrong("streams.tls_cert", "set it together with streams.tls_key")
	}
	if s.ExternalTLS().Given() && !c.TLS.Files().Given() {
		wrong("tls", "streams.tls_cert and streams.tls_client_ca add to the agent's own certificates: create those with weir tls")
	}
	all, err := c.KafkaListeners()
	if err != nil {
		wrong("streams.listeners", "%w", err)
	}
	c.checkKafkaListener(all[0], wrong)
	for _, l := range all[1:] {
		c.checkKafkaListener(l, func(_, format string, args ...any) { wrong("streams.listeners: "+l.Name, format, args...) })
	}
}

func (c *Config) checkKafkaListener(l KafkaListener, wrong func(key, format string, args ...any)) {
	listen := web.Listen{Address: l.Address, TLS: c.TLS.Files().Given(), Tokens: c.TokenFile != ""}
	if _, _, err := net.SplitHostPort(l.Address); err != nil {
		wrong("listen.kafka", "%q is not host:port", l.Address)
	} else if web.Exposure(listen) != nil {
		wrong("listen.kafka", "anyone who can reach %s could read and delete the streams: listen on 127.0.0.1, "+
			"or configure both tls (see weir tls) and token_file (see weir token)", l.Address)
	}
	if l.Advertise != "" {
		host, port, _ := net.SplitHostPort(l.Advertise)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			wrong("streams.advertise", "%q is not host:port", l.Advertise)
		}
	} else if AllAddresses(l.Address) && c.Advertise == "" {
		wrong("streams.advertise", "%s listens on all addresses: set the host:port at which Kafka clients can reach it", cmp.Or(l.Name, "listen.kafka"))
	}
	switch {
	case l.Auth == AuthBoth:
	case l.Auth != AuthSASL && l.Auth != AuthMTLS:
		wrong("streams.auth", "%q must be sasl, mtls or both", l.Auth)
	case !listen.Tokens:
		wrong("streams.auth", "%s requires token_file (see weir token)", l.Auth)
	case l.Auth == AuthMTLS && !listen.TLS:
		wrong("streams.auth", "mtls requires tls (see weir tls)")
	}
}
