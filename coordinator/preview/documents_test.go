package preview

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/meter"
	"consort/shared/testenv"
)

func documentOf(t *testing.T, f File) string {
	t.Helper()
	var out bytes.Buffer
	err := WriteDocument(t.Context(), &out, f, func(path string, _ func(int64) bool) ([]byte, string) {
		return map[string][]byte{"a b.png": []byte("png"), "a.css": []byte("p {} </style>")}[path], "image/png"
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func checkHas(t *testing.T, name, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %q: %.3000s", name, want, strings.TrimPrefix(text, notebookStart))
		}
	}
}

// TestFilesOfOthers shows what astropy, fpack, Matplotlib, Jupyter and nbconvert have written.
func TestFilesOfOthers(t *testing.T) {
	stilts := testenv.Need(t, "stilts", "fpack")[0]
	folder := t.TempDir()
	write := exec.Command(testenv.Python(t), "testdata/documents.py", folder)
	write.Env = append(write.Environ(), "HOME="+folder)
	if out, err := write.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	open := func(name string) File { return readFile(t, filepath.Join(folder, name)) }

	for _, name := range []string{"hcompress", "hcompress-whole", "hcompress-lossy", "plio", "tiled-cube"} {
		got, want := pixelsOf(t, open(name+".fits.fz"), 1), pixelsOf(t, open(name+".fits"), 0)
		if !slices.Equal(got, want) || slices.Max(got) < 1000 {
			t.Errorf("%s: the pixels differ from those of funpack, or are those of a blank plane", name)
		}
	}

	for name, hdu := range map[string]int{"spectrum.fits": 0, "packed.fits.fz": 1, "arrays.fits": 1, "spectrum.dat": 0} {
		p := mustMake(t, open(name), 8)
		s, err := readSpectrum(newInput(t.Context(), open(name), maxSpectrumRead), hdu)
		if err != nil || !p.HasPlot && (p.FITS == nil || !p.FITS.HDUs[hdu].HasPlot) {
			t.Fatalf("%s has no plot: %v", name, err)
		}
		peak := 0
		for i, y := range s.y {
			if y > s.y[peak] {
				peak = i
			}
		}
		if len(s.x) != 3000 || math.Abs(s.x[peak]-6563) > 1 {
			t.Errorf("%s: %d points with the peak at %g, want 3000 and 6563", name, len(s.x), s.x[peak])
		}
	}
	for name, want := range map[string][]string{
		"spectrum.fits": {"AWAV (Angstrom)", ">Jy<", ">6500<"}, "points.ecsv": {"e_ref (TeV)", ">1e-12<", "<circle"},
		"points.vot": {"<circle"}, "cube.fits": {"No plot: this HDU has no spectrum."},
	} {
		var svg strings.Builder
		if err := Plot(t.Context(), &svg, open(name), 0); err != nil {
			t.Fatal(err)
		}
		checkHas(t, name, svg.String(), want...)
	}
	if mustMake(t, open("catalogue.csv"), 8).HasPlot {
		t.Error("a catalogue with frequencies and fluxes is taken for a spectrum")
	}

	for name, want := range map[string]Document{"fit.ipynb": Notebook, "fit.html": HTML, "plot.pdf": PDF} {
		if got := mustMake(t, open(name), 8).Document; got != want {
			t.Errorf("%s is shown as %q, want %q", name, got, want)
		}
	}
	checkHas(t, "the notebook", documentOf(t, open("fit.ipynb")), "<h1>A fit</h1>", "<mfrac>", "done &lt;b&gt;",
		`<img src="data:image/png;base64,iVBOR`, "<td>12.1</td>", `<mi mathvariant="normal">k</mi>`,
		"ZeroDivisionError: division by zero", `<span class="comment"># squares</span>`)
	checkHas(t, "the report", documentOf(t, open("fit.html")), ` src="data:image/png;base64,iVBOR`, "<style")

	converted := filepath.Join(folder, "converted.vot")
	if err := os.WriteFile(converted, []byte(votableOf(t, open("points.ecsv"))), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(stilts, "-J-Dfile.encoding=UTF-8", "tpipe", "in="+converted, "ifmt=votable",
		"cmd=select ok&&n==8", "cmd=keepcols 'name e_ref'", "ofmt=csv").CombinedOutput()
	if want := "name,e_ref\né 008,40.0\n"; err != nil || string(out) != want {
		t.Errorf("STILTS reads %q, %v; want %q", out, err, want)
	}
}

func votableOf(t *testing.T, f File) string {
	t.Helper()
	c, err := NewConversion(t.Context(), f)
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	if err := c.Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestConversion(t *testing.T) {
	for text, want := range map[string][]string{
		"id,x\n007,1\n8,2.5\n9\n":                             {`name="id" datatype="unicodeChar"`, `name="x" datatype="double"`, "<TD>9</TD><TD></TD>"},
		"a;b\r\n1,5;5853498713190525696\r\n2,25;2\r\n":        {"<TD>1.5</TD><TD>5853498713190525696</TD>", `datatype="long"`},
		"a\tb\n" + strings.Repeat("1\t2\n", 5000) + "<3\t2\n": {`name="a" datatype="unicodeChar"`, "&lt;3"},
		"a,b\n1,2\n3,4\n5,6,7\n":                              {"line 4, column 3: wrong number of cells"},
	} {
		checkHas(t, "the VOTable", votableOf(t, fileOf("a.csv", "", text)), want...)
	}
	for text, want := range map[string]TableFormat{
		"1 2.5\n2 3.5\n3 1\n": TextTable, "Reading the image\nDone in 3 s\n": "", "PAR1\x00\x01": Parquet, "<VOTABLE><TABLE>" +
			`<FIELD name="a" datatype="int"/></TABLE></VOTABLE>`: VOTable,
	} {
		if got := mustMake(t, fileOf("a", "", text), 8).TableFormat; got != want {
			t.Errorf("%q has the format %q, want %q", text, got, want)
		}
	}
}

func TestHTMLNamesNothingOutside(t *testing.T) {
	for source, want := range map[string]string{
		`<p class=a onclick="x">a &amp; é<script src=a>"<b>"</script>b`: `<p class="a">a &amp; éb`,
		`<img src="a%20b.png" srcset="b 2x"><img src="/jobs" alt=a>`:    `<img src="data:image/png;base64,cG5n"><img alt="a">`,
		`<link rel=stylesheet href=a.css><link rel=preconnect href=b>`:  `<style media="">p {} <\/style></style>`,
		`<a href="#top"></a><a href="/jobs" target=_top></a>`:           `<a href="#top"></a><a></a>`,
		`<a href="https://a.example/">`:                                 `<a target="_blank" href="https://a.example/">`,
		`<meta http-equiv=refresh content=0><base href=/>caf` + "\xe9":  "café",
		`<noscript><img src=b></noscript>`:                              `<noscript><img></noscript>`,
	} {
		if got := documentOf(t, fileOf("a.html", "", source)); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", source, got, want)
		}
	}
}

func TestLimitsOfDocuments(t *testing.T) {
	large := fileOf("a.html", "", strings.Repeat("a", maxDocument+1))
	if p := mustMake(t, large, 8); p.Document != "" || !strings.Contains(p.Note, "too large") {
		t.Errorf("a large report: got %+v, want only a note", p)
	}
	attached := `{"nbformat": 4, "cells": [{"cell_type": "markdown", "source": "` + strings.Repeat("![](attachment:a)", 1000) +
		`", "attachments": {"a": {"image/png": "` + strings.Repeat("A", 1<<20) + `"}}}]}`
	for want, f := range map[string]File{
		"The document is too large":      large,
		"too large to show here":         fileOf("a.html.gz", "", compress(t, strings.Repeat("a", 2*maxDocument))),
		"is too large to show":           fileOf("a.ipynb", "", attached),
		"document is too large":          fileOf("a.html", "", "<p "+strings.Repeat("a ", 2<<20)+">"),
		"large to show here; download":   fileOf("a.html", "", `<p a="`+strings.Repeat("<", 7<<20)+`">`),
		"has too many cells or outputs":  fileOf("a.ipynb", "", `{"cells": [`+strings.Repeat("{},", 300_000)),
		"This is not a Jupyter notebook": fileOf("a.ipynb", "", `{"cells": [`),
	} {
		checkHas(t, f.Name, documentOf(t, f), want)
	}
}

func notebookWith(markdown string) File {
	source, _ := json.Marshal(markdown)
	return fileOf("a.ipynb", "", `{"nbformat": 4, "cells": [{"cell_type": "markdown", "source": `+string(source)+`}]}`)
}

func TestTableThatWouldGrowStaysText(t *testing.T) {
	source := strings.Repeat("|a", 100) + "\n" + strings.Repeat("|-", 100) + "\n" + strings.Repeat("a\n", 100)
	checkHas(t, "short rows", documentOf(t, notebookWith(source)), source)
}

func TestFormulas(t *testing.T) {
	for source, want := range map[string]string{
		`$a_i^2 < \frac12$`: "<msubsup><mi>a</mi><mi>i</mi><mn>2</mn></msubsup><mo stretchy=\"false\">&lt;</mo>" +
			"<mfrac><mn>1</mn><mn>2</mn></mfrac>",
		`$M_\odot \text{ a b}$`: "<msub><mi>M</mi><mi>⊙</mi></msub><mtext>&nbsp;a&nbsp;b</mtext>",
		`$\unknown{a_b} c_d$`:   `<code>$\unknown{a_b} c_d$</code>`,
		`$\frac{a$`:             `<code>$\frac{a$</code>`,
		"$5 and $6, `$a$`":      "$5 and $6, <code>$a$</code>",
	} {
		checkHas(t, source, documentOf(t, notebookWith(source)), want)
	}
}

func FuzzDocument(f *testing.F) {
	f.Add(`<a href=#a>$\left(\frac{a}{b_1}\right.^{\rm c}$ ![](attachment:a)`)
	f.Fuzz(func(t *testing.T, text string) {
		testenv.CheckAllocations(t, meter.MaxMemory, func() {
			for _, file := range []File{notebookWith(text), fileOf("a.html", "", text), fileOf("a.ipynb", "", text)} {
				if got := documentOf(t, file); len(got) > maxDocumentOut {
					t.Errorf("%d bytes of HTML", len(got))
				}
			}
		})
	})
}

func FuzzPlot(f *testing.F) {
	addSeeds(f)
	f.Add([]byte("wave,flux,err\n1,2,1\n2,3e9,nan\n900,1,2\n"))
	f.Add([]byte(hduOf("1234", "SIMPLE  = T", "BITPIX  = 8", "NAXIS   = 1", "NAXIS1  = 4", "CRVAL1  = 2", "DC-FLAG = 1")))
	f.Fuzz(func(t *testing.T, content []byte) {
		testenv.CheckAllocations(t, meter.MaxMemory, func() {
			for hdu := range 2 {
				var svg strings.Builder
				if err := Plot(t.Context(), &svg, fileOf("a", "", string(content)), hdu); err != nil ||
					strings.Contains(svg.String(), `="NaN`) {
					t.Errorf("%v: %s", err, &svg)
				}
			}
		})
	})
}
