package rocrate

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// crateFiles are the contents of a crate by their places.
type crateFiles = map[string]string

func zipOf(files crateFiles) []byte {
	var data bytes.Buffer
	z := zip.NewWriter(&data)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		must(io.WriteString(must(z.CreateHeader(&zip.FileHeader{Name: name})), files[name]))
	}
	must(0, z.Close())
	return data.Bytes()
}

func checkFiles(t *testing.T, files crateFiles) (*Report, error) {
	return checkCrate(t, func(to io.Writer) { must(to.Write(zipOf(files))) })
}

// writtenToday exports a stored crate again.
func writtenToday(t testing.TB, name string) crateFiles {
	a := must(Open(name))
	defer a.Close()
	must(a.Check(t.Context()))

	var items []Item
	for i := range a.Codes {
		items = append(items, a.CodeItems(i)...)
	}
	for step := range a.Steps {
		must(0, a.EachJob(step, func(j JobItems) error {
			items = append(items, j.Items...)
			return nil
		}))
	}

	var data bytes.Buffer
	w := a.NewWriter(&data)
	for _, item := range items {
		if a.hasPlace(item.Place) && !w.hasPlace(item.Place) {
			must(0, w.Add(item, must(a.Read(item.SHA256))))
		}
	}
	table := a.TableFile(0)
	must(0, w.AddDocument(table, copyOf(func() (io.ReadCloser, error) { return a.open(table) })))
	must(0, w.Close())
	return unzip(t, data.Bytes())
}

func replacing(place, old, new string) func(crateFiles) {
	return func(files crateFiles) {
		if !strings.Contains(files[place], old) {
			panic(place + " lacks " + old)
		}
		files[place] = strings.Replace(files[place], old, new, 1)
	}
}

func removing(place string) func(crateFiles) {
	return func(files crateFiles) { delete(files, place) }
}

// reformat indents the metadata, reverses their entities and lists of files, and saves them as on Windows.
func reformat(files crateFiles) {
	var document struct {
		Graph   []map[string]any `json:"@graph"`
		Context any              `json:"@context"`
	}
	must(0, json.Unmarshal([]byte(files[metadataFile]), &document))

	slices.Reverse(document.Graph)
	for _, e := range document.Graph {
		e["@type"] = []any{e["@type"]}
		parts, _ := e["hasPart"].([]any)
		slices.Reverse(parts)
	}
	text := string(must(json.MarshalIndent(document, "", "    ")))
	files[metadataFile] = "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
}

