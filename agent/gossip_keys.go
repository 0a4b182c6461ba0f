package agent

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/internal/base/atomicfile"
)

// requireServerPeer returns an error unless the caller is a server.
func (a *Agent) requireServerPeer(ctx context.Context) error {
	if a.id == nil {
		return nil // without TLS, the agent listens only on loopback
	}
	if p, ok := peer.FromContext(ctx); ok {
		if t, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			if role, _, err := certs.PeerOf(&t.State); err == nil && role == certs.Server {
				return nil
			}
		}
	}
	return errors.New("only servers may make this request")
}

// changeKeys applies a server's change to the gossip keyring, and returns the key names, primary key first. It also
// rewrites the key file, so that the change survives a restart.
func (a *Agent) changeKeys(c *rpc.KeyChange) (io.ReadCloser, error) {
	ring := a.gossip.Load().Keys()
	if ring == nil && c.Do != rpc.KeysList {
		return nil, errors.New("gossip encryption is not enabled on this agent: set gossip.key_file and restart the agent")
	}
	var err error
	switch c.Do {
	case rpc.KeysList:
	case rpc.KeysAdd:
		err = ring.Add(c.Key)
	case rpc.KeysUse, rpc.KeysRemove:
		key, ok := ring.Find(c.Name)
		switch {
		case !ok && c.Do == rpc.KeysRemove: // possibly a retry
		case !ok:
			err = fmt.Errorf("this agent has no key %q", c.Name)
		case c.Do == rpc.KeysUse:
			err = ring.Use(key)
		default:
			err = ring.Remove(key)
		}
	default:
		err = fmt.Errorf("unknown key operation %.20q", c.Do)
	}
	if err == nil && c.Do != rpc.KeysList {
		if err = a.writeKeys(ring); err != nil {
			err = fmt.Errorf("the change was applied but not saved, so a restart would undo it: %w", err)
		}
	}
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(ring.List())
	return io.NopCloser(strings.NewReader(string(data))), err
}

// writeKeys atomically replaces the key file with the keyring.
func (a *Agent) writeKeys(ring *gossip.Keys) error {
	return atomicfile.Write(a.o.Config.Gossip.KeyFile, 0o600, func(w io.Writer) error {
		for _, key := range ring.All() {
			if _, err := fmt.Fprintln(w, base64.StdEncoding.EncodeToString(key)); err != nil {
				return err
			}
		}
		return nil
	})
}

// GossipKeys lists the keys of all live agents.
func (b *backend) GossipKeys(ctx context.Context) (api.GossipKeyList, error) {
	return b.broadcastKeyChange(ctx, &rpc.KeyChange{Do: rpc.KeysList}), nil
}

// AddGossipKey installs a key on all agents, so that they can decrypt with it.
func (b *backend) AddGossipKey(ctx context.Context, key []byte) (api.GossipKeyList, error) {
	if len(key) != gossip.KeySize {
		return api.GossipKeyList{}, api.Errorf(api.CodeInvalid, "a gossip key must have %d bytes, not %d", gossip.KeySize, len(key)).WithHint("weir gossip keys create generates one")
	}
	return b.changeGossipKeys(ctx, &rpc.KeyChange{Do: rpc.KeysAdd, Key: key})
}

// UseGossipKey makes all agents encrypt with a key, provided that all have it.
func (b *backend) UseGossipKey(ctx context.Context, name string) (api.GossipKeyList, error) {
	now, k, err := b.findGossipKey(ctx, name)
	if err != nil {
		return now, err
	}
	if lacking := len(b.liveMembers()) - len(k.Agents); lacking > 0 {
		return now, api.Errorf(api.CodeConflict, "%d agents do not have the key %s, and could not decrypt gossip", lacking, name).WithHint("add the key first; weir gossip keys list -o wide shows which agents have it")
	}
	return b.changeGossipKeys(ctx, &rpc.KeyChange{Do: rpc.KeysUse, Name: name})
}

// RemoveGossipKey removes a key that no agent encrypts with.
func (b *backend) RemoveGossipKey(ctx context.Context, name string) (api.GossipKeyList, error) {
	now, k, err := b.findGossipKey(ctx, name)
	if err != nil {
		return now, err
	}
	if len(k.Users) > 0 {
		return now, api.Errorf(api.CodeConflict, "the key %s is in use by %s", name, strings.Join(k.Users, ", ")).WithHint("switch to another key first")
	}
	return b.changeGossipKeys(ctx, &rpc.KeyChange{Do: rpc.KeysRemove, Name: name})
}

// findGossipKey looks up a key. All agents must respond, because an unreachable agent may depend on the key.
func (b *backend) findGossipKey(ctx context.Context, name string) (now api.GossipKeyList, k api.GossipKey, err error) {
	now = b.broadcastKeyChange(ctx, &rpc.KeyChange{Do: rpc.KeysList})
	if len(now.Problems) > 0 {
		p := now.Problems[0]
		return now, k, api.Errorf(api.CodeUnavailable, "cannot list the keys of %s: %s", p.Agent, p.Error)
	}
	i := slices.IndexFunc(now.Items, func(k api.GossipKey) bool { return k.Name == name })
	if i < 0 {
		return now, k, api.Errorf(api.CodeNotFound, "no agent has a key %q", name).WithHint("weir gossip keys list shows them")
	}
	return now, now.Items[i], nil
}

// changeGossipKeys applies a change on all agents, and returns the resulting keys.
func (b *backend) changeGossipKeys(ctx context.Context, c *rpc.KeyChange) (api.GossipKeyList, error) {
	done := b.broadcastKeyChange(ctx, c)
	now := b.broadcastKeyChange(ctx, &rpc.KeyChange{Do: rpc.KeysList})
	now.Problems = done.Problems
	return now, nil
}

// liveMembers returns the members that gossip considers alive.
func (b *backend) liveMembers() []gossip.Member {
	return slices.DeleteFunc(b.a.members(), func(m gossip.Member) bool { return m.Status != gossip.Alive })
}

// broadcastKeyChange sends a request to all live agents concurrently, and merges their key lists.
func (b *backend) broadcastKeyChange(ctx context.Context, c *rpc.KeyChange) api.GossipKeyList {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	l := api.GossipKeyList{Items: []api.GossipKey{}}
	for _, a := range askEach(b.liveMembers(), func(m gossip.Member) (names []string, err error) {
		r, err := b.a.openNode(ctx, m.Node.ID, m.Node.RPC, &rpc.Read{Keys: c})
		if err != nil {
			return nil, err
		}
		err = json.NewDecoder(io.LimitReader(r, 64<<10)).Decode(&names)
		return names, errors.Join(err, r.Close())
	}) {
		if a.err != nil {
			l.Problems = append(l.Problems, api.AgentProblem{Agent: a.name, Error: a.err.Error()})
		}
		for i, name := range a.value {
			at := slices.IndexFunc(l.Items, func(k api.GossipKey) bool { return k.Name == name })
			if at < 0 {
				at = len(l.Items)
				l.Items = append(l.Items, api.GossipKey{Name: name, Users: []string{}})
			}
			k := &l.Items[at]
			k.Agents = append(k.Agents, a.name)
			if i == 0 {
				k.Users = append(k.Users, a.name)
			}
		}
	}
	for i := range l.Items {
		slices.Sort(l.Items[i].Agents)
		slices.Sort(l.Items[i].Users)
	}
	slices.SortFunc(l.Items, func(x, y api.GossipKey) int { return strings.Compare(x.Name, y.Name) })
	slices.SortFunc(l.Problems, func(x, y api.AgentProblem) int { return cmp.Compare(x.Agent, y.Agent) })
	return l
}
