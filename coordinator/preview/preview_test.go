package preview

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"consort/shared/testenv"
	"github.com/google/go-cmp/cmp"
)

func fileOf(name, contentType, content string) File {
	return File{ReaderAt: strings.NewReader(content), Size: int64(len(content)), Name: name, ContentType: contentType}
}

func readFile(t testing.TB, path string) File {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return fileOf(filepath.Base(path), "", string(data))
}

func mustMake(t testing.TB, f File, rows int) *Preview {
	t.Helper()
	p, err := Make(t.Context(), f, rows)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func pngOf(t testing.TB, side int) string {
	var out bytes.Buffer
	if err := png.Encode(&out, image.NewGray(image.Rect(0, 0, side, side))); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func compress(t testing.TB, content string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write([]byte(content)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func textOf(content string) *Preview { return &Preview{Text: &Text{Content: content}} }

func TestMake(t *testing.T) {
	small, table := pngOf(t, 2), &Preview{TableFormat: TextTable, Table: &Table{
		Columns: []Column{{Name: "a"}, {Name: "b", Numeric: true}},
		Rows:    [][]string{{"x", "1"}}, Total: 1}}
	head := small[12:16] + "\x00\x01\x00\x00\x00\x01\x00\x00" + small[24:29] // a PNG begins with its size
	huge := small[:12] + string(binary.BigEndian.AppendUint32([]byte(head), crc32.ChecksumIEEE([]byte(head)))) + small[33:]

	for name, c := range map[string]struct {
		file File
		want *Preview
	}{
		"empty": {fileOf("a.txt", "text/plain", ""), &Preview{Note: "The file is empty."}},
		"PNG":   {fileOf("a.txt", "text/plain", small), &Preview{Image: "image/png"}},
		"damaged PNG": {fileOf("a.png", "image/png", small[:20]),
			&Preview{Note: "The file is damaged: unexpected EOF."}},
		"text named PNG": {fileOf("a.png", "image/png", "<script>"), textOf("<script>")},
		"SVG": {fileOf("a", "", "<?xml version='1.0'?>\n<!-- > --><svg:svg xmlns:svg='x' onload='x'/>"),
			&Preview{Image: "image/svg+xml"}},
		"HTML with SVG":      {fileOf("a.svg", "image/svg+xml", "<html><svg>"), textOf("<html><svg>")},
		"JSON":               {fileOf("a.json", "application/json", `{"a": "é"}`), textOf(`{"a": "é"}`)},
		"control characters": {fileOf("log", "", "\uFEFFa\r\nb\x1b[31m\t\u202Ec"), textOf("a\nb␛[31m\t\uFFFDc")},
		"declared text":      {fileOf("a", "text/plain; charset=latin1", "caf\xe9 \x00"), textOf("café ␀")},
		"binary":             {fileOf("a", "application/octet-stream", "\x00\x01\x02"), &Preview{}},
		"CSV by type":        {fileOf("a", "text/csv; header=present", "a,b\nx,1\n"), table},
		"HTML named CSV":     {fileOf("a.csv", "text/csv", "<html>Not found"), textOf("<html>Not found")},
		"CSV by name":        {fileOf("a.CSV", "", "a,b\nx,1\n"), table},
		"packed CSV":         {fileOf("a.csv.gz", "application/gzip", compress(t, "a,b\nx,1\n")), table},
		"huge PNG": {fileOf("a.png", "image/png", huge),
			&Preview{Note: "The image is too large for a preview: 65536 × 65536 pixels."}},
		"packed bomb": {fileOf("a.gz", "", compress(t, strings.Repeat("x", 5<<20))),
			&Preview{Text: &Text{Content: strings.Repeat("x", maxText), More: true}}},
		"damaged VOTable": {fileOf("a", "", "<VOTABLE><a></b>"), &Preview{Note: "The file is damaged: " +
			"bad VOTable document: XML syntax error on line 1: element <a> closed by </b>."}},
	} {
		if diff := cmp.Diff(c.want, mustMake(t, c.file, 8)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestLongText(t *testing.T) {
	p := mustMake(t, fileOf("a", "", "x"+strings.Repeat("é", maxText)), 8)
	if !p.Text.More || len(p.Text.Content) != maxText-1 || !utf8.ValidString(p.Text.Content) {
		t.Errorf("more: %t, %d bytes", p.Text.More, len(p.Text.Content))
	}
}

// TestFormatsAgree converts one table with a program of others, and compares what is shown of it.
func TestFormatsAgree(t *testing.T) {
	stilts := testenv.Need(t, "stilts")[0]
	original := mustMake(t, readFile(t, "testdata/every_type.vot"), 8)
	if n := len(original.Table.Rows); n != 2 || original.Note != "" {
		t.Fatalf("%d rows, %s", n, original.Note)
	}

	for _, format := range []string{"votable-tabledata", "votable-binary", "votable-binary2", "fits-var"} {
		file := filepath.Join(t.TempDir(), "table")
		out, err := exec.Command(stilts, "tpipe", "in=testdata/every_type.vot", "ofmt="+format, "out="+file).CombinedOutput()
		if err != nil {
			t.Fatalf("stilts: %v\n%s", err, out)
		}
		p := mustMake(t, readFile(t, file), 8)
		got, want := p.Table, *original.Table
		if format == "fits-var" {
			got = p.FITS.HDUs[1].Table
		}
		if diff := cmp.Diff(&want, got); diff != "" || p.Note != "" {
			t.Errorf("%s: %s %s", format, p.Note, diff)
		}
	}
}

func TestVOTableRows(t *testing.T) {
	const head = `<VOTABLE><TABLE NROWS><FIELD name="n" datatype="int"/><DATA><TABLEDATA>`
	const row = "<TR><TD>1</TD></TR>"
	tiny := strings.Repeat("<TR/>", 100_000) // counting them would take seconds
	many := maxXML/len(row) + 100
	stated := strings.Replace(head, "NROWS", `nrows="1000000"`, 1)
	unknown := strings.Replace(head, "NROWS", "", 1)
	wide := strings.Replace(unknown, "<FIELD", strings.Repeat("<FIELD/>", 5000)+"<FIELD", 1)
	end := "</TABLEDATA></DATA></TABLE></VOTABLE>"

	for name, c := range map[string]struct {
		document    string
		rows, shown int
		total       int64
		more        bool
		note        string
	}{
		"counted":             {unknown + strings.Repeat(row, 100) + end, 8, 8, 100, true, ""},
		"exactly":             {unknown + strings.Repeat(row, 8) + end, 8, 8, 8, false, ""},
		"no rows wanted":      {unknown + row + end, 0, 0, 1, true, ""},
		"wrong number stated": {stated + row + end, 8, 1, 1, false, ""},
		"large":               {unknown + strings.Repeat(row, many) + end, 8, 8, -1, true, "may have more tables"},
		"large, stated":       {stated + strings.Repeat(row, many) + end, 8, 8, 1000000, true, "may have more tables"},
		"tiny rows":           {wide + tiny + end, 8, 8, -1, true, ""},
		"cut short":           {unknown + row + row + "<TR>", 8, 2, -1, true, "damaged: row 3"},
		"huge rows": {unknown + row + strings.Repeat("<TR><TD>"+strings.Repeat("1", 200_000)+"</TD></TR>", 6) + end,
			8, 6, -1, true, "too much of the file"},
	} {
		p := mustMake(t, fileOf("a.vot", "", c.document), c.rows)
		if len(p.Table.Rows) != c.shown || p.Table.Total != c.total || p.Table.More != c.more ||
			!strings.Contains(p.Note, c.note) || (p.Note == "") != (c.note == "") {
			t.Errorf("%s: %d rows of %d, more: %t, %q", name, len(p.Table.Rows), p.Table.Total, p.Table.More, p.Note)
		}
	}
}

func TestErrors(t *testing.T) {
	f := readFile(t, "../../examples/pipeline/m51/m51.fits")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Make(ctx, f, 8); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	if err := FITSImage(ctx, &bytes.Buffer{}, f, 0, 100, "log"); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled image: %v", err)
	}
	f.ReaderAt = brokenDisk{}
	if _, err := Make(t.Context(), f, 8); !errors.Is(err, errBroken) {
		t.Errorf("broken disk: %v", err)
	}
}

var errBroken = errors.New("disk is broken")

type brokenDisk struct{}

func (brokenDisk) ReadAt([]byte, int64) (int, error) { return 0, errBroken }
