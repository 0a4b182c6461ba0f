package weirstore

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/weirflow/weir/checkpoint/store"
)

// oneObject has the object "k", whose value is "v".
type oneObject struct{}

func (oneObject) Do(_ context.Context, q *Request) (Response, error) {
	if q.Op == PutIfAbsent && q.Key == "k" && q.Nonce == 7 {
		return Response{}, store.ErrExists
	}
	return Response{Objects: []Object{{Key: q.Key, Version: 1, Size: 1, Modified: 2}}, Data: []byte("v")}, nil
}

// Programs that were built with this release send these bytes to the agents of later ones.
func TestWireFormat(t *testing.T) {
	message := func(fields string) string {
		return string(binary.LittleEndian.AppendUint32(nil, uint32(len(fields)))) + fields
	}
	near, far := net.Pipe()
	go NewServer().Serve(t.Context(), far, func(string) Handler { return oneObject{} })
	for _, c := range []struct{ request, response string }{
		{message("\x84\xa2op\x02\xa3key\xa1k\xa4size\x03\xa5nonce\x07") + "abc", message("\x82\xa5error\xb5store: already exists\xa4code\x02")},
		{message("\x82\xa2op\x05\xa3key\xa1k"), message("\x82\xa7objects\x91\x84\xa3key\xa1k\xa7version\x01\xa4size\x01\xa8modified\x02\xa4size\x01") + "v"},
		{"\xff\xff\xff\xff", ""}, // The server closes the connection.
	} {
		if _, err := io.WriteString(near, c.request); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, 1000)
		if n, err := near.Read(got); string(got[:n]) != c.response {
			t.Errorf("the response to %q is %q, want %q: %v", c.request, got[:n], c.response, err)
		}
	}
}
