package database

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
)

// parameter is a run-time parameter.
type parameter struct {
	// name is spelled as in PostgreSQL.
	name, initial string
	// reported indicates that clients are told of each change.
	reported bool
	// check returns the canonical form of a value, or false. If it is nil, any value is accepted and has no effect.
	check func(string) (string, bool)
	// valid describes the values that check accepts.
	valid string
}

// fixed is a parameter that may be set only to other spellings of its value.
func fixed(name, value string, reported bool, spellings ...string) parameter {
	return parameter{name, value, reported, func(v string) (string, bool) {
		v = strings.ToLower(strings.ReplaceAll(v, " ", ""))
		return value, v == strings.ToLower(strings.ReplaceAll(value, " ", "")) || slices.Contains(spellings, v)
	}, value}
}

func oneOf(name string, values ...string) parameter {
	return parameter{name: name, initial: values[0], valid: strings.Join(values, ", "), check: func(v string) (string, bool) {
		v = cmp.Or(map[string]string{"true": "on", "false": "off"}[strings.ToLower(v)], strings.ToLower(v))
		return v, slices.Contains(values, v)
	}}
}

func duration(name string) parameter {
	return parameter{name: name, initial: "0", valid: "milliseconds, or a duration such as '5 s'", check: func(v string) (string, bool) {
		_, ok := parseDuration(v)
		return v, ok
	}}
}

// parseDuration reads a duration whose default unit is the millisecond.
func parseDuration(text string) (time.Duration, bool) {
	if n, err := strconv.ParseUint(text, 10, 31); err == nil {
		return time.Duration(n) * time.Millisecond, true
	}
	d, err := connector.ParseDuration(text)
	return d, err == nil && d > 0
}

