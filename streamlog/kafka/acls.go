package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// storedACLs has a key in aclKeyFormat for each ACL. They are kept as Kafka's bindings, and not as the grants that they amount
// to, because tools compare what they list with what they have created.
const storedACLs streamlog.Namespace = "ACLs"

const (
	aclKeyFormat    = "%q %d %d %q %d"
	clusterResource = "kafka-cluster"
	userPrefix      = "User:"
	wildcard        = "*"
)

// acl allows a user an operation on some resources, from all hosts.
type acl struct {
	user    string
	kind    kmsg.ACLResourceType
	pattern kmsg.ACLResourcePatternType
	name    string
	op      kmsg.ACLOperation
}

func (a acl) key() string { return fmt.Sprintf(aclKeyFormat, a.user, a.kind, a.pattern, a.name, a.op) }

func (a acl) String() string {
	return fmt.Sprintf("%s for %q on %s %s %.300q", a.op, a.user, a.pattern, a.kind, a.name)
}

func (a acl) covers(name string) bool {
	if a.pattern == kmsg.ACLResourcePatternTypePrefixed {
		return strings.HasPrefix(name, a.name)
	}
	return a.name == name || a.name == wildcard
}

// actionACLs has the ACLs that together equal each grant.
var actionACLs = map[Action]struct {
	kind kmsg.ACLResourceType
	ops  []kmsg.ACLOperation
}{
	Consume:  {kmsg.ACLResourceTypeTopic, []kmsg.ACLOperation{kmsg.ACLOperationRead}},
	Produce:  {kmsg.ACLResourceTypeTopic, []kmsg.ACLOperation{kmsg.ACLOperationWrite}},
	Create:   {kmsg.ACLResourceTypeTopic, []kmsg.ACLOperation{kmsg.ACLOperationCreate}},
	Manage:   {kmsg.ACLResourceTypeTopic, []kmsg.ACLOperation{kmsg.ACLOperationAlter, kmsg.ACLOperationDelete, kmsg.ACLOperationAlterConfigs}},
	UseGroup: {kmsg.ACLResourceTypeGroup, []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationDelete, kmsg.ACLOperationAlterConfigs}},
	Transact: {kmsg.ACLResourceTypeTransactionalId, []kmsg.ACLOperation{kmsg.ACLOperationWrite}},
}

// requestOperations has the requests that need another of an action's operations than the first.
var requestOperations = map[kmsg.Key]kmsg.ACLOperation{
	kmsg.DeleteTopics:            kmsg.ACLOperationDelete,
	kmsg.DeleteRecords:           kmsg.ACLOperationDelete,
	kmsg.DeleteGroups:            kmsg.ACLOperationDelete,
	kmsg.OffsetDelete:            kmsg.ACLOperationDelete,
	kmsg.DeleteShareGroupOffsets: kmsg.ACLOperationDelete,
	kmsg.AlterConfigs:            kmsg.ACLOperationAlterConfigs,
	kmsg.IncrementalAlterConfigs: kmsg.ACLOperationAlterConfigs,
}

// aclsOf expresses the permissions of the token file as ACLs.
func aclsOf(p Principal) (all []acl) {
	if p.Admin {
		all = append(all, acl{p.Name, kmsg.ACLResourceTypeCluster, kmsg.ACLResourcePatternTypeLiteral, clusterResource, kmsg.ACLOperationAll})
	}
	for action, name := range p.Permissions {
		pattern := kmsg.ACLResourcePatternTypeLiteral
		if prefix, ok := strings.CutSuffix(name, wildcard); ok && prefix != "" {
			name = prefix
			pattern = kmsg.ACLResourcePatternTypePrefixed
		}
		equal := actionACLs[Action(action)]
		for _, op := range equal.ops {
			all = append(all, acl{p.Name, equal.kind, pattern, name, op})
		}
	}
	return all
}

// aclScope is the key of the index. Its name is empty for the ACLs that cover more than one.
type aclScope struct{ user, name string }

// aclTable is a copy of the stored ACLs, which requests read without a lock.
type aclTable struct {
	// loading keeps an older copy from replacing a newer one.
	loading sync.Mutex
	copied  streamlog.ValuesCache
	index   atomic.Pointer[map[aclScope][]acl]
}

func (t *aclTable) load(log *streamlog.Log) error {
	t.loading.Lock()
	defer t.loading.Unlock()
	index := map[aclScope][]acl{}
	for key := range log.Values(storedACLs) {
		var a acl
		if _, err := fmt.Sscanf(key, aclKeyFormat, &a.user, &a.kind, &a.pattern, &a.name, &a.op); err != nil {
			return fmt.Errorf("decoding the stored ACL %.300q: %w", key, err)
		}
		scope := aclScope{user: a.user}
		if a.pattern == kmsg.ACLResourcePatternTypeLiteral && a.name != wildcard {
			scope.name = a.name
		}
		index[scope] = append(index[scope], a)
	}
	t.index.Store(&index)
	return nil
}

// change stores a change, and applies it. ctx must outlast the client, or a stored change might not be applied.
func (t *aclTable) change(ctx context.Context, log *streamlog.Log, put map[string][]byte) error {
	if len(put) == 0 {
		return nil
	}
	commit, err := log.PutValues(ctx, storedACLs, put)
	if err == nil {
		err = commit.Wait(ctx)
	}
	if err != nil {
		return err
	}
	return t.load(log)
}

// has reports whether an ACL allows one of some operations.
func (t *aclTable) has(user string, kind kmsg.ACLResourceType, name string, ops ...kmsg.ACLOperation) bool {
	index := *t.index.Load()
	for _, scope := range [...]aclScope{{user, name}, {user, ""}, {wildcard, name}, {wildcard, ""}} {
		for _, a := range index[scope] {
			if a.kind == kind && (a.op == kmsg.ACLOperationAll || slices.Contains(ops, a.op)) && a.covers(name) {
				return true
			}
		}
	}
	return false
}

// allows reports whether the ACLs allow an action in a kind of request, by Kafka's rules.
func (t *aclTable) allows(user string, action Action, request kmsg.Key, name string) bool {
	op := requestOperations[request]
	if ops := actionACLs[action].ops; !slices.Contains(ops, op) {
		op = ops[0]
	}
	return t.allowsOperation(user, action, op, name)
}

func (t *aclTable) allowsOperation(user string, action Action, op kmsg.ACLOperation, name string) bool {
	if action == Manage && name == wildcard { // This stands for quotas and cluster-wide defaults.
		return t.has(user, kmsg.ACLResourceTypeCluster, clusterResource, kmsg.ACLOperationAlterConfigs)
	}
	return t.has(user, actionACLs[action].kind, name, op) || action == Create && t.has(user, kmsg.ACLResourceTypeCluster, clusterResource, op)
}

// Allows reports whether the ACLs of a user amount to a whole grant, which is what the HTTP API requires.
func (s *Server) Allows(user string, action Action, name string) bool {
	equal, known := actionACLs[action]
	return known && s.refreshCopies() == nil && !slices.ContainsFunc(equal.ops, func(op kmsg.ACLOperation) bool { return !s.acls.allowsOperation(user, action, op, name) })
}
