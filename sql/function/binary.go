package function

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/table"
)

var binaryFunctions = []Function{
	{Name: "md5", Signatures: "text → text", Kernel: text(func(a []*table.Vector, i int) string {
		sum := md5.Sum([]byte(a[0].Texts[i]))
		return hex.EncodeToString(sum[:])
	})},
	{Name: "sha256", Signatures: "bytea → bytea", Kernel: text(func(a []*table.Vector, i int) string {
		sum := sha256.Sum256([]byte(a[0].Texts[i]))
		return string(sum[:])
	})},
	{Name: "crc32", Signatures: "bytea → bigint", Kernel: checksum(crc32.IEEE)},
	{Name: "crc32c", Signatures: "bytea → bigint", Kernel: checksum(crc32.Castagnoli)},
	{Name: "bit_count", Signatures: "bytea → bigint", Kernel: count(func(a []*table.Vector, i int) int {
		n := 0
		for _, b := range []byte(a[0].Texts[i]) {
			n += bits.OnesCount8(b)
		}
		return n
	})},
	{Name: "get_byte", Signatures: "bytea integer → integer", Kernel: bytesAt(false, false)},
	{Name: "set_byte", Signatures: "bytea integer integer → bytea", Kernel: bytesAt(false, true)},
	{Name: "get_bit", Signatures: "bytea bigint → integer", Kernel: bytesAt(true, false)},
	{Name: "set_bit", Signatures: "bytea bigint integer → bytea", Kernel: bytesAt(true, true)},
	{Name: "encode", Signatures: "bytea text → text", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		switch b := []byte(a[0].Texts[i]); strings.ToLower(a[1].Texts[i]) {
		case "hex":
			to.Texts[i] = hex.EncodeToString(b)
		case "base64":
			s := base64.StdEncoding.EncodeToString(b)
			to.Texts[i] = ""
			for len(s) > 76 { // PostgreSQL wraps lines at 76 characters
				to.Texts[i], s = to.Texts[i]+s[:76]+"\n", s[76:]
			}
			to.Texts[i] += s
		case "escape":
			var out strings.Builder
			for _, c := range b {
				switch {
				case c == '\\':
					out.WriteString(`\\`)
				case c == 0 || c >= 0x80:
					fmt.Fprintf(&out, `\%03o`, c)
				default:
					out.WriteByte(c)
				}
			}
			to.Texts[i] = out.String()
		default:
			return errFormat(a[1].Texts[i])
		}
		return nil
	}},
	{Name: "decode", Signatures: "text text → bytea", Kernel: func(a []*table.Vector, to *table.Vector, i int) (err error) {
		var b []byte
		switch s := a[0].Texts[i]; strings.ToLower(a[1].Texts[i]) {
		case "hex":
			b, err = hex.DecodeString(s)
		case "base64":
			b, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(s), ""))
		case "escape":
			b, err = decodeEscapes(s)
		default:
			err = errFormat(a[1].Texts[i])
		}
		to.Texts[i] = string(b)
		return err
	}},
	{Name: "convert_from", Signatures: "bytea text → text", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		if to.Texts[i] = a[0].Texts[i]; !utf8.ValidString(to.Texts[i]) {
			return errors.New("the bytes are not valid UTF-8")
		}
		return charset(a[1].Texts[i])
	}},
	{Name: "convert_to", Signatures: "text text → bytea", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		to.Texts[i] = a[0].Texts[i]
		return charset(a[1].Texts[i])
	}},
	{Name: "to_hex", Signatures: "integer → text; bigint → text", New: toHex},
}

func checksum(polynomial uint32) Kernel {
	t := crc32.MakeTable(polynomial)
	return func(a []*table.Vector, to *table.Vector, i int) error {
		to.Integers[i] = int64(crc32.Checksum([]byte(a[0].Texts[i]), t))
		return nil
	}
}

func toHex(e *Call) (Kernel, error) {
	mask := uint64(math.MaxUint64)
	if e.Args[0].Type().Kind == table.Int32 {
		mask = math.MaxUint32
	}
	return text(func(a []*table.Vector, i int) string { return strconv.FormatUint(uint64(a[0].Integers[i])&mask, 16) }), nil
}

// bytesAt returns a kernel that gets or sets a byte or a bit. Bits are numbered from the least significant of each
// byte.
func bytesAt(bit, sets bool) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		b, at := []byte(a[0].Texts[i]), a[1].Integers[i]
		size := int64(len(b))
		shift := 0
		mask := byte(0xff)
		if bit {
			size = size * 8
			shift = int(at & 7)
			mask = 1
		}
		if at < 0 || at >= size {
			return fmt.Errorf("index %d is out of the valid range, 0 to %d", at, size-1)
		}
		if bit {
			at /= 8
		}
		if !sets {
			to.Integers[i] = int64(b[at] >> shift & mask)
			return nil
		}
		n := a[2].Integers[i]
		if bit && n != 0 && n != 1 {
			return fmt.Errorf("a bit must be 0 or 1, not %d", n)
		}
		b[at] = b[at]&^(mask<<shift) | byte(n)&mask<<shift
		to.Texts[i] = string(b)
		return nil
	}
}

func errFormat(name string) error {
	return fmt.Errorf("%q is not a supported format: use hex, base64 or escape", name)
}

func charset(name string) error {
	if n := strings.ToLower(strings.ReplaceAll(name, "-", "")); n != "utf8" {
		return fmt.Errorf("%q is not a supported encoding: use 'UTF8'", name)
	}
	return nil
}

// decodeEscapes decodes the escape format of bytea, in which \ooo is a byte in octal.
func decodeEscapes(s string) (out []byte, err error) {
	for i := 0; i < len(s); i++ {
		n := 0
		switch {
		case s[i] != '\\':
			out = append(out, s[i])
			continue
		case strings.HasPrefix(s[i+1:], `\`):
			out = append(out, '\\')
			i++
			continue
		case i+3 < len(s):
			for _, c := range []byte(s[i+1 : i+4]) {
				n = n*8 + int(c-'0')
				if c < '0' || c > '7' {
					n = 1 << 20
				}
			}
		default:
			n = 256
		}
		if n > 255 {
			return nil, fmt.Errorf("%.40q has a backslash that is not followed by three octal digits", s)
		}
		out = append(out, byte(n))
		i += 3
	}
	return out, nil
}
