package samedata_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"consort/cmd/consort/cli/samedata"
)

func card(text string) string { return fmt.Sprintf("%-80s", text) }

// hdu returns a header of cards with END, and its data, both padded.
func hdu(data string, cards ...string) string {
	var b strings.Builder
	for _, c := range append(cards, "END") {
		b.WriteString(card(c))
	}
	pad := func(fill string) { b.WriteString(strings.Repeat(fill, (2880-b.Len()%2880)%2880)) }
	pad(" ")
	b.WriteString(data)
	pad("\x00")
	return b.String()
}

func image(data string, more ...string) string {
	return hdu(data, append([]string{"SIMPLE  =                    T", "BITPIX  =                    8",
		"NAXIS   =                    1",
		fmt.Sprintf("NAXIS1  = %20d / pixels", len(data))}, more...)...)
}

func extension(data string, more ...string) string {
	return hdu(data, append([]string{"XTENSION= 'BINTABLE'", "BITPIX  =                    8",
		"NAXIS   =                    2",
		"NAXIS1  =                    2", fmt.Sprintf("NAXIS2  = %20d", len(data)/2), "PCOUNT  =                    0",
		"GCOUNT  =                    1"}, more...)...)
}

const table = `<?xml version="1.0"?><VOTABLE version="1.4" xmlns="http://www.ivoa.net/xml/VOTable/v1.3"><RESOURCE><TABLE name="t" ID="x"><FIELD datatype="short" name="a"/><DATA><TABLEDATA><TR><TD>1</TD></TR><TR><TD>2</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>`

func with(parameter string) string {
	return strings.Replace(table, "<RESOURCE>", "<RESOURCE>"+parameter, 1)
}

