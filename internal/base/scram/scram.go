// Package scram is the server's side of SCRAM (RFC 5802) as Kafka uses it: without channel binding, and without
// normalisation of passwords.
//
// The existing libraries require the final nonce to be exact. librdkafka before 2.6.1 repeats its own part of that nonce,
// which Kafka accepts.
//
// The package has no goroutines and no I/O.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"strings"
)

// Mechanism is the name of a SASL mechanism. Its methods require that it is one of [Mechanisms].
type Mechanism string

// The mechanisms.
const (
	SHA256 Mechanism = "SCRAM-SHA-256"
	SHA512 Mechanism = "SCRAM-SHA-512"
)

// Mechanisms lists them in the order of Kafka's numbers, which begin at 1.
var Mechanisms = []Mechanism{SHA256, SHA512}

// The limits on iterations are those of Kafka.
const (
	minIterations = 4096
	maxIterations = 16384
	maxSalt       = 256
)

// The errors of an exchange.
var (
	ErrMalformed = errors.New("the SCRAM message is malformed, or asks for an unsupported extension")
	ErrProof     = errors.New("the SCRAM proof is wrong")
)

// Credential verifies a password, and does not suffice to log in.
type Credential struct {
	Salt       []byte `json:"salt"`
	Iterations int    `json:"iterations"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`
}

func (m Mechanism) hash() hash.Hash {
	if m == SHA512 {
		return sha512.New()
	}
	return sha256.New()
}

func (m Mechanism) digest(data []byte) []byte {
	h := m.hash()
	h.Write(data)
	return h.Sum(nil)
}

func (m Mechanism) sign(key []byte, text string) []byte {
	h := hmac.New(m.hash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// Derive returns a JSON object with a new credential of a password for each mechanism.
func Derive(password string) ([]byte, error) {
	all := map[Mechanism]Credential{}
	for _, m := range Mechanisms {
		salt := []byte(rand.Text())
		salted, err := pbkdf2.Key(m.hash, password, salt, minIterations, m.hash().Size())
		if err == nil {
			all[m], err = m.FromSalted(salted, salt, minIterations)
		}
		if err != nil {
			return nil, fmt.Errorf("deriving a SCRAM key: %w", err)
		}
	}
	return json.Marshal(all)
}

// Find returns the mechanism's credential in a result of [Derive], which may be empty.
func (m Mechanism) Find(derived []byte) (Credential, bool) {
	var all map[Mechanism]Credential
	err := json.Unmarshal(derived, &all)
	c, ok := all[m]
	return c, ok && err == nil
}

// FromSalted returns the credential of a password that has been salted already.
func (m Mechanism) FromSalted(salted, salt []byte, iterations int) (Credential, error) {
	if iterations < minIterations || iterations > maxIterations || len(salt) == 0 || len(salt) > maxSalt || len(salted) != m.hash().Size() {
		return Credential{}, fmt.Errorf("%s needs %d to %d iterations, a salt of 1 to %d bytes, and a salted password of %d bytes",
			m, minIterations, maxIterations, maxSalt, m.hash().Size())
	}
	return Credential{salt, iterations, m.digest(m.sign(salted, "Client Key")), m.sign(salted, "Server Key")}, nil
}

// Exchange is one attempt to log in.
type Exchange struct {
	// User is the name that the client claims, without unescaping.
	User string

	mechanism  Mechanism
	credential Credential
	// transcript has the messages that both sides sign.
	header, nonce, transcript string
}

// Begin reads the client's first message.
func (m Mechanism) Begin(first string) (*Exchange, error) {
	parts := strings.SplitN(first, ",", 5)
	if len(parts) < 4 || parts[0] != "n" && parts[0] != "y" {
		return nil, ErrMalformed
	}
	user, hasUser := strings.CutPrefix(parts[2], "n=")
	nonce, hasNonce := strings.CutPrefix(parts[3], "r=")
	if !hasUser || !hasNonce || nonce == "" || parts[1] != "" && parts[1] != "a="+user {
		return nil, ErrMalformed
	}
	header := parts[0] + "," + parts[1] + ","
	return &Exchange{User: user, mechanism: m, header: header, nonce: nonce + rand.Text(), transcript: first[len(header):]}, nil
}

// Challenge takes the user's credential, and returns the server's first message.
func (e *Exchange) Challenge(c Credential) string {
	message := fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, base64.StdEncoding.EncodeToString(c.Salt), c.Iterations)
	e.credential = c
	e.transcript += "," + message
	return message
}

// Finish verifies the client's final message, and returns that of the server.
func (e *Exchange) Finish(final string) (string, error) {
	m := e.mechanism
	signed, encoded, _ := strings.Cut(final, ",p=")
	rest, bound := strings.CutPrefix(signed, "c="+base64.StdEncoding.EncodeToString([]byte(e.header))+",r=")
	nonce, _, _ := strings.Cut(rest, ",")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || !bound || !strings.HasSuffix(nonce, e.nonce) || len(proof) != m.hash().Size() {
		return "", ErrMalformed
	}
	transcript := e.transcript + "," + signed
	clientKey := m.sign(e.credential.StoredKey, transcript)
	subtle.XORBytes(clientKey, clientKey, proof)
	if !hmac.Equal(m.digest(clientKey), e.credential.StoredKey) {
		return "", ErrProof
	}
	return "v=" + base64.StdEncoding.EncodeToString(m.sign(e.credential.ServerKey, transcript)), nil
}
