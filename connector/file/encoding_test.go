package file

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/ianaindex"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/operator"
)

// in encodes a text.
func in(t testing.TB, name, text string) []byte {
	t.Helper()
	enc := wides[name]
	if enc == nil {
		enc = must[encoding.Encoding](t)(ianaindex.IANA.Encoding(name))
	}
	return must[[]byte](t)(enc.NewEncoder().Bytes([]byte(text)))
}

// TestEncodings: however a file is encoded, cut, read and restarted, its lines come once, in order, and in UTF-8.
func TestEncodings(t *testing.T) {
	dir := t.TempDir()
	n := 0
	for _, c := range []struct{ encoding, option, mark, letters string }{
		{"windows-1252", "Windows-1252", "", "äé€ß’"},
		{"windows-1252", "latin-1", "", "äéß"},
		{"macintosh", "Mac Roman", "", "äé€ß’"},
		{"shift_jis", "cp932", "", "日本ソ表"}, // with bytes that are a backslash in ASCII
		{"gb18030", "GB18030", "", "中文東"},
		{"utf-16le", "", "\uFEFF", "äĊ਀ਊഊ😀"}, // with bytes that are a line end each, alone
		{"utf-16be", "", "\uFEFF", "äĊ਀ਊഊ😀"},
		{"utf-16be", "utf-16be", "", "äĊ਀ਊഊ😀"},
		{"utf-16le", "UTF-16", "", "äĊ਀ਊഊ😀"},
		{"utf-32le", "", "\uFEFF", "äĊ਀ਊഊ😀"},
		{"utf-16le", "windows-1252", "\uFEFF", "ä"}, // its mark says more than the option
	} {
		t.Run(c.encoding+" "+c.option, func(t *testing.T) {
			letters := append(strings.Split(c.letters, ""), "a", "bcd", ",", strings.Repeat("long", 20))
			rapid.Check(t, func(rt *rapid.T) {
				end := rapid.SampledFrom([]string{"\n", "\r\n", "\r"}).Draw(rt, "line end")
				text := strings.Join(rapid.SliceOf(rapid.SampledFrom(append(letters, end, end))).Draw(rt, "pieces"), "")
				n++
				path := filepath.Join(dir, fmt.Sprint(n))
				data := in(t, c.encoding, c.mark+text)
				if rapid.IntRange(0, 4).Draw(rt, "packed") == 0 {
					data = gz(t, data)
				}
				if err := os.WriteFile(path, data, 0o666); err != nil {
					rt.Fatal(err)
				}
				opts := []TextOption{SplitSize(rapid.Int64Range(1, 40).Draw(rt, "split")), testBlock(rapid.IntRange(1, 64).Draw(rt, "block"))}
				if c.option != "" {
					opts = append(opts, Encoding(c.option))
				}
				r := run[string]{t: t, src: Text(path, opts...),
					max:     rapid.IntRange(1, 5).Draw(rt, "max"),
					restart: func() bool { return rapid.IntRange(0, 3).Draw(rt, "restart") == 0 },
				}
				if err := r.all(); err != nil {
					rt.Fatal(err)
				}
				if want := referenceLines([]byte(text)); !slices.Equal(r.values, want) || len(r.bad) > 0 {
					rt.Fatalf("got %q and bad %v, want %q", r.values, r.bad, want)
				}
			})
		})
	}
}

