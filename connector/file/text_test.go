package file

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/operator"
)

func TestText(t *testing.T) {
	for _, c := range []struct {
		name, in string
		want     []string
	}{
		{"empty", "", nil},
		{"one", "a\n", []string{"a"}},
		{"no newline at the end", "a\nb", []string{"a", "b"}},
		{"empty lines", "\n\na\n\n", []string{"", "", "a", ""}},
		{"crlf", "a\r\nb\r\n\r\nc\r", []string{"a", "b", "", "c"}},
		{"lone cr", "a\rb\n", []string{"a\rb"}},
		{"mark", "\xef\xbb\xbfa\n\xef\xbb\xbfb\n", []string{"a", "\xef\xbb\xbfb"}},
		{"only a mark", "\xef\xbb\xbf", nil},
		{"not utf-8", "\xfe\xfd\n\x00\n", []string{"\xfe\xfd", "\x00"}},
		{"old mac", "a\rbc\r\rd", []string{"a", "bc", "", "d"}},
		{"old mac, marked", "\xef\xbb\xbfa\rb\r", []string{"a", "b"}},
		{"short", "ab", []string{"ab"}},
	} {
		for _, form := range []string{"plain", "gzip", "zstd"} {
			t.Run(c.name+"/"+form, func(t *testing.T) {
				data := []byte(c.in)
				switch form {
				case "gzip":
					data = gz(t, data)
				case "zstd":
					data = zst(t, data)
				}
				r := run[string]{t: t, src: Text(write(t, "in.txt", data), testBlock(4))}
				if err := r.all(); err != nil {
					t.Fatal(err)
				}
				if !slices.Equal(r.values, c.want) || len(r.bad) > 0 {
					t.Errorf("got %q and bad %v, want %q", r.values, r.bad, c.want)
				}
			})
		}
	}
}

// referenceLines is the plain definition of what Text reads.
func referenceLines(in []byte) []string {
	in = bytes.TrimPrefix(in, []byte("\xef\xbb\xbf"))
	end := []byte("\n")
	if i := bytes.IndexByte(in, '\r'); i >= 0 && i+1 < len(in) && !bytes.Contains(in, end) {
		end = []byte("\r")
	}
	var lines []string
	for len(in) > 0 {
		line, rest, _ := bytes.Cut(in, end)
		lines = append(lines, string(bytes.TrimSuffix(line, []byte("\r"))))
		in = rest
	}
	return lines
}

// TestTextSplitsAndRestarts: however a file is cut, read and restarted, its lines
// come once, in order.
func TestTextSplitsAndRestarts(t *testing.T) {
	dir := t.TempDir()
	n := 0
	rapid.Check(t, func(rt *rapid.T) {
		in := []byte(strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{
			"\n", "\r\n", "a", "bcd", "\r", strings.Repeat("long", 20), "\xef\xbb\xbf", "é",
		})).Draw(rt, "pieces"), ""))
		n++
		path := filepath.Join(dir, fmt.Sprint(n))
		packed := rapid.SampledFrom([]codec{plain, plain, gzipped, zstded}).Draw(rt, "codec")
		data := in
		switch packed {
		case gzipped:
			data = gz(t, in)
		case zstded:
			data = zst(t, in)
		}
		if err := os.WriteFile(path, data, 0o666); err != nil {
			rt.Fatal(err)
		}
		r := run[string]{t: t,
			src:     Text(path, SplitSize(rapid.Int64Range(1, 40).Draw(rt, "split")), testBlock(rapid.IntRange(1, 64).Draw(rt, "block"))),
			max:     rapid.IntRange(1, 5).Draw(rt, "max"),
			restart: func() bool { return rapid.IntRange(0, 3).Draw(rt, "restart") == 0 },
		}
		if err := r.all(); err != nil {
			rt.Fatal(err)
		}
		if want := referenceLines(in); !slices.Equal(r.values, want) {
			rt.Fatalf("got %q, want %q", r.values, want)
		}
	})
}

func TestTextLongLine(t *testing.T) {
	in := "short\n" + strings.Repeat("x", 5000) + "\nnext\n" + strings.Repeat("y", 101) + "\n" + strings.Repeat("z", 100) + "\n" + strings.Repeat("w", 3<<20)
	for _, block := range []int{16, 512, 1 << 20} {
		restarts := 0
		r := run[string]{t: t, max: 1, src: Text(write(t, "in", []byte(in)), MaxRecord(100), testBlock(block)),
			restart: func() bool { restarts++; return restarts < 6 }}
		if err := r.all(); err != nil {
			t.Fatal(err)
		}
		if want := []string{"short", "next", strings.Repeat("z", 100)}; !slices.Equal(r.values, want) {
			t.Errorf("block %d: got %.200q", block, r.values)
		}
		if len(r.bad) != 3 {
			t.Fatalf("block %d: %d bad records", block, len(r.bad))
		}
		for i, want := range []string{":2", ":4", ":6"} {
			if !strings.HasSuffix(r.bad[i].Where, want) {
				t.Errorf("block %d: bad record at %q, want %q", block, r.bad[i].Where, want)
			}
		}
		if raw := r.bad[0].Raw; !strings.HasPrefix(string(raw), strings.Repeat("x", min(block, 101))) || len(raw) > operator.MaxBadRaw {
			t.Errorf("block %d: raw is %.50q (%d)", block, raw, len(raw))
		}
	}
}

