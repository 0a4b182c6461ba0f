package pgtime

import (
	"cmp"
	"strings"
	"sync"
	"time"
)

// zone is the time zone of a text: a location, or else a fixed offset.
type zone struct {
	location    *time.Location
	offset      int64
	abbreviated bool
}

func (z zone) offsetAt(local int64) int64 {
	if z.location == nil {
		return z.offset
	}
	instant := ToInstant(z.location, local)
	if name, _ := time.UnixMicro(instant).In(z.location).Zone(); z.abbreviated && z.location.String() == "Europe/Moscow" && name != "MSK" {
		return 3 * hour // MSK keeps its meaning while Moscow has another time, such as summer time.
	}
	return local - instant
}

// offset reads an offset from UTC, such as +2, -0800 or +05:30.
func (d *decoder) offset(s string) error {
	hours, rest, colon := strings.Cut(strings.TrimLeft(s[1:], " "), ":")
	minutes, seconds, _ := strings.Cut(rest, ":")
	if !colon && len(hours) > 2 {
		minutes = hours[len(hours)-2:]
		hours = hours[:len(hours)-2]
	}
	h := int64(integer(hours))
	m := int64(integer(cmp.Or(minutes, "0")))
	sec := int64(integer(cmp.Or(seconds, "0")))
	if min(h, m, sec) < 0 || h > 15 || max(m, sec) > 59 {
		return ErrSyntax
	}
	d.zone.offset = h*hour + m*minute + sec*second
	if s[0] == '-' {
		d.zone.offset = -d.zone.offset
	}
	return d.set(hasZone)
}

// namedZone reads an abbreviation, the name of a location, or a POSIX zone such as UTC+3, in which west is positive.
func (d *decoder) namedZone(s string) error {
	if meaning := lookup(abbreviations(), s); meaning != "" && !isLetter(meaning[0]) {
		return d.offset(meaning)
	} else if meaning != "" {
		s = meaning
		d.zone.abbreviated = true
	}
	offset := s[skip(s, 0, isLetter, ""):]
	if isDigit(at(offset, 0)) && skip(offset, 0, isDigit, ":") == len(offset) {
		offset = "+" + offset
	}
	if (at(offset, 0) == '+' || at(offset, 0) == '-') && isDigit(at(offset, 1)) {
		if skip(offset, 1, isDigit, "") > len("+00") { // JavaScript's GMT+0100 has the opposite sign.
			return errZone
		}
		err := d.offset(offset)
		d.zone.offset = -d.zone.offset
		return err
	}
	if d.has&(hasDate|hasClock) == 0 && !d.zone.abbreviated { // Arbitrary words must not cost a search of the zone database.
		return ErrSyntax
	}
	d.zone.location = d.parser.location(s)
	if d.zone.location == nil && d.has&hasClock != 0 {
		return errZone
	} else if d.zone.location == nil {
		return ErrSyntax
	}
	return d.set(hasZone)
}

// The bounds of the cache of a parser.
const (
	maxZones    = 1024
	maxZoneName = 64
)

// location returns the location with a name, or nil. The zone of the machine has no name, because machines differ.
func (p *Parser) location(name string) *time.Location {
	l, known := p.zones[name]
	if known || len(name) > maxZoneName || strings.HasPrefix(strings.ToLower(name), "local") {
		return l
	}
	name = strings.Clone(name)
	title := []byte(strings.ToLower(name))
	for i, c := range title {
		if isLetter(c) && (i == 0 || !isLetter(title[i-1])) {
			title[i] = c - 'a' + 'A'
		}
	}
	for _, spelling := range []string{name, string(title), strings.ToUpper(name)} {
		if l == nil {
			l, _ = time.LoadLocation(spelling) // The caller reports an unknown name.
		}
	}
	if p.zones == nil || len(p.zones) == maxZones {
		p.zones = map[string]*time.Location{}
	}
	p.zones[name] = l
	return l
}

// abbreviations maps those that PostgreSQL knows by default to their offset or, if that has changed, to their location.
var abbreviations = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for meaning, names := range map[string]string{
		"-10": "hst taht", "-09:30": "mart", "-09": "akst gamt", "-08": "akdt pst", "-07": "mst pdt", "-06": "cst galt mdt", //nolint:misspell // the time zone of Tahiti
		"-05": "act cdt cot est pet", "-04": "amt ast bot edt", "-03:30": "nft nst",
		"-03": "adt bra brt clst gft pmst pyst uyt wgt", "-02:30": "ndt", "-02": "brst fnt pmdt uyst wgst",
		"-01": "azot egt fnst", "+00": "azost egst gmt uct ut utc wet z zulu", "+01": "bst cet met mez wat wetdst",
		"+02": "bdst cest cetdst eet ist mest mesz metdst sast", "+03": "eat eest eetdst fet idt", "+03:30": "irt",
		"+04": "msd mut ret sct", "+04:30": "aft", "+05": "must mvt pkt tft tjt uzt", "+05:45": "npt",
		"+06": "almt bdt btt kgst pkst uzst xjt yekst", "+06:30": "mmt", "+07": "almst cxt ict wast",
		"+08": "awst bnt bort cct hkt myt pht wadt", "+08:45": "acwst", "+09": "awsst jayt jst kst pwt ulast wdt",
		"+09:30": "acst cast", "+10": "aest chut ddut kdt ligt mpt pgt trut yapt", "+10:30": "acdt acsst cadt lhst sadt",
		"+11": "aedt aesst pont vut", "+12": "fjt gilt mht nzst nzt tvt wakt wft", "+12:45": "chast", "+13": "fjst nzdt tot",
		"+13:45": "chadt", "America/Argentina/Buenos_Aires": "arst art", "America/Asuncion": "pyt", "America/Caracas": "vet",
		"America/Guyana": "gyt", "America/Santiago": "clt", "Antarctica/Davis": "davt", "Antarctica/Mawson": "mawt",
		"Asia/Anadyr": "anast anat", "Asia/Ashgabat": "tmt", "Asia/Baku": "azst azt", "Asia/Bishkek": "kgt",
		"Asia/Colombo": "lkt", "Asia/Irkutsk": "irkst irkt", "Asia/Kamchatka": "petst pett", "Asia/Krasnoyarsk": "krast krat",
		"Asia/Magadan": "magst magt", "Asia/Novosibirsk": "novst novt", "Asia/Omsk": "omsst omst", "Asia/Singapore": "sgt",
		"Asia/Tbilisi": "gest get", "Asia/Ulaanbaatar": "ulat", "Asia/Vladivostok": "vlast vlat", "Asia/Yakutsk": "yakst yakt",
		"Asia/Yekaterinburg": "yekt", "Asia/Yerevan": "amst", "Atlantic/Stanley": "fkst fkt", "Australia/Lord_Howe": "lhdt",
		"Europe/Moscow": "msk", "Europe/Volgograd": "volt", "Indian/Chagos": "iot", "Pacific/Easter": "easst east",
		"Pacific/Fakaofo": "tkt", "Pacific/Kiritimati": "lint", "Pacific/Kosrae": "kost", "Pacific/Niue": "nut",
		"Pacific/Rarotonga": "ckt",
	} {
		for name := range strings.FieldsSeq(names) {
			all[name] = meaning
		}
	}
	return all
})