func TestCompare(t *testing.T) {
	long := strings.Repeat("0123456789", 20_000)
	for name, c := range map[string]struct {
		a, b   string
		want   samedata.Verdict
		reason string
	}{
		"empty":         {"", "", samedata.SameBytes, ""},
		"empty and not": {"", "x", samedata.Different, "the bytes differ"},
		"same text":     {"x", "x", samedata.SameBytes, ""},
		"other text":    {"x", "y", samedata.Different, "the bytes differ"},
		"fits and text": {image("a"), "x", samedata.Different, "different kinds"},
		"same fits":     {image("abc"), image("abc"), samedata.SameBytes, ""},
		"fits date": {image("abc", "DATE    = '2026-01-01'"), image("abc", "DATE    = '2026-01-02'"),
			samedata.SameData, ""},
		"fits date missing": {image("abc", "DATE    = '2026-01-01'"), image("abc"), samedata.SameData, ""},
		"fits checksum": {image("abc", "CHECKSUM= 'a' / at 1", "DATASUM = '17' / at 1"),
			image("abc", "CHECKSUM= 'b' / at 2", "DATASUM = '17' / at 2"), samedata.SameData, ""},
		"fits datasum": {image("abc", "DATASUM = '17'"), image("abc", "DATASUM = '18'"), samedata.Different,
			`card "DATASUM"`},
		"fits date-obs": {image("abc", "DATE-OBS= '2026-01-01'"), image("abc", "DATE-OBS= '2026-01-02'"),
			samedata.Different, `card "DATE-OBS"`},
		"fits history": {image("abc", "HISTORY one"), image("abc", "HISTORY two"), samedata.SameData,
			`card "HISTORY"`},
		"fits data": {image(long), image(long[:150_000] + "x" + long[150_001:]), samedata.Different,
			"HDU 0: data at byte 150000"},
		"fits last pixel": {image(long), image(long[:len(long)-1] + "x"), samedata.Different, "data at byte 199999"},
		"fits extension": {image("a", "DATE    = '1'") + extension("abcd"),
			image("a", "DATE    = '2'") + extension("abcd"), samedata.SameData, ""},
		"fits extension differs": {image("a") + extension("abcd"), image("a") + extension("abce"), samedata.Different,
			"HDU 1: data at byte 3"},
		"fits fewer HDUs": {image("a") + extension("abcd"), image("a"), samedata.Different, "ends before HDU 1"},
		"fits many dates": {image("a", "DATE    = '1'"), image("a", many("DATE    = ", 40)...), samedata.SameData, ""},
		"fits cut":        {image("abc"), image("abc")[:2000], samedata.Different, "truncated"},
		"fits data cut": {image(long, "DATE    = '1'"), image(long, "DATE    = '2'")[:3000], samedata.Different,
			"the file is truncated"},
		"fits padding": {image("abc", "DATE    = '1'"), image("abc", "DATE    = '2'")[:2880+3], samedata.SameData, ""},
		"fits garbage after": {image("abc") + "garbage, and long", image("abc") + "garbage, or short",
			samedata.Different, "HDU 1"},
		"fits huge": {hdu("", "SIMPLE  =  T", "BITPIX  = 64", "NAXIS   = 2", "NAXIS1  = 9000000000000000000",
			"NAXIS2  = 9000000000000000000"), image(""), samedata.Different, ""},

		"fits number in history": {image("a", "HISTORY chi2=1.5"), image("a", "HISTORY chi2=1.6"), samedata.Different, "a number"},
		"fits error in history":  {image("a", "HISTORY 73.4+/-0.5km"), image("a", "HISTORY 73.4+/-0.6km"), samedata.Different, "a number"},
		"fits lost number":       {image("a", "HISTORY chi=1"), image("a", "HISTORY chi failed"), samedata.Different, "a number"},
		"fits history and data": {image("abc", "HISTORY one"), image("abd", "HISTORY two"), samedata.Different,
			"HDU 0: data at byte 2"},
		"fits scale": {image("abc", "BSCALE  = 1"), image("abc", "BSCALE  = 2"), samedata.Different,
			`card "BSCALE"; the bytes of the data are identical`},
		"fits scale and data": {image("abc", "BSCALE  = 1"), image("abd", "BSCALE  = 2"), samedata.Different,
			`card "BSCALE"; HDU 0: data at byte 2`},
		"fits long value": {image("a", "L       = 'a&'", "CONTINUE  'b'"), image("a", "L       = 'a&'", "CONTINUE  'c'"),
			samedata.Different, `card "L"`},
		"fits compressed": {image("a", "ZHECKSUM= 'a'", "ZDATASUM= '1' / at 1"),
			image("a", "ZHECKSUM= 'b'", "ZDATASUM= '1' / at 2"), samedata.SameData, ""},
		"fits plus": {image(table, "VOTMETA = T") + extension("ab"),
			image(with("<!-- now -->"), "VOTMETA = T") + extension("ab"), samedata.SameData, ""},
		"fits plus parameter": {image(table, "VOTMETA = T"), image(with(`<PARAM name="z"/>`), "VOTMETA = T"),
			samedata.Different, "HDU 0: VOTABLE/RESOURCE"},
		"fits plus rows": {image(table, "VOTMETA = T") + extension("ab"),
			image(with("<!-- now -->"), "VOTMETA = T") + extension("ac"), samedata.Different, "HDU 1: data at byte 1"},

		"gzip and plain": {pack(image("abc")), image("abc", "DATE    = '1'"), samedata.SameData, ""},
		"gzip binary":    {pack("\x00\x01"), pack("\x00") + pack("\x01"), samedata.SameData, ""},
		"gzip differs":   {pack(image("abc")), pack(image("abd")), samedata.Different, "data at byte 2"},
		"gzip cut":       {pack("a\n"), pack("a\n")[:len(pack("a\n"))-3], samedata.Different, "not well-formed"},

		"other words":   {"a\nmade: Tue\n", "a\nmade: Wed\n", samedata.Different, `"made: Tue"`},
		"long line":     {strings.Repeat("a", 99) + "x\n", strings.Repeat("a", 99) + "y\n", samedata.Different, `"…` + strings.Repeat("a", 50) + `x"`},
		"line ends":     {"a,b\n1,2\n", "a,b\r\n1,2", samedata.SameData, "differ only in line endings"},
		"mark":          {"a,b\n", "\uFEFFa,b\n", samedata.SameData, "the byte-order mark"},
		"encoding":      {"é\n", "\xe9\n", samedata.SameData, "the encoding"},
		"unknown bytes": {"\uFEFFa\xff\n", "\uFEFFa\xfe\n", samedata.Different, "the bytes differ"},
		"late binary":   {long + "\x00\r", long + "\x00\n", samedata.Different, "the bytes differ"},
		"deep votable": {with(strings.Repeat("<GROUP>", 200)), with(strings.Repeat("<GROUP> ", 200)),
			samedata.Different, "nested too deeply"},
		"quotes":      {"t,m\n1,2\n", "t,m\n\"1\",2\n", samedata.Different, "line 2"},
		"separators":  {"0,5\n1,2\n", "0;5\n1;2\n", samedata.Different, "line 1"},
		"fixed width": {"1 2  \n", "1   2\n", samedata.Different, "line 1"},
		"more lines":  {"1\n", "1\n2\n", samedata.Different, "ends before line 2"},

		"votable encodings": {with("<INFO>é</INFO>"),
			strings.Replace(with("<INFO>\xe9</INFO>"), "?>", ` encoding="ISO-8859-1"?>`, 1), samedata.SameData, ""},
		"votable unknown bytes": {"\uFEFF" + with("<INFO>\xe9</INFO>"), "\uFEFF" + with("<INFO>\xe8</INFO>"),
			samedata.Different, ""},
		"votable comment": {table, strings.Replace(table, "<RESOURCE>", "<!-- at noon -->\n <RESOURCE>", 1),
			samedata.SameData, ""},
		"votable attributes": {
			table, strings.Replace(table, `name="t" ID="x"`, `ID='x'  name="t"`, 1), samedata.SameData, "",
		},
		"votable prefix": {table, strings.NewReplacer("</", "</v:", "<?", "<?", "<", "<v:", "xmlns=",
			"xmlns:v=").Replace(table), samedata.SameData, ""},
		"votable cell": {table, strings.Replace(table, "<TD>2<", "<TD>3<", 1), samedata.Different, "row 2"},
		"votable row": {
			table, strings.Replace(table, "<TR><TD>2</TD></TR>", "", 1), samedata.Different, "elements",
		},
		"votable attribute": {table, strings.Replace(table, `"short"`, `"int"`, 1), samedata.Different, "FIELD"},
		"votable date": {with(`<PARAM name="Date" ucd="time.event.end;meta.software" value="1"/>`),
			with(`<PARAM name="Date" ucd="time.event.end;meta.software" value="2"/>`), samedata.SameData, ""},
		"votable creation": {with(`<INFO name="x" ucd="time.creation" value="1"/>`), table, samedata.SameData, ""},
		"votable path": {with(`<PARAM name="Path" ucd="meta.dataset" value="/a"/>`),
			with(`<PARAM name="Path" ucd="meta.dataset" value="/b"/>`), samedata.SameData, ""},
		"votable named": {with(`<INFO name="created" value="1"/>`), with(`<INFO name="created" value="2"/>`),
			samedata.Different, "INFO"},
		"votable epoch": {with(`<PARAM name="date_obs" ucd="time.start" value="1"/>`),
			with(`<PARAM name="date_obs" ucd="time.start" value="2"/>`), samedata.Different, "PARAM"},
		"votable cut": {table, table[:len(table)-20], samedata.Different, "not well-formed"},
		"votable base64": {with(`<STREAM encoding="base64">AB CD</STREAM>`),
			with("<STREAM encoding=\"base64\">\nABC\nD </STREAM>"), samedata.SameData, ""},
		"votable entities": {
			"<!DOCTYPE VOTABLE [<!ENTITY a 'b'>]>" + table, table, samedata.Different, "document type",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, pair := range [][2]string{{c.a, c.b}, {c.b, c.a}} {
				got, err := new(samedata.Options).Compare(t.Context(), strings.NewReader(pair[0]), iotest.HalfReader(strings.NewReader(pair[1])))
				if err != nil || got.Verdict != c.want || !strings.Contains(got.Reason, c.reason) {
					t.Errorf("%v %q %v, want %v %q", got.Verdict, got.Reason, err, c.want, c.reason)
				}
			}
		})
	}
}

