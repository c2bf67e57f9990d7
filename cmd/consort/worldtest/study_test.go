package worldtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// shell runs a command, which may fail, and returns its output and messages.
func (o *observatory) shell(command string) string {
	out, _ := o.execute("", "sh", "-c", "export CONSORT_TOKEN="+operatorToken+"; "+command+" 2>&1")
	return out
}

func (o *observatory) says(command string, words ...string) {
	o.Helper()
	out := o.shell(command)
	for _, word := range words {
		if !strings.Contains(out, word) {
			o.Fatalf("%s: %q is missing in:\n%s", command, word, out)
		}
	}
}

// TestStudyOfTwoDays has REBOUND at the site old, whose agent is that of the current release. The site bare lacks it.
func TestStudyOfTwoDays(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "script")
	prefix, released := testenv.NeedRebound(t), testenv.CurrentRelease(t).Programs(t)
	t.Parallel()
	o := &observatory{T: t, old: programs(t)}
	o.standalone = o.newNode()
	o.startCoordinator(t, "")
	o.client, o.server = o.old.Consort, o.url
	o.must(os.CopyFS(o.dir, os.DirFS("testdata/study")))
	consort, agent := o.client+" ", map[string]string{}
	for name, programs := range map[string]testenv.Programs{"old": released, "bare": o.old} {
		site := &releaseSite{dir: filepath.Join(o.dir, name), program: programs.Agent}
		o.atSite(site, o.field(o.asOperator("site", "add", name, "-o", "json"), "token"),
			"enroll", "--server", o.url, "--token-file", "-", "--batch", "local", "--dir", site.dir)
		o.startSite(site, programs)
		agent[name] = site.program + " --config " + site.configFile() + " "
	}
	waitUntil := func(word string, args ...string) {
		eventually(t, word, func() error {
			if out := o.shell(consort + strings.Join(args, " ")); !strings.Contains(out, word) {
				return errors.New(out)
			}
			return nil
		})
	}

	// The first day: all rows fail at one site, and half of them by a bug.
	o.asOperator("definition", "publish", "megno")
	o.asOperator("definition", "publish", "figure")
	o.says(agent["bare"]+"allow figure --yes", "Added")
	o.says(agent["bare"]+"allow megno --yes", "Warning", "No module named 'rebound'")
	o.says(agent["bare"]+"doctor", "the software rebound of megno 1.0 was not found")
	o.says(consort+"sweep submit megno --name grid --rows planets.tsv --column a=sma --column row=Name --keep Vmag "+
		"--each e=0,0.05 --wait", "left out: Ref")
	o.says(fmt.Sprintf(`printf '[software.rebound]\nconda = %q\n' >>old/policy.toml`, prefix))
	o.says(agent["old"]+"allow megno --yes", "Added")
	waitUntil("--avoid-site bare", "sweep", "get", "grid")
	o.says(consort+"sweep retry grid --avoid-site bare --wait", "ZeroDivisionError")
	o.says(consort+"sweep logs grid 'P 1_0' --stderr", "0.1 / e")
	early := o.asOperator("job", "submit", "figure", "-f", "table=sweep:grid", "--partial", "--wait")
	completed := o.asOperator("sweep", "table", "grid", "--where", "e>0", "--columns", "job,megno")

	// The second day: the correction reaches a site, and then only the failed rows.
	o.says(`sed -i 's,0.1 / e,0.1 / (e + 1e-9),; s,"1.0","1.1",' megno/*`)
	o.says(consort+"definition publish megno --when-allowed", "bare", "old", "allow megno@1.1")
	waitUntil("megno 1.1 waits for site old", "cluster", "attention") // the checks are cached for a second
	o.says("echo no | "+agent["bare"]+"allow megno@1.1", "+sim.dt = min(0.2, 0.1 / (e + 1e-9))")
	if got := o.field(o.asOperator("definition", "show", "megno", "-o", "json"), "version"); got != "1.0" {
		t.Fatalf("version %s is current before a site has allowed it", got)
	}
	o.says(agent["old"]+"allow megno@1.1 --yes", "Added")
	waitUntil("sweep retry grid --version 1.1", "sweep", "get", "grid")
	waiting := o.asOperator("job", "submit", "megno", "-p", "a=2", "-p", "e=0", "--site", "bare")
	waitUntil("megno@1.0 would run", "job", "get", waiting)
	o.asOperator("sweep", "retry", "grid", "--version", "1.1", "--wait")
	o.says(consort+"sweep table grid --where 'e>0' --columns job,megno", completed)
	o.says(consort+"sweep table grid --columns row,version,Vmag", "P 1_0,1.1,8.10", "P 2_0.05,1.0,,")
	shown := o.shell("script -qc 'stty cols 30; " + consort + "sweep table grid' /dev/null")
	if !strings.Contains(shown, "a [AU]") || !strings.Contains(shown, "megno") || strings.Contains(shown, "_url") {
		t.Errorf("a narrow terminal shows\n%s\nwant what varies and what was returned, without links", shown)
	}

	o.says(consort+"job get "+early, "out of date")
	figure := o.asOperator("job", "submit", "figure", "-f", "table=sweep:grid", "--wait")
	o.says(consort+"job logs "+figure, "4 regular of 4 up to 3.4 AU")
	o.asOperator("prov", "verify", figure)
}
