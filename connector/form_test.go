package connector

import (
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/operator"
)

// TestForm holds fast what checkpoints and targets keep; see docs/format/connector.md.
func TestForm(t *testing.T) {
	type place struct {
		Table string
		At    time.Time
	}
	s := Split[place]{ID: "a", At: place{"t", time.Unix(5, 0).UTC()}}.Encode()
	p, err := decodePosition(s)
	if err != nil {
		t.Fatal(err)
	}
	p.Skip = 7
	e := newEnumerator(&settings{relist: 1}, nil)
	e.listed, e.known = true, map[string]bool{"b": true, "a": false, "c": false}
	found, err := e.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	ctx := &operator.WriterContext{Job: "j", Operator: "o", Attempt: 2, Subtask: 1}
	files, err := prepare(ctx, prepared{Records: 9, Files: []stagedRows{{checkpoint.File{Name: "n", Blob: "b", Size: 3, CRC: 4}, 8}}})
	if err != nil {
		t.Fatal(err)
	}
	parts, err := Parts(ctx, []string{"x", "y"}, 5)
	if err != nil {
		t.Fatal(err)
	}
	for _, form := range []struct{ name, got, want string }{
		{"split", fmt.Sprintf("%q", s.Data), `"\x81\xa2at\x82\xa5Table\xa1t\xa2At\xd6\xff\x00\x00\x00\x05"`},
		{"position", fmt.Sprintf("%q", p.encode()), `"\x82\xa2at\x82\xa5Table\xa1t\xa2At\xd6\xff\x00\x00\x00\x05\xa4skip\a"`},
		{"enumerator", hex.EncodeToString(found), "83a66c6973746564c3a772656164696e6792a161a163a866696e697368656491a162"},
		{"files", fmt.Sprintf("%q", files), `"\x86\xa3job\xa1j\xa8operator\xa1o\xa7attempt\xcf\x00\x00\x00\x00\x00\x00\x00\x02\xa7subtask\x01\xa7records\xd3\x00\x00\x00\x00\x00\x00\x00\t\xa5files\x91\x82\xa4file\x84\xa4name\xa1n\xa4blob\xa1b\xa4size\xd3\x00\x00\x00\x00\x00\x00\x00\x03\xa3crc\xce\x00\x00\x00\x04\xa7records\xd3\x00\x00\x00\x00\x00\x00\x00\b"`},
		{"parts", fmt.Sprintf("%q", parts), `"\x86\xa3job\xa1j\xa8operator\xa1o\xa7attempt\xcf\x00\x00\x00\x00\x00\x00\x00\x02\xa7subtask\x01\xa7records\xd3\x00\x00\x00\x00\x00\x00\x00\x05\xa5parts\x92\xa1x\xa1y"`},
		{"mark", txsink.FormatMark(claim.Mark{Attempt: 3, Epoch: 17, Run: "1x2y3z"}), "attempt 3 epoch 17 run 1x2y3z"},
	} {
		if form.got != form.want {
			t.Errorf("%s: %s, want %s", form.name, form.got, form.want)
		}
	}
	if m, there, err := txsink.ParseMark(claim.Origin{}, "attempt 3 epoch 17 run 1x2y3z"); !there || err != nil || m != (claim.Mark{Attempt: 3, Epoch: 17, Run: "1x2y3z"}) {
		t.Error(m, there, err)
	}
	if _, _, err := txsink.ParseMark(claim.Origin{}, "something"); err == nil {
		t.Error("a mark of somebody else is taken")
	}
}
