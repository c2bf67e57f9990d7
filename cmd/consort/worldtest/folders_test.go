package worldtest

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/cmd/consort/cli"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// cli runs "consort", checks its exit status, and returns its standard output and its messages.
func (u *user) cli(status int, args ...string) (out, messages string) {
	u.Helper()
	var data, errs bytes.Buffer
	env := map[string]string{"CONSORT_SERVER": u.url, "CONSORT_TOKEN": u.token}
	getenv := func(name string) string { return env[name] }
	app := &cli.App{In: strings.NewReader(""), Out: &data, Err: &errs, Getenv: getenv}
	if got := app.Run(u.Context(), app.Root(), args); got != status {
		u.Fatalf("consort %q: status %d, want %d:\n%s%s", args, got, status, &data, &errs)
	}
	return strings.TrimSpace(data.String()), errs.String()
}

// runLine runs a line of shell as a job of the definition "folders".
func (u *user) runLine(line string, more ...string) userapi.Ref {
	u.Helper()
	id, _ := u.cli(0, append([]string{"job", "submit", "folders", "--wait", "-p", "line=" + line}, more...)...)
	return userapi.Ref{Definition: "folders", ID: id}
}

func (u *user) wantText(ref userapi.Ref, want string) {
	u.Helper()
	if got := u.mustGet(jobPath(ref, "/results/answer")); got != want {
		u.Errorf("job %s answers\n%s\nwant\n%s", ref.ID, got, want)
	}
}

func runProgram(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", argv, err, out)
	}
	return string(out)
}

// writeTree writes files, and folders whose paths end in "/", into a new folder with a name.
func writeTree(t *testing.T, name string, tree map[string]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), name)
	for p, content := range tree {
		if err := os.MkdirAll(filepath.Dir(dir+"/"+p), 0o700); err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(p, "/") {
			writeFile(t, filepath.Join(dir, p), content)
		}
	}
	return dir
}

// readTree returns the files and the empty folders in a folder.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(p string, d fs.DirEntry, err error) error {
		delete(tree, filepath.Dir(p)+"/")
		if err != nil || d.IsDir() {
			tree[p+"/"] = ""
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, p))
		tree[p] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func TestFolders(t *testing.T) {
	t.Parallel()
	w := newOrdinaryDev(t, "testdata/untidy")
	for name, test := range map[string]func(*user){
		"from the user through two jobs and back": folderKeepsItsTree,
		"a collection is one input":               collectionIsOneInput,
		"names of inputs":                         inputsKeepTheirNames,
		"long paths":                              longPathsArrive,
		"refusals":                                foldersAreRefused,
	} {
		t.Run(name, func(t *testing.T) { test(w.userIn(t)) })
	}
}

func folderKeepsItsTree(u *user) {
	tree := map[string]string{".zgroup": "{}", "t/0.0": strings.Repeat("x", 2<<20), "t/.zattrs": "", "t/empty/": ""}
	first := u.runLine("echo 1 >>store.zarr/.zgroup", "-f", "store=@"+writeTree(u.T, "mine.zarr", tree))
	second := u.runLine("mkdir store.zarr/new", "-f", "store=consort:"+first.ID+"/changed")
	in, result := u.job(second).Inputs[0], u.job(first).Results[0]
	if in.SHA256 != result.SHA256 || !in.Folder || in.Files != 3 {
		u.Errorf("the input is %+v, want a folder of 3 files with the hash of the result %+v", in, result)
	}
	for _, ref := range []userapi.Ref{first, second} {
		u.readProvenance(ref)
		u.cli(0, "prov", "verify", ref.ID)
	}
	if lineage, _ := u.cli(0, "prov", "lineage", second.ID); !strings.Contains(lineage, "mine.zarr") {
		u.Errorf("the lineage does not lead to the uploaded folder:\n%s", lineage)
	}
	again := userapi.Ref{Definition: "folders"}
	again.ID, _ = u.cli(0, "prov", "rerun", first.ID, "-q")
	u.wait(again, uws.Completed)
	if got, want := u.job(again).Inputs[0].SHA256, u.job(first).Inputs[0].SHA256; got != want {
		u.Errorf("prov rerun sent the folder %s, want %s", got, want)
	}

	u.cli(0, "job", "rm", first.ID)
	third, _ := u.cli(0, "job", "submit", "--like", second.ID, "--wait")
	out := u.TempDir()
	u.cli(0, "job", "results", "get", third, "-d", out)
	tree[".zgroup"], tree["new/"] = "{}1\n", ""
	if diff := cmp.Diff(tree, readTree(u.T, filepath.Join(out, "store.zarr"))); diff != "" {
		u.Errorf("the downloaded folder (-want +got):\n%.2000s", diff)
	}
}

