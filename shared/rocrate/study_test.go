package rocrate

import (
	"archive/zip"
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/study"
	"consort/shared/userapi"
)

// firstCrate has format 1, and must stay consistent for ever. It has the codes of cmd/consort/scripttest/testdata/chain:
// a sweep of square for x = 0 to 2, and a job of total with its table and its parts.
const firstCrate = "testdata/study-1.crate.zip"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func checkCrate(t *testing.T, write func(io.Writer)) (*Report, error) {
	var data bytes.Buffer
	write(&data)
	name := filepath.Join(t.TempDir(), "crate.zip")
	must(0, os.WriteFile(name, data.Bytes(), 0o600))
	a, err := Open(name)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	return a.Check(t.Context())
}

// forged changes the records of the first step, and makes all summaries and checksums anew.
func forged(t *testing.T, change func(*userapi.JobRecord)) (*Report, error) {
	a := must(Open(firstCrate))
	defer a.Close()
	must(a.Check(t.Context()))
	var lines bytes.Buffer
	var summary study.Summary
	for j := range a.Jobs(0) {
		change(j)
		summary.Add(j)
		must(0, json.NewEncoder(&lines).Encode(j))
	}
	others := a.lines
	a.Steps[0].StepFacts, a.lines = summary.Facts(), func(step int) (io.ReadCloser, error) {
		if step > 0 {
			return others(step)
		}
		return io.NopCloser(bytes.NewReader(lines.Bytes())), nil
	}
	return checkCrate(t, func(to io.Writer) {
		w, items := a.NewWriter(to), append(a.CodeItems(0), a.CodeItems(1)...)
		must(0, a.EachJob(0, func(j JobItems) error { items = append(items, j.Items...); return nil }))
		for _, item := range items {
			if item.Kind != OfInput {
				must(0, w.Add(item, must(a.Read(item.SHA256))))
			}
		}
		must(0, w.Close())
	})
}

func signAsOldAgent(j *userapi.JobRecord) {
	p := j.Payload()
	p.Request = ""
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	j.Signed, j.SiteKey = string(must(json.Marshal(p))), key[ed25519.SeedSize:]
	j.Signature = ed25519.Sign(key, []byte(j.Signed))
}

func TestForgedRecords(t *testing.T) {
	type job = *userapi.JobRecord
	for i, c := range []struct {
		want   string
		change func(job)
	}{
		{"different values", func(j job) { j.Values[0].Values[0] = "7" }},
		{"different values", func(j job) { j.Created = j.Created.AddDate(1, 0, 0) }},
		{"different values", func(j job) { j.Inputs[0].FileName = "numpy.py" }},
		{"different values", func(j job) { signAsOldAgent(j); j.Values[0].Values[0] = "7" }},
		{"differs from the code's default", func(j job) { j.Defaults[0].Values[0] = "7" }},
		{"the job returned y", func(j job) { j.Returned["y"] = "7" }},
		{"different inputs", func(j job) { j.Inputs[0].SHA256 = strings.Repeat("a", 64) }},
		{"different results", func(j job) { j.Results[0] = j.Results[0][1:] }},
		{"a different code", func(j job) { j.Code = "total@1" }},
		{"not valid", func(j job) { j.Signed += " " }},
		{"not valid", func(j job) { j.SiteKey = j.SiteKey[1:] }},
		{"the results of the earlier jobs", func(j job) { j.Signed, j.Results[0] = "", j.Results[0][:len(j.Results[0])-1] }},
	} {
		if _, err := forged(t, c.change); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("change %d: %v; want %q", i, err, c.want)
		}
	}
	if r, err := forged(t, signAsOldAgent); err != nil || r.ByOld != 2 || len(r.Keys) != 2 {
		t.Errorf("%+v, %v; want 2 jobs of an old agent with a second key", r, err)
	}
	if r, err := forged(t, func(j job) { j.Signed = "" }); err != nil || r.Unsigned != 2 {
		t.Errorf("%+v, %v; want 2 unsigned jobs", r, err)
	}
}

func TestEditedCrates(t *testing.T) {
	const row, table = "results/1-s/1-1/y.json", "tables/1-s.ecsv"
	original := unzip(t, must(os.ReadFile(firstCrate)))
	for _, c := range []struct{ path, old, new, want string }{
		{".DS_Store", "", "x", ""},
		{row, "1", "2", "does not have the SHA-256"},
		{row, "\n", "\n\n", "is larger"},
		{"codes/1-square-1/square.sh", "-e", "-x", "does not have the SHA-256"},
		{table, `"2" 2 4`, `"2" 2 5`, "has y = 5"},
		{table, "k = 0.1", "k = 0.2", "has k = 0.2"},
		{metadataFile, "0.123", "0.124", "does not match the crate's other files"},
		{studyFile, "0.123", "0.124", "contradicts the records"},
		{studyFile, `"format":1`, `"format":3`, "newer consort"},
		{studyFile, `"steps":[`, `"steps":[` + strings.Repeat("0,", 30_000), "too large"},
		{"../../x", "", "x", "could point outside"},
		{"link", "", "/etc/passwd", "is a symbolic link"},
	} {
		r, err := checkCrate(t, func(to io.Writer) {
			z, files := zip.NewWriter(to), maps.Clone(original)
			files[c.path] = strings.Replace(files[c.path], c.old, c.new, 1)
			for name, text := range files {
				h := &zip.FileHeader{Name: "packed again/" + name, Method: zip.Deflate}
				if name == "link" {
					h.SetMode(fs.ModeSymlink)
				}
				must(io.WriteString(must(z.CreateHeader(h)), text))
			}
			must(0, z.Close())
		})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) || err == nil && len(r.Foreign) != 1 {
			t.Errorf("%s with %.20q: %+v, %v; want %q", c.path, c.new, r, err, c.want)
		}
	}
}
