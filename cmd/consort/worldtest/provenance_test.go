package worldtest

import (
	"archive/zip"
	"bytes"
	"fmt"
	"image/png"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"consort/shared/prov"
	"consort/shared/schemas"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestProvenanceFormats checks the provenance of jobs that ended in different ways, in every format, with validators of
// others. It checks the record of each job and the answers of ProvSAP. Without -soak, it checks two of the jobs.
func TestProvenanceFormats(t *testing.T) {
	t.Parallel()
	needValidators(t)
	u := newDev(t, "").userIn(t)
	j := &validation{user: u, dir: t.TempDir()}
	for name, ref := range u.makeJobsOfAllKinds() {
		if !testenv.SoakTier() && name != "completed" && name != "secret" {
			continue
		}
		j.fetchAll(name, func(form string) string { return jobPath(ref, "/"+form) })
		j.fetchAll(name+" by ProvSAP", func(form string) string {
			return "/provsap?" + url.Values{"ID": {prov.JobID(ref.ID).String()}, "RESPONSEFORMAT": {provsapNames[form]}}.Encode()
		})
		j.fetchAll(name+" and all around it", func(form string) string {
			return "/provsap?" + url.Values{"ID": {ref.ID}, "DEPTH": {"ALL"}, "DIRECTION": {"BOTH"}, "STEPS": {"1"},
				"MEMBERS":      {"1"},
				"DESCRIPTIONS": {"2"}, "RESPONSEFORMAT": {provsapNames[form]}}.Encode()
		})
	}
	j.validate(t)
	t.Run("secret", j.noSecret)
}

// needValidators skips the test if a validator is not installed.
func needValidators(t *testing.T) {
	t.Helper()
	testenv.Python(t)
	testenv.Need(t, "xmllint", "stilts", "rapper", "rsvg-convert", "node")
}

// validate runs all validators on all answers.
func (j *validation) validate(t *testing.T) {
	t.Run("python", j.python)
	t.Run("xmllint", func(t *testing.T) { schemas.Validate(t, schemas.ProvXML, j.documents(t, ".xml")...) })
	t.Run("votlint", j.votlint)
	t.Run("rapper", func(t *testing.T) { j.runOnEach(t, ".ttl", "rapper", "-q", "-c", "-i", "turtle") })
	t.Run("pictures", j.pictures)
	t.Run("crates", j.crates)
}

// provsapNames are the values of RESPONSEFORMAT by the name of the resource below a job.
var provsapNames = map[string]string{
	"provjson": "PROV-JSON", "provxml": "PROV-XML", "provn": "PROV-N", "provvot": "PROV-VOTABLE", "provttl": "PROV-TURTLE",
	"provjsonld": "PROV-JSONLD", "provsvg": "PROV-SVG", "provpng": "PROV-PNG", "rocrate": "RO-CRATE",
}

// makeJobsOfAllKinds runs jobs with different ends, parameters and outputs.
func (u *user) makeJobsOfAllKinds() map[string]userapi.Ref {
	u.Helper()
	given := submission("probe", "text", "ünï \"code\" <&> ]]> 𝔘", "resource_cores", "2")
	given.Uploads = []userapi.Upload{upload("input", "ä b.dat", []byte("x"))}
	refs := map[string]userapi.Ref{
		"completed": u.submit(given), "defaults": u.run("probe"), "failed": u.run("probe", "fail", "true"),
		"retried": u.run("flaky"), "secret": u.run("secret", "password", password, "steps", "7", "kind", "hot"),
		"collection": u.run("work", "files", "30"), "aborted": u.startProcessTree(),
	}
	if err := u.client.Abort(u.Context(), refs["aborted"]); err != nil {
		u.Fatal(err)
	}
	u.waitForAttempt(refs["aborted"], "cancelled")
	for name, ref := range refs {
		switch name {
		case "failed":
			u.wait(ref, uws.Error)
		case "aborted":
			u.wait(ref, uws.Aborted)
		default:
			u.wait(ref, uws.Completed)
		}
	}
	refs["user"] = u.run("probe", "input", "consort:"+refs["completed"].ID+"/answer")
	u.wait(refs["user"], uws.Completed)
	return refs
}

// validation collects answers of the server as files. Each stem has one file for each format, with its extension.
type validation struct {
	*user
	dir     string
	stems   []string
	records []int
}

// fetchAll fetches one answer in every format.
func (j *validation) fetchAll(name string, path func(form string) string) {
	j.Helper()
	stem := filepath.Join(j.dir, strings.ReplaceAll(name, " ", "-"))
	for form := range provsapNames {
		writeFile(j, stem+"."+strings.TrimPrefix(form, "prov"), j.mustGet(path(form)))
	}
	graph, err := prov.ReadJSON(strings.NewReader(j.read(stem+".json")), prov.DefaultLimits())
	if err != nil {
		j.Fatalf("%s: %v", name, err)
	}
	if err := graph.Validate(); err != nil {
		j.Errorf("%s: %v", name, err)
	}
	n := graph.Len()
	for _, b := range graph.Bundles() {
		n += b.Len()
	}
	j.stems, j.records = append(j.stems, stem), append(j.records, n)
}

func (j *validation) read(path string) string {
	j.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		j.Fatal(err)
	}
	return string(text)
}

