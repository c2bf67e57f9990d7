package authortest

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

func TestStopOfAnOperatorHolds(t *testing.T) {
	w := newWorld(t)
	const alias = `aliases = ["Old"]`
	one, two := folder(t, source("mine", "1", alias), ""), folder(t, source("mine", "2", alias), "")
	w.alice.ok(publish, one)
	w.alice.ok("definition withdraw mine --reason malware")
	w.operator.ok("definition withdraw mine --reason malware")
	w.operator.ok("definition close mine")
	for _, line := range []string{
		"withdraw mine@1 --undo", "withdraw Old@1 --undo", "deprecate mine@1 --reason fine", "open mine",
		"close mine --message soon", "publish --draft " + one, "publish " + two,
	} {
		w.alice.want(6, "stopped by an operator", "definition "+line)
	}
	w.alice.want(1, "already published", publish, one)
	w.bob.want(1, "withdrawn", "job submit Old")

	old := folder(t, source("old", "1", ""), "")
	w.operator.want(1, "consort definition free-alias old", publish, old)
	w.alice.want(6, "", "definition free-alias old")
	w.operator.ok("definition free-alias old")
	w.bob.want(1, "no such definition", "definition show Old")
	if shown := w.bob.ok("definition show mine"); strings.Contains(shown, "Old") {
		t.Errorf("the code still shows its freed alias:\n%s", shown)
	}

	w.operator.ok("definition withdraw mine@1 --undo")
	w.operator.ok("definition open mine")
	w.alice.want(6, "the alias Old was taken from mine", publish, two)
	w.operator.ok(publish, old)
	w.alice.ok(publish, folder(t, source("mine", "2", ""), ""))
	w.alice.ok("definition close mine")
	w.alice.ok("definition open mine")
	w.bob.ok("job submit mine")
}

func TestStopIncludesTheDraftWithTheSameFiles(t *testing.T) {
	w := newWorld(t)
	code := folder(t, source("mine", "1", ""), "")
	w.alice.ok(publish+" --draft", code)
	w.alice.ok(publish, code)
	w.operator.want(0, "consort definition close mine", "definition withdraw mine@1 --reason malware")
	w.alice.want(1, "withdrawn", "job submit mine@draft")
	w.operator.ok("definition withdraw mine@1 --undo")
	w.alice.ok("job submit mine@draft")
}

func TestJobsOfDisabledUserWait(t *testing.T) {
	w := newWorld(t)
	waiting := w.alice.ok("job submit trial")
	w.operator.want(0, "running jobs of alice: 1.", "user set alice --disabled")
	w.operator.want(0, "consort job abort --owner alice", "user set alice --disabled")
	w.operator.want(0, "and tokens that alice has issued for others, stop working", "user set alice --disabled")
	w.TakeLeaseOf(w.bob.ok("job submit trial")).Commit(siteapi.Facts{}, coordtest.MainOutput("bob's"))
	w.WantWords(w.job(waiting).Reason, "its owner's account is disabled")

	w.operator.want(0, "can start", "user set alice --disabled=false")
	w.TakeLeaseOf(waiting)
	w.operator.ok("job abort --yes --owner alice")
}

func TestSitesNeedGrants(t *testing.T) {
	w := newWorld(t)
	read := func(status int, ref string) string {
		t.Helper()
		return w.Want(status, w.GetAs(w.Site.Token(), siteapi.DefinitionPath+"/"+ref)).Text()
	}
	w.Site.Poll(1, 0)
	code := folder(t, source("mine", "1", ""), "")
	w.alice.want(0, "no access to this code: paris", publish, code, "--draft")
	file := "/files/" + w.definitionFile("mine@draft")
	for _, ref := range []string{"mine", "mine@draft", "mine@1-draft1?list=true", "mine@draft" + file} {
		w.WantWords(read(http.StatusNotFound, ref), "consort definition grant mine --site paris")
	}

	w.alice.ok(publish, code)
	read(http.StatusOK, "mine")
	w.alice.want(0, "definition grant mine", "access set definition mine --user bob")
	read(http.StatusNotFound, "mine")
	job := w.bob.ok("job submit mine")
	w.TakeLeaseOf(w.bob.ok("job submit trial")).Commit(siteapi.Facts{}, coordtest.MainOutput("public"))
	w.bob.want(0, "consort definition grant mine --site paris", "job why", job)

	w.bob.want(6, "only the authors", "definition grant mine --site paris")
	w.alice.want(1, "no site", "definition grant mine --site rome")
	w.WantWords(w.GetAs(coordtest.Alice, "/publish/mine").Text(), "Grant access to paris")
	w.PostAs(coordtest.Alice, "/publish/mine/sites", http.StatusSeeOther, "grant", "paris")
	w.alice.ok("access set definition mine --user bob --user alice")
	w.alice.want(0, "paris", "access ls")
	w.operator.want(0, "sites: paris", "audit")
	read(http.StatusOK, "mine@draft"+file)
	w.TakeLeaseOf(job)

	w.alice.ok("definition grant mine --site paris --undo")
	read(http.StatusNotFound, "mine")
}

func TestDeleteDrafts(t *testing.T) {
	w := newWorld(t)
	for _, script := range []string{"one", "two", "three"} {
		w.alice.ok(publish, folder(t, source("mine", "1", ""), script), "--draft")
	}
	job := w.alice.ok("job submit mine@1-draft1")
	w.alice.want(0, "no job uses this draft; it expires", "definition show mine")
	w.alice.want(1, "job "+job+" needs mine@1-draft1", "definition rm mine@1-draft1")
	w.alice.want(1, "name the draft", "definition rm mine")
	w.bob.want(1, "no such definition", "definition rm mine@1-draft2")
	w.operator.want(1, "only drafts can be deleted", "definition rm trial@1.0.0")

	w.WantWords(w.GetAs(coordtest.Alice, "/publish/mine@1-draft2/delete").Text(), "Delete the draft")
	w.PostAs(coordtest.Alice, "/publish/mine@1-draft2/delete", http.StatusSeeOther)
	w.alice.want(0, "mine@1-draft3 is deleted", "definition rm mine --unused")
	w.alice.ok("job rm --yes --definition mine@1-draft1")
	w.alice.ok("definition rm mine@draft")
	w.alice.want(1, "no such definition", "definition show mine")

	w.operator.ok("user set alice --role author:mine")
	w.alice.want(0, "mine@1-draft4", publish, folder(t, source("mine", "1", ""), "one"), "--draft")
}
