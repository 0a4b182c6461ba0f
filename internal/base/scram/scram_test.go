package scram

import (
	"crypto/pbkdf2"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
)

// The exchange is the example of RFC 7677.
func TestExchange(t *testing.T) {
	const (
		first = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO"
		nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
		final = "c=biws,r=" + nonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	)
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	salted, _ := pbkdf2.Key(SHA256.hash, "pencil", salt, 4096, 32)
	credential, err := SHA256.FromSalted(salted, salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	for message, want := range map[string]error{
		final:                                     nil,
		strings.Replace(final, "p=d", "p=e", 1):   ErrProof,
		strings.Replace(final, "$k0", "$k1", 1):   ErrMalformed,
		strings.Replace(final, "biws", "eSws", 1): ErrMalformed,
		"c=biws,r=" + nonce:                       ErrMalformed,
	} {
		e, err := SHA256.Begin(first)
		if err != nil {
			t.Fatal(err)
		}
		e.nonce = nonce
		e.Challenge(credential)
		if reply, err := e.Finish(message); !errors.Is(err, want) || err == nil && reply != "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
			t.Errorf("%s: got %q and %v, want %v", message, reply, err, want)
		}
	}
	for _, message := range []string{"", "n,,n=user", "n,,n=user,r=", "p=tls-unique,,n=user,r=x", "n,a=other,n=user,r=x", "n,,m=x,n=user,r=x"} {
		if _, err := SHA256.Begin(message); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: %v", message, err)
		}
	}
}
