package worldtest

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// fitsTable returns an invented FITS file with the column flux and the value 42.
func fitsTable() string {
	header := func(pairs ...string) (cards string) {
		for i := 0; i < len(pairs); i += 2 {
			format := "%-8s= %20s%50s"
			if strings.HasPrefix(pairs[i+1], "'") {
				format = "%-8s= %-20s%50s"
			}
			cards += fmt.Sprintf(format, pairs[i], pairs[i+1], "")
		}
		return fmt.Sprintf("%-2880s", cards+"END")
	}
	return header("SIMPLE", "T", "BITPIX", "8", "NAXIS", "0", "EXTEND", "T") +
		header("XTENSION", "'BINTABLE'", "BITPIX", "8", "NAXIS", "2", "NAXIS1", "2", "NAXIS2", "1", "PCOUNT", "0",
			"GCOUNT", "1", "TFIELDS", "1", "TTYPE1", "'flux    '", "TFORM1", "'I       '") +
		"\x00\x2a" + strings.Repeat("\x00", 2878)
}

// TestSharedResults reads the addresses of a link with real programs, which get neither a login nor the format.
func TestSharedResults(t *testing.T) {
	t.Parallel()
	programs := testenv.Need(t, "curl", "stilts")
	testenv.Python(t)
	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.Auth.Anonymous = false })
	const csv = "flux\n42\n"
	outputs := []coordtest.Output{coordtest.MainOutput(csv)}
	for path, text := range map[string]string{
		"out/a.csv": csv, "out/a.vot": `<?xml version="1.0"?>` + "\n" + table, "out/a.fits": fitsTable(),
		"out/a.ecsv": "# %ECSV 0.9\n# ---\n# datatype:\n# - {name: flux, datatype: int64}\n" + csv,
	} {
		outputs = append(outputs, coordtest.Output{
			Output: "files", Path: path, ContentType: "text/plain", Data: []byte(text),
		})
	}
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	w.Site.Complete(job, outputs...)
	link, err := w.API().AddLink(t.Context(), coordtest.JobID(job), userapi.AddLink{})
	if err != nil {
		t.Fatal(err)
	}

	curl := exec.CommandContext(t.Context(), programs[0], "-sS", "--noproxy", "*", link.Results[0].URL)
	if out, err := curl.CombinedOutput(); string(out) != csv {
		t.Errorf("curl: %q, %v; want %q", out, err, csv)
	}
	python := []string{"-c", `import sys
from astropy.table import Table
print(*[Table.read(url)["flux"][0] for url in sys.argv[1:]])`}
	for _, o := range outputs[1:] {
		url := link.Results[1].FilesURL + o.Path
		python = append(python, url)
		if strings.HasSuffix(url, ".ecsv") { // Debian's STILTS has no reader for this format
			continue
		}
		out, err := stiltsCommand(t, "tpipe", "in="+url, "ofmt=csv").CombinedOutput()
		if string(out) != csv {
			t.Errorf("stilts with %s: %q, %v; want %q", url, out, err, csv)
		}
	}
	if got := runPython(t, python...); got != "42 42 42 42\n" {
		t.Errorf("Table.read: %q, want 42 from each of %q", got, python[2:])
	}
}
