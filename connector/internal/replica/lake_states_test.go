package replica

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"testing"

	"github.com/vmihailenco/msgpack/v5"
)

func TestCompressedSinkStatesResume(t *testing.T) {
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	must(t, msgpack.NewEncoder(w).Encode(map[string][]byte{"kept": {1}, "changed": {2}, "cleared": {3}}))
	must(t, w.Close())
	total, err := sinkStates{"": packed.Bytes(), "changed": {4}, "cleared": nil}.Total()
	must(t, err)
	s := sinkStates{}
	must(t, s.Resume(total))
	if got := fmt.Sprint(s); got != "map[changed:[4] cleared:[] kept:[1]]" {
		t.Error(got)
	}
}
