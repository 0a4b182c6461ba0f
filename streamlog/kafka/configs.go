package kafka

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

type configEntry = kmsg.DescribeConfigsResponseResourceConfig

func configEntries(settings []streamlog.Setting, config streamlog.Config) (all []configEntry) {
	for _, s := range settings {
		e := configEntry{
			Name: s.Name, Value: new(cmp.Or(config[s.Name], s.Default)), Documentation: new(s.About),
			Source: kmsg.ConfigSourceDefaultConfig, ConfigType: kmsg.ConfigTypeLong,
		}
		if _, set := config[s.Name]; set {
			e.Source = kmsg.ConfigSourceDynamicTopicConfig
		}
		if len(s.Values) > 0 || s.Text {
			e.ConfigType = kmsg.ConfigTypeString
		} else if s.Ratio {
			e.ConfigType = kmsg.ConfigTypeDouble
		}
		all = append(all, e)
	}
	return all
}

// brokerConfigs returns the settings that tools look for.
func (s *Server) brokerConfigs() (all []configEntry) {
	var defaults streamlog.Config
	for _, c := range [][2]string{
		{"auto.create.topics.enable", strconv.FormatBool(s.o.AutoCreate)},
		{"default.replication.factor", "1"},
		{"delete.topic.enable", "true"},
		{"log.retention.bytes", defaults.Get("retention.bytes")},
		{"log.retention.ms", defaults.Get("retention.ms")},
		{"message.max.bytes", defaults.Get("max.message.bytes")},
		{"num.partitions", strconv.Itoa(int(s.o.Partitions))},
		{"transaction.max.timeout.ms", fmt.Sprint(streamlog.MaxTxnTimeout.Milliseconds())},
	} {
		all = append(all, configEntry{
			Name: c[0], Value: &c[1], ReadOnly: true, Source: kmsg.ConfigSourceStaticBrokerConfig, ConfigType: kmsg.ConfigTypeString,
		})
	}
	return all
}

func (r *request) configsOf(kind kmsg.ConfigResourceType, name string) ([]configEntry, error) {
	switch {
	case kind == kmsg.ConfigResourceTypeTopic:
		st, err := r.log.Stream(name)
		if err != nil {
			return nil, err
		}
		return configEntries(streamlog.Settings, st.Config), nil
	case kind == kmsg.ConfigResourceTypeGroupConfig:
		all := configEntries(groupSettings, r.groupConfig(name))
		for i := range all {
			if all[i].Source != kmsg.ConfigSourceDefaultConfig {
				all[i].Source = kmsg.ConfigSourceGroupConfig
			}
		}
		return all, nil
	case kind == kmsg.ConfigResourceTypeBroker && name == "": // the dynamic defaults of all brokers
		return nil, nil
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
			if req.IncludeSynonyms {
				e.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{{Name: e.Name, Value: e.Value, Source: e.Source}}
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
		settings := streamlog.Settings
		if in.ResourceType == kmsg.ConfigResourceTypeGroupConfig {
			settings = groupSettings
		}
		for _, s := range settings {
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

// cleanupPolicy is the only setting whose value is a list.
const cleanupPolicy = "cleanup.policy"

// editList appends items to a list with commas, or subtracts them.
func editList(list string, op kmsg.IncrementalAlterConfigOp, items string) string {
	set := map[string]bool{}
	for item := range strings.SplitSeq(list, ",") {
		set[strings.TrimSpace(item)] = true
	}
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
	detail := strings.TrimPrefix(describeChanges(set, reset), ", ")
	if kind == kmsg.ConfigResourceTypeGroupConfig {
		return r.administer(UseGroup, name, detail, dryRun, func() error { return r.configureGroup(name, set, reset, dryRun) })
	} else if kind != kmsg.ConfigResourceTypeTopic {
		return errorf(kerr.InvalidRequest, "only topics and groups can be configured by a client; set the keys under streams in the agent's configuration")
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
func describeChanges(set streamlog.Config, reset []string) string {
	var text strings.Builder
	for _, s := range slices.Concat(streamlog.Settings, groupSettings) {
		if value, ok := set[s.Name]; ok {
			fmt.Fprintf(&text, ", %s=%.200s", s.Name, value)
		} else if slices.Contains(reset, s.Name) {
			fmt.Fprintf(&text, ", %s reset", s.Name)
		}
	}
	return text.String()
}
