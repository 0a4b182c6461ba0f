package kafka

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/group"
)

// groupType is Kafka's name for groups that use JoinGroup and SyncGroup.
const groupType = "classic"

// Groups returns the sorted names of the groups that have members or committed offsets.
func (s *Server) Groups() []string {
	names := s.log.Groups()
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
	resp, named := kmsg.NewPtrDescribeGroupsResponse(), seen{}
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
	resp, hasState, hasType := kmsg.NewPtrListGroupsResponse(), matcher(req.StatesFilter), matcher(req.TypesFilter)
	for _, name := range r.Groups() {
		if d := r.DescribeGroup(name); hasState(d.State) && hasType(groupType) {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{Group: name, ProtocolType: d.ProtocolType, GroupState: d.State, GroupType: groupType})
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

func (r *request) deleteGroups(req *kmsg.DeleteGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	for _, name := range req.Groups {
		err := r.administer(UseGroup, name, "", false, func() error {
			offsets := r.log.Offsets(name)
			switch {
			case len(r.DescribeGroup(name).Members) > 0:
				return kerr.NonEmptyGroup
			case len(offsets) == 0:
				return kerr.GroupIDNotFound
			}
			return r.log.DeleteOffsets(r.ctx, name, slices.Collect(maps.Keys(offsets)))
		})
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: groupCode(err)})
	}
	return resp
}
