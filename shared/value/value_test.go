package value

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// readers return the standard spelling of a text.
var readers = map[string]func(string) (string, error){
	"number": func(s string) (string, error) {
		n, err := ParseNumber(s)
		return n.String(), err
	},
	"whole": func(s string) (string, error) {
		n, err := ParseWhole(s, 32)
		return fmt.Sprint(n), err
	},
	"boolean": func(s string) (string, error) {
		b, err := ParseBoolean(s)
		return fmt.Sprint(b), err
	},
	"time": func(s string) (string, error) {
		t, err := ParseTime(s)
		return t.Format(time.RFC3339Nano), err
	},
	"timestamp": ParseTimestamp, "hms": ParseHMS, "dms": ParseDMS, "uuid": ParseUUID, "uri": ParseURI,
}

// spellings has texts and their standard spelling, or after "!" a part of the error.
var spellings = map[string][][2]string{
	"number": {
		{"59000.123456", "59000.123456"}, {"2460000.5", "2460000.5"}, {"2.4600005e+06", "2460000.5"},
		{"2460000.123456789012345", "2460000.123456789012345"}, {"+007.50", "7.5"}, {".5", "0.5"}, {"5.", "5"},
		{"0.00001", "1e-05"}, {"1e6", "1000000"}, {"3e16", "3e+16"}, {"-0.0", "-0"}, {"0e99999999999", "0"},
		{"12345678901234567891", "12345678901234567891"}, {"−5.4", "-5.4"}, {"–5.4\u00a0", "-5.4"},
		{"1D-3", "0.001"}, {"1d-3", "0.001"}, {"1.5×10⁻³", "0.0015"}, {"1.5 x 10^{−3}", "0.0015"}, {"-10^3", "-1000"},
		{"2*10**10", "20000000000"}, {"1\u202f000\u202f000", "1000000"}, {"1_000.5", "1000.5"}, {"-inf", "-Inf"},
		{"1,5", "!point instead of a comma"}, {"1,000.5", "!no thousands separators"}, {"1.000,5", "!comma"},
		{"", "!must be a number"}, {".", "!must be a number"}, {"NaN", "!must be a number"}, {"0x10", "!must be a number"},
		{"1.2 × 10−3", "0.0012"}, {"3×108", "!must be a number"},
		{"1 5", "!must be a number"}, {"210^3", "!must be a number"}, {"1e99999", "!exponent"},
	},
	"whole": {
		{"000", "0"}, {"007", "7"}, {"1200", "1200"},
		{"1e6", "1000000"}, {"2.0", "2"}, {"1.5e3", "1500"}, {"-0", "0"}, {"-2147483648", "-2147483648"},
		{"1.5", "!whole number"}, {"1e-3", "!whole number"}, {"2147483648", "!32 bits"}, {"inf", "!whole number"},
		{"1,000", "!without commas"},
	},
	"boolean": {{"yes", "true"}, {"ON", "true"}, {".TRUE.", "true"}, {"No ", "false"}, {"off", "false"}, {"2", "!true or"}},
	"time": {
		{"2027-01-15T12:00:00+0100", "2027-01-15T11:00:00Z"}, {"2027-01-15 12:00 UTC", "2027-01-15T12:00:00Z"},
		{"2027-01-15 12:00:00,5 −03", "2027-01-15T15:00:00.5Z"}, {"2 Jan 2027", "2027-01-02T00:00:00Z"},
		{"2027-03", "2027-03-01T00:00:00Z"}, {"2 Jan 15:04", "!with the year"}, {"2027-03T10:00", "!such as"},
	},
	"timestamp": {
		{"2026-01-31 12:00:00+01:00", "2026-01-31T11:00:00"}, {"2026-01-31", "2026-01-31"},
		{"2026 January 31", "2026-01-31"}, {"Jan 31, 2026 12:00", "2026-01-31T12:00:00"},
		{"2026-01-31T12:00:00.123456789012Z", "2026-01-31T12:00:00.123456789012Z"},
		{"2026/01/31 12:00", "2026-01-31T12:00:00"}, {"2016-12-31T23:59:60", "2016-12-31T23:59:60"},
		{"31/01/2026", "!2026-01-31T12:00:00"}, {"61071.5", "!2026-01-31T12:00:00"}, {"2026", "!such as"},
		{"2026-02-30", "!valid date"}, {"2026-01-31T25:00", "!valid date"}, {"2026-01-30T23:59:60", "!valid date"},
	},
	"hms": {
		{"05:35:17.3", "05:35:17.3"}, {"05 35  17.30", "05:35:17.30"}, {"05h35m17.3s", "05:35:17.3"},
		{"5ʰ35ᵐ17ˢ.3", "5:35:17.3"}, {"05h 35m", "05:35:00"}, {"25:99:99", "!below 60"}, {"24:00:00", "!below 24"},
		{"05h35m17.s3", "05:35:17.3"},
		{"-01:00:00", "!from 00"}, {"banana", "!such as 05:35:17.3"}, {"83.63", "!such as"}, {"83°37'12\"", "!hours"},
	},
	"dms": {
		{"-05:23:28", "-05:23:28"}, {"−05:23:28", "-05:23:28"}, {"−00° 23′ 28.5″", "-00:23:28.5"},
		{"−05°23′28.″5", "-05:23:28.5"},
		{"+22d00m52s", "+22:00:52"}, {"90:00:00.0", "90:00:00.0"}, {"90:00:00.1", "!to +90"}, {"5h23m", "!degrees"},
	},
	"uuid": {
		{"{E0B895CA-2EE4-4F0F-B595-CBD83BE40B04}", "e0b895ca-2ee4-4f0f-b595-cbd83be40b04"},
		{"e0b895ca2ee44f0fb595cbd83be40b04", "e0b895ca-2ee4-4f0f-b595-cbd83be40b04"}, {"e0b895ca", "!UUID"},
	},
	"uri": {
		{" https://example.org/M 31.fits\n", "https://example.org/M%2031.fits"}, {"ivo://a/b?c|d", "ivo://a/b?c%7Cd"},
		{"example.org/a", "!scheme"}, {"https://example.org/100%.fits", "!%25"},
		{"https://example.org/a https://example.org/b", "!several"},
	},
}

