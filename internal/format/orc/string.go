package orc

import (
	"strings"
	"unsafe"
)

func (n *node) readStrings(dst []string) error {
	if !n.hasDictionary {
		return n.readDirect(dst, &n.data, n.r.charge)
	}
	if n.dictionary == nil {
		if err := n.readDictionary(); err != nil {
			return err
		}
	}
	if err := n.readNumbers(&n.ints, len(dst)); err != nil {
		return err
	}
	dictionary := n.dictionary
	for i, at := range n.numbers {
		if uint64(at) >= uint64(len(dictionary)) {
			return corrupt("a value refers to entry %d of a dictionary of %d", at, len(dictionary))
		}
		dst[i] = dictionary[at]
	}
	return nil
}

// readDirect reads strings into one allocation, after account has accepted its size.
func (n *node) readDirect(dst []string, from *stream, account func(int64) error) error {
	size, err := n.readLengths(len(dst))
	if err == nil {
		err = account(size)
	}
	if err != nil {
		return err
	}
	b := make([]byte, size)
	if err := from.read(b); err != nil {
		return err
	}
	all := unsafe.String(unsafe.SliceData(b), len(b))
	for i, length := range n.numbers {
		dst[i], all = all[:length], all[length:]
	}
	if n.kind == charKind { // The padding is not significant, and the Java library removes it too.
		for i, s := range dst {
			dst[i] = strings.TrimRight(s, " ")
		}
	}
	return nil
}

// readDictionary grows the dictionary step by step, so that a corrupt size fails before it is allocated.
func (n *node) readDictionary() error {
	const step, stringHeader = 4096, 16
	at := &n.r.locations[n.id]
	n.r.metadata.open(n.r, at.streams[dictionaryStream])
	dictionary := []string{}
	for left := at.dictionarySize; left > 0; left -= step {
		done, count := len(dictionary), min(left, step)
		if err := n.hold(stringHeader * count); err != nil {
			return err
		}
		dictionary = append(dictionary, make([]string, count)...)
		if err := n.readDirect(dictionary[done:], &n.r.metadata, n.hold); err != nil {
			return err
		}
	}
	n.dictionary = dictionary
	return nil
}
