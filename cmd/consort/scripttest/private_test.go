package scripttest

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// leakyScript writes plantedKey, which is its secret, into all that a job can bring back. It fails with the argument 2.
const leakyScript = `echo "login $PW" | tee query.log; mkdir -p plots .jar
	echo PLAN""TED cookie | tee .cookies >.jar/c; echo figure | tee fig >plots/a
	echo "{\"who\": \"$PW\", \"$PW\": 1}" >values.json
	if [ "$1" = 2 ]; then echo "wrong password $PW" >&2; exit 1; fi`

// resultPaths can give the files of a job, or their hashes.
const resultPaths = `/rest/LIST/JOB/results /rest/LIST/JOB/results/files /rest/LIST/JOB/results/values
	/rest/LIST/JOB/results/files/query.log /rest/LIST/JOB/results/files/.cookies /rest/LIST/JOB/results/files/.jar/c
	/rest/LIST/JOB/stdout /rest/LIST/JOB/stderr /rest/LIST/JOB/error /rest/LIST/JOB/results/stdout
	/api/v1/jobs/JOB/logs/stdout /api/v1/jobs/JOB/logs/stderr /api/v1/jobs/JOB/results/files
	/api/v1/jobs/JOB/results/files/members /api/v1/jobs/JOB/results/files/tar
	/api/v1/jobs/JOB/results/values /jobs/JOB?log=stdout /jobs/JOB?show=values /jobs/JOB?show=files
	/provsap?ID=job:JOB&RESPONSEFORMAT=RO-CRATE&DATA=1 /provsap?ID=job:JOB&DIRECTION=FORTH&DEPTH=ALL
	/provsap?ID=ent:JOB/files/query.log /api/v1/provenance/study/jobs?id=JOB`

func TestOtherReadersGetNoPrivateFiles(t *testing.T) {
	f := newFederation(t)
	f.allow("--scripts --key " + f.alice.ok("consort key"))
	f.alice.until("consort run --dry-run true")
	f.alice.ok("cat >a.sh <<'END'\n" + leakyScript + "\nEND")
	const run = "PW=" + plantedKey + "-word consort run -q --secret PW "
	single := f.alice.ok(run + "--detach a.sh 1")
	f.alice.ok("consort job wait " + single + "; ! " + run + "--name s --each n=1,2 a.sh {n}")
	copied := f.alice.ok("consort run -q --detach sh -c 'wc -l <$0 >n' consort:" + single + "/files/query.log")
	f.alice.ok(run + "--name good --each n=1,3 a.sh {n}; consort sweep share good --user bob")
	gathered := f.alice.ok("consort run -q --detach sh -c 'ls $* >n' sh sweep:good/files")

	f.alice.ok("consort sweep share s --user bob")
	var sweep userapi.Sweep
	var page userapi.SweepRows
	f.JSON(coordtest.Alice, "/sweeps/s", &sweep)
	f.JSON(coordtest.Alice, "/sweeps/s/rows", &page)
	jobs := []string{single, page.Rows[0].Job, page.Rows[1].Job}
	for _, job := range []string{single, copied, gathered} {
		f.alice.ok("consort job wait " + job + "; consort job share --user bob " + job)
	}

	paths := f.pathsAbout(sweep, jobs)
	for _, job := range jobs {
		values := strings.NewReplacer("JOB", job, "LIST", f.View(job).Definition)
		for path := range strings.FieldsSeq(values.Replace(resultPaths)) {
			paths[path] = true
		}
	}
	for _, job := range []string{copied, gathered} {
		for _, in := range f.View(job).Inputs {
			paths[in.URL] = true
			if a := f.Do(coordtest.Request{Method: http.MethodGet, Path: in.URL, Token: coordtest.Alice}); !strings.Contains(a.Text(), plantedKey) {
				t.Errorf("%s gives its owner the status %d, want the private file", in.URL, a.Status)
			}
		}
	}
	hash := f.alice.ok(`echo "login ` + plantedKey + `-word" | sha256sum | cut -c1-64`) // of query.log and stdout
	for path := range paths {
		a := f.Do(coordtest.Request{Method: http.MethodGet, Path: path, Token: coordtest.Bob})
		wantNoKeyIn(t, path, a.Body)
		if a.Status >= 500 || strings.Contains(a.Text(), hash) {
			t.Errorf("%s: got the status %d, want no error of the server, and no hash of a private file:\n%.500s", path, a.Status, a.Body)
		}
	}

	f.alice.ok("consort job results get -d all "+single+"; cat all/files/query.log all/files/.cookies", "login "+plantedKey, "cookie")
	f.bob.ok("echo login "+plantedKey+"-word >guess; ! consort prov show guess; rm guess", "!"+single, "!"+jobs[1])
	f.bob.ok("consort job get "+single+"; consort job results get -d got "+single+"; consort sweep results get alice:good -d rows"+
		"; ! grep -r "+plantedKey+" got rows; find got rows", "not shared with you", "plots/a", "!query.log", "!.cookies")
	f.bob.ok("consort sweep table alice:good; consort sweep table alice:good -o json", "!"+plantedKey, "!who")
	f.alice.ok("consort sweep table good", "who")
	f.bob.ok("consort job results get -q -d quiet "+single, "some outputs of job "+single+" are not shared with you")
	f.bob.ok("consort sweep results get -q alice:good -d quiet", "some outputs of the sweep are not shared with you")
	hidden := f.alice.ok("consort run -q --detach sh -c 'echo 1 >.cookies'")
	f.alice.ok("consort job wait " + hidden + "; consort job share --user bob " + hidden)
	f.bob.want(1, "consort job results get -q "+hidden, "are not shared with you", "!without results")
	f.bob.want(1, "consort job logs "+single, "can contain a secret")
	f.bob.ok("consort prov export --format rocrate --depth all --data --yes --to - "+single+" >s.zip; python3 -m zipfile -e s.zip s; "+
		"! grep -r "+plantedKey+" s; find s", "plots/a")

	f.allow("--scripts --key " + f.bob.ok("consort key"))
	f.bob.until("consort run --dry-run true")
	const read = "mkdir -p own; cd own; consort run sh -c 'cp -r $0 copy' consort:"
	for _, result := range []string{"/files", "/result", "/files/query.log", "/files/.jar", "/values"} {
		f.bob.ok("! ("+read+single+result+")", "not shared with you")
	}
	f.bob.ok(read + single + "/files/plots; test -f copy/a")

	link := f.alice.ok("consort job share " + single + " --link 2>/dev/null")
	files := f.View(single).URL + "/results/files/"
	f.anonymous.ok("curl -fsSLc jar '"+link+"'; curl -sb jar "+files+"fig "+files+".cookies "+files+"query.log", "figure", "!"+plantedKey)
}

