package scripttest

import (
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestPageAboutReadFiles(t *testing.T) {
	atDev(t).followPage("docs/users/provenance.md")
}

// runStep runs a script, downloads its outputs, and returns the id of its job.
func (u *user) runStep(line string) string {
	u.Helper()
	job := u.ok("consort run -q --detach " + line + " 2>/dev/null")
	u.ok("consort run -q --attach " + job)
	return job
}

// twoSteps is a project of Alice in which a plot has read the output of a fit.
type twoSteps struct {
	*federation
	fit, plot string
}

func TestReadFilesAreInputs(t *testing.T) {
	testenv.Need(t, "git")
	p := twoSteps{federation: newFederation(t)}
	p.allow("--scripts --key " + p.alice.ok("consort key") + " --key " + p.bob.ok("consort key"))
	p.alice.until("consort run --dry-run true")
	p.alice.ok(`seq 1000 >raw.txt; echo private >notes.md; echo bold >style.txt; touch unnamed
		echo 'tail -n 3 raw.txt >chain.txt' >fit.sh; echo 'cat style.txt chain.txt >figure.txt' >plot.sh
		git init -q; git add .; git -c user.name=A -c user.email=a@example.org commit -qm first`)
	p.fit = p.alice.runStep("fit.sh")
	p.plot = p.alice.runStep("plot.sh")

	p.checkInterfaces()
	p.checkEdits()
	p.checkSharing()
	p.checkProposals()
	p.checkSweeps()
	p.checkRetractions()
	p.checkEndOfJobs()
	p.checkCopies()
	p.checkOtherMakers()
}

// page checks words of what Alice or Bob get at a path, as user.want does.
func (p twoSteps) page(token, path string, words ...string) {
	p.alice.Helper()
	text := p.Do(coordtest.Request{Method: "GET", Path: path, Token: token}).Text()
	for _, word := range words {
		if plain, isAbsent := strings.CutPrefix(word, "!"); strings.Contains(text, plain) == isAbsent {
			p.alice.Errorf("want %q at %s, got\n%.3000s", word, path, text)
		}
	}
}

func (p twoSteps) checkInterfaces() {
	commit := p.alice.ok("git rev-parse HEAD")
	p.alice.ok("consort prov show "+p.plot, p.fit, "used chain.txt:", "used raw.txt:", "used unnamed (may have been read):",
		"git commit "+commit, "!uncommitted", "!notes.md", "!warning")
	p.alice.ok("consort prov lineage "+p.plot, p.fit, "as raw.txt", "!notes.md")
	p.alice.ok("consort prov lineage raw.txt --forth", p.fit, p.plot)
	p.alice.ok("consort prov lineage style.txt --forth", "!"+p.fit, p.plot)
	p.alice.want(1, "consort prov lineage notes.md --forth", "no job")
	p.alice.ok("consort prov verify "+p.plot, "files that the script has read", "inputs from the project")
	p.alice.ok("consort job get "+p.plot, commit)

	for _, filter := range []string{
		"--input raw.txt", "--input './ra*'", "--input ../raw.txt", "--input $PWD/raw.txt",
		"--search RAW", "--search $(sha256sum <raw.txt | head -c 12)",
	} {
		p.alice.ok("consort job ls "+filter, p.fit, "!"+p.plot)
	}
	p.alice.ok("consort job ls --search figure.txt", "!"+p.fit, p.plot)
	p.alice.ok("consort job ls --search notes", "!"+p.fit, "!"+p.plot)

	p.page(coordtest.Alice, "/jobs/"+p.plot, commit, "chain.txt", "/jobs/"+p.fit, "!notes.md")
	p.page(coordtest.Alice, "/api/v1/provenance/users?id=consort:"+p.fit+"/files/chain.txt", p.plot)
	for _, format := range []string{"PROV-JSON", "PROV-N", "PROV-XML", "PROV-VOTABLE"} {
		p.page(coordtest.Alice, "/provsap?DEPTH=ALL&RESPONSEFORMAT="+format+"&ID="+p.plot, "raw.txt", p.fit, "!notes.md")
	}
}

func (p twoSteps) checkEdits() {
	first := p.alice.ok("git rev-parse HEAD")
	p.alice.ok("rm figure.txt; git -c user.name=A -c user.email=a@example.org commit -q --allow-empty -m second")
	reused := p.View(p.alice.runStep("--reuse plot.sh"))
	if reused.ReusedFrom != p.plot || reused.Git.Text() != p.alice.ok("git rev-parse HEAD") {
		p.alice.Errorf("the job has reused %q at %v, want %s at the new commit", reused.ReusedFrom, reused.Git, p.plot)
	}
	p.alice.ok("consort prov lineage --depth 1 "+reused.ID, "as chain.txt:", "!notes.md")
	p.alice.ok("consort job get $(consort -q job submit --wait --like "+p.plot+")", first)

	p.alice.ok("echo thin >style.txt; echo more >>notes.md")
	p.alice.ok("consort prov diff "+p.plot+" "+p.alice.runStep("plot.sh")+" | tr -s ' '",
		"input ./style.txt", "unread ./notes.md", "uncommitted", "!chain.txt", "!raw.txt")
}

func (p twoSteps) checkSharing() {
	p.alice.ok("consort job share --user bob " + p.plot)
	hidden := []string{"!" + p.fit, "!chain.txt", "!raw.txt", "!notes.md", "!unnamed", "!" + p.alice.ok("sha256sum <chain.txt | head -c 12")}
	for _, line := range []string{
		"job get -o json", "prov show", "prov show -o json", "prov lineage --back --forth --same -o json", "prov verify",
		"prov cite -o json", "prov diff --all " + p.plot,
	} {
		p.bob.ok("consort "+line+" "+p.plot, hidden...)
	}
	p.page(coordtest.Bob, "/jobs/"+p.plot, append(hidden, "style.txt", "not shared with you")...)
	p.page(coordtest.Bob, "/provsap?DEPTH=ALL&DIRECTION=BOTH&ID="+p.plot, append(hidden, "style.txt")...)
	p.bob.ok("consort job ls --shared --input chain.txt", "!"+p.plot)
	p.bob.ok("echo bold >style.txt; consort prov lineage style.txt --forth", p.plot, "!may not read")
	p.bob.want(6, "consort prov retract --yes --reason no ent:file.alice.$(sha256sum <style.txt | head -c 64).style.txt")
	p.bob.want(1, "seq 998 1000 >chain.txt; consort prov lineage chain.txt --forth", "!"+p.plot)
}

// checkProposals has Bob claim that jobs have produced his files.
func (p twoSteps) checkProposals() {
	own := p.View(p.bob.runStep("cat chain.txt style.txt"))
	ref := own.Definition + "@" + own.DefinitionVersion
	bob, err := userapi.New(userapi.Config{Server: p.URL, Token: coordtest.Bob})
	if err != nil {
		p.bob.Fatal(err)
	}
	defer bob.Close()

	unshared := userapi.ProducedFile{Path: "chain.txt", SHA256: p.bob.ok("sha256sum <chain.txt | head -c 64"), Job: p.fit}
	notWritten := userapi.ProducedFile{Path: "style.txt", SHA256: p.bob.ok("sha256sum <style.txt | head -c 64"), Job: p.plot}
	stored, err := bob.StoreSources(p.bob.Context(), ref, userapi.ScriptSources{Files: []userapi.ProducedFile{unshared, notWritten}})
	if err != nil {
		p.bob.Fatal(err)
	}
	made, err := bob.Submit(p.bob.Context(), userapi.Submission{Definition: ref, Sources: stored.ID})
	if err != nil {
		p.bob.Fatal(err)
	}
	p.bob.ok("consort job wait " + made.ID)
	p.bob.ok("consort prov show "+made.ID, "the history ends at chain.txt and 1 more file", "!"+p.fit, "!"+p.plot)

	for want, sources := range map[string]userapi.ScriptSources{
		"has no file": {Files: []userapi.ProducedFile{{Path: "style.txt", SHA256: unshared.SHA256}}},
		"given twice": {Files: []userapi.ProducedFile{unshared, unshared}},
		"git commit":  {Git: &userapi.Git{Commit: "main"}},
	} {
		if _, err := bob.StoreSources(p.bob.Context(), ref, sources); err == nil || !strings.Contains(err.Error(), want) {
			p.bob.Errorf("got %v, want %q", err, want)
		}
	}
	_, err = bob.Submit(p.bob.Context(), userapi.Submission{Definition: ref, Sources: p.View(p.plot).Sources})
	if err == nil || !strings.Contains(err.Error(), "were not stored for this version") {
		p.bob.Errorf("a job with the sources of another user gives %v, want a refusal", err)
	}
}

func (p twoSteps) checkSweeps() {
	p.alice.ok(`echo 'head -n $1 chain.txt >part.txt' >cut.sh; echo 'cat parts/*/part.txt >all.txt' >join.sh
		consort run -q --name cuts --each n=1,2,3 -d parts cut.sh {n}
		consort run -q --name counts --each 'part=@parts/*/part.txt' -d counts wc {part}`)
	join := p.alice.runStep("join.sh")
	p.alice.ok("consort prov show "+join, "part.txt and 2 more files of", "sweep cuts", p.fit)
	if got := p.alice.ok("consort prov lineage raw.txt --forth | grep -c ', wc-'"); got != "3" {
		p.alice.Errorf("%s rows of the second sweep descend from the data, want 3", got)
	}

	row := p.View(p.alice.ok("consort prov lineage raw.txt --forth | grep -o 'j[0-9a-z]*, wc-' | head -c 27"))
	p.alice.ok("consort job share --user bob " + row.ID)
	p.page(coordtest.Bob, "/rest/"+row.Definition+"/"+row.ID+"/parameters/part", "not shared with you")
	p.bob.ok("consort prov lineage -o json "+row.ID, "!"+row.Inputs[0].SHA256)

	p.alice.ok("consort prov retract --yes --reason blunt cut.sh")
	p.alice.ok("consort prov show "+join, "depend on cut.sh")
	p.alice.ok("consort prov retract --yes --reason sharp --withdraw cut.sh")

	p.alice.want(1, "echo false >try.sh; consort run -q --name tried --each n=1 try.sh {n}")
	p.alice.ok(`rm -rf tried; echo 'cat chain.txt' >try.sh; consort run -q --name fixed --each n=1 try.sh {n}
		consort sweep retry tried --version 2 --wait`)
	p.alice.ok("consort prov cite -o json sweep:tried", p.fit, "!missing")
	p.alice.ok("rm -rf fixed parts counts all.txt")
}

func (p twoSteps) checkRetractions() {
	p.alice.ok("consort prov retract "+p.fit+"/files --reason unconverged --yes", p.plot)
	for _, line := range []string{"prov verify " + p.plot, "prov show " + p.plot, "run -q --allow-retracted plot.sh"} {
		p.alice.ok("consort "+line, "chain.txt is retracted: unconverged")
	}
	p.page(coordtest.Alice, "/jobs/"+p.plot, "chain.txt is retracted")
	p.page(coordtest.Bob, "/jobs/"+p.plot, "!unconverged")
	p.alice.ok("rm figure.txt; consort run -q --allow-retracted plot.sh; rm figure.txt")
	if job := p.View(p.alice.runStep("--allow-retracted --reuse plot.sh")); job.ReusedFrom != "" {
		p.alice.Errorf("job %s was reused although it has read a retracted file, want a new run", job.ReusedFrom)
	}

	p.alice.ok("consort prov retract raw.txt --reason cloudy --yes", p.fit, p.plot, "!may be unaffected")
	p.alice.ok("consort prov verify "+p.plot, "the results depend on raw.txt of job "+p.fit)
	p.page(coordtest.Alice, "/jobs/"+p.plot, "cloudy")
	p.page(coordtest.Bob, "/jobs/"+p.plot, "!cloudy")
	p.alice.ok("consort prov retract unnamed --reason empty --yes", p.fit, "may be unaffected")
	p.alice.want(125, "cp raw.txt copy.txt; consort run -q true", "copy.txt has the content of a retracted file: cloudy")
	p.bob.ok("seq 1000 >raw.txt; consort run -q true", "!cloudy")
}

func (p twoSteps) checkEndOfJobs() {
	expire := coordtest.Form(p.View(p.fit).URL+"/destruction", "DESTRUCTION", time.Now().UTC().Add(2*time.Second).Format(time.RFC3339))
	expire.Token = coordtest.Alice
	p.Do(expire)
	p.alice.until("consort job get " + p.fit + " | grep -q ARCHIVED")
	p.alice.ok("consort prov lineage raw.txt --forth", p.fit, p.plot)
	p.alice.ok("consort prov lineage "+p.alice.runStep("--allow-retracted plot.sh"), p.fit, "as raw.txt")

	p.alice.ok("consort job rm --yes " + p.fit)
	p.alice.ok("consort prov lineage "+p.plot, "deleted", "!raw.txt")
	p.alice.ok("consort prov lineage --forth sha256:$(sha256sum <chain.txt | head -c 64) -o json", p.plot)
	p.alice.ok("consort prov show "+p.alice.runStep("--allow-retracted plot.sh"), "the history ends at chain.txt", "unconverged")
	p.alice.ok("consort prov verify "+p.plot, "the history ends at chain.txt")
	p.alice.ok("consort prov retract --yes --withdraw --reason fine ent:"+p.fit+".r.files", "no longer retracted")
	p.alice.ok("consort prov retract --yes --reason late ent:"+p.fit+".r.files_x2F_chain.txt", p.plot)
	p.alice.ok("consort prov retract --yes --withdraw --reason clear raw.txt", "no longer retracted")
}

// checkCopies retracts files whose readers are linked to another job, or to none.
func (p twoSteps) checkCopies() {
	u := p.bob
	u.ok("rm *; seq 5 >flux.txt; echo 'tac flux.txt >best.txt; cp flux.txt used.txt' >fit.sh")
	first := u.runStep("fit.sh")
	u.ok("rm best.txt used.txt")
	u.runStep("--reuse fit.sh")
	reader := u.runStep("wc best.txt")
	u.ok("consort prov retract --yes --reason reused "+first+"/files", reader)
	u.ok("consort prov verify "+reader, "best.txt has the content of a retracted file: reused")
	u.want(1, "consort status --check", "best.txt", "2 outputs are retracted")

	u.runStep("fit.sh")
	u.ok("consort run -q true", "!retracted")
	u.ok("consort prov lineage --forth best.txt", "!"+reader, "--same")
	u.ok("consort prov retract --yes --reason again best.txt", reader)
	u.ok("HOME=$(mktemp -d -p ~) consort prov retract --yes --reason raw flux.txt -o json", `"entity": "ent:file.bob.`, first)
}

// checkOtherMakers retracts what is behind a failed job, and behind a gathered sweep.
func (p twoSteps) checkOtherMakers() {
	u := p.bob
	u.want(1, "rm *; seq 50 >night; consort run -q sh -c 'tac nig* >half; false'")
	u.ok("consort run -q sh -c 'wc hal* >fig'; consort prov retract --yes --reason moon night")
	u.ok("consort prov cite fig", "which is retracted: moon")

	u.ok("rm night; consort run -q --name m --each n=21 sh -c 'seq $0 >out' {n}; consort prov retract --yes --reason odd m/21/out")
	u.ok("consort prov show "+u.runStep("--allow-retracted ls sweep:m/files"), "which is retracted: odd")
}

func TestRowsOfReleasedClientAreInputs(t *testing.T) {
	testenv.Soak(t)
	u := atDev(t)
	released := testenv.Releases(t)[2].Programs(t).Consort
	u.ok("mkdir d; echo 1 >d/a.dat; echo 2 >d/b.dat; " + released + " run -q --name old --each 'f=@d/*.dat' wc {f}")
	u.ok("consort prov lineage --forth d/a.dat", "as d/a.dat: job", "!b.dat")
}

func TestDamagedListStopsNoSearch(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.startDev("--data ~/server")
	u.until("consort site ls | grep -q online")
	u.ok("echo 1 >raw")
	u.runStep("sort -R raw raw -o made")
	sound := u.runStep("wc made")

	// No request has read these sources yet, so the server has them only on its disk.
	u.ok(`cp made other; job=$(consort run -q --detach cat other); consort job wait $job
		sources=$(consort job get -o json $job | sed -n 's/.*"sources": "....\(.*\)".*/\1/p')
		find ~/server -name "*$sources" -delete -print | grep .`)
	u.ok("consort prov retract --yes --reason bad raw", "is retracted", sound, "more jobs may be affected")
}
