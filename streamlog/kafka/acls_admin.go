package kafka

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// maxACLMatches bounds the response to DeleteAcls, whose filters may each match all ACLs.
const maxACLMatches = 250_000

// aclFilter selects ACLs. kmsg makes the pattern of version 0 literal.
type aclFilter kmsg.DeleteACLsRequestFilter

func (f *aclFilter) matches(a acl) bool {
	named := f.ResourceName == nil || *f.ResourceName == a.name
	switch f.ResourcePatternType {
	case kmsg.ACLResourcePatternTypeAny:
	case kmsg.ACLResourcePatternTypeMatch:
		named = named || a.covers(*f.ResourceName)
	default:
		named = named && f.ResourcePatternType == a.pattern
	}
	return named && (f.ResourceType == kmsg.ACLResourceTypeAny || f.ResourceType == a.kind) &&
		(f.Principal == nil || *f.Principal == userPrefix+a.user) && (f.Host == nil || *f.Host == wildcard) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == a.op) &&
		(f.PermissionType == kmsg.ACLPermissionTypeAny || f.PermissionType == kmsg.ACLPermissionTypeAllow)
}

// allACLs returns the ACLs in the order of their resources, and tells which of them the token file has.
func (s *Server) allACLs() (all []acl, inFile map[acl]bool) {
	inFile = map[acl]bool{}
	for _, user := range s.o.Users.All() {
		for _, a := range aclsOf(user) {
			all = append(all, a)
			inFile[a] = true
		}
	}
	for _, stored := range *s.acls.index.Load() {
		all = append(all, stored...)
	}
	slices.SortFunc(all, func(a, b acl) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name), cmp.Compare(a.pattern, b.pattern), cmp.Compare(a.user, b.user), cmp.Compare(a.op, b.op))
	})
	return slices.Compact(all), inFile
}

func (r *request) describeACLs(req *kmsg.DescribeACLsRequest) kmsg.Response {
	if err := r.authoriseSecurity(kmsg.ACLOperationDescribe); err != nil {
		return &kmsg.DescribeACLsResponse{ErrorCode: code(err), ErrorMessage: message(err)}
	}
	filter := aclFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	}
	resp := kmsg.NewPtrDescribeACLsResponse()
	all, _ := r.allACLs()
	var last *kmsg.DescribeACLsResponseResource
	for _, a := range all {
		if !filter.matches(a) {
			continue
		}
		if last == nil || last.ResourceType != a.kind || last.ResourceName != a.name || last.ResourcePatternType != a.pattern {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{ResourceType: a.kind, ResourceName: a.name, ResourcePatternType: a.pattern})
			last = &resp.Resources[len(resp.Resources)-1]
		}
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: userPrefix + a.user, Host: wildcard, Operation: a.op, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	return resp
}

// requestedACL rejects what would not be enforced.
func requestedACL(c kmsg.CreateACLsRequestCreation) (acl, error) {
	const maxUser, maxName = 64, 1024
	user, isUser := strings.CutPrefix(c.Principal, userPrefix)
	var fault string
	switch {
	case c.PermissionType != kmsg.ACLPermissionTypeAllow:
		fault = "an ACL can only allow; remove the permission that it would deny instead"
	case c.Host != wildcard:
		fault = "the host must be *, because a permission does not depend on the client's address"
	case !isUser || user == "" || len(user) > maxUser || strings.ContainsAny(user, "=, "):
		fault = "the principal must be User:* or User:NAME with the name of a token, which for a certificate is its common name without CN="
	case c.ResourceType < kmsg.ACLResourceTypeTopic || c.ResourceType > kmsg.ACLResourceTypeTransactionalId:
		fault = "the resource must be a topic, a group, a transactional id or the cluster"
	case c.ResourceName == "" || len(c.ResourceName) > maxName || c.ResourceType == kmsg.ACLResourceTypeCluster && c.ResourceName != clusterResource:
		fault = "the name of the resource must have 1 to 1024 bytes, and that of the cluster is " + clusterResource
	case c.ResourcePatternType != kmsg.ACLResourcePatternTypeLiteral && c.ResourcePatternType != kmsg.ACLResourcePatternTypePrefixed:
		fault = "the pattern must be literal or prefixed"
	case c.Operation < kmsg.ACLOperationAll || c.Operation > kmsg.ACLOperationIdempotentWrite:
		fault = "the operation is not supported"
	default:
		return acl{user, c.ResourceType, c.ResourcePatternType, c.ResourceName, c.Operation}, nil
	}
	return acl{}, errorf(kerr.InvalidRequest, "%s", fault)
}