// TestEncodedRecords: records of several lines, long lines and JSON come in UTF-8, too.
func TestEncodedRecords(t *testing.T) {
	type place struct{ Name, Note string }
	want := []place{{"Köln", "am Rhein\nim \"Süden\"\nvon Düsseldorf"}, {"Zürich", "–"}}
	csv := "\uFEFFname,note\r\nKöln,\"am Rhein\nim \"\"Süden\"\"\nvon Düsseldorf\"\r\nZürich,–\r\n"
	json := "\uFEFF" + `{"name":"Köln","note":"am Rhein\nim \"Süden\"\nvon Düsseldorf"}` + "\n" + `{"name":"Zürich","note":"–"}` + "\n"
	for _, encoding := range []string{"windows-1252", "macintosh", "utf-16le", "utf-16be"} {
		text := func(s string) []byte {
			if !strings.HasPrefix(encoding, "utf") {
				s = strings.TrimPrefix(s, "\uFEFF")
			}
			return in(t, encoding, s)
		}
		for name, src := range map[string]operator.Source[place]{
			"csv":  CSV[place](write(t, "a.csv", text(csv)), Encoding(encoding), testBlock(16)),
			"json": JSONLines[place](write(t, "a.json", text(json)), Encoding(encoding), testBlock(16), SplitSize(20)),
		} {
			r := run[place]{t: t, src: src, max: 1, restart: func() bool { return true }}
			ok(t, r.all())
			if !slices.Equal(r.values, want) || len(r.bad) > 0 {
				t.Errorf("%s in %s: %q, bad %q", name, encoding, r.values, r.bad)
			}
		}
	}
	long := write(t, "long", in(t, "utf-16le", "\uFEFFshort\n"+strings.Repeat("Ċ", 3<<20)+"\nnext"))
	restarts := 0 // each begins the long line anew
	r := run[string]{t: t, src: Text(long, MaxRecord(100)), max: 1, restart: func() bool { restarts++; return restarts < 4 }}
	ok(t, r.all())
	if !slices.Equal(r.values, []string{"short", "next"}) || len(r.bad) != 1 || !strings.HasPrefix(string(r.bad[0].Raw), "ĊĊĊ") {
		t.Errorf("a long line: %.100q, %d bad", r.values, len(r.bad))
	}
}

// TestNotUTF8: what is not UTF-8 is a bad record, which names the likely encoding and the option.
func TestNotUTF8(t *testing.T) {
	type place struct{ Name string }
	for _, c := range []struct{ encoding, text, want string }{
		{"windows-1252", "Zoë Müller\nKöln\nGarçon, “très” bien\n", `byte 12 is 0xeb; it is probably Windows-1252: read it with the option file.Encoding("windows-1252")`},
		{"macintosh", "Zoë Müller\nKöln\n", `file.Encoding("macintosh")`},
		{"cp850", "Zürich\nKöln\nMünchen\n", `file.Encoding("cp850")`},
		{"windows-1250", "Łódź, Kraków, Świętokrzyskie\n", `file.Encoding("windows-1250")`},
		{"windows-1251", "Москва и Санкт-Петербург\n", `file.Encoding("windows-1251")`},
		{"koi8-r", "Москва и Санкт-Петербург\n", `file.Encoding("koi8-r")`},
		{"shift_jis", "東京都の天気は晴れです\n", `file.Encoding("shift_jis")`},
		{"gbk", "北京市是中国的首都\n", `file.Encoding("gbk")`},
		{"big5", "台北市是台灣的城市\n", `file.Encoding("big5")`},
		{"euc-kr", "서울은 대한민국의 수도이다\n", `file.Encoding("euc-kr")`},
		{"utf-8", "Zo\xeb, but other lines are: Köln, Zürich\n", "although the surrounding text is valid UTF-8"},
	} {
		text := c.text
		if c.encoding != "utf-8" {
			text = string(in(t, c.encoding, text))
		}
		var file strings.Builder
		for line := range strings.Lines(text) {
			fmt.Fprintf(&file, "{\"name\":\"%s\"}\n", strings.TrimSpace(line))
		}
		r := run[place]{t: t, src: JSONLines[place](write(t, "in", []byte(file.String())))}
		ok(t, r.all())
		if len(r.values) > 0 || len(r.bad) == 0 || !strings.Contains(r.bad[0].Reason, c.want) {
			t.Errorf("%s: %q, bad %v, want %s", c.encoding, r.values, r.bad, c.want)
		}
	}
	// Text need not be UTF-8, unless it is said to be.
	latin := write(t, "in", []byte("K\xf6ln\nBonn\n"))
	r := run[string]{t: t, src: Text(latin)}
	ok(t, r.all())
	if !slices.Equal(r.values, []string{"K\xf6ln", "Bonn"}) {
		t.Errorf("got %q", r.values)
	}
	r = run[string]{t: t, src: Text(latin, Encoding("utf-8"))}
	ok(t, r.all())
	if !slices.Equal(r.values, []string{"Bonn"}) || len(r.bad) != 1 {
		t.Errorf("got %q, bad %v", r.values, r.bad)
	}
	// What is no text in the encoding that was named is told.
	r = run[string]{t: t, src: Text(latin, Encoding("shift_jis"))}
	ok(t, r.all())
	if len(r.bad) != 1 || !strings.Contains(r.bad[0].Reason, "invalid in the encoding shift_jis") {
		t.Errorf("got %q, bad %v", r.values, r.bad)
	}
}