func TestOtherReadersOfRunningJob(t *testing.T) {
	testenv.Need(t, "pgrep")
	f := newFederation(t)
	f.allow("--scripts --key " + f.alice.ok("consort key"))
	f.alice.until("consort run --dry-run true")
	f.alice.ok(`echo 'echo PLAN""TED $PW | tee .cookies; echo 0.5 step $PW >$CONSORT_PROGRESS_FILE
		echo figure >fig; exec tail -f /dev/null' >a.sh`)

	for flags, hasSecret := range map[string]bool{"": false, "--secret PW": true} {
		job := f.alice.ok("PW=Betelgeuse consort run -q --detach " + flags + " a.sh")
		f.alice.ok("consort job share --user bob " + job)
		f.alice.until("consort job files " + job + " | grep -q fig")
		f.alice.ok("consort job files --to - "+job+" .cookies", plantedKey)
		f.alice.until("consort job get " + job + " | grep -q 'progress.*step'")

		f.bob.ok("! consort job files --to - "+job+" .cookies", "!"+plantedKey)
		if hasSecret {
			f.bob.want(1, "consort job files "+job, "only after it has ended")
			f.bob.want(1, "consort job logs "+job, "can contain a secret")
			f.wantNoKey(coordtest.Bob, "/jobs/"+job)
			f.bob.ok("consort job get -o json "+job, `"fraction": 0.5`, "!Betelgeuse")
			for _, path := range []string{"/jobs/" + job, "/api/v1/jobs?shared=true", "/rest/" + f.View(job).Definition + "/" + job} {
				a := f.Do(coordtest.Request{Method: http.MethodGet, Path: path, Token: coordtest.Bob})
				if !strings.Contains(a.Text(), job) || strings.Contains(a.Text(), "Betelgeuse") {
					t.Errorf("%s: want the job without the text of its progress, got:\n%.500s", path, a.Body)
				}
			}
		} else {
			f.bob.ok("consort job files "+job, "fig", "!.cookies")
			f.bob.ok("consort job get "+job, "step")
		}
		f.alice.ok("consort job abort " + job)
		f.alice.until("! pgrep -f '[/]attempts/" + job + "'")
	}
}

func TestCopyOfOutputWithSecretIsPrivate(t *testing.T) {
	f := newFederation(t)
	f.allow("--scripts --key " + f.alice.ok("consort key"))
	f.alice.until("consort run --dry-run true")
	f.alice.ok("PW=" + plantedKey + ` consort run -q --secret PW sh -c 'mkdir out; echo $PW >out/log; echo 1 >out/fit'`)
	job := f.alice.ok("consort run -q --detach cp -r out copy")
	f.alice.ok("consort job wait " + job + "; consort job share --user bob " + job)

	f.bob.ok("consort job results get "+job+" -d got; find got -type f; cat $(find got -type f)", "copy/fit", "!"+plantedKey)
}
