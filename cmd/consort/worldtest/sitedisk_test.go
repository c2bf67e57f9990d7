package worldtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"consort/shared/testenv"
	"consort/shared/uws"
)

const (
	// writerCode fills its scratch space again and again, and fails without a word if it cannot.
	writerCode = `format = 2
name = "writer"
version = "1"
title = "Writes until it finds the file stop"
output = [{ name = "answer", main = true, file = "answer.txt" }]
resources = { memory = "100 MB", scratch = "12 MiB" }
run.command = ["sh", "-c", """
until [ -e stop ]; do head -c 11M /dev/zero >data 2>/dev/null || exit 1; rm data; sleep 0.05; done
echo done >answer.txt"""]
`
	readerCode = `format = 2
name = "reader"
version = "1"
title = "Counts the bytes of its inputs"
input = [{ name = "a" }, { name = "b", required = false }, { name = "c", required = false }]
output = [{ name = "answer", main = true, file = "answer.txt" }]
resources = { memory = "100 MB", scratch = "1 MiB" }
run.command = ["sh", "-c", 'sleep 0.3; wc -c <"$0" >answer.txt', "{input.a}"]
`
)

// TestInputsLeaveTheScratchSpaceOfOthers has a site with 40 MiB. Bo's job runs there, while Ada sends inputs of 15 MiB:
// first five jobs with one each, and then one job with three.
func TestInputsLeaveTheScratchSpaceOfOthers(t *testing.T) {
	const inputSize = 15 << 20
	testenv.NeedRoot(t, "to mount a small disk")
	t.Parallel()
	o := &observatory{T: t, old: programs(t), client: programs(t).Consort}
	o.standalone = o.newNode()
	o.startCoordinator(t, "")
	o.server = o.url
	for name, code := range map[string]string{"writer": writerCode, "reader": readerCode} {
		o.must(os.Mkdir(filepath.Join(o.dir, name), 0o700))
		writeFile(t, filepath.Join(o.dir, name, "definition.toml"), code)
		o.asOperator("definition", "publish", name)
	}
	addUser := func(name string) (token string) {
		o.asOperator("user", "add", name)
		return o.field(o.asOperator("token", "add", "--user", name, "-o", "json"), "token")
	}
	o.adaToken = addUser("ada")
	bo := *o // the same observatory, as another user sees it
	bo.adaToken = addUser("bo")

	disk := filepath.Join(o.dir, "disk")
	o.must(os.Mkdir(disk, 0o700))
	o.must(syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=40m,mode=700"))
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	site := &releaseSite{dir: disk + "/small", program: o.programs.Agent}
	o.atSite(site, o.field(o.asOperator("site", "add", "small", "-o", "json"), "token"),
		"enroll", "--server", o.url, "--token-file", "-", "--batch", "local", "--dir", site.dir, "--work", disk+"/work")
	o.allow(site, "writer", "reader")
	o.says(`sed -i -e '/^\(slots\|cores\) =/d' -e '/^\[batch\]/a slots = 8\ncores = 8' ` + site.configFile())
	o.startSite(site, o.programs)

	writer := bo.asAda("job", "submit", "writer", "-q")
	bo.wantPhase(writer, uws.Executing)

	for i := range 5 {
		o.must(os.WriteFile(filepath.Join(o.dir, fmt.Sprint("in", i)), bytes.Repeat([]byte{byte(i)}, inputSize), 0o600))
	}
	var readers []string
	for i := range 5 {
		readers = append(readers, o.asAda("job", "submit", "reader", "-q", "-f", fmt.Sprint("a=@in", i)))
	}
	for _, job := range readers {
		o.wantPhase(job, uws.Completed)
		o.wantResult(job, fmt.Sprintln(inputSize))
	}

	tooLarge := o.asAda("job", "submit", "reader", "-q", "-f", "a=@in0", "-f", "b=@in1", "-f", "c=@in2")
	bo.wantPhase(bo.asAda("job", "submit", "reader", "-q", "-f", "a=@writer/definition.toml"), uws.Completed)
	if job := bo.job(writer); job.Phase != string(uws.Executing) || len(job.Attempts) != 1 {
		t.Fatalf("Bo's job is %s (%+v) after %d attempts, want that its first one still runs", job.Phase, job.Error, len(job.Attempts))
	}
	eventually(o, "the large job says why no site takes it", func() error {
		return o.checkJob(tooLarge, "but its disk can hold only 37.7 MB")
	})
	if attempts := o.job(tooLarge).Attempts; len(attempts) > 0 {
		t.Errorf("the job that is larger than the disk has the attempts %+v, want none", attempts)
	}

	writeFile(t, filepath.Join(disk, "work", writer+"-1", "work", "stop"), "")
	bo.wantPhase(writer, uws.Completed)
}