// documents returns all answers in one format.
func (j *validation) documents(t *testing.T, extension string) [][]byte {
	t.Helper()
	var list [][]byte
	for _, stem := range j.stems {
		list = append(list, []byte(j.read(stem+extension)))
	}
	return list
}

// runOnEach runs a program on every answer in one format. It must succeed and print nothing.
func (j *validation) runOnEach(t *testing.T, extension string, argv ...string) {
	for _, stem := range j.stems {
		out, err := exec.Command(argv[0], append(argv[1:], stem+extension)...).CombinedOutput()
		if err != nil || len(bytes.TrimSpace(out)) > 0 {
			t.Errorf("%s: %v\n%.2000s", stem+extension, err, out)
		}
	}
}

func (j *validation) python(t *testing.T) {
	var want strings.Builder
	for _, n := range j.records {
		fmt.Fprintln(&want, n)
	}
	out := runPython(t, append([]string{"testdata/check_provenance.py", schemas.Dir(t)}, j.stems...)...)
	if out != want.String() {
		t.Errorf("python-prov found %q records, we did %q", out, want.String())
	}
}

func (j *validation) votlint(t *testing.T) {
	schemas.Validate(t, schemas.VOTable, j.documents(t, ".vot")...)
	schemas.LintVOTables(t, j.documents(t, ".vot")...)
}

func (j *validation) pictures(t *testing.T) {
	for _, stem := range j.stems {
		drawn, err := exec.Command("rsvg-convert", stem+".svg").Output()
		if err == nil {
			_, err = png.DecodeConfig(bytes.NewReader(drawn))
		}
		if err != nil {
			t.Errorf("%s.svg: %v", stem, err)
		}
		if size, err := png.DecodeConfig(strings.NewReader(j.read(stem + ".png"))); err != nil || size.Width < 100 {
			t.Errorf("%s.png: %v %v", stem, size, err)
		}
	}
}

// crates unpacks the RO-Crates and validates them.
func (j *validation) crates(t *testing.T) {
	var dirs []string
	for i, stem := range j.stems {
		dir := filepath.Join(t.TempDir(), strconv.Itoa(i))
		unpack(t, stem+".rocrate", dir)
		dirs = append(dirs, dir)
	}
	if problems := schemas.CrateProblems(t, dirs...); problems != "" {
		t.Errorf("want valid crates, got:\n%s", problems)
	}
}

// unpack writes the files of a zip into a new folder.
func unpack(t *testing.T, path, dir string) {
	t.Helper()
	z, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	if err := os.CopyFS(dir, z); err != nil {
		t.Fatal(err)
	}
}

// noSecret checks that the secret parameter is in no answer, and in no file of an RO-Crate.
func (j *validation) noSecret(t *testing.T) {
	for _, stem := range j.stems {
		for form := range provsapNames {
			path := stem + "." + strings.TrimPrefix(form, "prov")
			if strings.Contains(j.read(path), password) {
				t.Errorf("%s holds the secret", path)
			}
		}
		z, err := zip.OpenReader(stem + ".rocrate")
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range z.File {
			if strings.Contains(contentOf(t, f), password) {
				t.Errorf("%s in %s holds the secret", f.Name, stem)
			}
		}
		z.Close()
	}
	if !slices.ContainsFunc(j.stems, func(s string) bool {
		return strings.HasSuffix(s, "/secret") && strings.Contains(j.read(s+".json"), "isSecret")
	}) {
		t.Error("no record contains a secret parameter")
	}
}

func contentOf(t *testing.T, f *zip.File) string {
	t.Helper()
	r, err := f.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
