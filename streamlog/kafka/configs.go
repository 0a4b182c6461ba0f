package kafka

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

func (r *request) configsOf(kind kmsg.ConfigResourceType, name string) ([]configEntry, error) {
	switch {
	case kind == kmsg.ConfigResourceTypeTopic:
		st, err := r.log.Stream(name)
		if err != nil {
			return nil, err
		}
		return r.topicConfigs(st), nil
	case kind == kmsg.ConfigResourceTypeGroupConfig:
		return configEntries(groupSettings, configLayer{kmsg.ConfigSourceGroupConfig, r.groupConfig(name)}), nil
	case kind == kmsg.ConfigResourceTypeBroker && name == "": // the dynamic defaults of all brokers
		return slices.DeleteFunc(r.brokerConfigs(), func(e configEntry) bool { return e.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig }), nil
	case kind == kmsg.ConfigResourceTypeBroker && slices.ContainsFunc(r.brokers(), func(b kmsg.MetadataResponseBroker) bool { return fmt.Sprint(b.NodeID) == name }):
		return r.brokerConfigs(), nil
	}
	return nil, errorf(kerr.InvalidRequest, "only topics, groups and live brokers have a configuration")
}

func (r *request) describeConfigs(req *kmsg.DescribeConfigsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	named := seen{}
	for _, in := range req.Resources {
		if named.again([2]any{in.ResourceType, in.ResourceName}) {
			continue
		}
		entries, err := r.configsOf(in.ResourceType, in.ResourceName)
		out := kmsg.DescribeConfigsResponseResource{
			ResourceType: in.ResourceType, ResourceName: in.ResourceName, ErrorCode: code(err), ErrorMessage: message(err),
		}
		for _, e := range entries {
			if !req.IncludeDocumentation {
				e.Documentation = nil
			}
			if !req.IncludeSynonyms {
				e.ConfigSynonyms = nil
			}
			if len(in.ConfigNames) == 0 || slices.Contains(in.ConfigNames, e.Name) {
				out.Configs = append(out.Configs, e)
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// listConfigResources is how tools find the groups that have settings, but neither members nor offsets.
func (r *request) listConfigResources(req *kmsg.ListConfigResourcesRequest) kmsg.Response {
	resp := kmsg.NewPtrListConfigResourcesResponse()
	add := func(kind kmsg.ConfigResourceType, name string) {
		if len(req.ResourceTypes) == 0 || slices.Contains(req.ResourceTypes, int8(kind)) {
			resp.ConfigResources = append(resp.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: int8(kind)})
		}
	}
	req.ResourceTypes = slices.Compact(slices.Sorted(slices.Values(req.ResourceTypes)))
	for _, st := range r.log.Streams() {
		add(kmsg.ConfigResourceTypeTopic, st.Name)
	}
	for _, b := range r.brokers() {
		add(kmsg.ConfigResourceTypeBroker, fmt.Sprint(b.NodeID))
	}
	for _, name := range r.configuredGroups() {
		add(kmsg.ConfigResourceTypeGroupConfig, name)
	}
	return resp
}

// alterConfigs replaces the whole configuration.
func (r *request) alterConfigs(req *kmsg.AlterConfigsRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterConfigsResponse()
	for _, in := range req.Resources {
		set, reset := streamlog.Config{}, []string(nil)
		for _, c := range in.Configs {
			if c.Value != nil {
				set[c.Name] = *c.Value
			}
		}
		for _, s := range settingsOf(in.ResourceType) {
			if _, ok := set[s.Name]; !ok {
				reset = append(reset, s.Name)
			}
		}
		err := r.configure(in.ResourceType, in.ResourceName, set, reset, req.ValidateOnly)
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: in.ResourceType, ResourceName: in.ResourceName, ErrorCode: code(err), ErrorMessage: message(err),
		})
	}
	return resp
}

func (r *request) incrementalAlterConfigs(req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for _, in := range req.Resources {
		var err error
		set, reset := streamlog.Config{}, []string(nil)
		for _, c := range in.Configs {
			switch {
			case c.Op == kmsg.IncrementalAlterConfigOpSet && c.Value != nil:
				set[c.Name] = *c.Value
			case c.Op == kmsg.IncrementalAlterConfigOpDelete:
				reset = append(reset, c.Name)
			case (c.Op == kmsg.IncrementalAlterConfigOpAppend || c.Op == kmsg.IncrementalAlterConfigOpSubtract) && c.Name == cleanupPolicy && c.Value != nil:
				st, _ := r.log.Stream(in.ResourceName) // configure reports the error.
				set[c.Name] = editList(st.Config.Get(c.Name), c.Op, *c.Value)
			default:
				err = errorf(kerr.InvalidConfig, "%.100q can only be set to a value or deleted", c.Name)
			}
		}
		if err == nil {
			err = r.configure(in.ResourceType, in.ResourceName, set, reset, req.ValidateOnly)
		}
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: in.ResourceType, ResourceName: in.ResourceName, ErrorCode: code(err), ErrorMessage: message(err),
		})
	}
	return resp
}

// cleanupPolicy is the only list whose items have an effect.
const cleanupPolicy = "cleanup.policy"

// editList appends items to a list with commas, or subtracts them.
func editList(list string, op kmsg.IncrementalAlterConfigOp, items string) string {
	set := map[string]bool{}
	for item := range strings.SplitSeq(list, ",") {
		set[strings.TrimSpace(item)] = true
	}
	delete(set, "")
	for item := range strings.SplitSeq(items, ",") {
		item = strings.TrimSpace(item)
		if op == kmsg.IncrementalAlterConfigOpSubtract {
			delete(set, item)
		} else if len(set) < 3 { // A third item is invalid, whichever it is.
			set[item] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(set)), ",")
}

func (r *request) configure(kind kmsg.ConfigResourceType, name string, set streamlog.Config, reset []string, dryRun bool) error {
	detail := strings.TrimPrefix(describeChanges(settingsOf(kind), set, reset), ", ")
	switch {
	case kind == kmsg.ConfigResourceTypeGroupConfig:
		return r.administer(UseGroup, name, detail, dryRun, func() error { return r.configureGroup(name, set, reset, dryRun) })
	case kind == kmsg.ConfigResourceTypeBroker && name == "":
		return r.administer(Manage, "*", detail, dryRun, func() error { return r.configureDefaults(set, reset, dryRun) })
	case kind == kmsg.ConfigResourceTypeBroker && onlyThrottles(set, reset):
		return r.authoriseMoves()
	case kind != kmsg.ConfigResourceTypeTopic:
		return errorf(kerr.InvalidRequest, "a client can configure only topics, groups and the defaults of all brokers (--entity-type brokers --entity-default)")
	}
	return r.alter(name, detail, dryRun, func(st *streamlog.Stream) error {
		for _, key := range reset {
			delete(st.Config, key)
		}
		maps.Copy(st.Config, set)
		return nil
	})
}

// describeChanges lists changes for the audit log, each after a comma.
func describeChanges(settings []streamlog.Setting, set streamlog.Config, reset []string) string {
	var text strings.Builder
	for _, s := range settings {
		if value, ok := set[s.Name]; ok {
			fmt.Fprintf(&text, ", %s=%.200s", s.Name, value)
		} else if slices.Contains(reset, s.Name) {
			fmt.Fprintf(&text, ", %s reset", s.Name)
		}
	}
	return text.String()
}
