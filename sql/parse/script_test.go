package parse

import (
	"strings"
	"testing"
)

func TestScriptStatements(t *testing.T) {
	const set = "execute statement set begin insert into a select 1; insert into b select 2; end"
	for script, want := range map[string]string{
		"EXECUTE STATEMENT SET BEGIN INSERT INTO a SELECT 1; INSERT INTO b SELECT 2; END;": set,
		"EXECUTE STATEMENT SET BEGIN INSERT INTO a SELECT 1; INSERT INTO b SELECT 2 END":   set,
		"BEGIN STATEMENT SET; INSERT INTO a SELECT 1;; INSERT INTO b SELECT 2; END;":       set,
		"EXPLAIN STATEMENT SET BEGIN INSERT INTO a SELECT 1; INSERT INTO b SELECT 2; END":  "explain " + set,
		"SET 'pipeline.name' = 'it''s'":       "set 'pipeline.name' = 'it''s'",
		"SET parallelism.default = 4":         "set 'parallelism.default' = '4'",
		"SET execution.runtime-mode TO batch": "set 'execution.runtime-mode' = 'batch'",
		"SET":                                 "set",
		"RESET 'pipeline.name'":               "reset 'pipeline.name'",
		"RESET":                               "reset",
	} {
		all, err := Parse(script)
		if err != nil || len(all) != 1 || Print(all[0]) != want {
			t.Errorf("%s: %d statements, %v", script, len(all), err)
			continue
		}
		if again, err := Parse(want); err != nil || Print(again[0]) != want {
			t.Errorf("%s does not parse to itself: %v", want, err)
		}
	}
}

func TestScriptErrors(t *testing.T) {
	for script, want := range map[string]string{
		"BEGIN STATEMENT SET; INSERT INTO a SELECT 1;":           "is not closed",
		"EXECUTE STATEMENT SET BEGIN END":                        "empty statement set",
		"EXECUTE STATEMENT SET BEGIN SELECT 1; END":              "only INSERT statements",
		"BEGIN STATEMENT SET; BEGIN STATEMENT SET; END; END":     "only INSERT statements",
		"EXECUTE STATEMENT SET BEGIN INSERT INTO a SELECT ; END": "column 50",
		"SET 'pipeline.name'":                                    "column 20",
		"SET '' = 'a'":                                           "the name of a setting",
	} {
		if _, err := Parse(script); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}

func TestEndedStatementSet(t *testing.T) {
	for script, want := range map[string]bool{
		"BEGIN STATEMENT SET;": false,
		"EXECUTE STATEMENT SET BEGIN INSERT INTO a SELECT CASE WHEN true THEN 1 END;": false,
		"EXECUTE STATEMENT SET BEGIN INSERT INTO a SELECT 1; END;":                    true,
		"BEGIN STATEMENT SET; INSERT INTO a SELECT 1; END;":                           true,
		"UPDATE statement SET a = 1;":                                                 true,
	} {
		if got := Ended(script); got != want {
			t.Errorf("Ended(%q) = %v", script, got)
		}
	}
}
