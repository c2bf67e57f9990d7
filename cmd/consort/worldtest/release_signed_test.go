package worldtest

import (
	"archive/zip"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file has the cases that depend on the key of ada: sealed scripts, secrets, and trust in a crate.

// sealedScripts are a sweep and single jobs, which today's client finds only if it seals their script as the release did.
type sealedScripts struct {
	row, keyed, reusable string
}

const (
	sealedSweep  = "cd scripts; " + runAtRome + "--name scan -d ~/scan "
	sealedKeyed  = "cd scripts; " + runAtRome + "-o json --key night-7 "
	sealedReused = "cd scripts; " + runAtRome + "-o json -d ~/reused --reuse fit.sh reused"

	unreadFile = "unpublished-idea.md"
)

func (c *sealedScripts) store(w *scriptWork) []string {
	w.sh("mkdir scripts data; mv fit.sh scripts; echo flux >data/flux.dat; echo idea >" + unreadFile)
	w.sh("git init -q; git add .")

	w.sh(sealedSweep + "--each n=1 fit.sh {n}")
	c.row = w.wantRow("scan", "1", uws.Completed)
	c.keyed = w.jobOf(sealedKeyed + "-d ~/keyed fit.sh keyed")
	c.reusable = w.jobOf(sealedReused)

	for _, id := range []string{c.row, c.keyed, c.reusable} {
		job := w.job(id)
		definition := w.get("/api/v1/definitions/" + job.Definition + "@" + job.DefinitionVersion)
		if !strings.Contains(definition, `"seal":`) {
			w.Errorf("the definition of job %s is %s, want a sealed one", id, definition)
		}
	}
	return []string{c.row}
}

func (c *sealedScripts) resume(w *scriptWork) {
	w.sh(sealedSweep + "--each n=1,2 fit.sh {n}")
	w.wantPrinted("cat ~/scan/{1,2}/fit.out", "1 flux\n2 flux")
	if got := w.wantRow("scan", "1", uws.Completed); got != c.row {
		w.Errorf("the completed row has the job %s, want the job of the release, %s", got, c.row)
	}
	added := w.job(w.wantRow("scan", "2", uws.Completed))
	if want := w.job(c.row).DefinitionDigest; added.DefinitionDigest != want {
		w.Errorf("the new row has the digest %s, want that of the release, %s", added.DefinitionDigest, want)
	}
	c.wantSealedCrate(w)

	w.sh("rm -r ~/reused")
	if got := w.job(w.jobOf(sealedReused)).ReusedFrom; got != c.reusable {
		w.Errorf("--reuse found %q, want %s", got, c.reusable)
	}
	w.wantPrinted("cat ~/reused/fit.out", "reused flux")

	// The client has no note of a command with this -d, so only the server can find the job.
	if got := w.jobOf(sealedKeyed + "-d ~/elsewhere fit.sh keyed"); got != c.keyed {
		w.Errorf("--key gave the job %s, want %s", got, c.keyed)
	}
	w.wantPrinted("cat ~/elsewhere/fit.out", "keyed flux")

	// The first job has not got this edit.
	w.sh("echo other >data/flux.dat")
	w.wantPrinted("("+sealedKeyed+"-d ~/keyed fit.sh keyed) 2>&1 | grep -o 'give another --key'", "give another --key")
}

// wantSealedCrate checks that a crate proves the file that the rows have read, and hides the name of the other one.
func (c *sealedScripts) wantSealedCrate(w *scriptWork) {
	w.sh("consort crate sweep:scan --to ~/scan.crate.zip")
	w.sh("consort reproduce --check ~/scan.crate.zip")

	crate, err := zip.OpenReader(filepath.Join(w.dir, "scan.crate.zip"))
	w.must(err)
	defer crate.Close()

	var all strings.Builder
	for _, file := range crate.File {
		all.WriteString(file.Name + "\n")
		if !file.FileInfo().IsDir() {
			content, err := fs.ReadFile(crate, file.Name)
			w.must(err)
			all.Write(content)
		}
	}
	if !strings.Contains(all.String(), "data/flux.dat") {
		w.Error("the crate does not name data/flux.dat, which the rows have read")
	}
	if strings.Contains(all.String(), unreadFile) {
		w.Errorf("the crate names %s, which no row has read", unreadFile)
	}
}

// storedSecrets are a waiting job and an aborted sweep, whose secrets the release has signed and encrypted.
type storedSecrets struct {
	waiting string
}

const (
	withToken   = "TOKEN='a token of the archive' "
	secretQuery = withToken + runAtOslo + "--detach --secret TOKEN --key query-1 query.sh single"
)

func (c *storedSecrets) store(w *scriptWork) []string {
	c.waiting = w.sh(secretQuery)
	w.wantPhase(c.waiting, uws.Queued)

	w.sh(withToken + runAtOslo + "--detach --secret TOKEN --name queries --each n=1,2 query.sh {n}")
	w.wantRow("queries", "2", uws.Queued)
	w.sh("consort sweep abort queries")
	return []string{w.wantRow("queries", "2", uws.Aborted)}
}

func (c *storedSecrets) resume(w *scriptWork) {
	sum := w.sh(withToken + "printenv TOKEN | cksum")

	if got := w.sh(secretQuery); got != c.waiting {
		w.Errorf("--key with the same secret gave the job %s, want %s", got, c.waiting)
	}
	w.sh("consort run --attach " + c.waiting)
	w.wantPrinted("cat query.out", "single "+sum)
	w.wantStarts(c.waiting, 1)

	w.sh("consort sweep retry queries; consort run --attach queries") // this shell does not have the secret
	w.wantPrinted("cat queries/{1,2}/query.out", "1 "+sum+"\n2 "+sum)
}

// trustedCrate is a reproduction that ada has trusted only at rome.
type trustedCrate struct {
	original, reproduced string
	moved                string // a copy of the reproduced job, which waits for oslo
}

const reproduceAtRome = "consort reproduce --yes --site rome -d ~/reproduced ~/count.crate.zip"

func (c *trustedCrate) store(w *scriptWork) []string {
	c.original = w.jobOf(runAtRome + "-o json count.sh")
	w.sh("echo y | consort prov export count.out --format rocrate --depth all --data --to ~/count.crate.zip")
	w.sh(reproduceAtRome)

	c.reproduced = w.newestJob()
	c.moved = w.asAda("job", "submit", "-q", "--site", "oslo", "--like", c.reproduced)
	return []string{c.reproduced}
}

func (w *scriptWork) newestJob() string {
	w.Helper()
	var jobs []userapi.Summary
	w.decode("consort job ls -o json", &jobs)
	return jobs[0].ID
}

func (c *trustedCrate) resume(w *scriptWork) {
	newest := w.newestJob()
	w.sh("rm -r ~/reproduced; " + reproduceAtRome)
	w.wantPrinted("cat ~/reproduced/count.out", "1\n2\n3")
	if got := w.newestJob(); got != newest {
		w.Errorf("the same reproduction has made the job %s, want it to find %s", got, c.reproduced)
	}

	w.Log("the stored trust is valid at rome; oslo runs the author's script, but not the reproduction")
	w.asAda("job", "submit", "--wait", "--site", "rome", "--like", c.reproduced)
	w.asAda("job", "submit", "--wait", "--site", "oslo", "--like", c.original)

	var why userapi.Why
	w.decode("consort job why -o json "+c.moved, &why)
	isDistrusted := slices.ContainsFunc(why.Sites, func(s userapi.SiteAnswer) bool {
		return s.Site == "oslo" && s.Rule == "trust"
	})
	if !isDistrusted || why.Phase != string(uws.Queued) {
		w.Errorf("the job for oslo has the reasons %+v, want it to wait because of the rule trust", why)
	}
}