// TestTextEndlessLine: a line is refused as soon as it is too long, and not when it ends.
func TestTextEndlessLine(t *testing.T) {
	for name, pack := range map[string]func(testing.TB, []byte) []byte{"plain": func(_ testing.TB, b []byte) []byte { return b }, "gzip": gz} {
		in := pack(t, []byte(strings.Repeat("x", 16<<20)))
		r := run[string]{t: t, src: Text(write(t, "in", in), MaxRecord(100_000)), max: 1,
			policy: func(b operator.BadRecord) error { return errors.New(b.Reason) }}
		err := r.all()
		if err == nil || r.reads > 1 || !strings.Contains(err.Error(), "more than 100000 bytes, the limit of MaxRecord") {
			t.Errorf("%s: %v after %d reads", name, err, r.reads)
		}
	}
}

// TestTextStringsStay reads with small blocks and looks at the strings only at
// the end: none may have been written over.
func TestTextStringsStay(t *testing.T) {
	var in strings.Builder
	var want []string
	for i := range 1000 {
		want = append(want, fmt.Sprint("line ", i))
		fmt.Fprintln(&in, want[i])
	}
	r := run[string]{t: t, src: Text(write(t, "in", []byte(in.String())), testBlock(100), SplitSize(1000)), max: 7}
	if err := r.all(); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(r.values, want) {
		t.Error("lines differ")
	}
}

// asIs reports whether a file is read as plain text in UTF-8.
func asIs(in []byte) bool {
	what, _ := formatOf(in, false)
	name, _ := byMark(in)
	return codecIn(in) == plain && what == "" && wide(in) == "" && (name == "" || name == "utf-8")
}

func FuzzText(f *testing.F) {
	f.Add([]byte("a\r\n\nb"), uint8(1), uint8(1), uint8(1))
	f.Add([]byte("\xef\xbb\xbfa"), uint8(2), uint8(3), uint8(2))
	f.Add(gz(f, []byte("x\ny")), uint8(200), uint8(3), uint8(2))
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, in []byte, split, block, max uint8) {
		path := filepath.Join(dir, "in")
		if err := os.WriteFile(path, in, 0o666); err != nil {
			t.Fatal(err)
		}
		r := run[string]{t: t, max: int(max) + 1,
			src:     Text(path, SplitSize(int64(split)+1), testBlock(int(block)+1)),
			restart: func() bool { return true }}
		if err := r.all(); err != nil && asIs(in) {
			t.Fatal(err)
		}
		if asIs(in) && !slices.Equal(r.values, referenceLines(in)) {
			t.Fatalf("got %q, want %q", r.values, referenceLines(in))
		}
	})
}

func BenchmarkText(b *testing.B) {
	data := []byte(strings.Repeat("the quick brown fox jumps over the lazy dog and so on and on, for eighty bytes\n", 200_000))
	path := write(b, "in.txt", data)
	src := Text(path)
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		r := run[string]{t: b, src: src}
		splits, err := r.discover()
		if err != nil {
			b.Fatal(err)
		}
		rd := r.reader()
		var into operator.Records[string]
		for _, s := range splits {
			if err := rd.Add(s); err != nil {
				b.Fatal(err)
			}
			for done := false; !done; done = into.Done {
				into.Done = false
				into.Truncate()
				if _, err := rd.Read(&into, 1024); err != nil {
					b.Fatal(err)
				}
			}
		}
	}
}

// TestResumePackedInSteps: what of a compressed file was read before is passed over in steps. In
// one piece it would keep the task from hearing anything, for as long as a large file takes.
func TestResumePackedInSteps(t *testing.T) {
	const lines = 5000
	path := filepath.Join(t.TempDir(), "x.gz")
	ok(t, os.WriteFile(path, gz(t, bytes.Repeat([]byte(strings.Repeat("x", 999)+"\n"), lines)), 0o666))
	r := run[string]{t: t, src: Text(path)}
	splits := must[[]operator.Split](t)(r.discover())
	reader := r.reader()
	ok(t, reader.Add(splits[0]))
	var into operator.Records[string]
	read := 0
	for ; read < lines-10; read += len(into.Values) {
		into = operator.Records[string]{}
		must[operator.Status](t)(reader.Read(&into, 10))
	}
	saved := must[[]operator.Split](t)(reader.Snapshot())
	ok(t, reader.Close())

	reader = r.reader()
	defer reader.Close()
	ok(t, reader.Add(saved[0]))
	empty, got := 0, 0
	for into = (operator.Records[string]{}); !into.Done; got += len(into.Values) {
		into = operator.Records[string]{}
		must[operator.Status](t)(reader.Read(&into, 100))
		if got == 0 && len(into.Values) == 0 {
			empty++
		}
		if again := must[[]operator.Split](t)(reader.Snapshot()); got == 0 && len(into.Values) == 0 && !bytes.Equal(again[0].Data, saved[0].Data) {
			t.Fatalf("the position is %x, and was %x", again[0].Data, saved[0].Data)
		}
	}
	if empty < 4 || read+got != lines {
		t.Errorf("%d records, %d steps for 5 MB, then %d records", read, empty, got)
	}
}
