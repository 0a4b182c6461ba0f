package bind

import (
	"strings"
	"sync"

	"github.com/weirflow/weir/table"
)

// signatures has a function in each line: its name and others that it has, what it takes, and what it gives. What stands behind a question mark may be missing; any
// is any type. The value depends on the arguments alone, but for that of proctime, and is NULL if one of them is.
const signatures = `
abs smallint → smallint
abs integer → integer
abs bigint → bigint
abs numeric → numeric
abs real → real
abs double → double
mod integer integer → integer
mod bigint bigint → bigint
mod numeric numeric → numeric
div numeric numeric → numeric
gcd bigint bigint → bigint
lcm bigint bigint → bigint
sign double → double
sign numeric → numeric
ceil|ceiling double → double
ceil|ceiling numeric → numeric
floor double → double
floor numeric → numeric
round double → double
round numeric → numeric
round numeric integer → numeric
trunc double → double
trunc numeric → numeric
trunc numeric integer → numeric
scale numeric → integer
min_scale numeric → integer
trim_scale numeric → numeric
sqrt double → double
cbrt double → double
exp double → double
ln double → double
log|log10 double → double
log numeric numeric → double
power|pow double double → double
pi → double
sin double → double
cos double → double
tan double → double
cot double → double
asin double → double
acos double → double
atan double → double
atan2 double double → double
sinh double → double
cosh double → double
tanh double → double
asinh double → double
acosh double → double
atanh double → double
degrees double → double
sind double → double
cosd double → double
tand double → double
cotd double → double
asind double → double
acosd double → double
atand double → double
atan2d double double → double
gamma double → double
lgamma double → double
radians double → double
to_hex integer → text
to_hex bigint → text
lower text → text
upper text → text
initcap text → text
length|char_length|character_length text → integer
length bytea → integer
octet_length text → integer
octet_length bytea → integer
bit_length text → integer
reverse text → text
substring|substr text integer ?integer → text
regexp_substr text text → text
left text integer → text
right text integer → text
repeat text integer → text
replace text text text → text
translate text text text → text
overlay text text integer ?integer → text
strpos text text → integer
starts_with text text → boolean
split_part text text integer → text
btrim|trim text ?text → text
ltrim text ?text → text
rtrim text ?text → text
lpad text integer ?text → text
rpad text integer ?text → text
ascii text → integer
chr integer → text
md5 text → text
sha256 bytea → bytea
crc32 bytea → bigint
crc32c bytea → bigint
bit_count bytea → bigint
get_byte bytea integer → integer
set_byte bytea integer integer → bytea
get_bit bytea bigint → integer
set_bit bytea bigint integer → bytea
encode bytea text → text
decode text text → bytea
convert_from bytea text → text
convert_to text text → bytea
quote_ident text → text
quote_literal text → text
regexp_replace text text text ?text → text
regexp_like text text ?text → boolean
regexp_count text text ?integer ?text → integer
count_char text text → bigint
regexp_match text text ?text → text[]
regexp_split_to_array text text → text[]
regexp_extract text text ?integer → text
split_index text text integer → text
date_trunc text timestamp → timestamp
date_trunc text timestamptz → timestamptz
date_part text timestamp → double
date_part text timestamptz → double
date_part text interval → double
extract text timestamp → numeric
extract text timestamptz → numeric
extract text interval → numeric
date_bin interval timestamp timestamp → timestamp
date_bin interval timestamptz timestamptz → timestamptz
date_format timestamp text → text
date_format timestamptz text → text
age timestamp timestamp → interval
age timestamptz timestamptz → interval
justify_hours interval → interval
justify_days interval → interval
justify_interval interval → interval
make_date integer integer integer → date
make_time integer integer double → time
make_timestamp integer integer integer integer integer double → timestamp
make_timestamptz integer integer integer integer integer double ?text → timestamptz
proctime → timestamptz
to_timestamp double → timestamptz
to_timestamp text text → timestamptz
to_date text text → date
to_char timestamp text → text
to_char timestamptz text → text
to_char numeric text → text
to_char double text → text
to_char interval text → text
timezone text timestamp → timestamptz
timezone text timestamptz → timestamp
year timestamp → bigint
year timestamptz → bigint
month timestamp → bigint
month timestamptz → bigint
day timestamp → bigint
day timestamptz → bigint
hour timestamp → bigint
hour timestamptz → bigint
minute timestamp → bigint
minute timestamptz → bigint
second timestamp → bigint
second timestamptz → bigint
jsonb_typeof jsonb → text
jsonb_array_length jsonb → integer
jsonb_strip_nulls jsonb → jsonb
to_jsonb any → jsonb
`

// signature says what a function takes and gives. Of optional arguments there may be fewer.
type signature struct {
	name     string
	args     []table.Type // of no kind: any
	optional int
	of       table.Type
}

// functions are the signatures by name. Of several the first one counts that fits best.
var functions = sync.OnceValue(func() map[string][]signature {
	all := map[string][]signature{}
	for line := range strings.Lines(strings.TrimSpace(signatures)) {
		left, of, _ := strings.Cut(strings.TrimSpace(line), " → ")
		words := strings.Fields(strings.TrimSuffix(left, " →"))
		names := strings.Split(words[0], "|")
		f := signature{name: names[0], of: kindOf(of)}
		for _, w := range words[1:] {
			w, optional := strings.CutPrefix(w, "?")
			if f.args = append(f.args, kindOf(w)); optional {
				f.optional++
			}
		}
		for _, n := range names {
			all[n] = append(all[n], f)
		}
	}
	return all
})

func kindOf(name string) table.Type {
	if element, ok := strings.CutSuffix(name, "[]"); ok {
		return table.ArrayOf(kindOf(element))
	}
	return typeNames[name].Of()
}