func TestSpellings(t *testing.T) {
	for kind, rows := range spellings {
		for _, row := range rows {
			got, err := readers[kind](row[0])
			if want, isError := strings.CutPrefix(row[1], "!"); isError && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s %q: got %q, %v; want an error with %q", kind, row[0], got, err, want)
			} else if !isError && (err != nil || got != want) {
				t.Errorf("%s %q: got %q, %v; want %q", kind, row[0], got, err, want)
			}
		}
	}
}

func TestPrintedNumbersAreReadBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.Float64().Draw(t, "a"), rapid.Float64().Draw(t, "b")
		x, errX := ParseNumber(strconv.FormatFloat(a, rapid.SampledFrom([]byte("efg")).Draw(t, "form"), -1, 64))
		y, errY := ParseNumber(fmt.Sprint(b))
		if errX != nil || errY != nil || math.Float64bits(x.Float(64)) != math.Float64bits(a) {
			t.Fatalf("got %v (%v, %v), want %v", x, errX, errY, a)
		}
		if got, want := x.Compare(y), big.NewFloat(a).Cmp(big.NewFloat(b)); got != want {
			t.Fatalf("%v compared with %v: got %d, want %d", x, y, got, want)
		}
	})
}

func TestNumbersKeepTheirDigits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`-?[0-9]{1,25}(\.[0-9]{1,25})?(e-?[0-9]{1,2})?`).Draw(t, "text")
		n, err := ParseNumber(text)
		want, _ := new(big.Rat).SetString(text)
		if got, ok := new(big.Rat).SetString(n.String()); err != nil || !ok || got.Cmp(want) != 0 {
			t.Fatalf("got %v, %v; want exactly %s", n, err, text)
		}
	})
}

func TestPrintedTimesAreReadBack(t *testing.T) {
	layouts := []string{time.RFC3339, time.DateTime, "2006-01-02 15:04 UTC", "2 Jan 2006", "2006-01-02T15:04:05.000-07:00"}
	rapid.Check(t, func(t *rapid.T) {
		layout := rapid.SampledFrom(layouts).Draw(t, "layout")
		text := time.UnixMilli(rapid.Int64Range(0, 1<<43).Draw(t, "ms")).UTC().Format(layout)
		if got, err := ParseTime(text); err != nil || got.Format(layout) != text {
			t.Fatalf("got %v, %v; want %s", got, err, text)
		}
	})
}

// FuzzReaders checks that each reader reads its own spelling unchanged.
func FuzzReaders(f *testing.F) {
	for _, rows := range spellings {
		for _, row := range rows {
			f.Add(row[0])
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		for kind, read := range readers {
			if once, err := read(text); err == nil {
				if twice, err := read(once); err != nil || twice != once {
					t.Errorf("%s %q: got %q and then %q, %v; want the same", kind, text, once, twice, err)
				}
			}
		}
	})
}
