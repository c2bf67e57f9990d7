package export_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/coordinator/preview"
	"consort/shared/definition"
	"consort/shared/opus"
	"consort/shared/schemas"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// awkwardCode has units, UCDs and values as authors write them, and not as the standards want them.
const awkwardCode = `format = 2
name = "awkward"
version = "1"
title = "Étoiles & <χ²>"
people = [{ name = "Zoë Ångström" }]
run.command = ["/bin/true"]
parameter = [
  { name = "speed", type = "double", default = 1, max = 9, unit = "km s-1", ucd = "velocity" },
  { name = "metals", type = "float", required = false, unit = "dex", ucd = "meta.main", description = "[Fe/H] ☉" },
  { name = "count", type = "int", required = false, min = 1, unit = "Å", ucd = "meta.number;meta.id" },
  { name = "place", type = "double", arraysize = "2", xtype = "point", min = -90, required = false, unit = "°" },
  { name = "pair", type = "long", arraysize = "2", required = false, unit = "erg/s/cm^2", ucd = "pos..eq;" },
  { name = "bands", type = "int", multiplicity = "*", default = [1, 2], options = [1, 2, 3] },
  { name = "fast", type = "boolean", verbatim = true, default = "yes" },
  { name = "deep", type = "boolean", required = false },
  { name = "step", type = "double", verbatim = true, default = "1.5d3" },
  { name = "star", default = "α Cen", options = ["α Cen", { value = "β Pic", title = "β" }], ucd = "META.ID" },
]
input = [{ name = "data", required = false, usage = "Main", content_type = "text/csv" }]

[[output]]
name = "answer"
main = true
file = "answer.txt"
values = true
value = [{ name = "period", unit = "days or so", ucd = "em.opt.V" }]

[[output]]
name = "catalogue"
file = "catalogue.*"

[[output]]
name = "tables"
file = "tables/*"
multiplicity = "*"
`

const awkwardTable = `# %ECSV 1.0
# ---
# datatype:
# - {name: 2MASS id, datatype: string, meta: {ucd: "ID_MAIN"}}
# - {name: χ²/dof, datatype: float64, unit: "%", meta: {ucd: "stat.fit.chi2, reduced"}}
# - {name: flux, datatype: int64, unit: erg / (Angstrom s cm2), meta: {ucd: "phot.flux; em.opt"}}
# - {name: good, datatype: bool}
"2MASS id" χ²/dof flux good
étoile nan 3 True
"" "" "" ""
`

// TestStrictReaders gives a document from each writer of VOTables to astropy's strict reader, and to votlint.
func TestStrictReaders(t *testing.T) {
	testenv.Need(t, testenv.Python(t), "stilts")
	t.Parallel()
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		files := fstest.MapFS{definition.MainFile: {Data: []byte(awkwardCode)}}
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "awkward", FS: files})
	})
	body, _ := json.Marshal(userapi.SubmitSweep{Name: "scan", Definition: "awkward", Rows: &userapi.RowsTable{
		Columns: []string{"row", "speed", "metals", "star"},
		Rows:    []userapi.TableLine{{Cells: []string{"é", "2", "", "β Pic"}}, {Cells: []string{"b", "3", "0.5", ""}}},
	}})
	w.Want(http.StatusCreated, w.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/api/v1/sweeps", Token: coordtest.Alice, Type: "application/json",
		Body: bytes.NewReader(body),
	}))
	a := w.Site.TakeLease()
	a.Report("running")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput(`{"period": 1.5, "χ²/dof": null, "2nd": "é\u001b"}`),
		coordtest.Output{Output: "catalogue", Path: "catalogue.ecsv", ContentType: "text/plain", Data: []byte(awkwardTable)},
		coordtest.Output{Output: "tables", Path: "tables/é 1.csv", ContentType: "text/csv", Data: []byte("a\n1\n")})

	documents := map[string][]byte{"SAMP": converted(t), "OPUS": exported(t)}
	for name, path := range map[string]string{
		"sweep":        "/api/v1/sweeps/scan/table?format=vot",
		"stack":        "/api/v1/sweeps/scan/table?format=vot&stack=catalogue",
		"collection":   "/rest/awkward/" + a.Job + "/results/tables",
		"descriptor":   "/descriptor/awkward?metals=feh&pair=pair",
		"IVOA":         "/provsap?RESPONSEFORMAT=PROV-VOTABLE&DEPTH=ALL&MODEL=IVOA&ID=" + a.Job,
		"W3C":          "/provsap?RESPONSEFORMAT=PROV-VOTABLE&DEPTH=ALL&MODEL=W3C&ID=" + a.Job,
		"a part of it": "/provsap?RESPONSEFORMAT=PROV-VOTABLE&DEPTH=ALL&MAXREC=1&ID=" + a.Job,
	} {
		documents[name] = w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path)).Body
	}
	for name, document := range documents {
		t.Run(name, func(t *testing.T) { schemas.LintVOTables(t, document) })
	}

	w.WantWords(string(documents["sweep"]), `unit="km.s**-1"`, "(UCD: velocity)", `ucd="META.ID"`)
	w.WantWords(string(documents["SAMP"]), "(unit: %)", `ucd="phot.flux;em.opt"`)
	w.WantWords(string(documents["OPUS"]), "(unit: dex)", `value="yes"`, `value="1 2"`)
}

// converted returns the VOTable that the page of a job sends to TOPCAT.
func converted(t *testing.T) []byte {
	data := []byte(awkwardTable)
	c, err := preview.NewConversion(t.Context(), preview.File{
		ReaderAt: bytes.NewReader(data), Name: "étoiles 1.ecsv", Size: int64(len(data)),
	})
	if err != nil {
		t.Fatal(err)
	}
	var document bytes.Buffer
	if err := c.Write(&document); err != nil {
		t.Fatal(err)
	}
	return document.Bytes()
}

// exported returns the code's job description for OPUS.
func exported(t *testing.T) []byte {
	bundle, err := definition.FromFiles(map[string][]byte{definition.MainFile: []byte(awkwardCode)})
	if err != nil {
		t.Fatal(err)
	}
	document, _, err := opus.Export(bundle)
	if err != nil {
		t.Fatal(err)
	}
	return document
}
