package base

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/sql/rowenc"
)

var hashString = func() func(string) flow.Hash {
	h, err := keyhash.For[string]()
	if err != nil {
		panic("exec: strings have no hash function: " + err.Error())
	}
	return h
}()

// HashKey returns the hash by which an encoded key is assigned to its key group.
func HashKey(key string) flow.Hash { return hashString(key) }

// HashRecords appends the hashes of the records' keys to dst. It is the [operator.HashFunc] of all hash exchanges.
func HashRecords(records []rowenc.Encoded, dst []flow.Hash) []flow.Hash {
	for i := range records {
		dst = append(dst, hashString(records[i].Key))
	}
	return dst
}
