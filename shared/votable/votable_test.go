package votable_test

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"consort/shared/schemas"
	"consort/shared/testenv"
	"consort/shared/votable"
	"consort/shared/xmltext"
)

// everyType describes a table with a column of each datatype, and text that needs escapes.
func everyType() votable.Meta {
	return votable.Meta{
		Name: "every <type>", Description: "A & B", Utype: "x:y",
		Infos: []votable.Info{{Name: "note", Value: `"1"`, Text: "a<b"}, {Name: "n", Value: ""}},
		Fields: []votable.Field{
			{Name: "flag", Datatype: votable.Boolean}, {Name: "byte", Datatype: votable.UnsignedByte},
			{Name: "short", Datatype: votable.Short}, {Name: "int", Datatype: votable.Int},
			{Name: "long", Datatype: votable.Long, Unit: "byte"},
			{Name: "float", Datatype: votable.Float}, {Name: "double", Datatype: votable.Double, Unit: "m/s", UCD: "phys.veloc"},
			{Name: "char", Datatype: votable.Char, Arraysize: "*"},
			{Name: "text", Datatype: votable.UnicodeChar, Arraysize: "8*", Description: "é"},
			{Name: "time", Datatype: votable.Char, Arraysize: "*", XType: "timestamp", UCD: "time", Utype: "a.b"},
			{Name: "letter", Datatype: votable.Char},
		},
	}
}

var (
	at   = time.Date(2026, 7, 1, 12, 30, 5, 123456000, time.UTC)
	rows = [][]any{
		{true, 255, -32768, math.MinInt32, int64(math.MinInt64), 1.5, 6.02e23, "a]]>b", "é😀", at, "x"},
		{false, 0, 32767, math.MaxInt32, int64(math.MaxInt64), math.NaN(), math.Inf(-1), " <&>\t\r\n ", "", time.Time{}, ""},
		{nil, nil, nil, nil, nil, nil, nil, nil, nil, nil, nil},
		{true, 1, 1, 1, 1, 7, 7, "", "", at, nil},
	}
	texts = [][]string{
		{"true", "255", "-32768", "-2147483648", "-9223372036854775808", "1.5", "6.02e+23", "a]]>b", "é😀",
			"2026-07-01T12:30:05.123456Z", "x"},
		{"false", "0", "32767", "2147483647", "9223372036854775807", "NaN", "-Inf", " <&>\t\r\n ", "", "", ""},
		{"", "", "", "", "", "", "", "", "", "", ""},
		{"true", "1", "1", "1", "1", "7", "7", "", "", "2026-07-01T12:30:05.123456Z", ""},
	}
)

// write returns a document with the given rows. end ends it.
func write(t testing.TB, m votable.Meta, cells [][]any, end func(*votable.Writer) error) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := votable.NewWriter(&out, m)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range cells {
		if err := w.Row(row...); err != nil {
			t.Fatal(err)
		}
	}
	if err := end(w); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// document is a VOTable as encoding/xml reads it. Its structs have the same fields as those of package votable, so that
// they can be converted.
type document struct {
	XMLName  xml.Name `xml:"http://www.ivoa.net/xml/VOTable/v1.3 VOTABLE"`
	Resource struct {
		Utype  string  `xml:"utype,attr"`
		Infos  []info  `xml:"INFO"`
		Tables []table `xml:"TABLE"`
	} `xml:"RESOURCE"`
}

type info struct {
	Name  string `xml:"name,attr"`
	Value string `xml:"value,attr"`
	Text  string `xml:",chardata"`
}

type field struct {
	Name        string           `xml:"name,attr"`
	Datatype    votable.Datatype `xml:"datatype,attr"`
	Arraysize   string           `xml:"arraysize,attr"`
	Unit        string           `xml:"unit,attr"`
	UCD         string           `xml:"ucd,attr"`
	Utype       string           `xml:"utype,attr"`
	XType       string           `xml:"xtype,attr"`
	Description string           `xml:"DESCRIPTION"`
}

type table struct {
	Name        string  `xml:"name,attr"`
	Utype       string  `xml:"utype,attr"`
	Description string  `xml:"DESCRIPTION"`
	Fields      []field `xml:"FIELD"`
	Rows        []struct {
		Cells []string `xml:"TD"`
	} `xml:"DATA>TABLEDATA>TR"`
}

func read(t interface{ Fatal(...any) }, data []byte) *document {
	var d document
	if err := xml.Unmarshal(data, &d); err != nil {
		t.Fatal(err)
	}
	return &d
}