func collectionIsOneInput(u *user) {
	first := u.runLine("mkdir -p out/a.ms/SUB; echo t >out/a.ms/table.dat; " +
		"for i in $(seq 350); do echo $i >out/$i.txt; done")
	all := "frames=consort:" + first.ID + "/all"
	second := u.runLine(`echo $# $(cat frames/350.txt frames/a.ms/table.dat) frames/a.ms/*/ >answer.txt`, "-f", all)
	u.wantText(second, "351 350 t frames/a.ms/SUB/\n")
	if inputs := u.job(second).Inputs; len(inputs) != 1 {
		u.Errorf("the job has %d inputs, want one", len(inputs))
	}

	one := u.runLine(`echo "$@" frames/a.ms/* >answer.txt`, "-f", all+"/out/a.ms")
	u.wantText(one, "frames/a.ms frames/a.ms/SUB frames/a.ms/table.dat\n")
	u.readProvenance(one)
	u.cli(0, "prov", "lineage", one.ID)
	u.cli(0, "prov", "verify", one.ID)
	u.mustGet("/jobs/" + one.ID)
	u.wantText(u.runLine(`ls store.zarr | wc -l >answer.txt`, "-f", "store=consort:"+first.ID+"/all"), "351\n")
}

func inputsKeepTheirNames(u *user) {
	dir := writeTree(u.T, "", map[string]string{
		"J0437+4715.fits": "1", "1/é a.fits": "2", "1/é a.head": "3", "2/é a.fits": "4", "2/é a.head": "5",
		"night.csv.gz": "6",
	})
	args := []string{"-f", "table=@" + dir + "/night.csv.gz"}
	for _, name := range []string{"J0437+4715.fits", "1/é a.fits", "2/é a.fits", "1/é a.head", "2/é a.head"} {
		args = append(args, "-f", "frames=@"+dir+"/"+name)
	}
	line := `for f in "$@" table.*; do echo "$f $(cat "$f")"; done >answer.txt
grep -c night.csv.gz "$CONSORT_INPUTS" >>answer.txt`
	ref := u.runLine(line, args...)
	u.wantText(ref, "frames/J0437+4715.fits 1\nframes/é a.fits 2\nframes/2-é a.fits 4\nframes/é a.head 3\n"+
		"frames/2-é a.head 5\ntable.csv.gz 6\n1\n")
	if notes := fmt.Sprint(u.job(ref).Notes); !strings.Contains(notes, `"é a.head" as "frames/2-é a.head"`) {
		u.Errorf("the notes are %s, want the changed names", notes)
	}
	if got := u.job(ref).Results[0].ContentType; got != "text/plain" {
		u.Errorf("answer.txt has the type %s, want text/plain", got)
	}

	added := u.runLine("cp frames/*.fits frames/copy.cal", "-f", "frames=@"+dir+"/J0437+4715.fits")
	if notes := fmt.Sprint(u.job(added).Notes); !strings.Contains(notes, `input frames: "frames/copy.cal"`) {
		u.Errorf("the notes are %s, want the copy that the code put among its inputs", notes)
	}

	twins := writeTree(u.T, "", map[string]string{"g.fits": "same", "r.fits": "same"})
	for _, name := range []string{"g.fits", "r.fits"} {
		u.wantText(u.runLine(`echo "$@" >answer.txt`, "--reuse", "-f", "frames=@"+twins+"/"+name), "frames/"+name+"\n")
	}
}

