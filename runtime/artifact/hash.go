package artifact

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// Hash names a program by its content.
type Hash [sha256.Size]byte

const prefix = "sha256:"

// ParseHash parses "sha256:" and 64 lower-case hex digits. It accepts no other form, so each program has one name.
func ParseHash(s string) (Hash, error) {
	digits, ok := strings.CutPrefix(s, prefix)
	if !ok {
		return Hash{}, fmt.Errorf("artifact: %.80q is not a program hash: it does not begin with %q", s, prefix)
	}
	h, err := parseName(digits)
	if err != nil {
		return Hash{}, fmt.Errorf("artifact: %.80q is not a program hash: expected %q and 64 digits 0-9a-f", s, prefix)
	}
	return h, nil
}

// String formats the hash for ParseHash.
func (h Hash) String() string { return prefix + h.name() }

// name returns the program's file name.
func (h Hash) name() string { return hex.EncodeToString(h[:]) }

func parseName(digits string) (h Hash, err error) {
	if len(digits) != 2*len(h) || strings.ToLower(digits) != digits {
		return h, hex.ErrLength
	}
	_, err = hex.Decode(h[:], []byte(digits))
	return h, err
}
