package kernel

import (
	"cmp"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"
)

func TestUnpack(t *testing.T) {
	property(t, func(t *trial) {
		width := t.IntN(33)
		first := t.IntN(40)
		src := guarded(t, max(0, (first+t.rows*width)/8+t.IntN(50)-10), func() byte { return byte(t.Uint32()) })
		want := make([]uint32, t.rows)
		for i := range t.rows * width {
			if bit := first + i; bit/8 < len(src) {
				want[i/width] |= uint32(src[bit/8]>>(bit%8)&1) << (i % width)
			}
		}
		dst := guarded(t, t.rows, t.Uint32)
		same(t, "greatest", Unpack(dst, src, first, uint(width)), slices.Max(append(want, 0)))
		sameSlice(t, "numbers", dst, want)
	})
}

func TestWiden(t *testing.T) {
	property(t, func(t *trial) {
		src := guarded(t, t.rows, func() int32 { return int32(t.Uint32()) })
		dst := t.integers()
		Widen(dst, src)
		for i, v := range src {
			same(t, "value", dst[i], int64(v))
		}
		if t.rows > 0 {
			t.panics(func() { Widen(dst[:t.rows-1], src) })
		}
	})
}

func TestGather(t *testing.T) {
	property(t, func(t *trial) {
		values := guarded(t, 1+t.IntN(40), t.Int64)
		codes, valid := t.codes(len(values))
		dst := t.integers()
		if !valid {
			t.panics(func() { Gather(dst, values, codes) })
			return
		}
		Gather(dst, values, codes)
		for i, code := range codes {
			same(t, "value", dst[i], values[code])
		}
	})
}

func TestASCII(t *testing.T) {
	property(t, func(t *trial) {
		b := guarded(t, t.rows, func() byte { return byte(t.IntN(128)) })
		same(t, "ASCII", ASCII(unsafe.String(unsafe.SliceData(b), len(b))), true)
		for i := range b {
			b[i] ^= 128
			same(t, "ASCII", ASCII(unsafe.String(&b[0], len(b))), false)
			b[i] ^= 128
		}
	})
}

func TestDelimiters(t *testing.T) {
	property(t, func(t *trial) {
		text := guarded(t, t.rows, func() byte { return byte(t.IntN(8) + 128*t.IntN(2)) })
		var want []int32
		for i, c := range text {
			if c == 0 || c == 4 || c == 130 {
				want = append(want, int32(i))
			}
		}
		dst := guarded(t, t.rows, t.Int32)
		sameSlice(t, "positions", dst[:Delimiters(dst, text, 0, 4, 130)], want)
	})
}

func TestUnescaped(t *testing.T) {
	property(t, func(t *trial) {
		text := guarded(t, t.rows, func() byte {
			if t.IntN(20) == 0 {
				return byte(t.Uint32())
			}
			return " !#[]\x7f"[t.IntN(6)]
		})
		wantEnd := len(text)
		wantASCII := true
		for from := len(text) + 1; from >= 0; from-- {
			switch {
			case from >= len(text):
			case text[from] < ' ' || text[from] == '"' || text[from] == '\\':
				wantEnd = from
				wantASCII = true
			case text[from] >= 128:
				wantASCII = false
			}
			end, ascii := Unescaped(text, from)
			same(t, "end", end, wantEnd)
			same(t, "ASCII", ascii, wantASCII)
		}
	})
}

func TestSelections(t *testing.T) {
	property(t, func(t *trial) {
		dst := guarded(t, t.rows, t.Int32)
		check := func(name string, n int, match func(int) bool) {
			var want []int32
			for i := range t.rows {
				if match(i) {
					want = append(want, int32(i))
				}
			}
			sameSlice(t, name, dst[:n], want)
		}
		a := t.integers()
		low := t.edge()
		high := t.edge()
		check("SelectRange", SelectRange(dst, a, low, high), func(i int) bool { return low <= a[i] && a[i] <= high })
		check("SelectOutside", SelectOutside(dst, a, low, high), func(i int) bool { return a[i] < low || high < a[i] })

		b := t.integers()
		outcomes := Outcome(t.IntN(8))
		check("SelectCompare", SelectCompare(dst, a, b, outcomes), func(i int) bool {
			return outcomes&[]Outcome{Less, Equal, Greater}[cmp.Compare(a[i], b[i])+1] != 0
		})

		share := t.IntN(5)
		flag := func() bool { return t.IntN(4) < share }
		flags := guarded(t, t.rows, flag)
		for _, want := range []bool{false, true} {
			check("SelectFlags", SelectFlags(dst, flags, want), func(i int) bool { return flags[i] == want })
		}

		accept := guarded(t, 1+t.IntN(20), flag)
		if codes, valid := t.codes(len(accept)); valid {
			check("SelectCodes", SelectCodes(dst, codes, accept), func(i int) bool { return accept[codes[i]] })
		} else {
			t.panics(func() { SelectCodes(dst, codes, accept) })
		}
	})
}

