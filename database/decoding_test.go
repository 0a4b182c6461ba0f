package database

import "testing"

func TestMissingColumnIsReported(t *testing.T) {
	c, dir := newTestServer(t, inMemory(t)).connect(), t.TempDir()
	writeFile(t, dir, "1.json", `{"page": "/", "note": null}`)
	const columns = " (pgae text, note text)"
	files := " WITH (connector = 'file', path = '" + dir + "/*.json')"
	c.exec("CREATE TABLE queried" + columns + files)
	c.want("TABLE queried", "null|null")
	c.noticed(`the column "pgae"`)

	c.exec("CREATE SOURCE bounded" + columns + files)
	c.exec("CREATE SOURCE watched" + columns + monitored(dir, "json"))
	const warned = `SELECT name FROM weir_catalog.objects WHERE warning LIKE '%"pgae"%"page"%' AND warning NOT LIKE '%"note"%'`
	c.eventually(warned, "bounded", "watched")
	writeFile(t, dir, "2.json", `{"pgae": "/"}`)
	c.eventually(warned, "bounded")
}

func TestBadRecordHasItsLineAndARemedy(t *testing.T) {
	c, dir := newTestServer(t, inMemory(t)).connect(), t.TempDir()
	c.exec("CREATE SOURCE s (n int)" + monitored(dir, "json"))
	writeFile(t, dir, "1.json", `{"n": 1}`+"\noops\n"+`{"n": 2}`)
	c.eventually("SELECT name FROM weir_catalog.objects WHERE error LIKE '%1.json:2:%ALTER SOURCE%'", "s")
	c.exec("ALTER SOURCE s SET ('bad-records' = 'skip')")
	c.eventually("TABLE s", "1", "2")

	c.exec("CREATE TABLE t (n int) WITH (connector = 'file', path = '" + dir + "/1.json')")
	c.fails("TABLE t", dataError, "ALTER SOURCE … SET (ignore_errors = true)")
	c.exec("ALTER SOURCE t SET (ignore_errors = true)")
	c.want("TABLE t", "1", "2")

	c.fails("SELECT * FROM '"+dir+"/1.json'", dataError, "read_json('…', ignore_errors = true)")
	c.want("SELECT * FROM read_json('"+dir+"/1.json', ignore_errors = true)", "1", "2")
}