func longPathsArrive(u *user) {
	const line = `n=$(printf %0240d 0); mkdir -p out/$n/$n/$n/$n/$n; cd out/$n/$n/$n; touch $(seq 320) $n/$n/deep`
	id, _ := u.cli(3, "job", "submit", "folders", "--wait", "-p", "line="+line) // the deepest file is lost
	ref := userapi.Ref{Definition: "folders", ID: id}
	job := u.job(ref)
	if job.Results[0].Files != 320 || !strings.Contains(fmt.Sprint(job.Notes), "more than 1024 bytes") ||
		!strings.Contains(u.readLog(ref, "stderr"), `0/deep"`) {
		u.Errorf("got %+v with the notes %q, want 320 files, and the deepest one named", job.Results, job.Notes)
	}
}

func foldersAreRefused(u *user) {
	dir := writeTree(u.T, "obs.ms", map[string]string{"table.dat": "t"})
	made := u.runLine("mkdir store.zarr")
	for _, input := range []string{"@" + dir, "consort:" + made.ID + "/changed"} {
		_, messages := u.cli(1, "job", "submit", "untidy-1", "-f", "plan="+input)
		if !strings.Contains(messages, "format 1") {
			u.Errorf("a folder for format 1: got %q, want the reason", messages)
		}
	}
	if err := os.Symlink("/bin/sh", filepath.Join(dir, "far")); err != nil {
		u.Fatal(err)
	}
	_, messages := u.cli(0, "job", "submit", "folders", "--draft", "-p", "line=true", "-f", "store=@"+dir)
	if !strings.Contains(messages, "points outside the folder") {
		u.Errorf("a link in a folder: got %q, want a warning", messages)
	}

	s := submission("folders", "line", "true")
	s.Uploads = []userapi.Upload{upload("store", "obs.ms", []byte("no tar file"))}
	s.Uploads[0].Content = userapi.Folder{ReaderAt: s.Uploads[0].Content}
	if _, err := u.client.Submit(u.Context(), s); err == nil || !strings.Contains(err.Error(), "not a tar file") {
		u.Errorf("a damaged folder: got %v, want the reason", err)
	}
}

// TestMeasurementSet: one job writes a Measurement Set with casacore, and a second one changes it.
func TestMeasurementSet(t *testing.T) {
	testenv.Soak(t)
	python := testenv.Need(t, "/usr/bin/python3")[0]
	if exec.Command(python, "-c", "import casacore.tables").Run() != nil {
		testenv.Skip(t, "needs python3-casacore")
	}
	t.Parallel()
	u := newOrdinaryDev(t, "testdata/casacore").userIn(t)
	written, _ := u.cli(0, "job", "submit", "ms-write", "--wait")
	flagged, _ := u.cli(0, "job", "submit", "ms-flag", "--wait", "-f", "ms=consort:"+written+"/ms")
	out := t.TempDir()
	u.cli(0, "job", "results", "get", flagged, "-d", out)

	got := runProgram(t, python, "-c", `import sys
from casacore import tables
ms = tables.table(sys.argv[1], ack=False)
antennas = tables.table(ms.getkeyword("ANTENNA"), ack=False)
print(ms.getcol("FLAG_ROW").sum(), ms.getcol("DATA").sum().real, antennas.nrows())`, filepath.Join(out, "obs.ms"))
	if want := "3 160.0 3\n"; got != want {
		t.Errorf("flagged rows, sum of the data, and antennas: got %q, want %q", got, want)
	}
}