// TestEncodedCSV: what Excel saves as CSV on Windows is refused with the way to read it, and read so.
func TestEncodedCSV(t *testing.T) {
	type place struct{ Name, City string }
	want := []place{{"Zoë", "Köln"}, {"Ann", "Bonn"}}
	for _, header := range []string{"name,city", "näme,city"} {
		path := write(t, "in.csv", in(t, "windows-1252", header+"\r\nZoë,Köln\r\nAnn,Bonn\r\n"))
		if header != "name,city" {
			r := run[place]{t: t, src: CSV[place](path)}
			if err := r.all(); err == nil || !strings.Contains(err.Error(), `file.Encoding("windows-1252")`) || len(r.bad) > 0 {
				t.Errorf("a header: %v, bad %v", err, r.bad)
			}
			continue
		}
		r := run[place]{t: t, src: CSV[place](path)}
		ok(t, r.all())
		if !slices.Equal(r.values, want[1:]) || len(r.bad) != 1 || !strings.HasSuffix(r.bad[0].Where, ":2") || !strings.Contains(r.bad[0].Reason, `file.Encoding("windows-1252")`) {
			t.Errorf("got %q, bad %v", r.values, r.bad)
		}
		r = run[place]{t: t, src: CSV[place](path, Encoding("windows-1252"), SingleLine(), SplitSize(9)), restart: func() bool { return true }}
		ok(t, r.all())
		if !slices.Equal(r.values, want) || len(r.bad) > 0 {
			t.Errorf("got %q, bad %v", r.values, r.bad)
		}
	}
}

// TestValidTo compares with the library.
func TestValidTo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := []byte(strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{
			"a", "12345678", strings.Repeat("x", 33), strings.Repeat("Köln ", 9), strings.Repeat("中", 5), strings.Repeat("y", validPart-40),
			"ä", "ß", "中", "😀", "\uFFFD", "\xe4", "\xc0\x80", "\xed\xa0\x80", "\xe4\xb8", "\xff", "\x80", "\xf4\x90\x80\x80",
		})).Draw(t, "pieces"), ""))
		want := 0
		for want < len(b) {
			r, n := utf8.DecodeRune(b[want:])
			if r == utf8.RuneError && n == 1 {
				break
			}
			want += n
		}
		if got := validTo(b); got != want {
			t.Fatalf("%q: %d, want %d", b, got, want)
		}
	})
}

func TestUnknownEncoding(t *testing.T) {
	for name, want := range map[string]string{
		"klingon": `does not support "klingon"; use a name such as windows-1252`,
		"":        "does not support",
		"ibm037":  "the line endings of the encoding",
	} {
		if err := Text("x", Encoding(name)).(*source[string]).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", name, err)
		}
	}
}

