package pgcatalog

import (
	"math"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/parse"
)

// sessionFunctions describe the connection and the server.
var sessionFunctions = map[string]function{
	"current_catalog":  currentDatabase,
	"current_database": currentDatabase,
	"current_role":     currentUser,
	"current_user":     currentUser,
	"session_user":     currentUser,
	"user":             currentUser,
	"current_schema": ofSession("→ text", func(s *Snapshot, _ arguments) any {
		if schemas := s.currentSchemas(false); len(schemas) > 0 {
			return schemas[0]
		}
		return nil
	}),
	"current_schemas": ofSession("bool → text[]", func(s *Snapshot, a arguments) any { return s.currentSchemas(a.flag(0)) }),
	"current_setting": {signatures: "text ?bool → text", compute: currentSetting},
	"set_config": {signatures: "text text bool → text", changesSession: true, compute: func(s *Snapshot, a arguments) (any, error) {
		return s.Set(a.text(0), a.text(1), a.flag(2))
	}},
	"version": ofSession("→ text", func(s *Snapshot, _ arguments) any {
		number, _, _ := strings.Cut(s.Settings()["server_version"], " ")
		return "PostgreSQL " + number + " (Weir)"
	}),
	"pg_backend_pid":       ofSession("→ int4", func(s *Snapshot, _ arguments) any { return s.ProcessID }),
	"pg_blocking_pids":     ofSession("int8 → int4[]", func(s *Snapshot, a arguments) any { return s.Backends.Blockers(a.processID()) }),
	"pg_cancel_backend":    signal("pg_cancel_backend", "int8 → bool", false),
	"pg_terminate_backend": signal("pg_terminate_backend", "int8 ?int8 → bool", true),
	"pg_client_encoding":   constant("→ text", "UTF8"),
	"getdatabaseencoding":  constant("→ text", "UTF8"),
	"pg_encoding_to_char":  immutable("int8 → text", func(a arguments) any { return choose(a.integer(0) == utf8, "UTF8", "") }),
	"pg_char_to_encoding":  immutable("text → int4", func(a arguments) any { return choose(strings.EqualFold(a.text(0), "UTF8"), utf8, -1) }),
	"pg_is_in_recovery":    constant("→ bool", false),
	"pg_my_temp_schema": ofSession("→ oid", func(s *Snapshot, _ arguments) any {
		if o := s.Catalog.Named(metadata.Schema, s.TemporarySchema); o != nil {
			return o.ID
		}
		return 0
	}),
	"pg_is_other_temp_schema": ofSession("oid → bool", func(s *Snapshot, a arguments) any {
		o := s.Catalog.Get(metadata.ID(a.integer(0)))
		return o != nil && o.Kind == metadata.Schema && s.isOtherTemporary(o.Name)
	}),
	"pg_advisory_unlock_all": constant("→ text", ""), // A connection cannot take advisory locks. Pools call it to reset one.
	"pg_sleep":               {signatures: "float8 → text", compute: sleep},
	"pg_get_keywords":        constant("→ setof row:word:text,catcode:text,barelabel:bool,catdesc:text", keywords()),
	"pg_get_userbyid": ofSession("oid → text", func(s *Snapshot, a arguments) any {
		if name, ok := s.roles()[a.integer(0)]; ok {
			return name
		}
		return "unknown (OID=" + a.vectors[0].Text(a.types[0].Type, a.row) + ")"
	}),

	"has_table_privilege":      privilege("regclass text → bool; text regclass text → bool; oid regclass text → bool", 2),
	"has_any_column_privilege": privilege("regclass text → bool; text regclass text → bool; oid regclass text → bool", 2),
	"has_column_privilege": privilege("regclass text text → bool; regclass int8 text → bool; text regclass text text → bool; "+
		"text regclass int8 text → bool; oid regclass text text → bool; oid regclass int8 text → bool", 3),
	"has_schema_privilege":     privilege(namedPrivilege, 0),
	"has_database_privilege":   privilege(namedPrivilege, 0),
	"has_function_privilege":   privilege(namedPrivilege, 0),
	"has_sequence_privilege":   privilege(namedPrivilege, 0),
	"has_tablespace_privilege": privilege(namedPrivilege, 0),
	"has_type_privilege":       privilege(namedPrivilege, 0),
	"pg_has_role":              privilege(namedPrivilege, 0),
}

var (
	currentDatabase = ofSession("→ text", func(s *Snapshot, _ arguments) any { return s.Database })
	currentUser     = ofSession("→ text", func(s *Snapshot, _ arguments) any { return s.User })
)

const namedPrivilege = "text text → bool; oid text → bool; text text text → bool; text oid text → bool; oid text text → bool; oid oid text → bool"

// privilege defines a privilege check. Privileges are those of the connection, and the same for all objects. If the object is a
// relation, that is the argument with the position fromEnd, and the result is NULL if it does not exist.
func privilege(signatures string, fromEnd int) function {
	return ofModel(signatures, func(m *model, a arguments) (none any, _ error) {
		if fromEnd > 0 && m.byOID[a.integer(a.count()-fromEnd)] == nil {
			return none, nil
		}
		granted := false
		for name := range strings.SplitSeq(strings.ToUpper(a.text(a.count()-1)), ",") {
			name, grantable := strings.CutSuffix(strings.TrimSpace(name), " WITH GRANT OPTION")
			switch name {
			case "SELECT", "USAGE", "CONNECT", "EXECUTE", "MEMBER":
				granted = granted || !grantable
			case "INSERT", "UPDATE", "DELETE", "TRUNCATE", "CREATE":
				granted = granted || !grantable && !m.ReadOnly
			case "REFERENCES", "TRIGGER", "TEMP", "TEMPORARY":
			default:
				return nil, parse.Errorf(parse.Place{}, name, "is not a privilege").Instead("use one such as SELECT").WithState(parse.InvalidParameterValue)
			}
		}
		return granted, nil
	})
}

func currentSetting(s *Snapshot, a arguments) (none any, _ error) {
	for name, value := range s.Settings() {
		if strings.EqualFold(name, a.text(0)) {
			return value, nil
		}
	}
	if a.flag(1) {
		return none, nil
	}
	return nil, parse.Errorf(parse.Place{}, a.text(0), "is not a known configuration parameter").Instead("pg_settings lists them").
		WithState(parse.UndefinedObject)
}

func sleep(s *Snapshot, a arguments) (any, error) {
	seconds := a.vectors[0].Floats[a.row]
	if !(seconds > 0) {
		return "", nil
	}
	if err := retry.Sleep(s.ctx, time.Duration(min(seconds, math.MaxInt32)*float64(time.Second))); err != nil {
		return nil, parse.Errorf(parse.Place{}, "pg_sleep", "was interrupted: %v", err).WithState(parse.QueryCanceled)
	}
	return "", nil
}

// keywords returns the rows of pg_get_keywords, which are stored as JSON.
func keywords() (rows []string) {
	for _, word := range parse.Keywords() {
		rows = append(rows, `{"word":"`+word+choose(parse.Reserved(word), `","catcode":"R","barelabel":false,"catdesc":"reserved"}`,
			`","catcode":"U","barelabel":true,"catdesc":"unreserved"}`))
	}
	return rows
}
