package preview

import (
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

const (
	// gnuplotHead is what each plot of gnuplot has: markers made from others, and filters that most plots do not use.
	gnuplotHead = `<g id="gnuplot_canvas"><defs><circle id='gpDot' r='0.5' stroke='currentColor'/>
<circle id='gpPt5' stroke-width='0.222' cx='0' cy='0' r='1'/><path id='gpPt7' d='M0,-1.33 L-1.33,0.67 L1.33,0.67 z'/>
<use xlink:href='#gpPt5' id='gpPt6' fill='currentColor' stroke='none'/>
<use xlink:href='#gpPt7' id='gpPt9' transform='rotate(180)'/><use xlink:href='#gpPt9' id='gpPt10' stroke='none'/>
<filter id='textbox' x='0' y='0' height='1' width='1'><feFlood flood-color='white' result='bgnd'/>
<feComposite in='SourceGraphic' in2='bgnd' operator='atop'/></filter></defs></g>`

	// matplotlibHead has a clip path, which each line uses, and a letter.
	matplotlibHead = `<metadata><r:RDF xmlns:r="rdf"><r:Work/></r:RDF></metadata>
<defs><style type="text/css">*{stroke-linejoin: round; stroke-linecap: butt}</style></defs>
<defs><clipPath id="p1"><rect x="57.6" y="41.47" width="357" height="266"/></clipPath>
<path id="DejaVuSans-30" d="M 2034 4250 Q 1547 4250 1301 3770 z" transform="scale(0.015625)"/></defs>
<path d="M 73.832727 295.488 L 398.487273 53.568" clip-path="url(#p1)"
 style="fill: none; stroke-dasharray: 5.55,2.4; stroke-dashoffset: 0; stroke: #1000000"/>`
)

func svgOf(content string) string {
	return `<?xml version="1.0" encoding="utf-8" standalone="no"?>
<!DOCTYPE svg PUBLIC "-//W3C//DTD SVG 1.1//EN" "http://www.w3.org/Graphics/SVG/1.1/DTD/svg11.dtd">
<svg xmlns="http://www.w3.org/2000/svg" xmlns:xlink="http://www.w3.org/1999/xlink" width="460">` + content + "</svg>"
}

// nestedUse returns a circle that is drawn 10 times, 10 times, and so on.
func nestedUse(levels int) string {
	text := `<g id="a0"><circle r="10"/></g>`
	for i := range levels {
		text += fmt.Sprintf(`<g id="a%d">%s</g>`, i+1, strings.Repeat(fmt.Sprintf(`<use xlink:href="#a%d"/>`, i), 10))
	}
	return text
}

func TestCostlySVG(t *testing.T) {
	image := `<image width="10" xlink:href="data:image/png;base64,` + "\n" +
		base64.StdEncoding.EncodeToString([]byte(pngOf(t, 500))) + `"/>`
	marker := `<use xlink:href="#gpPt10" transform="translate(538.94,500.12) scale(2.70)" color="rgb(148,   0, 211)"/>`
	letter := `<use xlink:href="#DejaVuSans-30" transform="translate(63.623047 0)"/>`
	shape := `<path id="x" d="` + strings.Repeat("M 1 1 L 2 2 ", 10_000) + `"/>`

	for name, c := range map[string]struct {
		content string
		want    bool
	}{
		"gnuplot":     {gnuplotHead + strings.Repeat(marker, 10_000), false},
		"matplotlib":  {matplotlibHead + strings.Repeat(letter, 10_000) + image, false},
		"script":      {"<script>alert('\\')</script>", false},
		"few levels":  {nestedUse(3), false},
		"many levels": {nestedUse(8), true},
		"large shape": {shape + strings.Repeat(`<use href="#x"/>`, 1000), true},
		"large clip path": {"<clipPath id='c'>" + shape + "</clipPath>" +
			strings.Repeat("<g clip-path='url(#c)'/>", 1000), true},
		"draws itself":          {`<g id="a"><use href="#a"/></g>`, true},
		"many elements":         {strings.Repeat("<g/>", 400_000), true},
		"deep":                  {strings.Repeat("<g>", 200) + strings.Repeat("</g>", 200), true},
		"used filter":           {gnuplotHead + `<g filter="url(#textbox)"/>`, true},
		"filter in CSS":         {`<g style="fill:red; filter: blur(99px)"/>`, true},
		"hidden filter":         {`<g style="f\69lter: blur(99px)"/>`, true},
		"used pattern":          {`<pattern id="p" width="0.001"/><rect fill="url('#p')"/>`, true},
		"style sheet with url":  {"<style>*{clip-path:url(#a)}</style>", true},
		"HTML":                  {"<foreignObject/>", true},
		"HTML without a parent": {`<h:style xmlns:h="http://www.w3.org/1999/xhtml"/>`, true},
		"animation":             {`<g><animate attributeName="x"/></g>`, true},
		"tiny dashes":           {`<path stroke-dasharray="0.001 0.001" d="M0 0h999"/>`, true},
		"dashes of a long line": {`<path stroke-dasharray="1" d="M0 0h9999999"/>`, true},
		"embedded SVG":          {`<image href="&#10;da&#10;ta:image/svg+xml,x"/>`, true},
		"damaged":               {"<g>", true},
	} {
		p := mustMake(t, fileOf("a.svg", "", svgOf(c.content)), 8)
		if p.Image != svgType || p.Costly != c.want || (p.Note != "") != c.want {
			t.Errorf("%s: costly %t, image %q, note %q", name, p.Costly, p.Image, p.Note)
		}
	}

	entities := `<!DOCTYPE svg [<!ENTITY a "><svg ">]><svg xmlns="http://www.w3.org/2000/svg"/>`
	if !mustMake(t, fileOf("a.svg", "", entities), 8).Costly {
		t.Error("entities are shown at once")
	}
	latin1 := `<?xml version="1.0" encoding="ISO-8859-1"?><svg xmlns="http://www.w3.org/2000/svg"><text>` + "\xe9</text></svg>"
	if mustMake(t, fileOf("a.svg", "", latin1), 8).Costly {
		t.Error("a small file in Latin-1 is not shown")
	}
}

// TestExamplesAreShown checks the plots that our examples make.
func TestExamplesAreShown(t *testing.T) {
	if p := mustMake(t, readFile(t, "../../examples/pipeline/lineage.svg"), 8); p.Costly {
		t.Error("the picture of the pipeline is not shown at once")
	}
	folder, err := filepath.Abs(testenv.DependOn("../../examples/periodogram"))
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("awk", "-v", "min_period=2", "-v", "max_period=100", "-v", "oversampling=2", "-v", "unit=yr",
		"-v", "error_file=/dev/null", "-f", folder+"/series.awk", "-f", folder+"/periodogram.awk",
		folder+"/sunspots.csv")
	c.Dir = t.TempDir()
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("periodogram: %v\n%s", err, out)
	}
	if p := mustMake(t, readFile(t, c.Dir+"/periodogram.svg"), 8); p.Image != svgType || p.Costly {
		t.Errorf("the periodogram is not shown at once: %+v", p)
	}
}
