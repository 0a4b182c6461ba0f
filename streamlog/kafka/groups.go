package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/group"
)

// groupType returns the type of a group. One that has only committed offsets counts as classic.
func (s *Server) groupType(name string) (typ group.Type) {
	s.groups.with(func(c *group.Coordinator, _ time.Time) { typ = c.Type(name) })
	if typ == "" && s.shares.has(name) {
		return group.Share
	}
	return cmp.Or(typ, group.Classic)
}

// checkGroupType keeps a share group and another group from having the same name, since neither would see the other's positions.
func (s *Server) checkGroupType(name string, typ group.Type) error {
	if typ == group.Share && len(s.log.Offsets(name)) > 0 || typ != group.Share && s.shares.has(name) {
		return errorf(kerr.GroupIDNotFound, "group %.260q is not a %s group; delete it, or use another name", name, typ)
	}
	return nil
}

// Groups returns the sorted names of the groups that have members or committed offsets.
func (s *Server) Groups() []string {
	names := append(s.log.Groups(), s.shares.names()...)
	s.groups.with(func(c *group.Coordinator, _ time.Time) { names = append(names, c.Names()...) })
	slices.Sort(names)
	return slices.Compact(names)
}

// DescribeGroup returns the state and the members of a group. It does not use the log.
func (s *Server) DescribeGroup(name string) (d kmsg.DescribeGroupsResponseGroup) {
	s.groups.with(func(c *group.Coordinator, _ time.Time) { d = c.Describe(name) })
	return d
}

func (r *request) describeGroups(req *kmsg.DescribeGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	named := seen{}
	for _, name := range req.Groups {
		if named.again(name) {
			continue
		}
		d := r.DescribeGroup(name)
		if len(d.Members) == 0 && len(r.log.Offsets(name)) == 0 {
			d.State, d.ProtocolType = "Dead", ""
		}
		resp.Groups = append(resp.Groups, d)
	}
	return resp
}

func (r *request) listGroups(req *kmsg.ListGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrListGroupsResponse()
	hasState := matcher(req.StatesFilter)
	hasType := matcher(req.TypesFilter)
	for _, name := range r.Groups() {
		d, typ := r.DescribeGroup(name), r.groupType(name)
		if typ == group.Share {
			d.ProtocolType = string(typ)
		}
		if hasState(d.State) && hasType(string(typ)) {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{Group: name, ProtocolType: d.ProtocolType, GroupState: d.State, GroupType: string(typ)})
		}
	}
	return resp
}

// matcher ignores case. An empty filter matches everything.
func matcher(filter []string) func(string) bool {
	set := map[string]bool{}
	for _, value := range filter {
		set[strings.ToLower(value)] = true
	}
	return func(value string) bool { return len(set) == 0 || set[strings.ToLower(value)] }
}

// DeleteGroup deletes the positions of a group without members.
func (s *Server) DeleteGroup(ctx context.Context, name string) error {
	partitions := slices.AppendSeq(slices.Collect(maps.Keys(s.log.PendingOffsets(name))), maps.Keys(s.log.Offsets(name)))
	switch {
	case len(s.DescribeGroup(name).Members) > 0:
		return kerr.NonEmptyGroup
	case len(partitions) == 0:
		return s.deleteSharePositions(ctx, name, func(string) bool { return true })
	default:
		return s.log.DeleteOffsets(ctx, name, partitions)
	}
}

func (r *request) deleteGroups(req *kmsg.DeleteGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	for _, name := range req.Groups {
		err := r.administer(UseGroup, name, "", false, func() error { return r.DeleteGroup(r.ctx, name) })
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: groupCode(err)})
	}
	return resp
}