// TestForeignFiles: a file that holds no lines is refused by what it is, and no policy passes over it.
func TestForeignFiles(t *testing.T) {
	zip := "PK\x03\x04\x14\x00\x06\x00\x08\x00\x00\x00!\x00"
	for _, c := range []struct{ data, want string }{
		{"PAR1\x15\x00\x15\x08", "is a Parquet file: read it with file.Parquet"},
		{"Obj\x01\x02\x16avro.schema", "is an Avro file: read it with file.Avro"},
		{zip + "[Content_Types].xml", "is an Excel workbook, or another Office file: save the sheet as CSV"},
		{zip + "data.csv", "is a zip archive: decompress it"},
		{"\xfd7zXZ\x00\x00\x04", "is compressed with xz: decompress it"},
		{"7z\xbc\xaf\x27\x1c\x00\x04", "is a 7z archive: decompress it"},
		{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\x00", "is an old Excel or Office file"},
		{string(gz(t, []byte("a.csv"+strings.Repeat("\x00", 252)+"ustar\x0000"))), "is a tar archive: extract it"},
		{string(in(t, "utf-16le", "name,city\nZoë,Köln\n")), `is in UTF-16 without a byte order mark: read it with the option file.Encoding("utf-16le")`},
		{string(in(t, "utf-16be", "name,city\nZoë,Köln\n")), `file.Encoding("utf-16be")`},
	} {
		for _, large := range []bool{false, true} {
			data := c.data
			if large {
				data += strings.Repeat("\x00\n", 5000)
			}
			path := write(t, "in", []byte(data))
			for name, read := range map[string]func() error{
				"text": func() error { r := run[string]{t: t, src: Text(path, SplitSize(5000))}; return r.all() },
				"json": func() error { r := run[click]{t: t, src: JSONLines[click](path)}; return r.all() },
				"csv":  func() error { r := run[click]{t: t, src: CSV[click](path)}; return r.all() },
			} {
				if large && strings.Contains(c.want, "UTF-16") || large && data[0] == 0x1f {
					continue
				}
				if err := read(); err == nil || !strings.Contains(err.Error(), "file: "+path+" "+c.want) && !strings.Contains(err.Error(), c.want) {
					t.Errorf("%s: %v, want %s", name, err, c.want)
				}
			}
		}
	}
	// These are texts that only begin so.
	for _, text := range []string{"PAR1,PAR2\n", "ORCHESTRA\n", "BZh, a name\n", "a\x00b\n"} {
		r := run[string]{t: t, src: Text(write(t, "in", []byte(text)))}
		ok(t, r.all())
		if !slices.Equal(r.values, []string{strings.TrimSuffix(text, "\n")}) {
			t.Errorf("%q: %q", text, r.values)
		}
	}
}

// TestBzip2 reads two packed files one behind the other, as bzip2 -dc does.
func TestBzip2(t *testing.T) {
	// printf 'a\nb\n' | bzip2, and printf 'c\n' | bzip2
	data := "\x42\x5a\x68\x39\x31\x41\x59\x26\x53\x59\x3c\x85\x41\x12\x00\x00\x01\x41\x00\x00\x10\x30\x00\x20\x00\x30\xcc\x0c\x7a\x82\x71\x77\x24\x53\x85\x09\x03\xc8\x54\x11\x20\x42\x5a\x68\x39\x31\x41\x59\x26\x53\x59\xc3\xcc\x48\xed\x00\x00\x00\xc1\x00\x00\x10\x08\x00\x20\x00\x21\x00\x82\xb1\x77\x24\x53\x85\x09\x0c\x3c\xc4\x8e\xd0"
	r := run[string]{t: t, src: Text(write(t, "in.bz2", []byte(data)))}
	ok(t, r.all())
	if !slices.Equal(r.values, []string{"a", "b", "c"}) {
		t.Errorf("got %q", r.values)
	}
	r = run[string]{t: t, src: Text(write(t, "in.bz2", []byte(data[:len(data)-5])))}
	ok(t, r.all())
	if len(r.bad) != 1 || !strings.Contains(r.bad[0].Reason, "the bzip2 stream ends unexpectedly") {
		t.Errorf("cut off: %q, bad %v", r.values, r.bad)
	}
}

// TestMacCSV: lines that end in "\r" alone, as Excel's "CSV (Macintosh)" has them, with "\n" within a cell.
func TestMacCSV(t *testing.T) {
	type visit struct {
		Page     string
		Referrer *string
	}
	path := write(t, "in.csv", []byte("page,referrer\r/a,\r\"/b\nc\",x\r"))
	for _, opts := range [][]CSVOption{nil, {testBlock(4)}} {
		r := run[visit]{t: t, src: CSV[visit](path, opts...), max: 1, restart: func() bool { return true }}
		ok(t, r.all())
		if len(r.values) != 2 || r.values[0].Page != "/a" || r.values[1].Page != "/b\nc" || *r.values[1].Referrer != "x" || len(r.bad) > 0 {
			t.Errorf("got %+v, bad %v", r.values, r.bad)
		}
	}
}

// TestIgnoreVanished: IgnoreChanged goes on without a file that is gone, so that a job has a way on from a checkpoint.
func TestIgnoreVanished(t *testing.T) {
	dir := folder(t, "a", "b")
	r := run[string]{t: t, src: Text(dir, IgnoreChanged())}
	splits := must[[]operator.Split](t)(r.discover())
	ok(t, os.Remove(filepath.Join(dir, "a")))
	ok(t, r.read(splits))
	if !slices.Equal(r.values, []string{"b"}) {
		t.Errorf("got %q", r.values)
	}
	r.src = Text(dir)
	if err := r.read(splits); !errors.Is(err, ErrVanished) {
		t.Errorf("without it: %v", err)
	}
}