func TestArithmetic(t *testing.T) {
	property(t, func(t *trial) {
		a := t.integers()
		b := t.integers()
		dst := t.integers()
		input := func() []int64 {
			if t.IntN(2) == 0 {
				return a
			}
			return dst[:copy(dst, a)]
		}
		var x, y big.Int
		check := func(name string, ok bool, exact func(z, x, y *big.Int) *big.Int) {
			fits := true
			for i := range a {
				want := exact(&x, x.SetInt64(a[i]), y.SetInt64(b[i]))
				fits = fits && want.IsInt64()
				if ok {
					same(t, name, dst[i], want.Int64())
				}
			}
			same(t, name, ok, fits)
		}
		check("Add", Add(dst, input(), b), (*big.Int).Add)
		check("Subtract", Subtract(dst, input(), b), (*big.Int).Sub)
		check("Multiply", Multiply(dst, input(), b), (*big.Int).Mul)

		factor := t.edge()
		addend := t.edge()
		check("MultiplyAdd", MultiplyAdd(dst, input(), factor, addend), func(z, x, y *big.Int) *big.Int {
			if !z.Mul(x, y.SetInt64(factor)).IsInt64() {
				return z
			}
			return z.Add(z, y.SetInt64(addend))
		})
	})
}

func TestMinMax(t *testing.T) {
	property(t, func(t *trial) {
		values := t.integers()
		least, greatest := MinMax(values)
		same(t, "least", least, slices.Min(append(values, math.MaxInt64)))
		same(t, "greatest", greatest, slices.Max(append(values, math.MinInt64)))
	})
}

func TestHash(t *testing.T) {
	property(t, func(t *trial) {
		a := t.integers()
		b := t.integers()
		seed := t.Uint64()
		hashes := guarded(t, t.rows, t.Uint64)
		Hash(hashes, a, seed)
		HashMore(hashes, b)
		for i, hash := range hashes {
			same(t, "hash", hash, Mix(Mix(seed, uint64(a[i])), uint64(b[i])))
		}
	})
}

// Hash tables take their partitions, slots and tags from different bits, so every part of a hash must spread keys that
// differ in any part.
func TestMixSpreadsRegularKeys(t *testing.T) {
	const keys = 1 << 12
	for _, seed := range []uint64{0, 0x243f6a8885a308d3} {
		for stride := range 53 {
			for shift := 0; shift <= 52; shift += 4 {
				var used [keys]bool
				slots := 0
				for key := range uint64(keys) {
					slot := Mix(seed, key<<stride) >> shift % keys
					slots += count(!used[slot])
					used[slot] = true
				}
				if slots < keys*58/100 { // random hashes use 63 %
					t.Errorf("seed %x: multiples of 1<<%d use %d of %d slots at bit %d", seed, stride, slots, keys, shift)
				}
			}
		}
	}
}

func BenchmarkKernels(b *testing.B) {
	const rows = 1024
	random := rand.New(rand.NewPCG(1, 1))
	values := make([]int64, rows)
	codes := make([]int32, rows)
	flags := make([]bool, rows)
	for i := range rows {
		values[i] = random.Int64N(1000)
		codes[i] = random.Int32N(rows)
		flags[i] = random.IntN(2) == 0
	}
	dst := make([]int64, rows)
	chosen := make([]int32, rows)
	packed := make([]byte, 2*rows)
	line := []byte(strings.Repeat("1234567,", rows/8))
	text := string(line)
	for _, k := range []struct {
		name string
		run  func()
	}{
		{"Unpack", func() { Unpack(view[uint32](chosen), packed, 0, 12) }},
		{"Widen", func() { Widen(dst, codes) }},
		{"Gather", func() { Gather(dst, values, codes) }},
		{"ASCII", func() { ASCII(text) }},
		{"Delimiters", func() { Delimiters(chosen, line, ',', '\n', '"') }},
		{"Unescaped", func() { Unescaped(line, 0) }},
		{"SelectRange", func() { SelectRange(chosen, values, 0, 500) }},
		{"SelectCompare", func() { SelectCompare(chosen, values, dst, Less) }},
		{"SelectFlags", func() { SelectFlags(chosen, flags, true) }},
		{"SelectCodes", func() { SelectCodes(chosen, codes, flags) }},
		{"Add", func() { Add(dst, values, values) }},
		{"Multiply", func() { Multiply(dst, values, values) }},
		{"MultiplyAdd", func() { MultiplyAdd(dst, values, -1, 100) }},
		{"MinMax", func() { MinMax(values) }},
		{"Hash", func() { Hash(view[uint64](dst), values, 1) }},
	} {
		paths(func(path string) {
			b.Run(k.name+"/"+path, func(b *testing.B) {
				for b.Loop() {
					k.run()
				}
			})
		})
	}
}
