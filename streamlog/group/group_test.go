package group

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// script plays the clients of one group, with a session timeout of 10 s and a rebalance timeout of 30 s.
type script struct {
	*Coordinator
	now     time.Time
	clients map[string]*client
	waiting int
	out     strings.Builder
}

type client struct {
	Identity
	generation int32
	peers      []kmsg.JoinGroupResponseMember
}

func newScript() *script {
	return &script{Coordinator: NewCoordinator("x"), now: time.Unix(1, 0), clients: map[string]*client{}}
}

func (s *script) report(name, verb string, code int16, success string) {
	if code != 0 {
		success = kerr.TypedErrorForCode(code).Message
	}
	fmt.Fprintf(&s.out, "%s %s: %s\n", name, verb, success)
}

// run executes "wait DURATION" or "VERB CLIENT [KEY=VALUE…]".
func (s *script) run(line string) {
	words := strings.Fields(line)
	verb, name := words[0], words[1]
	if s.clients[name] == nil {
		s.clients[name] = &client{generation: -1}
	}
	switch c := s.clients[name]; verb {
	case "wait":
		d, _ := time.ParseDuration(name)
		end := s.now.Add(d)
		for !s.Wake().IsZero() && !s.Wake().After(end) {
			s.now = s.Wake()
			s.Expire(s.now)
		}
		s.now = end
	case "join":
		s.join(name, c, words[2:])
	case "sync":
		req := &kmsg.SyncGroupRequest{Group: "g", MemberID: c.Member, InstanceID: c.Instance, Generation: c.generation}
		for i, m := range c.peers {
			share := fmt.Appendf(nil, "share %d of %d", i+1, len(c.peers))
			req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: share})
		}
		s.waiting++
		s.Sync(s.now, req, func(r *kmsg.SyncGroupResponse) {
			s.waiting--
			s.report(name, verb, r.ErrorCode, string(r.MemberAssignment))
		})
	case "heartbeat":
		s.report(name, verb, s.Heartbeat(s.now, "g", c.Identity, c.generation), "ok")
	case "commit":
		s.report(name, verb, s.MayCommit(s.now, "g", c.Identity, c.generation), "ok")
	case "leave":
		s.report(name, verb, s.Leave(s.now, "g", c.Identity), "ok")
	}
}

func (s *script) join(name string, c *client, options []string) {
	o := map[string]string{"protocols": "range", "topic": "t", "version": "3"}
	for _, option := range options {
		key, value, _ := strings.Cut(option, "=")
		o[key] = value
	}
	if instance, ok := o["instance"]; ok {
		c.Instance = &instance
	}
	req := &kmsg.JoinGroupRequest{
		Version: int16(o["version"][0] - '0'), Group: "g", MemberID: c.Member, InstanceID: c.Instance, ProtocolType: consumerProtocol,
		SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 30_000,
	}
	for p := range strings.SplitSeq(o["protocols"], ",") {
		metadata := kmsg.ConsumerMemberMetadata{Topics: []string{o["topic"]}}
		req.Protocols = append(req.Protocols, protocol{Name: p, Metadata: metadata.AppendTo(nil)})
	}
	s.waiting++
	s.Join(s.now, Client{ID: name}, req, func(r *kmsg.JoinGroupResponse) {
		s.waiting--
		c.Member, c.generation, c.peers = r.MemberID, r.Generation, r.Members
		var text string
		switch r.ErrorCode {
		case 0:
			text = fmt.Sprintf("generation %d, %s, leader %s, %d members", r.Generation, *r.Protocol, r.LeaderID, len(r.Members))
			if r.SkipAssignment && req.Version >= 9 {
				text += ", skip assignment"
			}
		case kerr.UnknownMemberID.Code, kerr.FencedInstanceID.Code:
			c.Member = ""
		}
		s.report(name, "join", r.ErrorCode, text)
	})
}

func TestScripts(t *testing.T) {
	datadriven.RunTest(t, "testdata/rebalance", func(_ *testing.T, d *datadriven.TestData) string {
		s := newScript()
		for step := range strings.FieldsFuncSeq(d.Input, func(r rune) bool { return r == '\n' || r == ';' }) {
			s.run(step)
		}
		return fmt.Sprintf("%s%s with %d members", &s.out, s.Describe("g").State, len(s.Describe("g").Members))
	})
}

// Whatever the clients do, each request is answered once, and nothing remains after they have gone silent.
func TestRandomClients(t *testing.T) {
	stable := 0
	for seed := range uint64(1000) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newScript()
		pick := func(all ...string) string { return all[random.IntN(len(all))] }
		for range 100 {
			if verb := pick("join", "join", "join", "sync", "sync", "heartbeat", "commit", "leave", "wait"); verb == "wait" {
				s.run("wait " + pick("1s", "6s", "11s"))
			} else {
				s.run(verb + pick(" a ", " b ", " c instance=i ", " d instance=i ") + pick("", "", "topic=u", "version=9", "protocols=p,range", "protocols=p"))
			}
			d, static := s.Describe("g"), 0
			for _, m := range d.Members {
				if m.InstanceID != nil {
					static++
				}
			}
			if d.State == string(Stable) {
				stable++
			}
			if static > 1 || s.waiting < 0 || s.waiting > len(d.Members) || d.State == string(Stable) && s.waiting > 0 {
				t.Fatalf("seed %d: %d requests are waiting in %+v after\n%s", seed, s.waiting, d, &s.out)
			}
		}
		s.run("wait 2m")
		if s.waiting != 0 || s.usage.Total != 0 || len(s.Names()) != 0 || !s.Wake().IsZero() {
			t.Fatalf("seed %d: %d requests and %d bytes remain after\n%s", seed, s.waiting, s.usage.Total, &s.out)
		}
	}
	if stable == 0 {
		t.Error("no group ever became stable")
	}
}

func TestMemoryIsBounded(t *testing.T) {
	c, joined := NewCoordinator("x"), 0
	c.Limit.Size = 1 << 20
	c.Limit.Share = 50
	req := &kmsg.JoinGroupRequest{SessionTimeoutMillis: 10_000, ProtocolType: "p", Protocols: []protocol{{Metadata: make([]byte, c.Limit.Size/5)}}}
	for i, token := range "aaaabb" {
		req.Group = fmt.Sprint(i)
		c.Join(time.Unix(1, 0), Client{Token: string(token)}, req, func(r *kmsg.JoinGroupResponse) {
			if r.ErrorCode != kerr.GroupMaxSizeReached.Code {
				joined++
			}
		})
	}
	if joined != 3 {
		t.Errorf("%d members have joined, want two of the first token and one of the second", joined)
	}
}
