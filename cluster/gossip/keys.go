package gossip

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/hashicorp/memberlist"
)

// KeySize is the size of a key in bytes: AES-256.
const KeySize = 32

// NewKey makes a key.
func NewKey() []byte {
	key := make([]byte, KeySize)
	_, _ = rand.Read(key) // it never fails
	return key
}

// Keys is the keyring, of at most two keys. The primary key encrypts, and any key decrypts. To rotate the key of a
// running cluster, Add the new key on all agents, then Use it on all, then Remove the old key from all.
type Keys struct{ ring *memberlist.Keyring }

// maxKeys is two because the library removes a key from the middle of its list in place, which races with readers.
const maxKeys = 2

func newKeys(keys [][]byte) (*Keys, error) {
	if len(keys) > maxKeys {
		return nil, fmt.Errorf("gossip: %d keys: the limit is %d, the one in use and one that is being added or removed", len(keys), maxKeys)
	}
	for i, key := range keys {
		if err := checkKey(key); err != nil {
			return nil, fmt.Errorf("gossip: key %d: %w", i+1, err)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	ring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, fmt.Errorf("gossip: keys: %w", err)
	}
	return &Keys{ring}, nil
}

func checkKey(key []byte) error {
	if len(key) != KeySize {
		return fmt.Errorf("it has %d bytes instead of %d", len(key), KeySize)
	}
	return nil
}

var errNoKeys = errors.New("gossip: this agent was started without a key: configure one and restart it")

// List returns the names of the keys, the primary key first. See KeyName.
func (k *Keys) List() (names []string) {
	for _, key := range k.All() {
		names = append(names, KeyName(key))
	}
	return names
}

// All returns the keys, the primary key first.
func (k *Keys) All() [][]byte {
	if k == nil {
		return nil
	}
	return k.ring.GetKeys()
}

// Find looks for a key by its name.
func (k *Keys) Find(name string) (key []byte, ok bool) {
	for _, key := range k.All() {
		if KeyName(key) == name {
			return key, true
		}
	}
	return nil, false
}

// KeyName returns a key's public fingerprint: the first 8 bytes of its SHA-256.
func KeyName(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8])
}

// Add installs a key for decryption.
func (k *Keys) Add(key []byte) error {
	if k == nil {
		return errNoKeys
	}
	if err := checkKey(key); err != nil {
		return fmt.Errorf("gossip: add a key: %w", err)
	}
	for _, known := range k.ring.GetKeys() {
		if KeyName(known) == KeyName(key) {
			return nil
		}
	}
	if len(k.ring.GetKeys()) >= maxKeys {
		return fmt.Errorf("gossip: there are %d keys: remove the one that is not in use first", maxKeys)
	}
	if err := k.ring.AddKey(key); err != nil {
		return fmt.Errorf("gossip: add key %s: %w", KeyName(key), err)
	}
	return nil
}

// Use makes an installed key the primary key.
func (k *Keys) Use(key []byte) error {
	if k == nil {
		return errNoKeys
	}
	if err := k.ring.UseKey(key); err != nil {
		return fmt.Errorf("gossip: use key %s: %w", KeyName(key), err)
	}
	return nil
}

// Remove removes a key other than the primary key.
func (k *Keys) Remove(key []byte) error {
	if k == nil {
		return errNoKeys
	}
	if err := k.ring.RemoveKey(key); err != nil {
		return fmt.Errorf("gossip: remove key %s: %w", KeyName(key), err)
	}
	return nil
}
