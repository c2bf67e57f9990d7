package rocrate

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// FuzzCrate replaces some bytes in one file of a crate, or in its zip file. Like a forger, it then corrects the
// checksum in the metadata. If the check still passes with the same signatures, the jobs and their files are unchanged.
func FuzzCrate(f *testing.F) {
	original := writtenToday(f, firstCrate)
	places := slices.Sorted(maps.Keys(original))
	for _, seed := range [][3]string{
		{studyFile, `"jobs":2`, `"jobs":3`}, {studyFile, "The results", "Our results"}, {studyFile, "square.sh", "../a"},
		{"record/1-s.jsonl", `["1"]`, `["7"]`}, {"record/1-s.jsonl", "{", "{ "}, {"record/2-total.jsonl", "{", "null\n"},
		{metadataFile, "\n]}", `,{"@id":"#a"}]}`}, {metadataFile, "\n]}", ",null]}"}, {metadataFile, `"1"`, "[[1]]"},
		{pageFile, "<main>", ""}, {"tables/1-s.ecsv", `"2" 2 4`, `"2" 2`}, {"results/1-s/1-1/y.json", "1", "2"},
	} {
		place, old, text := seed[0], seed[1], seed[2]
		f.Add(uint8(slices.Index(places, place)), uint16(strings.Index(original[place], old)), uint8(len(old)), text)
	}
	f.Add(uint8(len(places)), uint16(len(zipOf(original))-100), uint8(3), "../")

	name := filepath.Join(f.TempDir(), "crate.zip")
	wantReport, wantJobs := readSigned(f, name, zipOf(original))

	f.Fuzz(func(t *testing.T, which uint8, at uint16, removed uint8, inserted string) {
		edit := func(text string) string {
			start := int(at) % (len(text) + 1)
			return text[:start] + inserted + text[min(len(text), start+int(removed)):]
		}

		files := maps.Clone(original)
		var data []byte
		if i := int(which) % (len(places) + 1); i < len(places) {
			forgeFile(files, places[i], edit(files[places[i]]))
			data = zipOf(files)
		} else {
			data = []byte(edit(string(zipOf(files))))
		}

		var report *Report
		var jobs []string
		testenv.CheckAllocations(t, 64<<20+4000*len(inserted), func() { report, jobs = readSigned(t, name, data) })
		if report == nil {
			return
		}
		if maps.Equal(report.Keys, wantReport.Keys) && !slices.Equal(jobs, wantJobs) {
			t.Errorf("accepted the jobs %q, want the signed jobs %q", jobs, wantJobs)
		}
		if files[pageFile] != original[pageFile] && report.Warnings == nil {
			t.Error("accepted a changed page in silence, want a warning")
		}
	})
}

// forgeFile replaces a file, and its size and checksum in the metadata.
func forgeFile(files crateFiles, place, text string) {
	size := func(text string) string { return `"contentSize":"` + strconv.Itoa(len(text)) + `"` }
	old := files[place]
	files[metadataFile] = strings.NewReplacer(sum(old), sum(text), size(old), size(text)).Replace(files[metadataFile])
	files[place] = text
}

// readSigned saves and checks a crate. It returns the codes, values and contents that a run would use, or nil if the
// crate is refused.
func readSigned(t testing.TB, name string, data []byte) (report *Report, facts []string) {
	must(0, os.WriteFile(name, data, 0o600))
	a, err := Open(name)
	if err != nil {
		return nil, nil
	}
	defer a.Close()
	report, err = a.Check(t.Context())
	if err != nil {
		return nil, nil
	}

	for step := range a.Steps {
		must(0, a.EachJob(step, func(j JobItems) error {
			facts = append(facts, j.ID, a.Source(j.Code).Digest)
			for _, p := range slices.Concat(j.Values, j.Defaults) {
				facts = append(facts, p.Name+"="+strings.Join(p.Values, ","))
			}
			for _, item := range j.Items {
				if !fs.ValidPath(item.Place) {
					t.Errorf("accepted the place %q, want a path inside the crate", item.Place)
				}
				facts = append(facts, item.Path, sum(string(must(io.ReadAll(must(a.Read(item.SHA256)))))))
			}
			return nil
		}))
	}
	return report, facts
}
