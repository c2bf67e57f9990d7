package scripttest

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

const (
	plantedKey = "PLANTED"
	keylessURL = "https://archive.example.org/f.fits?token="
)

// TestKeysOfScripts: only its owner reads the keys in the URLs of a script, and no provenance has them.
func TestKeysOfScripts(t *testing.T) {
	f := newFederation(t)
	f.alice.env = append(f.alice.env, "URL="+keylessURL+plantedKey+"key",
		"ODD=root://a.invalid/NGC 1300?name='M31'&authz="+plantedKey,
		"LONG=https://ada:"+strings.Repeat(plantedKey, 40)+"@archive.example.org/a") // titles end within its password
	f.allow("--scripts --key " + f.alice.ok(`echo 'echo done >out; [ "${1%2}" = "$1" ]' >get.sh; consort key`))
	f.alice.until("consort run --dry-run true")

	single := f.alice.ok(`consort run -q --detach get.sh "$URL" "$ODD" "$LONG"`)
	f.alice.want(1, `consort run --name s --each "u=${URL}1,${URL}2,$LONG" get.sh {u} "$URL"`)
	f.alice.ok("consort job wait " + single + "; consort job share --user bob " + single + "; consort sweep share s --user bob")

	var sweep userapi.Sweep
	var table struct{ Rows []userapi.SweepRow }
	f.JSON(coordtest.Alice, "/sweeps/s", &sweep)
	f.JSON(coordtest.Bob, "/sweeps/"+sweep.ID+"/rows", &table)
	if row := table.Rows[1]; row.Name != "hidden-2" || row.Cells["u"] != keylessURL {
		t.Errorf("a reader gets the row %+v, want its number and the URL without the key", row)
	}

	jobs := []string{single, table.Rows[1].Job, table.Rows[2].Job}
	paths := f.pathsAbout(sweep, jobs)

	// The rows of a chain are named after the rows before them, and so are the files of a job that gathers them.
	f.alice.want(125, "consort run --name next --each in=sweep:s/files get.sh {in}")
	f.alice.ok(`consort sweep share next --user bob; consort run --name one --each "u=$URL" get.sh {u}`)
	gathering := f.alice.ok("consort run -q --detach get.sh sweep:one/files")
	f.alice.ok("consort run --attach " + gathering)

	var next userapi.Sweep
	f.JSON(coordtest.Alice, "/sweeps/next", &next)
	f.JSON(coordtest.Alice, "/sweeps/next/rows", &table)
	maps.Copy(paths, f.pathsAbout(next, []string{table.Rows[0].Job, table.Rows[1].Job, gathering}))

	// A column fills the place of a key.
	var filled userapi.Sweep
	f.alice.ok(`consort run --name filled --each t=PLANTEDa,PLANTEDb --each u=davs://a.invalid/f get.sh '{u}?token={t}'`)
	f.alice.ok("consort sweep share filled --user bob")
	f.JSON(coordtest.Alice, "/sweeps/filled", &filled)
	f.JSON(coordtest.Alice, "/sweeps/filled/rows", &table)
	maps.Copy(paths, f.pathsAbout(filled, []string{table.Rows[0].Job}))

	// Only the filled-in arguments show that these values have keys.
	var joined userapi.Sweep
	f.alice.ok(`consort run --name joined --each q=token=PLANTED --each h=u:PLANTED@a.invalid --each 'u=f?token=' ` +
		`--each t=PLANTED get.sh 'http://a.invalid/?{q}' 'ftp://{h}/a' '{u}{t}'; consort sweep share joined --user bob`)
	f.JSON(coordtest.Alice, "/sweeps/joined", &joined)
	f.JSON(coordtest.Alice, "/sweeps/joined/rows", &table)
	maps.Copy(paths, f.pathsAbout(joined, []string{table.Rows[0].Job}))

	for path, mayFail := range paths {
		f.wantNoKey(coordtest.Bob, path)
		if status := f.wantNoKey(coordtest.Operator, path); status != http.StatusOK && !mayFail {
			t.Errorf("%s: an operator got the status %d, want an answer to search", path, status)
		}
	}
	for _, job := range jobs {
		f.wantNoKey(coordtest.Alice, f.View(job).URL+"/provjson")
		f.wantNoKey(coordtest.Alice, f.View(job).URL+"/rocrate")
		f.alice.ok("consort job get -o json "+job, plantedKey)
		f.bob.ok("consort job get -o json "+job, keylessURL)
	}

	for _, u := range []*user{f.alice, f.bob, f.operator} {
		for _, target := range []string{single, "sweep:" + next.ID, "sweep:" + filled.ID, "sweep:" + joined.ID} {
			u.want(3, export+target+" --allow-secrets; consort reproduce --check ~/s.crate.zip", "is consistent", "no signature")
			crate, err := os.ReadFile(u.home + "/s.crate.zip")
			if err != nil {
				t.Fatal(err)
			}
			wantNoKeyIn(t, "the crate of "+target, crate)
		}
	}

	// wget names a file after the end of its URL.
	saving := f.alice.ok(`echo 'echo >"${1##*/}"' >save.sh; consort run -q --detach save.sh "$URL"`)
	f.alice.ok("consort job wait " + saving)
	f.alice.want(3, export+saving+" --allow-secrets 2>&1; consort reproduce --check ~/s.crate.zip", "is consistent", "names of results")
	crate, err := os.ReadFile(f.alice.home + "/s.crate.zip")
	if err != nil {
		t.Fatal(err)
	}
	wantNoKeyIn(t, "the crate of a file with a key in its name", crate)

	// A search must not confirm a guess.
	for _, filter := range []string{"--search PLANT", "--label '*token=P*'"} {
		f.alice.ok("consort job ls -o json "+filter, single)
		f.bob.ok("consort job ls -o json --shared "+filter, "!"+single)
	}
	f.operator.ok("consort prov verify "+jobs[2]+"; consort sweep retry -o json --where row=hidden-2 "+sweep.ID, "!"+plantedKey)
}

