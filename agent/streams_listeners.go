package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/streamlog/kafka"
)

// kafkaBroker is a [kafka.Router] or, with local storage, a [kafka.Server].
type kafkaBroker interface {
	Serve(context.Context, net.Listener) error
	ServeListener(context.Context, string, net.Listener) error
}

// openKafkaPorts opens listen.kafka and streams.listeners, and adds them to the broker's options and to gossip.
func (s *streams) openKafkaPorts() error {
	a := s.agent
	configured, err := a.o.Config.KafkaListeners()
	if err != nil {
		return fmt.Errorf("streams.listeners: %w", err)
	}
	external, err := certs.LoadExternal(s.config.ExternalTLS(), certs.Options{Reloaded: a.onCertsReloaded()})
	if err != nil {
		return fmt.Errorf("streams.tls_cert, streams.tls_key or streams.tls_client_ca: %w", err)
	}
	s.kafkaPorts = map[string]net.Listener{}
	s.kafka.Listeners = map[string]kafka.Listener{}
	s.logins = map[string]string{}
	advertised := url.Values{}
	for _, c := range configured {
		port, err := a.o.Host.At(c.Address)
		if err != nil && c.Name == "" {
			return fmt.Errorf("listen.kafka: %w", err)
		} else if err != nil {
			return fmt.Errorf("streams.listeners: %s: %w", c.Name, err)
		}
		a.closeListener(port)
		s.kafkaPorts[c.Name] = port
		s.logins[c.Name] = s.loginAt(c)
		l := kafka.Listener{
			Advertise: cmp.Or(c.Advertise, s.directAddress(c)), TLS: s.kafkaTLS(c, external), Peers: func() map[int32]string { return a.brokers(c.Name) },
		}
		if c.Auth == config.AuthMTLS {
			l.CertificateUser = certs.ClientName
		}
		if c.Name != "" {
			s.kafka.Listeners[c.Name] = l
			advertised.Set(c.Name, l.Advertise)
			continue
		}
		s.kafka.Advertise = l.Advertise
		s.kafka.Peers = l.Peers
		s.kafka.TLS = l.TLS
		s.kafka.CertificateUser = l.CertificateUser
	}
	if s.config.Storage != config.StorageLocal {
		s.meta.Kafka = s.directAddress(configured[0])
		s.meta.Advertise = s.config.Advertise
		s.meta.Listeners = advertised.Encode()
	}
	return nil
}

// loginAt describes the setting that decides how clients log in at a listener.
func (s *streams) loginAt(c config.KafkaListener) string {
	switch {
	case s.agent.tokens == nil:
		return "no token_file"
	case s.agent.id == nil:
		return "a token_file"
	}
	return "auth=" + c.Auth
}

// loginMismatch says why clients of the leader could not use another broker, or is "".
func loginMismatch(leader, other map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(leader)) {
		switch login, ok := other[name]; {
		case !ok:
			return fmt.Sprintf("its streams.listeners lacks %s, so the clients of that listener cannot reach it", name)
		case login != leader[name]:
			return fmt.Sprintf("clients of %s cannot log in, because it has %s and the leader has %s", cmp.Or(name, "listen.kafka"), login, leader[name])
		}
	}
	return ""
}

// directAddress returns the address of an open port that does not depend on forwarding, if there is one.
func (s *streams) directAddress(c config.KafkaListener) string {
	port := s.kafkaPorts[c.Name]
	for _, address := range []string{port.Addr().String(), s.agent.advertised(port)} {
		if !config.AllAddresses(address) {
			return address
		}
	}
	return c.Advertise
}

// kafkaTLS returns nil if the agent has no TLS. On the main port, a broker that relays a client gets the rules and the
// certificate of the cluster, whatever those for clients are.
func (s *streams) kafkaTLS(c config.KafkaListener, external *certs.External) *tls.Config {
	security := s.agent.serverTLS(certs.Client, certs.Server, certs.Agent)
	if security == nil {
		return nil
	}
	external.Extend(security)
	if s.config.TLSMinVersion == "1.2" {
		security.MinVersion = tls.VersionTLS12
	}
	if c.Auth == config.AuthSASL {
		security.ClientAuth = tls.NoClientCert
		security.VerifyConnection = nil
	}
	relay := forRelay(s.agent.serverTLS(certs.Server, certs.Broker))
	security.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if c.Name == "" && slices.Contains(hello.SupportedProtos, kafka.RelayProtocol) {
			return relay, nil
		}
		return nil, nil
	}
	return security
}

// forRelay makes a configuration, which may be nil, negotiate the protocol between brokers.
func forRelay(security *tls.Config) *tls.Config {
	if security != nil {
		security.NextProtos = []string{kafka.RelayProtocol}
	}
	return security
}
