package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

func TestTransport(t *testing.T) {
	disk, openErr := OpenDisk(vfs.NewMem(), "/r", "node")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(openErr, err); err != nil {
		t.Fatal(err)
	}
	go func() { _ = disk.Serve(t.Context(), l, slog.New(slog.DiscardHandler)) }()
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	for _, garbage := range []string{"GET / HTTP/1.1\r\n\r\n", "WSR1\xff\xff\xff\xff\x00\x00\x00\x00", "WSR1\x02\x00\x00\x00\xff\xff\xff\xff{}", "WSR1\x01\x00\x00\x00\x00\x00\x00\x00{"} {
		socket, err := dial(t.Context(), l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(socket, garbage)
		if answer, _ := io.ReadAll(socket); len(answer) > 0 {
			t.Errorf("%q was answered with %q", garbage, answer)
		}
		socket.Close()
	}
	client, large := newTransport(t.Context(), dial), bytes.Repeat([]byte("x"), 1<<20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i, step := range []struct {
		request
		want string
	}{
		{request{Op: opAppend, data: large}, errAbsent.Error()},
		{request{Op: opCreate}, "<nil>"},
		{request{Op: opAppend, data: large}, "<nil>"},
		{request{Op: opRead, End: 1 << 20}, "<nil>"},
		{request{Op: opRead, End: 1 << 40}, "invalid positions"},
		{request{Op: opRead, Position: -5, End: 1}, "invalid positions"},
		{request{Op: opList, Epoch: 1}, journal.ErrFenced.Error()},
		{request{Op: opList, Node: "other"}, "now belongs to node"},
		{request{Op: opRead, Shard: 1, Epoch: 1, End: 1}, errAbsent.Error()},
		{request{Op: opDelete, Shard: 1, Epoch: 9}, "<nil>"},
		{request{Op: opList, Shard: 1}, journal.ErrFenced.Error()},
		{request{Op: opRead, End: 1}, "<nil>"},
		{request{Op: opCreate, Shard: -1}, "invalid shard"},
		{request{Op: "later"}, "does not support"},
	} {
		r := step.request
		r.Catalog, r.Node, r.Epoch = "c", cmp.Or(r.Node, "node"), cmp.Or(r.Epoch, 2)
		if out := client.call(l.Addr().String(), &r); !strings.Contains(fmt.Sprint(out.err), step.want) || out.err == nil && !bytes.Equal(out.data, large[:r.End]) {
			t.Errorf("step %d: got %d bytes and %v, want %s", i, len(out.data), out.err, step.want)
		}
	}
	runtime.ReadMemStats(&after)
	if after.TotalAlloc-before.TotalAlloc >= maxMessage/2 {
		t.Errorf("the requests have allocated %d bytes", after.TotalAlloc-before.TotalAlloc)
	}
}