// showingPaths can show a job, a sweep or their script. An operator must get an answer, except after "?".
const showingPaths = `/ /jobs?shared=true /jobs?owner=alice /jobs/JOB ?/jobs/JOB/results.zip /cite/JOB
	/sweeps/SWEEP /sweeps/SWEEP/retry ?/codes/CODE?from=JOB ?/descriptor/CODE ?/publish/CODE/zip
	?/rest/LIST /rest/LIST/JOB /rest/LIST/JOB/parameters /rest/LIST/JOB/provjson /rest/LIST/JOB/rocrate
	/prov/tables/activity /prov/tables/parameter
	/api/v1/jobs?shared=true /api/v1/jobs?owner=alice /api/v1/jobs/JOB /api/v1/jobs/JOB/why /api/v1/jobs/JOB/provenance
	/api/v1/sweeps/SWEEP /api/v1/sweeps/SWEEP/rows /api/v1/sweeps/SWEEP/table /api/v1/sweeps/SWEEP/results
	?/api/v1/definitions/CODE ?/api/v1/definitions/CODE/schema /api/v1/usage?user=alice /api/v1/audit
	/api/v1/provenance/lineage?id=job:JOB /api/v1/provenance/verify/JOB /api/v1/provenance/diff?a=JOB&b=OTHER`

// pathsAbout fills in showingPaths. The result says for each path whether an operator may be refused.
func (f *federation) pathsAbout(sweep userapi.Sweep, jobs []string) map[string]bool {
	paths := map[string]bool{}
	for _, job := range jobs {
		code := sweep.Definition + "@" + f.View(job).DefinitionVersion
		values := strings.NewReplacer("SWEEP", sweep.ID, "JOB", job, "OTHER", jobs[0], "LIST", sweep.Definition, "CODE", code)
		for path := range strings.FieldsSeq(values.Replace(showingPaths)) {
			path, mayFail := strings.CutPrefix(path, "?")
			paths[path] = mayFail
		}
	}
	return paths
}

// wantNoKey reads a path, and returns the status of the answer.
func (f *federation) wantNoKey(token, path string) int {
	a := f.Do(coordtest.Request{Method: http.MethodGet, Path: path, Token: token})
	wantNoKeyIn(f.alice.T, path+" with the token "+token, a.Body)
	return a.Status
}

// wantNoKeyIn searches a text, or the names and files of a ZIP archive.
func wantNoKeyIn(t *testing.T, what string, data []byte) {
	if i := bytes.Index(data, []byte(plantedKey)); i >= 0 {
		t.Errorf("want no key in %s, got %q", what, data[max(0, i-150):i+len(plantedKey)])
	}

	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return
	}
	for _, file := range archive.File {
		if content, err := fs.ReadFile(archive, file.Name); err == nil { // otherwise a folder
			wantNoKeyIn(t, file.Name+" of "+what, content)
		}
	}
}

// TestKeysInFileNames: wget saves a file under the end of its URL, with the query.
func TestKeysInFileNames(t *testing.T) {
	f := newFederation(t)
	f.operator.ok("cp -r " + testdata("chain/square") + " .; sed -i '/>parts.[gd]/d' square/square.sh") // these lines list the inputs
	f.operator.ok("consort definition publish square")
	f.allow("square")
	f.allow("--scripts --key " + f.alice.ok("consort key"))
	f.alice.until("consort run --dry-run true")
	f.alice.ok(`echo 1 >'m31.fits?token=PLANTED1'; echo 2 >'m31.fits?token=PLANTED2'; echo 'cp "$1" out' >get.sh
		consort run --name own --each 'f=@m31*' get.sh {f}
		consort sweep submit square --name code -p x=1 --each 'data=@m31*' --wait`)

	for name, input := range map[string]string{"own": "f", "code": "data"} {
		var sweep userapi.Sweep
		var table struct{ Rows []userapi.SweepRow }
		f.alice.ok("consort sweep share --user bob " + name)
		f.JSON(coordtest.Alice, "/sweeps/"+name, &sweep)
		f.JSON(coordtest.Alice, "/sweeps/"+name+"/rows", &table)
		job := table.Rows[0].Job

		paths := f.pathsAbout(sweep, []string{job, table.Rows[1].Job})
		paths[f.View(job).URL+"/parameters/"+input] = false
		for path, mayFail := range paths {
			f.wantNoKey(coordtest.Bob, path)
			if status := f.wantNoKey(coordtest.Operator, path); status != http.StatusOK && !mayFail {
				t.Errorf("%s: an operator got the status %d, want an answer to search", path, status)
			}
		}

		f.wantNoKey(coordtest.Alice, f.View(job).URL+"/rocrate")
		f.alice.ok("consort job get -o json "+job, "?token="+plantedKey)
		f.bob.ok("consort job get -o json "+job, "m31.fits?token=")
		f.operator.ok("consort job ls -o json --owner alice --search m31", job)
		f.operator.ok("consort job ls -o json --owner alice --search PLANT", "!"+job)
		f.operator.ok("consort prov verify " + job)
	}
}
