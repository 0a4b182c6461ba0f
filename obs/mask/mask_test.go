package mask

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"
)

func TestMask(t *testing.T) {
	const odd = `p"a\ss w/<d>`
	s := New("planted", "planted-longer", odd, "7", "", "postgres://ada:in-the-url@db/shop", "{\n  \"key\": \"second line\"\n}")
	for text, want := range map[string]string{
		"nothing here: plan 7":                         "nothing here: plan 7",
		"planted, planted-longer, plantedplanted":      "***, ***, ******",
		"it ends in planted":                           "it ends in ***",
		"it ends in plant":                             "it ends in plant",
		fmt.Sprintf("is %q", odd):                      `is "***"`,
		fmt.Sprintf("err=%q", fmt.Sprintf("%q", odd)):  `err="\"***\""`,
		`{"p":"p\"a\\ss w/\u003cd\u003e"}`:             `{"p":"***"}`,
		"?p=" + url.QueryEscape(odd):                   "?p=***",
		`the option is "7", and must be a time`:        "the option is ***, and must be a time",
		"password in-the-url is wrong":                 "password *** is wrong",
		"{ cannot parse \"key\": \"second line\" here": "{ cannot parse *** here",
	} {
		if got := s.String(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
		got, err := io.ReadAll(s.Reader(iotest.OneByteReader(strings.NewReader(text))))
		if string(got) != want || err != nil {
			t.Errorf("%s, byte by byte: got %s and %v, want %s", text, got, err, want)
		}
	}
	if got := s.String("truncated: plante…"); got != "truncated: ***…" {
		t.Error(got)
	}
	if err := s.Error(fmt.Errorf("open planted: %w", fs.ErrClosed)); !errors.Is(err, fs.ErrClosed) || !strings.HasPrefix(err.Error(), "open ***: ") {
		t.Error(err)
	}
	if none := New(""); none != nil || none.String("text") != "text" {
		t.Error("a set without values must be nil and mask nothing")
	}
}
