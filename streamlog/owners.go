package streamlog

import (
	"strings"

	"github.com/weirflow/weir/streamlog/tenant"
)

// The tables of a fixed size are also divided among tokens. An entry belongs to the token that has created it, whose name is
// stored under the same key in a second namespace.
const ownersPrefix = "owners of "

// partitionTable stands for the streams by their names. Only its owners are stored as values.
const partitionTable Namespace = "partitions"

func (in Namespace) owners() Namespace { return ownersPrefix + in }

// owned returns the table whose owners a namespace has, if it has any.
func (in Namespace) owned() (Namespace, bool) {
	table, ok := strings.CutPrefix(string(in), ownersPrefix)
	return Namespace(table), ok
}

func (l *Log) fixedLimit(table Namespace) tenant.Limit {
	if table == partitionTable {
		return tenant.Limit{Table: string(table), Size: MaxPartitions, Share: l.o.Limits.TokenShare}
	}
	return tenant.Limit{Table: "stored_" + strings.ReplaceAll(string(table), " ", "_"), Size: MaxNamespaceBytes, Share: l.o.Limits.TokenShare}
}

func (s *state) owner(table Namespace, key string) string {
	return string(s.values[table.owners()][key])
}

func (s *state) usageOf(table Namespace) *tenant.Usage {
	if s.usages[table] == nil {
		s.usages[table] = new(tenant.Usage)
	}
	return s.usages[table]
}

// charge records that an entry has grown or shrunk.
func (s *state) charge(table Namespace, key string, growth int) {
	if growth != 0 {
		s.usageOf(table).Add(s.owner(table, key), int64(growth))
	}
}

// transfer charges an entry to the token that is about to become its owner.
func (s *state) transfer(table Namespace, key, token string) {
	cost := valueCost(key, s.values[table][key])
	if st := s.byName[key]; table == partitionTable && st != nil {
		cost = len(st.partitions)
	}
	s.charge(table, key, -cost)
	s.usageOf(table).Add(token, int64(cost))
}

func (l *Log) setStreamOwnerLocked(name, token string) {
	if l.mu.state.owner(partitionTable, name) != token {
		l.queueValueLocked(partitionTable.owners(), name, token)
	}
}
