package kafka

import (
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/tenant"
)

func tokenIsItsName(token string) (Principal, bool) {
	return Principal{Name: token, May: func(Action, string) bool { return true }}, true
}

func TestRequestsAreChargedToTheirToken(t *testing.T) {
	b := start(t, Options{Authenticate: tokenIsItsName})
	b.topic("t", 2)
	login := kgo.SASL(plain.Auth{User: "user", Pass: "billing"}.AsMechanism())
	b.begin(b.client(login, kgo.TransactionalID("p")), "x")
	consumer := b.client(login, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
	b.is(consumer.CommitRecords(b.ctx, b.poll(consumer, 2)...), nil)
	b.client(login, kgo.ShareGroup("queue"), kgo.ConsumeTopics("t"))
	b.eventually("the token holds the positions of its share group", func() bool {
		return slices.ContainsFunc(b.Tables(), func(r tenant.Report) bool {
			return r.Table == "stored_positions_of_share_groups" && r.ByToken["billing"] > 0
		})
	})
	for i, table := range b.Tables() {
		if table.Setting != "" {
			b.eventually("the token holds all of "+table.Table, func() bool {
				now := b.Tables()[i]
				return now.Total > 0 && now.ByToken["billing"] == now.Total
			})
		}
	}
}

func TestATokenCannotTakeAllConnections(t *testing.T) {
	b := start(t, Options{Authenticate: tokenIsItsName, MaxConnections: 8})
	as := func(token string) wire { return b.connect().logIn(token) }
	for range 6 {
		as("greedy").call(new(kmsg.MetadataRequest))
	}
	_, err := as("greedy").Read(make([]byte, 1))
	b.is(err, io.EOF)
	as("modest").call(new(kmsg.MetadataRequest))
}

// Both ends of each connection are in this process, and the race detector makes goroutines large, so this test has
// only enough connections to measure them.
func TestMemoryOfIdleConnections(t *testing.T) {
	b := start(t, Options{})
	b.equal(b.o.MaxConnections >= min(50_000, maxDescriptors()-1024), true)
	used := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // The second one empties the pools.
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc + m.StackInuse)
	}
	n := min(5000, maxDescriptors()/3)
	before := used()
	for range n {
		w := wire{must(net.Dial("tcp", b.addr))}
		t.Cleanup(func() { w.Close() })
		w.call(new(kmsg.ApiVersionsRequest))
	}
	each := (used() - before) / n
	t.Logf("each of %d connections takes %d bytes", n, each)
	b.equal(each < 32<<10, true)
}

func TestMembersKeepTheOffsetsOfTheirGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := pipe(t, vfs.NewMem())
		go b.expireMembers(b.ctx)
		for _, name := range []string{"abandoned", "g"} {
			b.is(b.log.CommitOffsets(b.ctx, name, map[streamlog.Partition]streamlog.Offset{{Stream: "t"}: {}}, nil), nil)
		}
		joined := w.call(&kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 600_000, ProtocolType: "p",
			Protocols: make([]kmsg.JoinGroupRequestProtocol, 1)}).(*kmsg.JoinGroupResponse)
		for time.Since(b.started) < 8*24*time.Hour {
			w.call(&kmsg.SyncGroupRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation})
			time.Sleep(9 * time.Minute)
		}
		b.equal(b.log.Groups(), "[g]")
		time.Sleep(8 * 24 * time.Hour)
		b.equal(b.log.Groups(), "[]")
	})
}

func (w wire) logIn(token string) wire {
	w.call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	w.call(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + token)})
	return w
}

// answers reports whether the server still serves the connection.
func (w wire) answers() bool {
	var size int32
	if _, err := w.Write(encode(new(kmsg.ApiVersionsRequest))); err != nil || binary.Read(w, binary.BigEndian, &size) != nil {
		return false
	}
	_, err := io.CopyN(io.Discard, w, int64(size))
	return err == nil
}

func TestConnectionsWithoutALoginGiveWay(t *testing.T) {
	b := start(t, Options{Authenticate: tokenIsItsName, MaxConnections: 3})
	dial := func() wire {
		w := wire{must(net.Dial("tcp", b.addr))}
		t.Cleanup(func() { w.Close() })
		return w
	}
	all := []wire{dial().logIn("app"), dial(), dial()}
	open := func() []bool { return []bool{all[0].answers(), all[1].answers(), all[2].answers()} }
	b.equal(open(), "[true true true]")
	b.eventually("a further client is accepted", func() bool { return dial().answers() })
	b.equal(open(), "[true false true]")
}

func TestARevokedTokenCannotKeepItsConnection(t *testing.T) {
	tokens, o := withTokens()
	b := start(t, o)
	w := b.connect().logIn("app")
	b.equal(w.answers(), true)
	tokens.Delete("app")
	b.eventually("the connection ends", func() bool { return !w.answers() })
}

func TestWarningsOfOneClientHideNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := &Server{host: newHost(Options{Log: slog.New(slog.NewTextHandler(&log, nil))})}
		for _, kind := range []warningKind{{"closing", ""}, {"closing", "a"}, {"rejecting", "a"}, {"rejecting", "b"}} {
			log.Reset()
			for range 100 {
				(&connection{Server: s, token: kind.token}).warn(kind.message)
			}
			if n := strings.Count(log.String(), kind.message); n != 20 {
				t.Errorf("%v was logged %d times, want 20", kind, n)
			}
		}
	})
}

func TestAFailedSCRAMLoginNamesItsToken(t *testing.T) {
	_, o := withTokens()
	events := make(chan AuditEvent, 1)
	o.Audit = func(e AuditEvent) { events <- e }
	b := start(t, o)
	for user, want := range map[string]string{"app": "app", "a misplaced password": ""} {
		w := b.connect()
		w.call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-256"})
		w.call(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("n,,n=" + user + ",r=nonce")})
		b.equal((<-events).Subject, want)
	}
}
