package kafka

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/streamlog"
)

// groupConfigs has the keys SETTING/GROUP.
const groupConfigs streamlog.Namespace = "group settings"

var groupSettings = []streamlog.Setting{
	{Name: "consumer.heartbeat.interval.ms", Default: "3000", Min: 100, Max: 15_000, About: "How often a member sends a heartbeat."},
	{Name: "consumer.session.timeout.ms", Default: "45000", Min: 6000, Max: 1_800_000, About: "When a silent member is removed."},
	{Name: "share.auto.offset.reset", Default: "latest", Values: []string{"latest", "earliest"}, About: "Where the group begins in a topic."},
	{Name: "share.delivery.count.limit", Default: "5", Min: 1, Max: 1000, About: "How often a record is delivered before it is given up."},
	{Name: "share.heartbeat.interval.ms", Default: "3000", Min: 100, Max: 15_000, About: "How often a member sends a heartbeat."},
	{Name: "share.isolation.level", Default: "read_committed", Values: []string{"read_committed"}, About: "Only committed records are delivered."},
	{Name: "share.record.lock.duration.ms", Default: "30000", Min: 1000, Max: 3_600_000, About: "How long a member has to acknowledge a record."},
	{Name: "share.session.timeout.ms", Default: "45000", Min: 6000, Max: 1_800_000, About: "When a silent member is removed."},
}

// groupSetting returns the value of one of groupSettings.
func (s *Server) groupSetting(group, name string) string {
	i := slices.IndexFunc(groupSettings, func(s streamlog.Setting) bool { return s.Name == name })
	return cmp.Or(string(s.log.Value(groupConfigs, name+"/"+group)), groupSettings[i].Default)
}

func (s *Server) groupNumber(group, name string) int64 {
	n, _ := strconv.ParseInt(s.groupSetting(group, name), 10, 64) // It was validated.
	return n
}

func (s *Server) groupDuration(group, name string) time.Duration {
	return time.Duration(s.groupNumber(group, name)) * time.Millisecond
}

func (s *Server) groupConfig(group string) streamlog.Config {
	config := streamlog.Config{}
	for _, setting := range groupSettings {
		if value := s.log.Value(groupConfigs, setting.Name+"/"+group); value != nil {
			config[setting.Name] = string(value)
		}
	}
	return config
}

// configuredGroups returns the sorted names of the groups that have settings of their own.
func (s *Server) configuredGroups() (names []string) {
	for key := range s.log.Values(groupConfigs) {
		_, name, _ := strings.Cut(key, "/")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *request) configureGroup(group string, set streamlog.Config, reset []string, dryRun bool) error {
	if err := cmp.Or(checkGroupName(group), set.ValidateFor(groupSettings)); err != nil || dryRun {
		return err
	}
	put := map[string][]byte{}
	for _, s := range groupSettings {
		if value, ok := set[s.Name]; ok || slices.Contains(reset, s.Name) {
			put[s.Name+"/"+group] = []byte(value)
		}
	}
	commit, err := r.log.PutOwnedValues(r.ctx, groupConfigs, put)
	if err != nil {
		return err
	}
	return commit.Wait(r.ctx)
}
