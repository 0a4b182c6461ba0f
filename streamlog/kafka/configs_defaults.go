package kafka

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

type (
	configEntry   = kmsg.DescribeConfigsResponseResourceConfig
	configSynonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
)

// configLayer has the values that come from one source.
type configLayer struct {
	source kmsg.ConfigSource
	values streamlog.Config
}

// configEntries describes settings. The first layer that has a value decides, and the synonyms list all that have one.
func configEntries(settings []streamlog.Setting, layers ...configLayer) (all []configEntry) {
	for _, s := range settings {
		var found []configSynonym
		for _, layer := range layers {
			name := cmp.Or(s.Broker, s.Name)
			if layer.source == kmsg.ConfigSourceDynamicTopicConfig {
				name = s.Name
			}
			if value, ok := layer.values[s.Name]; ok {
				found = append(found, configSynonym{Name: name, Value: new(value), Source: layer.source})
			}
		}
		if s.Legacy && found == nil {
			continue
		}
		found = append(found, configSynonym{Name: cmp.Or(s.Broker, s.Name), Value: new(s.Default), Source: kmsg.ConfigSourceDefaultConfig})
		all = append(all, configEntry{
			Name: s.Name, Value: found[0].Value, Source: found[0].Source, ConfigSynonyms: found, ConfigType: configType(s), Documentation: new(s.About),
		})
	}
	return all
}

func configType(s streamlog.Setting) kmsg.ConfigType {
	switch {
	case s.Boolean:
		return kmsg.ConfigTypeBoolean
	case s.Ratio:
		return kmsg.ConfigTypeDouble
	case len(s.Values) > 0 || s.Text:
		return kmsg.ConfigTypeString
	}
	return kmsg.ConfigTypeLong
}

func (s *Server) topicLayers(own streamlog.Config) []configLayer {
	d := s.log.Defaults()
	return []configLayer{
		{kmsg.ConfigSourceDynamicTopicConfig, own}, {kmsg.ConfigSourceDynamicDefaultBrokerConfig, d.Stored}, {kmsg.ConfigSourceStaticBrokerConfig, d.Configured},
	}
}

func (s *Server) topicConfigs(st streamlog.Stream) []configEntry {
	return configEntries(streamlog.Settings, s.topicLayers(st.Config)...)
}

// inheritedSettings returns the settings of a topic that have a cluster-wide default.
func inheritedSettings() []streamlog.Setting {
	return slices.DeleteFunc(slices.Clone(streamlog.Settings), func(s streamlog.Setting) bool { return s.Broker == "" })
}

// settingsOf returns the settings that a client can change for a kind of resource.
func settingsOf(kind kmsg.ConfigResourceType) []streamlog.Setting {
	switch kind {
	case kmsg.ConfigResourceTypeGroupConfig:
		return groupSettings
	case kmsg.ConfigResourceTypeBroker:
		all := inheritedSettings()
		for i := range all {
			all[i].Name = all[i].Broker
		}
		return all
	}
	return streamlog.Settings
}

// brokerConfigs returns the defaults of topics, and the other settings that tools look for.
func (s *Server) brokerConfigs() []configEntry {
	all := configEntries(inheritedSettings(), s.topicLayers(nil)...)
	for i := range all {
		all[i].Name = all[i].ConfigSynonyms[0].Name
	}
	for _, c := range [][2]string{
		{"auto.create.topics.enable", strconv.FormatBool(s.o.AutoCreate)},
		{"default.replication.factor", strconv.Itoa(len(s.placement().all))},
		{"delete.topic.enable", "true"},
		{"log.cleanup.policy", "delete"},
		{"num.partitions", strconv.Itoa(int(s.o.Partitions))},
		{"transaction.max.timeout.ms", fmt.Sprint(streamlog.MaxTxnTimeout.Milliseconds())},
	} {
		e := configEntry{Name: c[0], Value: &c[1], ReadOnly: true, Source: kmsg.ConfigSourceStaticBrokerConfig, ConfigType: kmsg.ConfigTypeString}
		e.ConfigSynonyms = []configSynonym{{Name: e.Name, Value: e.Value, Source: e.Source}}
		all = append(all, e)
	}
	return all
}

// configureDefaults changes the defaults of topics, which the request names as the settings of a broker.
func (r *request) configureDefaults(set streamlog.Config, reset []string, dryRun bool) error {
	settings := inheritedSettings()
	values := streamlog.Config{}
	var removed []string
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(set)), reset) {
		i := slices.IndexFunc(settings, func(s streamlog.Setting) bool { return s.Broker == name })
		if i < 0 {
			return errorf(kerr.InvalidConfig, "%.100q cannot be changed by a client; only the defaults of topics can, such as log.retention.ms", name)
		}
		if value, ok := set[name]; ok {
			values[settings[i].Name] = value
		} else {
			removed = append(removed, settings[i].Name)
		}
	}
	return r.log.ChangeDefaults(r.ctx, values, removed, dryRun)
}
