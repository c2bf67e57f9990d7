package worldtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// upgradeRoundedValues has a job of the first release, which rounds numbers and accepts a misspelt table.
func upgradeRoundedValues(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release)
	o.addUsers()
	o.must(os.CopyFS(filepath.Join(o.dir, "dates"), os.DirFS("testdata/numbers/dates")))
	o.asAda("definition", "publish", "dates")
	o.publish()
	site := o.addSite("local", "local")
	o.allow(site, "dates")
	old := o.submitAt("local", "dates", "--wait", "-p", "jd=2460001.5")
	o.wantResult(old, "2.4600015e+06 59000.125")
	before := o.oldAnswers(o.questionsAbout(old))

	o.coordinator.stop()
	o.programs, o.client = o.today, o.today.Consort
	o.startCoordinator(t, "")
	o.wantAnswers(before)
	if reused := o.job(o.submitAt("local", "dates", "--reuse", "-p", "jd=2460001.5")); reused.ReusedFrom != old {
		t.Errorf("REUSE found %q, want %s", reused.ReusedFrom, old)
	}
	if list := o.asAda("job", "ls", "--param", "jd=2460001.5", "-o", "json"); !strings.Contains(list, old) {
		t.Errorf("the filter did not find %s:\n%s", old, list)
	}

	o.upgradeAgentsAndClient()
	o.asAda("prov", "rerun", old, "--wait") // fails if the output differs
	exact := o.submitAt("local", "dates", "-p", "jd=2460002.5")
	o.wantResult(exact, "2460002.5 59000.125") // the default that this version has always had
}