// TestRepeats compares files that real programs wrote twice, with invented data.
func TestRepeats(t *testing.T) {
	for pattern, want := range map[string]string{
		"stilts-%d.fits":  "identical data",
		"gzip-%d.fits.gz": "identical data",
		"doctype-%d.vot":  "identical data",
		"history-%d.fits": `identical data: the files differ only in card "HISTORY" of HDU 0`,
	} {
		a, errA := os.ReadFile(fmt.Sprintf("testdata/"+pattern, 1))
		b, errB := os.ReadFile(fmt.Sprintf("testdata/"+pattern, 2))
		got, err := new(samedata.Options).Compare(t.Context(), bytes.NewReader(a), bytes.NewReader(b))
		if err := errors.Join(errA, errB, err); err != nil || got.String() != want {
			t.Errorf("%s: got %q, %v; want %q", pattern, got, err, want)
		}
	}
}

func pack(content string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	_, _ = io.WriteString(w, content)
	_ = w.Close()
	return out.String()
}

func many(prefix string, n int) []string {
	var cards []string
	for i := range n {
		cards = append(cards, fmt.Sprintf("%s'%d'", prefix, i))
	}
	return cards
}

func TestReadErrors(t *testing.T) {
	broken := errors.New("disk")
	for _, text := range []string{"x", image("abc")[:2000], image("abc"), table[:100]} {
		for _, pair := range [][2]io.Reader{
			{strings.NewReader(text), io.MultiReader(strings.NewReader(text), iotest.ErrReader(broken))},
			{io.MultiReader(strings.NewReader(text), iotest.ErrReader(broken)), strings.NewReader(text)},
		} {
			if _, err := new(samedata.Options).Compare(t.Context(), pair[0], pair[1]); !errors.Is(err, broken) {
				t.Errorf("%.20q: %v", text, err)
			}
		}
	}
}

// FuzzCompare checks that a file equals itself, and that the order of the files does not matter.
func FuzzCompare(f *testing.F) {
	for _, seed := range []string{"", "x", image("abc"), image("a") + extension("abcd"), table,
		with(`<INFO name="date"/>`), table[:80], pack("a\r\n"), "# made 2026-01-01\n"} {
		f.Add([]byte(seed), []byte(table))
		f.Add([]byte(seed), []byte(image("abc", "DATE    = '1'")))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		compare := func(x, y []byte) samedata.Verdict {
			got, err := new(samedata.Options).Compare(t.Context(), bytes.NewReader(x), bytes.NewReader(y))
			if err != nil {
				t.Fatal(err)
			}
			return got.Verdict
		}
		if got := compare(a, a); got != samedata.SameBytes {
			t.Errorf("a file differs from itself: %v", got)
		}
		one, other := compare(a, b), compare(b, a)
		if one != other || (one == samedata.SameBytes) != bytes.Equal(a, b) {
			t.Errorf("%v and %v", one, other)
		}
	})
}
