package file

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// purchase is a row as shops have it.
type purchase struct {
	ID    int64     `csv:"id"`
	Item  string    `csv:"item"`
	Price float64   `csv:"price"`
	Day   time.Time `csv:"day"`
	Note  *string   `csv:"note"`
	Left  *int      `csv:"left"`
}

func (s purchase) String() string {
	text := fmt.Sprintf("%d|%s|%v|%s", s.ID, strings.ReplaceAll(s.Item, "\r", ""), s.Price, s.Day.Format(time.DateOnly))
	if s.Note != nil {
		text += fmt.Sprintf("|%q", *s.Note)
	}
	if s.Left != nil {
		text += fmt.Sprintf("|%d", *s.Left)
	}
	return text
}

// lampAndDesk are what the files of TestCSVAsSaved hold, if nothing else is said.
var lampAndDesk = []string{"1|Lamp|99.5|2026-01-02", "2|Desk|1234|2026-01-03"}

// TestCSVAsSaved: files as spreadsheets, databases and people save them give what a clean one gives, with or without an option,
// however they are cut into parts and wherever the reader starts again. Otherwise there is a reason that names the way out.
func TestCSVAsSaved(t *testing.T) {
	rows := func(lines ...string) string { return strings.Join(lines, "\n") + "\n" }
	for _, c := range []struct {
		name string
		in   string
		opts []CSVOption
		want []string // default: lampAndDesk
		bad  []string // parts of the reasons
		long bool     // records go on in the next line
	}{
		{name: "clean", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02", "2,Desk,1234,2026-01-03")},
		{name: "semicolons", in: rows("id;item;price;day", "1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03")},
		{name: "semicolons and quotes", in: rows(`"id";"item";"price";"day"`, `"1";"Lamp";"99.5";"2026-01-02"`, `"2";"Desk";"1234";"2026-01-03"`)},
		{name: "tabs", in: rows("id\titem\tprice\tday", "1\tLamp\t99.5\t2026-01-02", "2\tDesk\t1234\t2026-01-03")},
		{name: "pipes", in: rows("id|item|price|day", "1|Lamp|99.5|2026-01-02", "2|Desk|1234|2026-01-03")},
		{name: "sep line", in: rows("sep=;", "id;item;price;day", "1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03")},
		{name: "sep line with another byte", in: rows(`"SEP=^"`, "id^item^price^day", "1^Lamp^99.5^2026-01-02", "2^Desk^1234^2026-01-03")},
		{name: "sep line and no header", in: rows("sep=;", "1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03"), opts: []CSVOption{Columns("id", "item", "price", "day")}},
		{name: "no header, semicolons", in: rows("1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03"), opts: []CSVOption{Columns("id", "item", "price", "day")}},
		{name: "no header, tabs", in: rows("1\tLamp, old\t99.5\t2026-01-02"), opts: []CSVOption{Columns("id", "item", "price", "day"), Comma('\t')}, want: []string{"1|Lamp, old|99.5|2026-01-02"}},
		{long: true, name: "no header, a line break at once", in: rows("1,\"La;mp;x;\ny\",99.5,2026-01-02"), opts: []CSVOption{Columns("id", "item", "price", "day")}, want: []string{"1|La;mp;x;\ny|99.5|2026-01-02"}},
		{name: "names in place of a header", in: rows("nr,was,preis,tag", "1,Lamp,99.5,2026-01-02", "2,Desk,1234,2026-01-03"), opts: []CSVOption{Columns("id", "item", "price", "day"), SkipRows(1)}},
		{name: "titles", in: rows("Sales of January", "", "as of 2026-02-01;;;", "id;item;price;day", "1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03")},
		{name: "titles with quotes", in: rows(`"Sales, ""all"" of`, `them",,,`, `5" and more,,,`, "id,item,price,day", "1,Lamp,99.5,2026-01-02", "2,Desk,1234,2026-01-03")},
		{name: "titles that are skipped", in: rows(`"Sales`, "id,item", "id,item,price,day", "1,Lamp,99.5,2026-01-02", "2,Desk,1234,2026-01-03"), opts: []CSVOption{SkipRows(2)}},
		{name: "header with line breaks", in: rows("\"order\nnumber\";id;item;price;day", "x;1;Lamp;99.5;2026-01-02", "y;2;Desk;1234;2026-01-03")},
		{name: "rows of separators", in: rows(",,,", "id,item,price,day", "1,Lamp,99.5,2026-01-02", ",,,", "2,Desk,1234,2026-01-03", ",,,", ",,,,,,", " , ,,")},
		{name: "lines of blanks", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02", "  ", "\t", "2,Desk,1234,2026-01-03", "   ")},
		{name: "Ctrl-Z", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02", "2,Desk,1234,2026-01-03") + "\x1a"},
		{name: "Ctrl-Z behind a value", in: "id,item,price,day\n1,Lamp,99.5,2026-01-02\n2,Desk,1234,2026-01-03\x1a"},
		{name: "blanks", in: rows("id, item, price, day", "1,Lamp, 99.5, 2026-01-02", `2, "Desk" , 1234 ,2026-01-03 `)},
		{name: "blanks behind separators", in: rows("id, item, price, day", "1, Lamp , 99.5, 2026-01-02", `2, " Desk", 1234, 2026-01-03`), want: []string{"1|Lamp |99.5|2026-01-02", "2| Desk|1234|2026-01-03"}},
		{name: "blanks before some texts", in: rows("id,item,price,day", "1, Lamp,99.5,2026-01-02", `2,Desk ,1234,2026-01-03`), want: []string{"1| Lamp|99.5|2026-01-02", "2|Desk |1234|2026-01-03"}},
		{name: "blanks around texts", in: rows("id,item,price,day", "1, Lamp ,99.5,2026-01-02", `2,"Desk" ,1234,2026-01-03`), opts: []CSVOption{TrimSpace()}},
		{name: "blanks before quotes", in: rows("id, item, price, day", `1, "Lamp, ""old""", 99.5, 2026-01-02`), want: []string{`1|Lamp, "old"|99.5|2026-01-02`}},
		{name: "separators behind rows", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02,", `2,"Desk",1234,2026-01-03,,,`)},
		{name: "separator behind the header", in: rows("id,item,price,day,", "1,Lamp,99.5,2026-01-02", "2,Desk,1234,2026-01-03,")},
		{name: "values behind the last column", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02,,x", `2,"Desk",1234,2026-01-03,x`), want: []string{}, bad: []string{"6 fields, but there are 4 columns", "5 fields, but there are 4 columns"}},
		{name: "short rows", in: rows("id,item,price,day,note,left", "1,Lamp,99.5,2026-01-02", `2,"Desk",1234,2026-01-03,`), opts: []CSVOption{NullPadding()}},
		{name: "short rows without the option", in: rows("id,item,price,day,note,left", "1,Lamp,99.5,2026-01-02", `2,"Desk",1234,2026-01-03,,`), want: lampAndDesk[1:], bad: []string{"4 fields, but there are 6 columns; set NullPadding"}},
		{name: "too short rows", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02", `2,Desk`), opts: []CSVOption{NullPadding()}, want: lampAndDesk[:1], bad: []string{`column "price": "" is not a number; make the field a pointer`}},
		{name: "comments", in: rows("# made by hand", "id,item,price,day", "1,Lamp,99.5,2026-01-02", `# "quoted`, "#", "2,Desk,1234,2026-01-03"), opts: []CSVOption{Comment('#')}},
		{name: "comments without the option", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02", `# sold out`, "2,Desk,1234,2026-01-03"), bad: []string{"set Comment('#')"}},
		{name: "a quote in a field", in: rows("id,item,price,day", `1,5" pipe,1,2026-01-02`, `2,37 36'37.8"N,2,2026-01-03`), want: []string{`1|5" pipe|1|2026-01-02`, `2|37 36'37.8"N|2|2026-01-03`}},
		{name: "no quoting", in: rows("id\titem\tprice\tday", "1\t\"Lamp\"\t1\t2026-01-02", "2\t\"\t2\t2026-01-03", "3\tend\"\t3\t2026-01-04"), opts: []CSVOption{NoQuotes()},
			want: []string{`1|"Lamp"|1|2026-01-02`, `2|"|2|2026-01-03`, `3|end"|3|2026-01-04`}},
		{long: true, name: "no quoting without the option", in: rows("id\titem\tprice\tday", "1\tLamp\t99.5\t2026-01-02", "7\t\"\t2\t2026-01-03", "2\tDesk\t1234\t2026-01-03", "8\t\"\t2\t2026-01-03"),
			want: lampAndDesk, bad: []string{"a quote is closed only 2 lines later, and each of those lines is a complete row; set NoQuotes", "a quote is not closed before the end of the file; set NoQuotes"}},
		{long: true, name: "line breaks between tabs", in: rows("id\titem\tprice\tday", "1\t\"La\nmp\"\t99.5\t2026-01-02"), want: []string{"1|La\nmp|99.5|2026-01-02"}},
		{name: "Spark", in: rows("id,item,price,day,note", `1,"Lamp, \"old\"",99.5,2026-01-02,C:\new`, `2,"C:\\new, \x",2,2026-01-03,""`), opts: []CSVOption{Escape('\\')},
			want: []string{`1|Lamp, "old"|99.5|2026-01-02|"C:\\new"`, `2|C:\new, \x|2|2026-01-03|""`}},
		{name: "Python's escapechar", in: rows("id,item,price,day", `1,a \"b\",1,2026-01-02`), opts: []CSVOption{Escape('\\')}, want: []string{`1|a "b"|1|2026-01-02`}},
		{long: true, name: "MySQL", in: rows("1\tLa\\\tmp\\\\\t99.5\t2026-01-02\t\\N\t\\N", "2\tDe\\\nsk\"\t2\t2026-01-03\tN\t5"), opts: []CSVOption{Columns("id", "item", "price", "day", "note", "left"), NoQuotes(), Escape('\\')},
			want: []string{"1|La\tmp\\|99.5|2026-01-02", "2|De\nsk\"|2|2026-01-03|\"N\"|5"}},
		{name: "PostgreSQL", in: rows("1\tLa\\tmp\\n\\\\n\t99.5\t2026-01-02\t\\N\t\\N"), opts: []CSVOption{Columns("id", "item", "price", "day", "note", "left"), NoQuotes(), Escape('\\')},
			want: []string{"1|La\tmp\n\\n|99.5|2026-01-02"}},
		{name: "null spellings", in: rows("id,item,price,day,note,left", `1,Lamp,99.5,2026-01-02,NULL,\N`, `2,Desk,1234,2026-01-03,"NULL", n/a `), opts: []CSVOption{NullValues("NULL", `\N`, "n/a")}},
		{name: "null spellings without the option", in: rows("id,item,price,day,left", `1,Lamp,99.5,2026-01-02,\N`, `2,Desk,NULL,2026-01-03,`), want: []string{},
			bad: []string{`column "left": "\\N" is not an integer of 64 bits; set NullValues("\\N")`, `column "price": "NULL" is not a number; set NullValues("NULL") and make the field a pointer`}},
		{name: "a must without a value", in: rows("id,item,price,day", `1,Lamp,n/a,2026-01-02`), opts: []CSVOption{NullValues("n/a")}, want: []string{}, bad: []string{"make the field a pointer"}},
		{name: "empty quotes", in: rows("id,item,price,day,note,left", `1,Lamp,99.5,2026-01-02,,`, `2,Desk,1234,2026-01-03,"",""`), want: []string{lampAndDesk[0], lampAndDesk[1] + `|""`}},
		{name: "all in quotes", in: rows(`"id","item","price","day","note","left"`, `"1","Lamp","99.5","2026-01-02","",""`, `"2","Desk","1234","2026-01-03","",""`)},
		{name: "all in quotes, no header", in: rows(`"1","Lamp","99.5","2026-01-02","",""`, `"2","Desk","1234","2026-01-03","",""`), opts: []CSVOption{Columns("id", "item", "price", "day", "note", "left")}},
		{name: "empty quotes are no value", in: rows("id,item,price,day,note,left", `1,Lamp,99.5,2026-01-02,,`, `2,Desk,1234,2026-01-03,"",""`), opts: []CSVOption{NullValues("")}},
		{name: "decimal comma", in: rows("id;item;price;day;left", "1;Lamp;99,50;2026-01-02;", "2;Desk;1.234;2026-01-03;1.000"), opts: []CSVOption{Decimal(',')}, want: []string{lampAndDesk[0], lampAndDesk[1] + "|1000"}},
		{name: "decimal comma in quotes", in: rows("id,item,price,day", `1,Lamp,"99,5",2026-01-02`, `2,Desk,"1.234,00",2026-01-03`), opts: []CSVOption{Decimal(',')}},
		{name: "commas between thousands", in: rows("id,item,price,day", `1,Lamp,99.5,2026-01-02`, `2,Desk,"1,234.00",2026-01-03`), opts: []CSVOption{Decimal('.')}},
		{name: "decimals without the option", in: rows("id;item;price;day;left", "1;Lamp;99,50;2026-01-02;", "2;Desk;1,234;2026-01-03;", "3;Bed;1.234.567,8;2026-01-03;", "4;Pin;1;2026-01-03;1,234"), want: []string{},
			bad: []string{"set Decimal(',') for numbers with a decimal comma", "or Decimal('.') if it is a thousands separator", "set Decimal(',')", "set Decimal('.')"}},
		{name: "whole numbers of a column with gaps", in: rows("id,item,price,day,left", "1.0,Lamp,99.5,2026-01-02,", "2.0,Desk,1234.0,2026-01-03,5.0"), want: []string{lampAndDesk[0], lampAndDesk[1] + "|5"}},
		{name: "times", in: rows("id,item,price,day", "1,Lamp,99.5,2026-01-02T00:00:00", "2,Desk,1234,2026-01-03 07:08:09+00")},
		{name: "other times", in: rows("id,item,price,day", "1,Lamp,1,02.01.2026", "2,Lamp,1,01/02/2026 15:04", "3,Lamp,1,13/2/2026", "4,Lamp,1,soon", "5,Lamp,1,46024"), want: []string{},
			bad: []string{`"02.01.2026" is not a time like 2006-01-02 15:04:05 or 2006-01-02T15:04:05Z; specify the format in the field's tag: ` + "`csv:\"day,layout=02.01.2006\"`",
				"`csv:\"day,layout=01/02/2006 15:04\"` or `csv:\"day,layout=02/01/2006 15:04\"`", "layout=2/1/2006", "layout=02.01.2006 15:04", "a spreadsheet's days since 1899-12-30"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.want == nil {
				c.want = lampAndDesk
			}
			path := write(t, "in.csv", []byte(c.in))
			packed := write(t, "in.csv.gz", gz(t, []byte(strings.ReplaceAll(c.in, "\n", "\r\n"))))
			with := func(more ...CSVOption) []CSVOption { return append(slices.Clone(c.opts), more...) }
			ways := []run[purchase]{
				{src: CSV[purchase](path, c.opts...)},
				{src: CSV[purchase](path, with(testBlock(7))...), max: 1, restart: func() bool { return true }},
				{src: CSV[purchase](packed, c.opts...), max: 1, restart: func() bool { return true }},
			}
			if !c.long {
				ways = append(ways, run[purchase]{src: CSV[purchase](path, with(SplitSize(9), SingleLine(), testBlock(20))...), max: 2, restart: func() bool { return true }})
			}
			for i, r := range ways {
				r.t, r.log = t, slog.New(slog.DiscardHandler)
				if err := r.all(); err != nil {
					t.Fatal(err)
				}
				got := []string{}
				for _, v := range r.values {
					got = append(got, v.String())
				}
				if diff := cmp.Diff(c.want, got); diff != "" {
					t.Errorf("way %d: %s\nbad: %v", i, diff, r.bad)
				}
				if len(r.bad) != len(c.bad) {
					t.Fatalf("way %d: %d bad records, want %d: %v", i, len(r.bad), len(c.bad), r.bad)
				}
				for j, b := range r.bad {
					if !strings.Contains(b.Reason, c.bad[j]) {
						t.Errorf("way %d: %s: %s\nwant %s", i, filepath.Base(b.Where), b.Reason, c.bad[j])
					}
				}
			}
		})
	}
}

// TestCSVNoHeader: a file in which no column has a field is refused, with what its header holds and the way out. It
// was read as empty records if all fields are optional.
func TestCSVNoHeader(t *testing.T) {
	type optional struct {
		Name *string  `csv:"name"`
		N    *float64 `csv:"n"`
	}
	type must struct {
		Name string  `csv:"name"`
		N    float64 `csv:"n"`
	}
	for _, c := range []struct {
		in   string
		opts []CSVOption
		want []string // of the error
	}{
		{"bezeichnung;zahl\nLamp;12\n", nil, []string{`no column`, `in.csv:1 names ["bezeichnung" "zahl"]`, "set Columns if the file has no header"}},
		{"Lamp,12\nDesk,99\n", nil, []string{`in.csv:1 names ["Lamp" "12"]`, "SkipRows"}},
		{"Report\n\ntitel,n,x\nLamp,12,y\n", []CSVOption{SkipRows(2)}, []string{`in.csv`, `names ["titel" "n" "x"]`}},
		{"name;n\nLamp;12.5\n", []CSVOption{Comma(',')}, []string{`in.csv:1 are delimited by ';', not by ','`, "set Comma(';'), or omit the option"}},
		{"name;n\n", []CSVOption{SkipRows(3)}, []string{"ends at line 1, but SkipRows skips 3"}},
		{"\"name\" x,n\nLamp,1\n", nil, []string{"the header row at", "column 1 has characters after its closing quote"}},
		{strings.Repeat("x", 300) + "\nname,n\n", []CSVOption{MaxRecord(200), testBlock(64)}, []string{"has a line of more than 200 bytes, the limit of MaxRecord, before any header row"}},
		{strings.Repeat("\n", 20_000) + "name,n\n", nil, []string{"has no row in its first"}},
	} {
		path := write(t, "in.csv", []byte(c.in))
		errs := []error{(&run[must]{t: t, src: CSV[must](path, c.opts...)}).all()}
		if !strings.Contains(c.in, "titel") { // which is told, and no error
			errs = append(errs, (&run[optional]{t: t, src: CSV[optional](path, c.opts...)}).all())
		}
		for _, err := range errs {
			for _, want := range c.want {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%.30q: got %v, want %q", c.in, err, want)
				}
			}
		}
	}
	for _, empty := range []string{"\n", "\xef\xbb\xbf", " \n\n", "name,n\n"} {
		r := run[must]{t: t, src: CSV[must](write(t, "in.csv", []byte(empty)))}
		if err := r.all(); err != nil || len(r.values)+len(r.bad) > 0 {
			t.Errorf("%q: %v, %v, %v", empty, err, r.values, r.bad)
		}
	}
}

// TestCSVLongFirstRow: a first row that is too long is one bad record, in files without a header, too.
func TestCSVLongFirstRow(t *testing.T) {
	in := strings.Repeat("x", 300) + "\n1,one\n"
	for _, block := range []int{64, 4096} {
		r := run[pair]{t: t, src: CSV[pair](write(t, "in.csv", []byte(in)), Columns("a", "b"), MaxRecord(200), testBlock(block)), max: 1, restart: func() bool { return true }}
		if err := r.all(); err != nil || len(r.bad) != 1 || !slices.Equal(r.values, []pair{{1, "one"}}) {
			t.Errorf("block %d: %v, bad %v, %v", block, r.values, r.bad, err)
		}
	}
}

// TestCSVDoubtfulPoints: is semicolon-delimited and has numbers such as 1.234 is read as it stands, as ever, and told; another number may show that it is right.
func TestCSVDoubtfulPoints(t *testing.T) {
	type row struct {
		Price float64 `csv:"price"`
		Item  string  `csv:"item"`
	}
	for _, c := range []struct {
		in     string
		opts   []CSVOption
		prices []float64
		told   bool
	}{
		{"item;price\nSofa;1.234\nDesk;2.500\n", nil, []float64{1.234, 2.5}, true},
		{"item;price\nSofa;1.234\nDesk;2.500\n", []CSVOption{Comma(';')}, []float64{1.234, 2.5}, true},
		{"item;price\nSofa;1.234\nDesk;2.500\n", []CSVOption{Decimal(',')}, []float64{1234, 2500}, false},
		{"item;price\nSofa;1.234\nDesk;2.500\n", []CSVOption{Decimal('.')}, []float64{1.234, 2.5}, false},
		{"item;price\nSofa;1.234\nDesk;2.5\n", nil, []float64{1.234, 2.5}, false},
		{"item,price\nSofa,1.234\n", nil, []float64{1.234}, false},
	} {
		metrics := new(obs.Registry).Operator(&obs.Task{}, "in", "in", "source", 0)
		r := run[row]{t: t, src: CSV[row](write(t, "in.csv", []byte(c.in)), c.opts...), metrics: metrics}
		if err := r.all(); err != nil {
			t.Fatal(err)
		}
		var prices []float64
		for _, v := range r.values {
			prices = append(prices, v.Price)
		}
		if !slices.Equal(prices, c.prices) || len(r.bad) > 0 {
			t.Errorf("%q: got %v, want %v", c.in, prices, c.prices)
		}
		told := metrics.Remarks.All()
		if (len(told) == 1) != c.told || c.told && !strings.Contains(told[0].Text, "is semicolon-delimited and has numbers such as 1.234") {
			t.Errorf("%q: told %v, want %v", c.in, told, c.told)
		}
	}
}

// TestNumbers: marks are taken only where they can be.
func TestNumbers(t *testing.T) {
	for _, c := range []struct {
		decimal byte
		in      string
		want    float64 // 0: it is no number
	}{
		{',', "1.234,50", 1234.5}, {',', "-1.234.567", -1234567}, {',', "99,5", 99.5}, {',', ",5", 0.5}, {',', "1,5E+05", 150000}, {',', " 12 ", 12}, {',', "+7", 7},
		{',', "1 234,5", 1234.5}, {',', "1\u00a0234,5", 1234.5}, {',', "1\u202f234", 1234}, {',', "1'234,5", 1234.5},
		{',', "1.23", 0}, {',', "1.2345", 0}, {',', "0.123", 0}, {',', "1234.567", 0}, {',', "1.234 567", 0}, {',', "1,234,567", 0}, {',', "1,5.3", 0}, {',', ".123", 0}, {',', "1..234", 0}, {',', "12.34.567", 0}, {',', "", 0}, {',', "x", 0},
		{'.', "1,234.5", 1234.5}, {'.', "1’234.5", 1234.5}, {'.', "12,34,567.8", 1234567.8}, {'.', "99.5", 99.5}, {'.', "99,5", 0}, {'.', "1,234,5", 0},
	} {
		n := numerals{decimal: c.decimal}
		got, err := strconv.ParseFloat(n.plain(c.in), 64)
		if (err != nil) != (c.want == 0) || err == nil && got != c.want {
			t.Errorf("%q with %q: got %v, %v; want %v", c.in, c.decimal, got, err, c.want)
		}
	}
}

// TestCSVHeaderOfParts: what is found out about a file does not depend on how much of it there is.
func TestCSVHeaderOfParts(t *testing.T) {
	fields, err := fieldsOf[purchase]("CSV", "csv")
	ok(t, err)
	for _, text := range []string{"id;item;price;day\n", "sep=|\n\nid|item|price|day\n", "\"x\ny\"\tid\titem\tprice\tday\n", "Title\n\nid;item;price;day\n"} {
		var found []head
		for _, more := range []string{"", "x\n", strings.Repeat("1;2;3;4\n", 60), "id,item,price,day\n"} {
			path := write(t, "in.csv", []byte(text+more))
			d := splitData{Path: path, End: int64(len(text + more)), Size: int64(len(text + more))}
			info, err := os.Stat(path)
			ok(t, err)
			d.ModTime = info.ModTime().UnixNano()
			var set settings
			set.ensureDefaults()
			in, err := openInput(osFS{}, &d)
			ok(t, err)
			l, err := openLines(in, d, &environment{set: &set})
			ok(t, err)
			h, err := newFinder(fields, path, &set.csvSettings).look(l)
			ok(t, err)
			ok(t, errors.Join(l.close(), in.Close()))
			found = append(found, *h)
		}
		for _, h := range found {
			if diff := cmp.Diff(found[0], h, cmp.AllowUnexported(head{})); diff != "" {
				t.Errorf("%q: %s", text, diff)
			}
		}
		if found[0].rows.Offset != int64(len(text)) || len(found[0].names) < 4 {
			t.Errorf("%q: got %+v", text, found[0])
		}
	}
}

// TestCSVFollow: a file that grows line by line, and is read after each by a reader that goes on from the last one's snapshot.
func TestCSVFollow(t *testing.T) {
	for _, c := range []struct {
		lines []string
		opts  []CSVOption
	}{
		{[]string{"id,item,price,day", "1,Lamp,99.5,2026-01-02", ",,,", "2,Desk,1234,2026-01-03"}, nil},
		{[]string{"sep=;", "id;item;price;day", "1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03"}, nil},
		{[]string{"", "id;item;price;day", "1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03"}, nil},
		{[]string{"Sales", "of \"January", "id;item;price;day", "1;Lamp;99.5;2026-01-02", "2;Desk;1234;2026-01-03"}, []CSVOption{SkipRows(2)}},
		{[]string{"# log", "1\tLamp\t99.5\t2026-01-02", "#", "2\tDesk\t1234\t2026-01-03"}, []CSVOption{Columns("id", "item", "price", "day"), Comment('#'), NoQuotes()}},
	} {
		for _, restarts := range []bool{false, true} {
			path, clock := write(t, "in.csv", []byte(c.lines[0]+"\n")), flow.Time(1)
			src := CSV[purchase](path, append(c.opts, Follow(time.Second))...)
			open := func(splits []operator.Split) operator.Reader[purchase] {
				rd := must[operator.Reader[purchase]](t)(src.Reader(&operator.ReaderContext{
					Context: t.Context(), Name: "in", Parallelism: 1, Log: slog.Default(), Wake: func() {}, Now: func() flow.Time { return clock },
					Bad: func(b operator.BadRecord) error { return errors.New(b.Reason) },
				}))
				for _, s := range splits {
					ok(t, rd.Add(s))
				}
				return rd
			}
			en := must[operator.Enumerator](t)(src.Enumerator())
			rd := open(must[operator.Discovery](t)(en.Discover(t.Context())).Splits)
			var got []string
			for i, line := range c.lines {
				if i > 0 {
					f := must[*os.File](t)(os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0))
					_, err := f.WriteString(line + "\n")
					ok(t, errors.Join(err, f.Close()))
				}
				clock = clock.Add(time.Minute)
				for more := true; more; {
					var into operator.Records[purchase]
					st, err := rd.Read(&into, 2)
					ok(t, err)
					for _, v := range into.Values {
						got = append(got, v.String())
					}
					more = !st.Wait
				}
				if restarts {
					splits := must[[]operator.Split](t)(rd.Snapshot())
					ok(t, rd.Close())
					rd = open(splits)
				}
			}
			ok(t, errors.Join(rd.Close(), en.Close()))
			if diff := cmp.Diff(lampAndDesk, got); diff != "" {
				t.Errorf("%q, restarts %v: %s", c.lines, restarts, diff)
			}
		}
	}
}
