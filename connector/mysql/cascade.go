package mysql

import (
	"fmt"
	"regexp"
	"strings"
)

// foreignKeyLine matches a foreign key with actions in the result of SHOW CREATE TABLE.
var foreignKeyLine = regexp.MustCompile(`(?m)^ +(CONSTRAINT (.+?) FOREIGN KEY .+\)) ON [A-Z ]*(?:CASCADE|SET )[A-Z ]*,?$`)

// withoutCascades returns the advice to give the foreign keys of a table the action RESTRICT. One statement cannot reuse their names.
func withoutCascades(n name, created string) string {
	var drop, add []string
	for _, m := range foreignKeyLine.FindAllStringSubmatch(created, -1) {
		drop = append(drop, "DROP FOREIGN KEY "+m[2])
		add = append(add, "ADD "+m[1])
	}
	if drop == nil {
		return "change the key's action to RESTRICT"
	}
	return fmt.Sprintf("run ALTER TABLE %v %s; ALTER TABLE %[1]v %[3]s", n, strings.Join(drop, ", "), strings.Join(add, ", "))
}
