// Package keystore builds a TLS configuration from the ssl.* options of Kafka's Java clients. A store may be in PEM,
// PKCS #12 or JKS format, which is recognised by its contents.
package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
)

// Lookup returns the full name and the value of an option such as "ssl.truststore.location".
type Lookup func(option string) (name, value string)

func (l Lookup) value(option string) string {
	_, value := l(option)
	return value
}

func (l Lookup) invalid(option string, err error) error {
	name, _ := l(option)
	return &connector.OptionError{Option: name, Reason: "cannot be used: " + err.Error()}
}

// Config returns the configuration for the given trust store and key store, or nil if there is neither.
func Config(l Lookup) (*tls.Config, error) {
	roots, rootsErr := l.store("ssl.truststore.", "certificates")
	own, ownErr := l.store("ssl.keystore.", "certificate.chain", "key")
	if err := cmp.Or(rootsErr, ownErr); err != nil || roots == nil && own == nil {
		return nil, err
	}
	config := &tls.Config{}
	if roots != nil {
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(roots) {
			return nil, l.invalid("ssl.truststore.location", errors.New("the store has no certificate"))
		}
	}
	if own != nil {
		pair, err := tls.X509KeyPair(own, own)
		config.Certificates = []tls.Certificate{pair}
		if err != nil {
			return nil, l.invalid("ssl.keystore.location", fmt.Errorf("it needs a certificate and its key, which in PEM must not be encrypted: %w", err))
		}
	}
	return config, nil
}

// store returns the contents of a store in PEM, or nil. inline are the options that contain PEM.
func (l Lookup) store(prefix string, inline ...string) (all []byte, _ error) {
	if !slices.Contains([]string{"", "PEM", "PKCS12", "JKS"}, strings.ToUpper(l.value(prefix+"type"))) {
		return nil, l.invalid(prefix+"type", errors.New("it must be PEM, PKCS12 or JKS"))
	}
	for _, option := range inline {
		if text := l.value(prefix + option); text != "" {
			all = append(all, text+"\n"...)
		}
	}
	path := l.value(prefix + "location")
	password := l.value(prefix + "password")
	keyPassword := l.value("ssl.key.password")
	if path == "" {
		return all, nil
	}
	data, err := confine.ReadFile(path)
	switch {
	case err != nil, bytes.Contains(data, []byte("-----BEGIN")):
	case bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}):
		data, err = fromJKS(data, password, cmp.Or(keyPassword, password))
	default:
		data, err = fromPKCS12(data, password)
	}
	if err != nil {
		return nil, l.invalid(prefix+"location", fmt.Errorf("%w; check the path and the store's password", err))
	}
	return append(append(all, '\n'), data...), nil
}

func block(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func fromJKS(data []byte, password, keyPassword string) ([]byte, error) {
	store := jks.New(jks.WithOrderedAliases())
	if err := store.Load(bytes.NewReader(data), []byte(password)); err != nil {
		return nil, err
	}
	var own, trusted []byte
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			trusted = append(trusted, block("CERTIFICATE", entry.Certificate.Content)...)
			continue
		}
		entry, err := store.GetPrivateKeyEntry(alias, []byte(keyPassword))
		if err != nil {
			return nil, err
		}
		own = append(own, block("PRIVATE KEY", entry.PrivateKey)...)
		for _, c := range entry.CertificateChain {
			own = append(own, block("CERTIFICATE", c.Content)...)
		}
	}
	return append(own, trusted...), nil
}

func fromPKCS12(data []byte, password string) (all []byte, _ error) {
	certificates, err := pkcs12.DecodeTrustStore(data, password)
	if err != nil {
		key, leaf, chain, err := pkcs12.DecodeChain(data, password)
		if err != nil {
			return nil, err
		}
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, err
		}
		all = block("PRIVATE KEY", der)
		certificates = slices.Insert(chain, 0, leaf)
	}
	for _, c := range certificates {
		all = append(all, block("CERTIFICATE", c.Raw)...)
	}
	return all, nil
}