func (r *request) createACLs(req *kmsg.CreateACLsRequest) kmsg.Response {
	denied := r.authoriseSecurity(kmsg.ACLOperationAlter)
	var valid []acl
	var failures []error
	for _, c := range req.Creations {
		a, err := requestedACL(c)
		failures = append(failures, cmp.Or(denied, err))
		if denied == nil && err == nil {
			valid = append(valid, a)
		}
	}
	stored := r.storeACLs(valid, []byte{1})
	resp := kmsg.NewPtrCreateACLsResponse()
	for _, err := range failures {
		err = cmp.Or(err, stored)
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: code(err), ErrorMessage: message(err)})
	}
	return resp
}

// storeACLs creates ACLs atomically, or deletes them if the value is nil.
func (r *request) storeACLs(list []acl, value []byte) error {
	put := map[string][]byte{}
	for _, a := range list {
		put[a.key()] = value
	}
	err := r.acls.change(r.serving, r.log, put)
	for _, a := range list {
		r.audit(AuditEvent{Subject: a.name, Detail: a.String(), Err: err})
	}
	return err
}

var errInTokenFile = errorf(kerr.PolicyViolation, "this permission comes from the token file, which clients cannot change; remove it there")

func (r *request) deleteACLs(req *kmsg.DeleteACLsRequest) kmsg.Response {
	resp := &kmsg.DeleteACLsResponse{Results: make([]kmsg.DeleteACLsResponseResult, len(req.Filters))}
	if err := r.deleteMatchingACLs(req.Filters, resp.Results); err != nil {
		for i := range resp.Results {
			resp.Results[i] = kmsg.DeleteACLsResponseResult{ErrorCode: code(err), ErrorMessage: message(err)}
		}
	}
	return resp
}

func (r *request) deleteMatchingACLs(filters []kmsg.DeleteACLsRequestFilter, results []kmsg.DeleteACLsResponseResult) error {
	if err := r.authoriseSecurity(kmsg.ACLOperationAlter); err != nil {
		return err
	}
	all, inFile := r.allACLs()
	var deleted []acl
	matches := 0
	for i := range filters {
		for _, a := range all {
			if !(*aclFilter)(&filters[i]).matches(a) {
				continue
			}
			var err error
			if inFile[a] {
				err = errInTokenFile
			}
			if r.log.Value(storedACLs, a.key()) != nil {
				deleted = append(deleted, a)
			}
			results[i].MatchingACLs = append(results[i].MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ErrorCode: code(err), ErrorMessage: message(err), ResourceType: a.kind, ResourceName: a.name, ResourcePatternType: a.pattern,
				Principal: userPrefix + a.user, Host: wildcard, Operation: a.op, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
		matches += len(results[i].MatchingACLs)
		if matches > maxACLMatches {
			return errorf(kerr.InvalidRequest, "the filters match more than %d ACLs; send narrower ones", maxACLMatches)
		}
	}
	if err := r.storeACLs(deleted, nil); err != nil {
		return err
	}
	return r.checkEnforced(storedACLs) // Also without matches, because the request may be a repetition.
}

// checkEnforced keeps a revocation from being reported as complete while a broker may not know of it.
func (r *request) checkEnforced(in streamlog.Namespace) error {
	if behind := r.log.OutdatedOwners(r.ctx, in); len(behind) > 0 {
		return errorf(kerr.RequestTimedOut, "the change is stored, but the brokers %q have not confirmed it, and may use the old %s "+
			"until they do; run weir stream status, and reconnect or stop them", behind, in)
	}
	return nil
}
