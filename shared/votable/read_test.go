package votable_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/testenv"
	"consort/shared/votable"
)

// readRows returns the rows of a document, and the error after them, if any.
func readRows(document string) (*votable.Reader, [][]string, error) {
	r, err := votable.NewReader(strings.NewReader(document))
	if err != nil {
		return nil, nil, err
	}
	var all [][]string
	for {
		row, err := r.Next()
		if err == io.EOF {
			return r, all, nil
		}
		if err != nil {
			return r, all, err
		}
		all = append(all, row)
	}
}

func TestReaderReadsWriter(t *testing.T) {
	m := everyType()
	r, got, err := readRows(string(write(t, m, rows, writeMoreTables)))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(texts, got); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(m.Fields, r.Fields()); diff != "" || r.Rows() != -1 {
		t.Errorf("%d rows, %s", r.Rows(), diff)
	}
}

// tableOf returns a document with the given columns and the given content of DATA.
func tableOf(fields, data string) string {
	return `<?xml version="1.0"?><!-- a --><v:VOTABLE xmlns:v="http://www.ivoa.net/xml/VOTable/v1.1" version="1.1">` +
		`<RESOURCE><DESCRIPTION>no column</DESCRIPTION><TABLE nrows="7">` +
		`<PARAM name="p"><DESCRIPTION>nor this</DESCRIPTION></PARAM>` +
		fields + "<DATA>" + data + "</DATA></TABLE></RESOURCE></v:VOTABLE>"
}

// stream returns data in a binary format. White space may be anywhere in it.
func stream(format string, data ...byte) string {
	text := base64.StdEncoding.EncodeToString(data)
	return fmt.Sprintf("<%s><STREAM encoding=\"base64\">\n %s\n%s </STREAM></%[1]s>", format, text[:3], text[3:])
}

const (
	shortAndText = `<FIELD name="n" datatype="short"><VALUES null="-1"/></FIELD>` +
		`<FIELD name="t" datatype="char" arraysize="*"/>`
	arrays = `<FIELD name="m" datatype="unsignedByte" arraysize="2x2"/>` +
		`<FIELD name="b" datatype="bit" arraysize="10"/>`
)

func TestReader(t *testing.T) {
	for name, c := range map[string]struct {
		document string
		want     [][]string
	}{
		"text": {tableOf(shortAndText, "<TABLEDATA><TR><TD> 5 </TD><TD> a<![CDATA[<b>]]> </TD></TR>"+
			"<TR><TD>-1</TD></TR></TABLEDATA>"),
			[][]string{{"5", " a<b> "}, {"", ""}}},
		"more cells than columns": {tableOf(shortAndText, "<TABLEDATA><TR><TD>1</TD><TD>2</TD><TD>3</TD></TR></TABLEDATA>"),
			[][]string{{"1", "2", "3"}}},
		"binary": {tableOf(shortAndText, stream("BINARY", 0, 5, 0, 0, 0, 2, 'h', 'i', 0xFF, 0xFF, 0, 0, 0, 0)),
			[][]string{{"5", "hi"}, {"", ""}}},
		"binary2": {tableOf(shortAndText, stream("BINARY2", 0, 0, 5, 0, 0, 0, 1, 'h', 0xC0, 0, 9, 0, 0, 0, 0)),
			[][]string{{"5", "h"}, {"", ""}}},
		"arrays":    {tableOf(arrays, stream("BINARY", 1, 2, 3, 4, 0xA0, 0x40)), [][]string{{"1 2 3 4", "1010000001"}}},
		"no data":   {`<VOTABLE><RESOURCE><TABLE><FIELD name="a"/></TABLE></RESOURCE></VOTABLE>`, nil},
		"no tables": {`<VOTABLE></VOTABLE>`, nil},
		"elsewhere": {tableOf(shortAndText, `<BINARY><STREAM href="file:///etc/passwd"/></BINARY>`), nil},
		"in FITS":   {tableOf(shortAndText, `<FITS><STREAM encoding="base64">AAAA</STREAM></FITS>`), nil},
		"Latin-1": {`<?xml version="1.0" encoding="ISO-8859-1"?>` + "<VOTABLE><TABLE><FIELD name='a' datatype='char'/>" +
			"<DATA><TABLEDATA><TR><TD>\xe9</TD></TR></TABLEDATA></DATA></TABLE></VOTABLE>", [][]string{{"é"}}},
	} {
		r, got, err := readRows(c.document)
		if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
			t.Errorf("%s: %v %s", name, err, diff)
			continue
		}
		if isOutside := name == "elsewhere" || name == "in FITS"; isOutside != (r.Note() != "") {
			t.Errorf("%s: note %q", name, r.Note())
		}
		for _, f := range r.Fields() {
			if f.Description != "" {
				t.Errorf("%s: column %s has the description %q", name, f.Name, f.Description)
			}
		}
	}
}

