package iceberg

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/lake"
)

// part is one of the values that a record's partition has.
type part struct {
	lake.RowField
	typ  string // of the column
	by   transform
	name string
}

const (
	// noValue is the folder of rows without a value, as Hive names it.
	noValue = "__HIVE_DEFAULT_PARTITION__"
	// longest is how much of a value is in a folder's name.
	longest = 40
	// mostNames is how many names of folders are remembered.
	mostNames = 4096
)

// namer gives a record the folder of its partition: day=2026-05-06/city=Oslo. Readers do not read these names: what counts is that two
// partitions never have the same one.
type namer struct {
	parts      []part
	generation *int // nil where epochs have one
	known      map[string]string
	key        []byte
}

func folderOf[T any](parts []part, generation *int) func(T) string {
	n := &namer{parts: parts, generation: generation, known: map[string]string{}}
	return func(v T) string { return n.name(unsafe.Pointer(&v)) }
}

func (n *namer) name(row unsafe.Pointer) string {
	key := n.key[:0]
	if n.generation != nil {
		key = strconv.AppendInt(key, int64(*n.generation), 10)
	}
	for i := range n.parts {
		part := &n.parts[i]
		at := len(key)
		var some bool
		if key, some = part.AppendTo(append(key, 0, 0, 0, 0, 0), row); some {
			key = part.shorten(key, at+5)
			key[at] = 1
		}
		binary.LittleEndian.PutUint32(key[at+1:], uint32(len(key)-at-5))
	}
	n.key = key
	if name, ok := n.known[string(key)]; ok {
		return name
	}
	if len(n.known) >= mostNames {
		clear(n.known)
	}
	name := n.made(key)
	n.known[string(key)] = name
	return name
}

// shorten puts the partition in the place of the value that key has from at on.
func (p *part) shorten(key []byte, at int) []byte {
	if p.by == identity {
		return key
	}
	v, err := p.by.of(p.typ, unsafe.String(unsafe.SliceData(key[at:]), len(key)-at))
	if err != nil {
		return key // checkSchema rejects such a transform.
	}
	return append(key[:at], v...)
}

// made makes a folder's name of its key.
func (n *namer) made(key []byte) string {
	var folders []string
	if n.generation != nil {
		folders = append(folders, lake.GenerationFolder(*n.generation))
		key = key[len(strconv.Itoa(*n.generation)):]
	}
	for i := range n.parts {
		size := binary.LittleEndian.Uint32(key[1:])
		value := noValue
		if key[0] == 1 {
			value = n.parts[i].text(string(key[5 : 5+size]))
		}
		key = key[5+size:]
		name := readable(n.parts[i].name)
		folders = append(folders, name[:min(len(name), longest)]+"="+value)
	}
	if name := strings.Join(folders, "/"); len(name) <= 190 {
		return name
	}
	sum := xxh3.HashString128(strings.Join(folders, "/")).Bytes()
	short := "partition=" + hex.EncodeToString(sum[:])
	if n.generation != nil {
		short = folders[0] + "/" + short
	}
	return short
}

// text is a partition for people, no longer than a folder's name may be. Two that are different have different ones.
func (p *part) text(v string) string {
	n, _ := whole(v)
	switch kind, _ := p.by.split(); kind {
	case "year":
		return strconv.FormatInt(1970+n, 10)
	case "month":
		return fmt.Sprintf("%d-%02d", 1970+floor(n, 12), n-12*floor(n, 12)+1)
	case "day":
		return textOf("date", v)
	case "hour":
		return textOf("date", littleInt(int32(floor(n, 24)))) + fmt.Sprintf("-%02d", n-24*floor(n, 24))
	case "bucket":
		return strconv.FormatInt(n, 10)
	}
	text := textOf(p.typ, v)
	if p.typ == "binary" || p.typ == "uuid" {
		text = hex.EncodeToString([]byte(v))
	}
	short := readable(text)
	if short == text && len(text) <= longest && text != noValue {
		return text
	}
	sum := xxh3.HashString128(text).Bytes()
	return short[:min(len(short), longest)] + "~" + hex.EncodeToString(sum[:])
}

// readable has an underscore in the place of what is not in ASCII or has a meaning in paths: some readers of tables can't cope with it.
func readable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' || strings.ContainsRune("%/\\:*?\"<>|+~#", r) {
			return '_'
		}
		return r
	}, text)
}