// parameters are by their lower-case names.
var parameters = func() map[string]parameter {
	all := map[string]parameter{}
	for _, p := range []parameter{
		fixed("server_version", "15.0", true), fixed("server_version_num", "150000", false), fixed("server_encoding", "UTF8", true),
		fixed("client_encoding", "UTF8", true, "utf-8", "'utf-8'", "unicode", "sql_ascii", "auto"),
		{name: "DateStyle", initial: "ISO, MDY", reported: true, valid: pgtime.Styles}, fixed("IntervalStyle", "postgres", true),
		fixed("integer_datetimes", "on", true), fixed("standard_conforming_strings", "on", true, "true"), fixed("bytea_output", "hex", false),
		fixed("is_superuser", "off", true), fixed("in_hot_standby", "off", true), fixed("max_identifier_length", "63", false),
		fixed("max_index_keys", "32", false), fixed("block_size", "8192", false), fixed("lc_collate", "C", false), fixed("lc_ctype", "C", false),
		fixed("default_with_oids", "off", false, "false"),
		oneOf("default_transaction_isolation", readCommitted, repeatableRead, serializable), oneOf("default_transaction_read_only", "off", "on"),
		oneOf("client_min_messages", "notice", "debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "info", "warning", "error"),
		oneOf(historyLossParameter, "off", "on"), oneOf(readHistoryParameter, "auto", "on", "off"),
		duration("statement_timeout"), duration("lock_timeout"), duration("idle_in_transaction_session_timeout"), duration("idle_session_timeout"),
		{name: "application_name", reported: true}, {name: "search_path", initial: `"$user", public`},
		{name: "TimeZone", initial: "UTC", reported: true, valid: "the name of a zone, such as 'Europe/Berlin'", check: checkZone},
		{name: "parallelism", initial: "0", valid: "0 for the default, or a number up to 128", check: func(v string) (string, bool) {
			n, err := strconv.Atoi(v)
			return v, err == nil && n >= 0 && n <= 128
		}},
		// Clients and dumps set these, which cannot affect a result here.
		{name: "extra_float_digits", initial: "1"}, {name: "jit", initial: "off"}, {name: "synchronous_commit", initial: "on"},
		{name: "row_security", initial: "on"},
		{name: "check_function_bodies", initial: "on"}, {name: "xmloption", initial: "content"}, {name: "default_tablespace"},
		{name: "default_table_access_method", initial: "heap"}, {name: "work_mem", initial: "4MB"}, {name: "lc_messages", initial: "C"},
		{name: "lc_monetary", initial: "C"}, {name: "escape_string_warning", initial: "on"}, {name: "synchronize_seqscans", initial: "on"},
	} {
		all[strings.ToLower(p.name)] = p
	}
	return all
}()

func checkZone(name string) (string, bool) {
	if slices.Contains([]string{"utc", "gmt", "z", "0", "+00:00", "gmt+00:00", "gmt-00:00"}, strings.ToLower(name)) {
		return "UTC", true
	}
	// A number counts hours east of Greenwich, but the offset in a POSIX name counts west.
	if hours, err := strconv.ParseFloat(name, 64); err == nil && math.Abs(hours) <= 15 {
		minutes := int(math.Round(math.Abs(hours) * 60))
		signs := map[bool]string{true: "-+", false: "+-"}[hours < 0]
		offset := strings.TrimSuffix(fmt.Sprintf("%02d:%02d", minutes/60, minutes%60), ":00")
		name = fmt.Sprintf("<%c%s>%c%[2]s", signs[0], offset, signs[1])
	} else if err == nil {
		return "", false
	}
	zone, err := function.FindZone(name)
	if err != nil {
		return "", false
	}
	return zone.String(), true
}

// settings are the values of a connection's parameters. They are immutable.
type settings struct {
	values map[string]string
	// The rest is derived.
	reported                              map[string]string
	zone                                  *time.Location
	dateOrder                             pgtime.Order
	searchPath                            []string
	statementTimeout, lockTimeout         time.Duration
	idleTimeout, idleInTransactionTimeout time.Duration
	parallelism                           int
}

// jobAliases has the settings of jobs that are other names of a parameter.
var jobAliases = map[string]string{"table.local-time-zone": "timezone", "parallelism.default": "parallelism"}

// parameterKey returns the key of a parameter in [parameters] and in the values of [settings].
func parameterKey(name string) string {
	name = strings.ToLower(name)
	return cmp.Or(jobAliases[name], name)
}

func (s *settings) get(name string) (string, bool) {
	name = parameterKey(name)
	if value, ok := s.values[name]; ok {
		return value, true
	}
	p, ok := parameters[name]
	return p.initial, ok
}

// value returns that of a known parameter.
func (s *settings) value(name string) string {
	value, _ := s.get(name)
	return value
}

// storedZone returns the time zone as a definition stores it, which is "" for UTC.
func (s *settings) storedZone() string {
	if zone := s.value("timezone"); zone != "UTC" {
		return zone
	}
	return ""
}

// storedDateOrder returns the date order as a definition stores it, which is "" for MDY.
func (s *settings) storedDateOrder() string {
	if s.dateOrder == pgtime.MDY {
		return ""
	}
	return s.dateOrder.String()
}

// checkDateStyle depends on the settings, because a style without an order keeps the current one.
func (s *settings) checkDateStyle(style string) (string, bool) {
	order, ok := pgtime.ParseStyle(style, cmp.Or(s.dateOrder, pgtime.MDY))
	return "ISO, " + order.String(), ok
}

func unknownParameter(name string) *Error {
	if name == windowParameter {
		return Errorf("55P02", "parameter %q applies to the whole database", name).WithHint("use ALTER DATABASE … SET (%s = '1 d')", name)
	}
	return Errorf("42704", "unrecognised configuration parameter %q", name).WithHint("SHOW ALL lists the parameters")
}

// checkJobSetting rejects a setting of jobs that would have no effect in a database, or another one than in a job.
func checkJobSetting(key, value string) error {
	unsupported := Errorf("0A000", "the setting %q applies only to jobs, and not in a database", key)
	switch {
	case key == "table.local-time-zone" && function.IsOffset(value): // PostgreSQL and Flink give the sign opposite meanings.
		return Errorf("22023", "invalid value for parameter %q: %.100q", key, value).WithHint("it must be the name of a zone, such as 'Europe/Berlin'")
	case value == "", parameters[parameterKey(key)].name != "", !session.IsSetting(key): // RESET sets the empty value.
		return nil
	case key == "execution.checkpointing.mode" && strings.EqualFold(value, "EXACTLY_ONCE"):
		return nil
	case key == "table.exec.state.ttl":
		return unsupported.WithHint("to bound the state of a view, filter by time: WHERE at > now() - INTERVAL '1 day'")
	}
	return unsupported.WithHint("remove the statement, or run the script as a job, with weir sql and without --database")
}

// with returns the settings with another value. A name with a dot is a user's own, unless it is a setting of jobs.
func (s *settings) with(name, value string) (*settings, error) {
	if err := checkJobSetting(strings.ToLower(name), value); err != nil {
		return nil, err
	}
	p, known := parameters[parameterKey(name)]
	if p.name == "DateStyle" {
		p.check = s.checkDateStyle
	}
	if !known && (!strings.Contains(name, ".") || len(s.values) > 1000) {
		return nil, unknownParameter(name)
	} else if p.check != nil {
		canonical, ok := p.check(value)
		if !ok {
			return nil, Errorf("22023", "invalid value for parameter %q: %.100q", p.name, value).WithHint("it must be %s", p.valid)
		}
		value = canonical
	}
	values := maps.Clone(s.values)
	values[parameterKey(name)] = value
	return newSettings(values), nil
}

func newSettings(values map[string]string) *settings {
	s := &settings{values: values, reported: map[string]string{}, zone: time.UTC}
	for key, p := range parameters {
		if p.reported {
			s.reported[p.name] = s.value(key)
		}
	}
	if name := s.value("timezone"); name != "UTC" {
		s.zone, _ = function.FindZone(name) // It was checked, like the others.
	}
	s.dateOrder, _ = pgtime.ParseStyle(s.value("datestyle"), pgtime.MDY)
	s.statementTimeout, _ = parseDuration(s.value("statement_timeout"))
	s.lockTimeout, _ = parseDuration(s.value("lock_timeout"))
	s.idleTimeout, _ = parseDuration(s.value("idle_session_timeout"))
	s.idleInTransactionTimeout, _ = parseDuration(s.value("idle_in_transaction_session_timeout"))
	s.parallelism, _ = strconv.Atoi(s.value("parallelism"))
	for name := range strings.SplitSeq(s.value("search_path"), ",") {
		if name = strings.TrimSpace(name); strings.HasPrefix(name, `"`) {
			s.searchPath = append(s.searchPath, strings.ReplaceAll(strings.TrimSuffix(name[1:], `"`), `""`, `"`))
		} else {
			s.searchPath = append(s.searchPath, strings.ToLower(name))
		}
	}
	return s
}

// TimeInput returns a parser of dates and times with the connection's settings.
func (c *Conn) TimeInput() function.TimeInput {
	s := c.settings
	return function.TimeInput{Parser: pgtime.Parser{Order: s.dateOrder, Now: time.Now().In(s.zone)}, Zone: s.zone}
}

// setting returns the value of a parameter.
func (c *Conn) setting(name string) (string, bool) {
	switch strings.ToLower(name) {
	case "transaction_isolation":
		return c.txn.isolation, true
	case "transaction_read_only":
		return map[bool]string{true: "on", false: "off"}[c.txn.readOnly || c.options.ReadOnly], true
	case windowParameter:
		return windowOf(c.d.catalog()).String(), true
	case "session_authorization":
		return c.options.User, true
	}
	return c.settings.get(name)
}

// set changes a parameter for the session or, with local, until the end of the transaction.
func (c *Conn) set(name, value string, local bool) (err error) {
	next, err := c.settings.with(name, value)
	if err != nil {
		return err
	}
	c.settings = next
	if !local {
		c.txn.kept, err = c.txn.kept.with(name, value)
	}
	return err
}

func (c *Conn) setParameter(s *parse.SetParameter) (*Result, error) {
	result := &Result{Tag: map[bool]string{true: "RESET", false: "SET"}[s.IsReset]}
	if s.Name == "" {
		c.settings, c.txn.kept = c.initial, c.initial
		return result, nil
	}
	values := slices.Clone(s.Values)
	if values == nil {
		return result, c.set(parameterKey(s.Name), c.initial.value(s.Name), s.Local)
	}
	if strings.EqualFold(s.Name, "search_path") {
		for i, schema := range values {
			values[i] = parse.QuoteName(schema)
		}
	}
	return result, c.set(s.Name, strings.Join(values, ", "), s.Local)
}

// settingNames returns the names of all parameters, sorted.
func (c *Conn) settingNames() []string {
	names := []string{"transaction_isolation", "transaction_read_only"}
	for _, p := range parameters {
		names = append(names, p.name)
	}
	slices.Sort(names)
	return names
}

func (c *Conn) showSetting(name string) (*rowsOf, error) {
	if name == "all" {
		rows := newRows("name text", "setting text")
		for _, name := range c.settingNames() {
			value, _ := c.setting(name)
			rows.add(name, value)
		}
		return rows, nil
	}
	name = cmp.Or(map[string]string{"time zone": "timezone", "transaction isolation level": "transaction_isolation"}[name], strings.ReplaceAll(name, " ", "_"))
	value, ok := c.setting(name)
	if !ok {
		return nil, unknownParameter(name)
	}
	rows := newRows(cmp.Or(parameters[name].name, name) + " text")
	rows.add(value)
	return rows, nil
}