func TestEditedDocuments(t *testing.T) {
	const root, end = `{"@id":"./","@type":"Dataset",`, "\n]}"
	metadata := func(old, new string) func(crateFiles) { return replacing(metadataFile, old, new) }
	cases := []struct {
		name             string
		edit             func(crateFiles)
		warning, failure string
	}{
		{name: "no edit", edit: func(crateFiles) {}},
		{name: "reformatted metadata", edit: reformat},

		{name: "line after the page", edit: func(f crateFiles) { f[pageFile] += "\n" }, warning: pageFile},
		{name: "value on the page", edit: replacing(pageFile, "0.123", "0.124"), warning: pageFile},
		{name: "type of the page", edit: metadata(pageFile+`","@type":"File"`, pageFile+`","@type":"CreativeWork"`)},
		{name: "no page", edit: removing(pageFile), warning: pageFile},
		{name: "added property", edit: metadata(root, root+`"keywords":"stars",`), warning: metadataFile},
		{name: "added entity", edit: metadata(end, `,{"@id":"#grant"}`+end), warning: "#grant"},
		{name: "added first entity", edit: metadata(`"@graph": [`, `"@graph": [{"@id":"#grant"},`), warning: "#grant"},
		{name: "added mention", edit: metadata(`"mentions":[`, `"mentions":[{"@id":"#paper"},`), warning: "mentions"},
		{name: "added context", edit: metadata(`"@context": [`, `"@context": [{"a":"b:c"},`), warning: "@context"},
		{name: "added key", edit: metadata(end, `],"@included":[]}`), warning: metadataFile},
		{name: "chosen licence", edit: metadata(`"license":{"@id":"#no-licence"}`, `"license":"CC0-1.0"`), warning: "license"},
		{name: "own abstract", edit: metadata("The results were", "Our figure was"), warning: "description"},

		{name: "other value", edit: metadata("0.123", "0.124"), failure: `should be ["0.123`},
		{name: "second value", edit: metadata(`"value":"1"`, `"value":["1","7"]`), failure: `"value"`},
		{name: "no value", edit: metadata(`,"value":"1"`, ""), failure: `"value"`},
		{name: "order of values", edit: metadata(`["g","r"]`, `["r","g"]`), failure: `"value"`},
		{name: "other name", edit: metadata(`"name":"k"`, `"name":"q"`), failure: `"name"`},
		{name: "further result", edit: metadata(`"result":[`, `"result":[{"@id":"x"},`), failure: `"result"`},
		{name: "error of a completed job", edit: metadata(`"result":[`, `"error":"crash","result":[`), failure: `"error"`},
		{name: "invented job", edit: metadata(end, `,{"@id":"#j","result":{"@id":"results/2-total/list"}}`+end), failure: "no record of such a job"},
		{name: "entity twice", edit: metadata(end, `,{"@id":"tables/1-s.ecsv","sha256":"0"}`+end), failure: "twice"},
		{name: "second graph", edit: metadata(end, `],"@graph":[]}`), failure: "one JSON object"},
		{name: "second document", edit: metadata(end, end+"{}"), failure: "one JSON object"},
		{name: "truncated metadata", edit: metadata(end, ""), failure: metadataFile},
		{name: "huge entity", edit: metadata(root, root+`"a":[`+strings.Repeat("0,", maxItems+100_000)+"0],"), failure: "too large"},
		{name: "no metadata", edit: removing(metadataFile), failure: metadataFile},
		{name: "no result", edit: removing("results/2-total/list"), failure: `"list"`},
		{name: "no copy of a result", edit: removing("results/1-s/2-2/parts/empty"), failure: "2-2/parts/empty"},
		{name: "no table", edit: removing("tables/1-s.ecsv"), failure: "tables/1-s.ecsv"},
		{name: "text of a table", edit: replacing("tables/1-s.ecsv", "ERROR", "OTHER"), failure: "tables/1-s.ecsv"},
		{name: "methods", edit: replacing(studyFile, "The results", "Our results"), failure: studyFile},
	}

	originals := map[string]crateFiles{"released": unzip(t, must(os.ReadFile(firstCrate))), "new": writtenToday(t, firstCrate)}
	for age, original := range originals {
		for _, c := range cases {
			t.Run(age+"/"+c.name, func(t *testing.T) {
				files := maps.Clone(original)
				c.edit(files)

				report, err := checkFiles(t, files)
				if (err != nil) != (c.failure != "") || !strings.Contains(fmt.Sprint(err), c.failure) {
					t.Fatalf("got the error %v, want %q", err, c.failure)
				}
				if err != nil {
					return
				}

				warnings := strings.Join(report.Warnings, "\n")
				if (warnings != "") != (c.warning != "") || !strings.Contains(warnings, c.warning) {
					t.Errorf("got the warnings %q, want %q", warnings, c.warning)
				}
			})
		}
	}
}

// TestForgedPage: the checksum shows any edit of a new page, until the forger replaces the checksum too.
func TestForgedPage(t *testing.T) {
	original := writtenToday(t, firstCrate)
	files := maps.Clone(original)
	files[pageFile] = "<p>Confirmed by three referees.</p>" + files[pageFile]
	if report := must(checkFiles(t, files)); len(report.Warnings) != 1 {
		t.Errorf("got the warnings %q, want one about the page", report.Warnings)
	}

	replacing(studyFile, sum(original[pageFile]), sum(files[pageFile]))(files)
	replacing(metadataFile, sum(original[studyFile]), sum(files[studyFile]))(files)
	if report := must(checkFiles(t, files)); !slices.Contains(report.Unverified, pageFile) {
		t.Errorf("got %+v, want that the page is reported as not verified", report)
	}
}
