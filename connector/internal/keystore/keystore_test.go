package keystore

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestMutualTLS connects with each kind of store to a server that requires a client certificate.
func TestMutualTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	const password = "changeit"
	leaf, key := server.Certificate(), server.TLS.Certificates[0].PrivateKey
	der, certificate := must(x509.MarshalPKCS8PrivateKey(key)), jks.Certificate{Type: "X509", Content: leaf.Raw}
	trusted, own := jks.New(), jks.New()
	var java [2]bytes.Buffer
	must(0, errors.Join(trusted.SetTrustedCertificateEntry("ca", jks.TrustedCertificateEntry{Certificate: certificate}),
		own.SetPrivateKeyEntry("client", jks.PrivateKeyEntry{PrivateKey: der, CertificateChain: []jks.Certificate{certificate}}, []byte(password)),
		trusted.Store(&java[0], []byte(password)), own.Store(&java[1], []byte(password))))
	for kind, stores := range map[string][2][]byte{
		"PEM":    {block("CERTIFICATE", leaf.Raw), append(block("PRIVATE KEY", der), block("CERTIFICATE", leaf.Raw)...)},
		"PKCS12": {must(pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{leaf}, password)), must(pkcs12.Modern.Encode(key, leaf, nil, password))},
		"JKS":    {java[0].Bytes(), java[1].Bytes()},
	} {
		options := map[string]string{}
		for i, prefix := range []string{"ssl.truststore.", "ssl.keystore."} {
			options[prefix+"location"], options[prefix+"password"] = filepath.Join(t.TempDir(), "store"), password
			must(0, os.WriteFile(options[prefix+"location"], stores[i], 0o600))
		}
		lookup := func(option string) (string, string) { return option, options[option] }
		client := http.Client{Transport: &http.Transport{TLSClientConfig: must(Config(lookup)), DisableKeepAlives: true}}
		response, err := client.Get(server.URL)
		if err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		must(0, response.Body.Close())
		options["ssl.keystore.password"] = "another"
		if _, err := Config(lookup); kind != "PEM" && !strings.Contains(fmt.Sprint(err), "'ssl.keystore.location'") {
			t.Errorf("%s with a wrong password: %v", kind, err)
		}
	}
}