// meta returns the metadata of the first table, and all INFO elements.
func (d *document) meta() votable.Meta {
	first := d.Resource.Tables[0]
	m := votable.Meta{Name: first.Name, Description: first.Description, TableUtype: first.Utype, Utype: d.Resource.Utype}
	for _, i := range d.Resource.Infos {
		m.Infos = append(m.Infos, votable.Info(i))
	}
	for _, f := range first.Fields {
		m.Fields = append(m.Fields, votable.Field(f))
	}
	return m
}

func (t *table) cells() [][]string {
	var all [][]string
	for _, row := range t.Rows {
		all = append(all, row.Cells)
	}
	return all
}

func TestRoundTrip(t *testing.T) {
	m := everyType()
	got := read(t, write(t, m, rows, (*votable.Writer).Close))
	if diff := cmp.Diff(texts, got.Resource.Tables[0].cells()); diff != "" {
		t.Error(diff)
	}
	m.Infos = append([]votable.Info{{Name: "QUERY_STATUS", Value: "OK"}}, m.Infos...)
	if diff := cmp.Diff(m, got.meta()); diff != "" {
		t.Error(diff)
	}
}

// TestAstropyReadsCells checks the values with a program that knows the datatypes.
func TestAstropyReadsCells(t *testing.T) {
	python := testenv.Python(t)
	m := everyType()
	for i := range m.Fields {
		if m.Fields[i].Arraysize == "8*" { // astropy does not support it for unicodeChar
			m.Fields[i].Arraysize = "*"
		}
	}
	cmd := exec.Command(python, "testdata/read_votable.py")
	cmd.Stdin = bytes.NewReader(write(t, m, rows, writeMoreTables))
	var messages bytes.Buffer
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("astropy: %v\n%s", err, messages.String())
	}

	var got [][][]string
	if err := json.Unmarshal(out, &got); err != nil {
		t.Fatal(err)
	}
	const time = "2026-07-01T12:30:05.123456Z"
	want := [][][]string{
		{
			{"True", "255", "-32768", "-2147483648", "-9223372036854775808", "1.5", "6.02e+23", "a]]>b", "é😀", time, "x"},
			{"False", "0", "32767", "2147483647", "9223372036854775807", "", "-inf", "<&>", "", "", ""},
			{"", "", "", "", "", "", "", "", "", "", ""},
			{"True", "1", "1", "1", "1", "7.0", "7.0", "", "", time, ""},
		},
		{},
		{{"7"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestEndings(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*votable.Writer) error
		want []info
	}{
		"complete": {(*votable.Writer).Close, nil},
		"overflow": {(*votable.Writer).CloseOverflow, []info{{Name: "QUERY_STATUS", Value: "OVERFLOW"}}},
		"failed": {func(w *votable.Writer) error { return w.CloseError("disk <gone>") },
			[]info{{Name: "QUERY_STATUS", Value: "ERROR", Text: "disk <gone>"}}},
	} {
		got := read(t, write(t, everyType(), rows, c.end))
		before := 1 + len(everyType().Infos)
		if diff := cmp.Diff(c.want, got.Resource.Infos[before:], cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		if n := len(got.Resource.Tables[0].Rows); n != len(rows) {
			t.Errorf("%s: %d rows", name, n)
		}
	}
}

// writeMoreTables adds two tables, the first without rows, and ends the document.
func writeMoreTables(w *votable.Writer) error {
	second := votable.Meta{Name: "second", TableUtype: "m:Second", Description: "a <second>",
		Fields: []votable.Field{{Name: "n", Datatype: votable.Int}}}
	for _, next := range []votable.Meta{second, {Name: "third", Fields: second.Fields}} {
		if err := w.NextTable(next); err != nil {
			return err
		}
	}
	if err := w.Row(7); err != nil {
		return err
	}
	return w.Close()
}

func TestNextTable(t *testing.T) {
	m := everyType()
	tables := read(t, write(t, m, rows, writeMoreTables)).Resource.Tables
	if diff := cmp.Diff(texts, tables[0].cells()); diff != "" {
		t.Error(diff)
	}
	n := []field{{Name: "n", Datatype: votable.Int}}
	want := []table{{Name: "second", Utype: "m:Second", Description: "a <second>", Fields: n}, {Name: "third", Fields: n}}
	if diff := cmp.Diff(want, tables[1:], cmpopts.IgnoreFields(table{}, "Rows")); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([][]string{{"7"}}, tables[2].cells()); diff != "" || len(tables[1].Rows) > 0 {
		t.Errorf("%d rows in the second table, third table: %s", len(tables[1].Rows), diff)
	}

	w, err := votable.NewWriter(io.Discard, m)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.NextTable(votable.Meta{Name: "none"}); !errors.Is(err, votable.ErrField) {
		t.Errorf("a table without columns: %v", err)
	}
	if err := errors.Join(w.Row(rows[0]...), w.Close()); err != nil {
		t.Errorf("after a refused table: %v", err)
	}
	if err := w.NextTable(m); !errors.Is(err, votable.ErrClosed) {
		t.Errorf("a table after the end: %v", err)
	}
}

// documents returns one document of each kind that the package writes.
func documents(t testing.TB) [][]byte {
	var manifest bytes.Buffer
	m, err := votable.NewFileListWriter(&manifest, "maps", "All <maps>")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if err := m.Add(f); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	return [][]byte{
		write(t, everyType(), rows, (*votable.Writer).Close),
		write(t, everyType(), nil, (*votable.Writer).CloseOverflow),
		write(t, everyType(), rows, func(w *votable.Writer) error { return w.CloseError("\x00 broken") }),
		write(t, everyType(), rows, writeMoreTables),
		manifest.Bytes(),
	}
}

func TestDocumentsAreValid(t *testing.T) {
	schemas.Validate(t, schemas.VOTable, documents(t)...)
}

func TestVotlint(t *testing.T) {
	schemas.LintVOTables(t, documents(t)...)
}

func TestStandardField(t *testing.T) {
	for given, want := range map[votable.Field]votable.Field{
		{Unit: "km s-1", UCD: "phot.mag;em.opt.V"}: {Unit: "km.s**-1", UCD: "phot.mag;em.opt.V"},
		{Unit: "---", UCD: "meta.id;cta:event"}:    {UCD: "meta.id;cta:event"},
		{Unit: "dex", Description: "Metals"}:       {Description: "Metals (unit: dex)"},
		{UCD: "velocity"}:                          {Description: "(UCD: velocity)"},
		{UCD: "meta.main"}:                         {Description: "(UCD: meta.main)"},
		{UCD: "meta.number;meta.id"}:               {Description: "(UCD: meta.number;meta.id)"},
		{UCD: "meta.id;"}:                          {Description: "(UCD: meta.id;)"},
	} {
		if got := given.Standard(); got != want {
			t.Errorf("%+v becomes %+v, want %+v", given, got, want)
		}
	}
}

func TestNewWriterRefuses(t *testing.T) {
	for name, f := range map[string]votable.Field{
		"no name": {Datatype: votable.Int}, "no datatype": {Name: "a"}, "datatype": {Name: "a", Datatype: "complex"},
		"array of int": {Name: "a", Datatype: votable.Int, Arraysize: "*"},
		"arraysize":    {Name: "a", Datatype: votable.Char, Arraysize: "2x*"},
		"zero":         {Name: "a", Datatype: votable.Char, Arraysize: "0"},
	} {
		var out bytes.Buffer
		if _, err := votable.NewWriter(&out, votable.Meta{Fields: []votable.Field{f}}); !errors.Is(err, votable.ErrField) ||
			out.Len() > 0 {
			t.Errorf("%s: %v, wrote %q", name, err, out.String())
		}
	}
	if _, err := votable.NewWriter(io.Discard, votable.Meta{}); !errors.Is(err, votable.ErrField) {
		t.Errorf("no fields: %v", err)
	}
}

func TestRowAfterRefusedRow(t *testing.T) {
	var out bytes.Buffer
	w, err := votable.NewWriter(&out, everyType())
	if err != nil {
		t.Fatal(err)
	}
	for column, bad := range map[int][]any{
		0: {1, "true"}, 1: {-1, 256, 1.0}, 2: {1 << 15}, 3: {1 << 31, true}, 4: {1.5, "1"}, 5: {1e300, "1"}, 6: {"1", true},
		7: {"é", "\x00", 1, []byte("x")}, 8: {"123456789", "😀😀😀😀😀", "\xff"}, 10: {"xy"},
	} {
		for _, cell := range bad {
			row := make([]any, len(everyType().Fields))
			row[column] = cell
			if err := w.Row(row...); !errors.Is(err, votable.ErrCell) {
				t.Errorf("column %d, %v: %v", column, cell, err)
			}
		}
	}
	if err := w.Row(1); !errors.Is(err, votable.ErrCell) {
		t.Errorf("short row: %v", err)
	}
	if err := errors.Join(w.Row(rows[0]...), w.Close(), w.Close()); err != nil {
		t.Error(err)
	}
	if err := w.Row(rows[0]...); !errors.Is(err, votable.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if want := write(t, everyType(), rows[:1], (*votable.Writer).Close); !bytes.Equal(out.Bytes(), want) {
		t.Errorf("refused rows were partly written: %s", out.String())
	}
}

// fullDisk fails after some bytes.
type fullDisk struct{ left int }

func (d *fullDisk) Write(p []byte) (int, error) {
	if d.left -= len(p); d.left < 0 {
		return 0, io.ErrShortWrite
	}
	return len(p), nil
}

func TestWriteErrorIsFinal(t *testing.T) {
	w, err := votable.NewWriter(&fullDisk{left: 100_000}, everyType())
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; err == nil; n++ {
		if n > 10_000 {
			t.Fatal("no error")
		}
		err = w.Row(rows[0]...)
	}
	if !errors.Is(err, io.ErrShortWrite) || !errors.Is(w.Row(rows[0]...), io.ErrShortWrite) ||
		!errors.Is(w.Close(), io.ErrShortWrite) {
		t.Errorf("%v", err)
	}
}

func TestRandomTextRoundTrip(t *testing.T) {
	m := votable.Meta{Fields: []votable.Field{{Name: "a", Datatype: votable.UnicodeChar, Arraysize: "*"},
		{Name: "b", Datatype: votable.Double}}}
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.String().Filter(xmltext.Legal).Draw(t, "text")
		number := rapid.Float64().Draw(t, "number")
		var out bytes.Buffer
		w, err := votable.NewWriter(&out, m)
		if err == nil {
			err = errors.Join(w.Row(text, number), w.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		row := read(t, out.Bytes()).Resource.Tables[0].Rows[0].Cells
		if row[0] != text {
			t.Fatalf("%q", row)
		}
		if got, err := strconv.ParseFloat(row[1], 64); err != nil || got != number {
			t.Fatalf("%q, %v", row, err)
		}
	})
}

var files = []votable.File{
	{Path: "a/é 😀.fits", Size: 1 << 40, SHA256: strings.Repeat("0f", 32), ContentType: "image/fits",
		URL: "https://x/results/maps/a/%C3%A9?b&c"},
	{Path: "b", URL: "https://x/b", SHA256: strings.Repeat("ab", 32)},
}

func TestManifest(t *testing.T) {
	docs := documents(t)
	got := read(t, docs[len(docs)-1])
	var want [][]string
	for _, f := range files {
		want = append(want, []string{f.Path, fmt.Sprint(f.Size), f.SHA256, f.ContentType, f.URL})
	}
	if diff := cmp.Diff(want, got.Resource.Tables[0].cells()); diff != "" {
		t.Error(diff)
	}
	var columns []string
	for _, f := range got.Resource.Tables[0].Fields {
		columns = append(columns, f.Name)
	}
	if diff := cmp.Diff([]string{"path", "size", "sha256", "content_type", "url"}, columns); diff != "" {
		t.Error(diff)
	}
}

// TestManyRows writes more rows than fit into the buffer.
func TestManyRows(t *testing.T) {
	const n = 20_000
	var out bytes.Buffer
	m, err := votable.NewFileListWriter(&out, "many", "")
	for i := 0; i < n && err == nil; i++ {
		err = m.Add(votable.File{Path: fmt.Sprintf("f/%06d", i), SHA256: strings.Repeat("0", 64), URL: "https://x"})
	}
	if err != nil || out.Len() == 0 {
		t.Fatalf("%d bytes before the end, %v", out.Len(), err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	got := read(t, out.Bytes()).Resource.Tables[0].Rows
	if len(got) != n || got[n-1].Cells[0] != "f/019999" {
		t.Errorf("%d rows", len(got))
	}
}

func BenchmarkManifest(b *testing.B) {
	m, err := votable.NewFileListWriter(io.Discard, "many", "")
	if err != nil {
		b.Fatal(err)
	}
	f := files[0]
	b.ReportAllocs()
	for b.Loop() {
		if err := m.Add(f); err != nil {
			b.Fatal(err)
		}
	}
}