// TestLongTexts checks that a text in very many pieces costs no more than its size.
func TestLongTexts(t *testing.T) {
	long := strings.Repeat("é", 100_000) + strings.Repeat("y<!---->", 20_000)
	document := tableOf(`<FIELD name="a" datatype="char" arraysize="*"><DESCRIPTION>`+long+`</DESCRIPTION></FIELD>`,
		"<TABLEDATA><TR><TD>"+long+"</TD></TR><TR><TD>short<!-- --> one</TD></TR></TABLEDATA>")

	var r *votable.Reader
	var rows [][]string
	var err error
	testenv.CheckAllocations(t, 50<<20, func() { r, rows, err = readRows(document) })
	if err != nil || len(rows) != 2 {
		t.Fatal(rows, err)
	}
	whole := strings.ReplaceAll(long, "<!---->", "")
	if r.Fields()[0].Description != whole || rows[0][0] != whole || rows[1][0] != "short one" {
		t.Errorf("description of %d bytes, cells %.80q", len(r.Fields()[0].Description), rows)
	}
}

func TestReaderRefuses(t *testing.T) {
	for name, document := range map[string]string{
		"empty":            "",
		"other root":       "<html></html>",
		"cut short":        tableOf(shortAndText, "<TABLEDATA><TR>")[:300],
		"external entity":  `<!DOCTYPE V [<!ENTITY x SYSTEM "file:///etc/passwd">]><VOTABLE><TABLE name="&x;"/></VOTABLE>`,
		"deep":             "<VOTABLE>" + strings.Repeat("<a>", 200),
		"long text":        tableOf(shortAndText, "<TABLEDATA><TR><TD>"+strings.Repeat("x", 5<<20)+"</TD></TR>"),
		"many columns":     "<VOTABLE><TABLE>" + strings.Repeat("<FIELD/>", 10_001),
		"charset":          `<?xml version="1.0" encoding="KOI8-R"?><VOTABLE/>`,
		"unknown datatype": tableOf(`<FIELD name="a" datatype="blob"/>`, stream("BINARY", 1, 2, 3)),
		"arraysize":        tableOf(`<FIELD name="a" datatype="int" arraysize="99999x99999x9"/>`, stream("BINARY", 1, 2, 3)),
		"rows of 0 bytes":  tableOf(`<FIELD name="a" datatype="int" arraysize="0"/>`, stream("BINARY", 1, 2, 3)),
		"no columns":       tableOf("", stream("BINARY", 1, 2, 3)),
		"half a row":       tableOf(shortAndText, stream("BINARY", 0, 5, 0, 0, 0, 9, 'h', 'i')),
		"huge length":      tableOf(shortAndText, stream("BINARY", 0, 5, 0xFF, 0xFF, 0xFF, 0xFF, 'h', 'i')),
		"not base64":       tableOf(shortAndText, `<BINARY><STREAM encoding="base64">AA!A</STREAM></BINARY>`),
	} {
		if _, rows, err := readRows(document); !errors.Is(err, votable.ErrDocument) || len(rows) > 0 {
			t.Errorf("%s: %d rows, %v", name, len(rows), err)
		}
	}

	broken := errors.New("disk is broken")
	_, err := votable.NewReader(io.MultiReader(strings.NewReader("<VOTABLE>"), failing{broken}))
	if !errors.Is(err, broken) || errors.Is(err, votable.ErrDocument) {
		t.Errorf("an error of the disk: %v", err)
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

func FuzzReader(f *testing.F) {
	for _, d := range documents(f) {
		f.Add(d)
	}
	f.Add([]byte(tableOf(shortAndText, stream("BINARY2", 0, 0, 5, 0, 0, 0, 1, 'h'))))
	f.Add([]byte(tableOf(arrays, stream("BINARY", 1, 2, 3, 4, 0xA0, 0x40))))
	f.Fuzz(func(t *testing.T, document []byte) {
		// A cell can claim 4 MiB, and each empty row has all columns.
		testenv.CheckAllocations(t, 8<<20+1000*len(document)+len(document)*len(document), func() {
			r, err := votable.NewReader(bytes.NewReader(document))
			if err != nil {
				return
			}
			for n := 0; ; n++ {
				row, err := r.Next()
				if err != nil {
					return
				}
				if len(row) < len(r.Fields()) || n > len(document) {
					t.Fatalf("row %d has %d cells for %d columns", n, len(row), len(r.Fields()))
				}
			}
		})
	})
}

func TestScaledBytesStayShort(t *testing.T) {
	b := votable.Binary{Datatype: votable.UnsignedByte, Scale: 1, Zero: 1e300}
	if got, want := b.Text([]byte{1, 2}, 2), "1e+300 1e+300"; got != want {
		t.Errorf("got %.40q, want %q", got, want)
	}
}
